/**
 * `walnut import` makes the keys of a running cluster equal to those of its sources. It exits with
 * 0 if they were equal after its last write, and otherwise with 1.
 *
 * This file checks the arguments, opens the sources, and runs the steps that
 * `tools/import/make-plan.ts` explains.
 */
import { tmpdir } from "node:os";
import { openPrefixFault } from "../../../base/input/open-prefix.ts";
import type { Client } from "../../../client/client.ts";
import { checkEmptyImportSource, type EmptySource } from "../empty-source.ts";
import { ImportError } from "../errors.ts";
import { changedPlanFault, fingerprintFlagFault } from "../fingerprint.ts";
import { makePlan } from "../make-plan.ts";
import { planFingerprint } from "../plan-fingerprint.ts";
import type { ImportPlan } from "../plan.ts";
import type { NodePlatform, OwnContext } from "../../../cli/command/command.ts";
import { type Clients, clientsWith, globalsOf } from "../../../cli/connection/client-flags.ts";
import { type Globals, openClient } from "../../../cli/connection/global-flags.ts";
import { isOutputLost } from "../../../cli/io/output.ts";
import { note } from "../../../cli/print/print.ts";
import { createBar } from "../../../cli/print/progress.ts";
import { keyForMasks, shownBytes } from "../../history/value-text.ts";
import { type AnySource, hasDatabase } from "./any-source.ts";
import { withDamageNotes } from "../../../cli/sources/damage-notes.ts";
import { noteUnapplied } from "../../../cli/sources/scope-notes.ts";
import { checkDatabaseFlags, type DatabaseFlags } from "../../../cli/sources/backup-flags.ts";
import { printPlan } from "./report.ts";
import {
  clusterPrefixOf,
  type ListedSource,
  listSources,
  type PrefixFlags,
  withSourceList,
} from "./source-list.ts";
import { DEFAULT_REQUEST_BYTES, writeAndReport } from "./write.ts";

const EXIT_FAILED = 1;

interface ImportFlags extends DatabaseFlags, PrefixFlags {
  readonly clusterDir?: string;
  readonly prune: boolean;
  readonly dryRun: boolean;
  /** The fingerprint of the plan that was reviewed. No other plan is written. */
  readonly fingerprint?: string;
  readonly json: boolean;
  readonly showSecrets: boolean;
  readonly maxTxnOps: number;
}

export async function importKeys(
  { platform, reject }: OwnContext,
  words: string[],
  flags: ImportFlags,
): Promise<number> {
  // 1. Reject whatever can be rejected without the cluster.
  const fault = prefixFault(flags) ?? fingerprintFlagFault(flags.fingerprint);
  if (fault !== undefined) reject(fault);
  const list = await listSources(platform.disk, words, "reject", flags);
  if (endsWithRunningCluster(list)) {
    reject(
      "the last argument is a running cluster, but each argument is a source. To write into that cluster, " +
        "name it with --endpoints or --cluster-dir. To copy its keys, put it before the other sources",
    );
  }
  const databases = list.map(({ source }) => source).filter(hasDatabase);
  checkDatabaseFlags(databases, flags);
  for (const database of databases) {
    await noteUnapplied(platform.disk, database, rejectOutdatedDatabase);
  }

  const globals = await globalsOf({ ...flags });
  const client = openClient(globals);
  const urls = globals.endpoints.map((endpoint) => urlOf(endpoint, globals));
  let plan: ImportPlan | undefined;
  try {
    // 2. Make the plan, and print it.
    plan = await planFromSources(platform, list, { globals, client }, flags);
    const { dryRun, fingerprint: reviewed } = flags;
    const fingerprint = dryRun || reviewed !== undefined ? fingerprintOf(plan, flags) : undefined;
    await printPlan(plan, { urls, fingerprint }, flags);
    // A plan that could not be shown is not written.
    if (isOutputLost()) return EXIT_FAILED;

    // 3. Write the plan, unless another plan was reviewed.
    if (reviewed !== undefined && reviewed !== fingerprint) {
      throw new ImportError("IMPORT_CONFLICT", changedPlanFault(reviewed));
    }
    if (!dryRun) await writeAndReport(plan, { client, urls }, flags);
    return 0;
  } finally {
    await plan?.close();
    client.close();
  }
}

