/** `walnut import`: makes the keys of a running cluster equal to those of a source. Exit codes: 0; 1 when the command failed. */
import { tmpdir } from "node:os";
import { mebibytes } from "../../base/units.js";
import type { Client } from "../../client/index.js";
import { type Change, ImportError, type ImportPlan, makePlan, movedKeys, writePlan } from "../../tools/import/index.js";
import { processIo } from "../command-line/command-io.js";
import type { NodePlatform, OwnContext } from "../command-line/command.js";
import { untilInterrupted } from "../command-line/interrupt.js";
import { type Clients, clientsWith, connectionOf, globalsOf } from "../connection/client-flags.js";
import { currentEndpoint, type Globals, openClient } from "../connection/global-flags.js";
import { isOutputLost } from "../output.js";
import { note } from "../print/print.js";
import { createBar, openBar } from "../print/progress.js";
import { type AnySource, anySourceAt, hasDatabase, withKeys } from "../sources/any-source.js";
import { withDamageNotes } from "../sources/damage-notes.js";
import { noteUnapplied } from "../sources/scope-notes.js";
import { checkDatabaseFlags, type DatabaseFlags } from "../sources/sources.js";
import { printPlan, printResult } from "./report.js";
import { Written } from "./written.js";

const EXIT_FAILED = 1;
/** The default of etcd's `--max-request-bytes`. */
const REQUEST_BYTES = mebibytes(1.5);

interface ImportFlags extends DatabaseFlags {
  readonly prefix?: string;
  readonly destPrefix?: string;
  readonly prune: boolean;
  readonly dryRun: boolean;
  readonly json: boolean;
  readonly showSecrets: boolean;
  readonly maxTxnOps: number;
}

/** The cluster that is written. */
interface Destination {
  readonly globals: Globals;
  readonly client: Client;
  /** All keys that the import touches begin with it. */
  readonly prefix: string;
}

export async function importKeys(
  { platform, reject }: OwnContext,
  [given]: [string],
  flags: ImportFlags,
): Promise<number> {
  const prefix = flags.destPrefix ?? flags.prefix ?? "";
  if (flags.prune && prefix === "")
    reject(
      "--prune needs a --prefix or --dest-prefix that is not empty: it deletes the keys below it that the source lacks",
    );
  if (flags.destPrefix?.startsWith("--") === true)
    reject(`--dest-prefix has no value: ${flags.destPrefix} looks like a flag`);
  const source = await anySourceAt(platform.disk, given, "refuse");
  checkDatabaseFlags([source].filter(hasDatabase), flags);
  const globals = await globalsOf({ ...flags });
  const destination = { globals, client: openClient(globals), prefix };
  let plan: ImportPlan | undefined;
  try {
    plan = await planOf(platform, source, destination, flags);
    await printPlan(plan, flags);
    if (isOutputLost()) return EXIT_FAILED;
    if (!flags.dryRun) await write(plan, destination, flags);
    return 0;
  } finally {
    await plan?.close();
    destination.client.close();
  }
}

/** @throws ImportError also for a damaged source, whose missing keys would be pruned and whose old values would be written */
async function planOf(
  platform: NodePlatform,
  source: AnySource,
  { globals, client, prefix }: Destination,
  flags: ImportFlags,
): Promise<ImportPlan> {
  if (hasDatabase(source)) await noteUnapplied(platform.disk, source, refuseOutdated);
  const [from, to] = [Buffer.from(flags.prefix ?? ""), Buffer.from(prefix)];
  const bar = createBar("Comparing {value} keys");
  const options = {
    prune: flags.prune ? to : undefined,
    limits: { operations: flags.maxTxnOps, bytes: globals.client.requestBytesMax ?? REQUEST_BYTES },
    isDryRun: flags.dryRun,
    onProgress: (keys: number) => bar.show(keys, keys),
  };
  const clients = sourceClients(globals, source.given);
  let plan!: ImportPlan;
  const code = await withDamageNotes(platform, EXIT_FAILED, async (tolerant) => {
    plan = await withKeys(tolerant, source, { flags, prefix: from, clients }, ({ name, pairs }) =>
      makePlan({ disk: platform.disk, folder: tmpdir() }, client, { name, pairs: movedKeys(pairs, from, to) }, options),
    );
    return 0;
  }).finally(() => {
    bar.close();
    clients.close();
  });
  if (code !== 0) {
    await plan.close();
    const advice = "use another copy, or review what `walnut export` prints of it, and import that";
    throw new ImportError("IMPORT_REFUSED", { finding: `${source.given} is damaged, so nothing was written`, advice });
  }
  if (Object.values(plan.counts).every((count) => count === 0)) {
    if (from.length === 0) note("the source has no keys");
    else {
      await plan.close();
      const finding = `${source.given} has no keys that begin with ${flags.prefix}`;
      throw new ImportError("IMPORT_REFUSED", {
        finding,
        advice: "check --prefix; to put its keys below a prefix, use --dest-prefix",
      });
    }
  }
  return plan;
}

/** Its keys would overwrite and prune the writes that only its log has. */
function refuseOutdated(why: string): never {
  throw new ImportError("IMPORT_REFUSED", `nothing was written: ${why}`);
}

/** For a source that is a server. A password or a token is meant for the destination, so no other server gets it. */
function sourceClients(globals: Globals, url: string): Clients {
  const isDestination = globals.endpoints.some((endpoint) => urlOf(endpoint, globals) === url);
  const { user: _user, token: _token, ...anonymous } = globals.client;
  return clientsWith(isDestination ? globals : { ...globals, client: anonymous });
}

/** Says what was written, however the writing ends. */
async function write(plan: ImportPlan, { globals, client }: Destination, flags: ImportFlags): Promise<void> {
  const url = urlOf(await currentEndpoint(globals), globals);
  const written = new Written();
  const bar = plan.writes === 0 ? undefined : openBar("Writing");
  const onWritten = (revision: number, changes: readonly Change[]): void => {
    written.add(revision, changes);
    bar?.show(written.keys, plan.writes);
  };
  try {
    await untilInterrupted(processIo(), (signal) => writePlan(client, plan, { onWritten, signal }));
  } finally {
    bar?.close();
    printResult(plan, written, written.undoCommands(connectionOf({ ...flags }), url), flags.json);
  }
}

/** With its scheme, without which a command would take it for a path. */
function urlOf(endpoint: string, { client }: Globals): string {
  if (endpoint.includes("://")) return endpoint;
  if (/^unixs?:/.test(endpoint)) return endpoint.replace(":", "://");
  return `${client.tls === undefined ? "http" : "https"}://${endpoint}`;
}
