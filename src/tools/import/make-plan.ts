/**
 * `walnut import` makes the keys of a running cluster equal to those of a source, such as a file, a
 * backup or another cluster (docs/reference/import.md). It uses only etcd's ordinary API.
 *
 * There are two dangers. A source that turns out to be invalid halfway would leave the cluster half
 * written. And other clients keep writing, while an import may be too large for one transaction. So
 * an import has three steps:
 *
 * 1. `makePlan` reads the whole source, compares it with the cluster, and checks everything that
 *    can be checked before a write. The result is an `ImportPlan`, which a person can review.
 * 2. `writePlan` writes the keys that differ. Each write has a guard: a comparison that the key
 *    still has the mod revision that the plan saw. So no unseen change is overwritten.
 * 3. `checkResult` fails unless the cluster was equal to the source after the last write.
 *
 * An import never copies, overwrites or deletes a key with a lease, because such a key belongs to a
 * running program. It never rolls its writes back, either: the command prints how to undo them.
 *
 * The keys stream through these steps in ascending order. Whatever must be kept goes to temporary
 * files, so memory does not grow with the number of keys.
 */
import type { KeyValue } from "../../base/proto/generated/mvccpb/kv.ts";
import type { Client } from "../../client/client.ts";
import { ClusterComparison } from "./comparison.ts";
import type { KeySource, SourceKeyValue } from "./key-source.ts";
import { differenceForImport, type Match } from "./matches.ts";
import { ImportPlan, isWrite, type PlannedKey, type TxnLimits } from "./plan.ts";
import { fitRequestBytes, tooLargeError } from "./server-limits.ts";
import type { TemporaryDirectory } from "./spool.ts";

/** What the plan does with a key, by how the source (`a`) differs from the cluster (`b`). */
const KIND_BY_DIFFERENCE = {
  "only-a": "create",
  "only-b": "delete",
  value: "change",
  equal: "equal",
  leased: "leased",
} as const;

export interface PlanOptions {
  /** A prefix. The cluster's keys that begin with it are deleted if the source lacks them. */
  readonly prune: Uint8Array | undefined;
  /** The largest transaction to send. The plan lowers these limits if the server's are lower. */
  readonly limits: TxnLimits;
  /** A dry run sends only reads, so it does not notice a lower byte limit of the server. */
  readonly isDryRun: boolean;
  /** Called with the number of the source's keys that have been compared so far. */
  readonly onProgress?: (keyCount: number) => void;
}

/**
 * Compares a source with the cluster, and changes no key. The caller must close the returned plan.
 *
 * @throws ImportError `IMPORT_REFUSED`, and the errors of the source and of the server
 */
export async function makePlan(
  temporary: TemporaryDirectory,
  client: Client,
  source: KeySource,
  options: PlanOptions,
): Promise<ImportPlan> {
  const plan = new ImportPlan(temporary, options.limits, {
    prune: options.prune,
    isLeftOut: source.isLeftOut,
  });
  try {
    await fillPlan(plan, client, source, options);
    await plan.seal();
    if (!options.isDryRun) await fitRequestBytes(client, plan, source.name);
    return plan;
  } catch (error) {
    await plan.close();
    throw error;
  } finally {
    await source.batches.return(undefined);
  }
}

async function fillPlan(
  plan: ImportPlan,
  client: Client,
  source: KeySource,
  options: PlanOptions,
): Promise<void> {
  const { prune, limits } = options;

  // Each read gets the newest revision, so a compaction cannot end the comparison. The reads need
  // not see one state: each write has its own guard, and `checkResult` compares all keys again.
  const comparison = new ClusterComparison(client, {
    prune,
    operations: limits.operations,
    revision: 0,
  });
  for await (const matches of comparison.matches(source)) {
    const plannedKeys = matches.map(planKey);
    const oversized = plannedKeys.find(
      (planned) => isWrite(planned) && contentBytesOf(planned) > limits.bytes,
    );
    if (oversized !== undefined) {
      throw tooLargeError(source.name, oversized, `${limits.bytes} bytes`);
    }
    await plan.add(plannedKeys);
    options.onProgress?.(plan.counts.create + plan.counts.change + plan.counts.equal);
  }

  plan.limits = { ...limits, operations: comparison.operationsMax };
  plan.start = comparison.start;
}

/** Decides what happens to a key. `a` is the source's version of it, and `b` the cluster's. */
export function planKey(match: Match<SourceKeyValue, KeyValue>): PlannedKey {
  const { key, a, b } = match;
  const difference = differenceForImport(match);
  // A lease in the cluster is a conflict only if the source wants to write the key.
  const isIgnored = difference === "leased" && a?.lease !== 0n;
  const kind = isIgnored ? "ignored" : KIND_BY_DIFFERENCE[difference];
  return {
    kind,
    key,
    before: kind === "equal" || kind === "ignored" ? undefined : b?.value,
    after: a?.value,
    modRevision: b?.modRevision ?? 0,
    sourceName: a?.sourceName,
    line: a?.line ?? 0,
  };
}

/**
 * Returns the bytes of a write without protobuf's overhead. The key counts twice, because the guard
 * repeats it.
 */
function contentBytesOf({ key, after }: PlannedKey): number {
  return 2 * key.length + (after?.length ?? 0);
}