/** Returns what is wrong with `--prefix`, `--dest-prefix` and `--prune`, if anything is. */
function prefixFault(flags: ImportFlags): string | undefined {
  const { prefix = "", destPrefix = "", prune } = flags;
  if (destPrefix.startsWith("--")) {
    return `--dest-prefix has no value: ${destPrefix} looks like a flag`;
  }
  if (!prune) return undefined;

  if (clusterPrefixOf(flags) === "") {
    return "--prune needs a --prefix or --dest-prefix that is not empty: it deletes the keys below it that the source lacks";
  }
  const openFault =
    openPrefixFault("--prefix", prefix) ?? openPrefixFault("--dest-prefix", destPrefix);
  return openFault === undefined ? undefined : `with --prune, ${openFault}`;
}

/**
 * Whether the last of several sources is a running cluster. `diff FILE CLUSTER` compares with that
 * cluster, so a user may take it for the destination. But `import` would copy its keys elsewhere.
 */
function endsWithRunningCluster(list: readonly ListedSource[]): boolean {
  const { kind } = list.at(-1)!.source;
  return list.length > 1 && (kind === "server" || kind === "cluster");
}

/**
 * Opens the sources, makes the plan, and closes the sources again. The caller must close the plan.
 *
 * @throws ImportError also for a damaged source, whose missing keys would be pruned and whose old
 *   values would be written
 */
async function planFromSources(
  platform: NodePlatform,
  list: readonly ListedSource[],
  { globals, client }: { readonly globals: Globals; readonly client: Client },
  flags: ImportFlags,
): Promise<ImportPlan> {
  const bar = createBar("Comparing {value} keys");
  const planOptions = {
    prune: flags.prune ? Buffer.from(clusterPrefixOf(flags)) : undefined,
    limits: {
      operations: flags.maxTxnOps,
      bytes: globals.client.requestBytesMax ?? DEFAULT_REQUEST_BYTES,
    },
    isDryRun: flags.dryRun,
    onProgress: (keys: number) => bar.show(keys, keys),
  };

  const clients = new Map<AnySource, Clients>();
  const listOptions = {
    flags,
    clientsFor: (source: AnySource) =>
      clients.getOrInsertComputed(source, () => sourceClients(globals, source)),
    onEmpty: (empty: EmptySource) => {
      const text = checkEmptyImportSource(empty, flags.prune);
      if (text !== undefined) note(text);
    },
  };

  // `withDamageNotes` returns `EXIT_FAILED` instead of 0 if a database has turned out to be
  // damaged.
  let plan!: ImportPlan;
  const exitCode = await withDamageNotes(platform, EXIT_FAILED, async (tolerant) => {
    plan = await withSourceList(tolerant, list, listOptions, (source) =>
      makePlan({ disk: platform.disk, directory: tmpdir() }, client, source, planOptions),
    );
    return 0;
  }).finally(() => {
    bar.close();
    for (const opened of clients.values()) opened.close();
  });
  if (exitCode === 0) return plan;

  await plan.close();
  const name = list.length === 1 ? list[0]!.source.given : "a source";
  const advice = "use another copy, or review what `walnut export` prints of it, and import that";
  throw new ImportError("IMPORT_REFUSED", {
    finding: `${name} is damaged, so nothing was written`,
    advice,
  });
}

/** Returns the plan's fingerprint, with its values masked as a plan without `--show-secrets` is. */
function fingerprintOf(plan: ImportPlan, flags: PrefixFlags): string {
  const from = Buffer.from(flags.prefix ?? "");
  const to = Buffer.from(clusterPrefixOf(flags));
  return planFingerprint(plan, (key, value) =>
    shownBytes(keyForMasks(key, from, to), value, false),
  );
}

/**
 * Rejects a data directory whose `db` is behind its log. Importing that `db` would overwrite or
 * prune the writes that only the log has.
 */
function rejectOutdatedDatabase(why: string): never {
  throw new ImportError("IMPORT_REFUSED", `nothing was written: ${why}`);
}

/**
 * Returns the clients with which a source is read if it is a server. A password or a token is meant
 * for the destination, so no other server gets it.
 */
function sourceClients(globals: Globals, { given }: AnySource): Clients {
  const isDestination = globals.endpoints.some((endpoint) => urlOf(endpoint, globals) === given);
  const { user: _user, token: _token, ...anonymous } = globals.client;
  return clientsWith(isDestination ? globals : { ...globals, client: anonymous });
}

/** Returns an endpoint with its scheme, without which a command would take it for a path. */
function urlOf(endpoint: string, { client }: Globals): string {
  if (endpoint.includes("://")) return endpoint;
  if (/^unixs?:/.test(endpoint)) return endpoint.replace(":", "://");
  return `${client.tls === undefined ? "http" : "https"}://${endpoint}`;
}
