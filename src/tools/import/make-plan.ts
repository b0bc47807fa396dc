/**
 * Compares a source with a cluster, and checks all that can be checked before a write. The cluster is read at its newest revision each time, so
 * a compaction cannot end the plan: each write has the revision of its own key as its guard.
 */
import { quoteBytes } from "../../base/go/go-quote.js";
import type { KeyValue } from "../../base/proto/index.js";
import { type Client, RpcError } from "../../client/index.js";
import { ServerPairs } from "../database-view/server-pairs.js";
import { placeOf } from "../key-files/index.js";
import { ImportError } from "./errors.js";
import { type KeySource, kindOf, type Match, matchSorted, type SourcePair } from "./matches.js";
import { type Change, ImportPlan, type Limits } from "./plan.js";
import { readKeys, type Target } from "./requests.js";
import { fitBytes, operationsLimit, tooLarge } from "./server-limits.js";
import type { Temporary } from "./spool.js";

const KINDS = { "only-a": "create", "only-b": "delete", value: "change", leased: "leased" } as const;

export interface PlanOptions {
  /** Keys of the cluster that begin with it are deleted if the source lacks them. */
  readonly prune: Uint8Array | undefined;
  /** The server's may be lower. */
  readonly limits: Limits;
  /** Sends only reads, so a lower limit of bytes is not noticed. */
  readonly isDryRun: boolean;
  /** Called with the number of the source's keys that were compared. */
  readonly onProgress?: (keys: number) => void;
}

/** The caller closes the plan. @throws ImportError `IMPORT_REFUSED`; the errors of the source and of the server */
export async function makePlan(
  temporary: Temporary,
  client: Client,
  source: KeySource,
  options: PlanOptions,
): Promise<ImportPlan> {
  const plan = new ImportPlan(temporary, options.limits);
  try {
    await fill(plan, client, source, options);
    await plan.seal();
    if (!options.isDryRun) await fitBytes(client, plan, source.name);
    return plan;
  } catch (error) {
    await plan.close();
    throw error;
  } finally {
    await source.pairs.return(undefined);
  }
}

async function fill(plan: ImportPlan, client: Client, source: KeySource, options: PlanOptions): Promise<void> {
  const { prune } = options;
  let copied = 0;
  const batches = prune === undefined ? matchByKey(client, source, plan) : matchByPrefix(client, source, plan, prune);
  for await (const matches of batches) {
    const changes: Change[] = [];
    for (const match of matches) {
      const { key, a, b } = match;
      const kind = kindOf(match);
      const isCopied = a?.lease === 0n;
      if (isCopied) copied++;
      if (kind === "equal" || (kind === "leased" && !isCopied)) {
        plan.counts[kind]++;
        continue;
      }
      const [modRevision, line] = [b?.modRevision ?? 0, a?.line ?? 0];
      const change = { kind: KINDS[kind], key, before: b?.value, after: a?.value, modRevision, line };
      if (kind !== "leased" && 2 * key.length + (a?.value.length ?? 0) > options.limits.bytes)
        throw tooLarge(source.name, change, `${options.limits.bytes} bytes`);
      changes.push(change);
    }
    await plan.add(changes);
    options.onProgress?.(copied);
  }
  if (prune === undefined || copied > 0) return;
  const finding = `${source.name} has no keys for ${quoteBytes(prune)}, so --prune would delete all keys there`;
  throw new ImportError("IMPORT_REFUSED", {
    finding,
    advice: "check --prefix; to put its keys below a prefix, use --dest-prefix",
  });
}

/** All keys below the prefix, also those that only the cluster has. */
async function* matchByPrefix(
  client: Client,
  source: KeySource,
  plan: ImportPlan,
  prefix: Uint8Array,
): AsyncGenerator<readonly Match<SourcePair, KeyValue>[]> {
  const cluster = await ServerPairs.open(client, "the cluster", { prefix }).catch((cause: unknown) => {
    if (!isDenied(cause)) throw cause;
    const finding = `this user may not read all keys that begin with ${quoteBytes(prefix)}`;
    throw new ImportError(
      "IMPORT_REFUSED",
      { finding, advice: "give the prefix of its permission, with its final slash" },
      { cause },
    );
  });
  plan.limits = { ...plan.limits, operations: await operationsLimit(client, prefix, plan.limits.operations) };
  yield* matchSorted(source.pairs, cluster.pairs({ prefix, revision: 0 }));
}

/** Only the keys of the source: the cluster may have far more, and the user may not be allowed to read them. */
async function* matchByKey(
  target: Target,
  source: KeySource,
  plan: ImportPlan,
): AsyncGenerator<readonly Match<SourcePair, KeyValue>[]> {
  let operations: number | undefined;
  for await (const batch of source.pairs) {
    const leased = batch.filter(({ lease }) => lease !== 0n);
    const pairs = batch.filter(({ lease }) => lease === 0n);
    yield leased.map((a) => ({ key: a.key, a, b: undefined }));
    if (pairs.length === 0) continue;
    if (pairs[0]!.key.length === 0)
      throw new ImportError("IMPORT_REFUSED", "a key would be empty without its prefix; give a --dest-prefix");
    try {
      operations ??= await operationsLimit(target, pairs[0]!.key, plan.limits.operations);
      plan.limits = { ...plan.limits, operations };
      for (let at = 0; at < pairs.length; at += operations) {
        const part = pairs.slice(at, at + operations);
        const found = await readKeys(target, part);
        yield part.map((a, nth) => ({ key: a.key, a, b: found.pairs[nth] }));
      }
    } catch (error) {
      if (isDenied(error)) await refuseDeniedKey(target, source.name, pairs);
      throw error;
    }
  }
}

function isDenied(error: unknown): boolean {
  return error instanceof RpcError && error.text.endsWith("permission denied");
}

/** The server does not say which key of a transaction it has denied. */
async function refuseDeniedKey(target: Target, sourceName: string, pairs: readonly SourcePair[]): Promise<void> {
  for (const pair of pairs) {
    try {
      await readKeys(target, [pair]);
    } catch (cause) {
      if (!isDenied(cause)) throw cause;
      const finding = `${placeOf(sourceName, pair.line ?? 0)}: this user has no permission for ${quoteBytes(pair.key)}`;
      const advice = "limit the import with --prefix, or move the keys with --dest-prefix";
      throw new ImportError("IMPORT_REFUSED", { finding, advice }, { cause });
    }
  }
}
