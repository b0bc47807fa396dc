/**
 * The last step of `walnut import` (`make-plan.ts` describes all steps). It proves that after the
 * last write, the cluster was equal to the source, such as the file that was imported.
 *
 * Each transaction of the import compares the mod revisions of the keys that it writes, but that is
 * no proof. It does not cover keys that were already equal, keys of earlier transactions, or new
 * keys below the prefix of `--prune`. So if any other client has written since the import began to
 * plan its writes, the whole source is compared with the cluster again, at a single revision.
 */
import { counted } from "../../base/display/counted.ts";
import { describeError } from "../../base/errors.ts";
import { quoteBytes } from "../../base/go/go-quote.ts";
import type { Client } from "../../client/client.ts";
import { RpcError } from "../../client/errors.ts";
import { ClusterComparison } from "./comparison.ts";
import { ImportError } from "./errors.ts";
import type { SourceKeyValue } from "./key-source.ts";
import { planKey } from "./make-plan.ts";
import type { ImportPlan } from "./plan.ts";
import { readKeys } from "./requests.ts";

/** The most attempts to compare. An attempt is repeated if a compaction removes its revision. */
const ATTEMPTS_MAX = 3;

export interface CheckOptions {
  /** The revision that each transaction of the plan has created, in order. */
  readonly revisions: readonly number[];
  /** Called with the number of keys that have been compared so far. */
  readonly onProgress?: (keyCount: number) => void;
  readonly signal?: AbortSignal;
}

/**
 * Resolves if the cluster was equal to the source. Call it when the whole plan is written.
 *
 * @throws ImportError `IMPORT_CONFLICT` if a key differs, `IMPORT_UNCERTAIN` if the cluster cannot
 *   be read, or the reason of the signal
 */
export async function checkResult(
  client: Client,
  plan: ImportPlan,
  options: CheckOptions,
): Promise<void> {
  rejectLeasedKeys(plan);
  // `start` is the cluster's state before the plan. It is undefined if there was no key to read.
  if (plan.start === undefined) return;

  try {
    const revision = options.revisions.at(-1) ?? (await newestRevision(client, plan));
    // Each transaction adds one revision. Any further revision is another client's write.
    const hasOtherWriters = revision !== plan.start.revision + options.revisions.length;
    if (hasOtherWriters) await compareDespiteCompactions(revision, client, plan, options);
  } catch (cause) {
    if (!(cause instanceof RpcError)) throw cause;
    const finding = `the plan is written, but it is not known whether other clients have changed its keys meanwhile (${describeError(cause)})`;
    const advice =
      "once the cluster serves again, see with --dry-run whether it differs from the source";
    throw new ImportError("IMPORT_UNCERTAIN", { finding, advice }, { cause });
  }
}

/** Fails if the plan has skipped a key of the source because of a lease in the cluster. */
function rejectLeasedKeys(plan: ImportPlan): void {
  if (plan.counts.leased === 0) return;
  const { key } = plan.changes().find(({ kind }) => kind === "leased")!;
  const finding = `${counted(plan.counts.leased, "key")} of the source could not be written, beginning with ${quoteBytes(key)}, which has a lease in the cluster`;
  const advice =
    "a running program owns such a key: remove it from the source, or stop that program";
  throw new ImportError("IMPORT_CONFLICT", { finding, advice });
}

/** Reads the cluster's current revision, through a key that the user has permission to read. */
async function newestRevision(client: Client, plan: ImportPlan): Promise<number> {
  const { revision } = await readKeys(client, [{ key: readableKeyOf(plan) }]);
  return revision;
}

/**
 * Returns a key that was read for the plan. There is one whenever the plan has read the cluster at
 * all.
 */
function readableKeyOf(plan: ImportPlan): Uint8Array {
  if (plan.scope.prune !== undefined) return plan.scope.prune;
  const keyValues = plan.sourceBatches().flatMap((batch) => batch);
  return keyValues.find(({ lease }) => lease === 0n)!.key;
}

/** Compares at `firstRevision`, or at the newest revision if that has been compacted. */
async function compareDespiteCompactions(
  firstRevision: number,
  client: Client,
  plan: ImportPlan,
  options: CheckOptions,
): Promise<void> {
  let revision = firstRevision;
  for (let attempt = 1; ; attempt++) {
    try {
      return await compareAt(revision, client, plan, options);
    } catch (error) {
      const isCompacted = error instanceof RpcError && error.text.endsWith("has been compacted");
      if (!isCompacted || attempt === ATTEMPTS_MAX) throw error;
      revision = await newestRevision(client, plan);
    }
  }
}

/** @throws ImportError for the first key that differs from the source at the revision */
async function compareAt(
  revision: number,
  client: Client,
  plan: ImportPlan,
  options: CheckOptions,
): Promise<void> {
  const { prune, isLeftOut } = plan.scope;
  const comparison = new ClusterComparison(client, {
    prune,
    operations: plan.limits.operations,
    revision,
  });
  const source = { name: "the source", batches: sourceBatchesOf(plan), isLeftOut };

  let keyCount = 0;
  for await (const matches of comparison.matches(source)) {
    options.signal?.throwIfAborted();
    // An `ignored` key has a lease, and the import has never meant to write it (`plan.ts`).
    const different = matches
      .map(planKey)
      .find(({ kind }) => kind !== "equal" && kind !== "ignored");
    if (different !== undefined) {
      const finding = `somebody has changed ${quoteBytes(different.key)} while the import ran, so the cluster differs from the source at revision ${revision}`;
      const advice = "see with --dry-run what the import would do now, and run it again";
      throw new ImportError("IMPORT_CONFLICT", { finding, advice });
    }
    keyCount += matches.length;
    options.onProgress?.(keyCount);
  }
}

/** Returns the plan's copy of the source as the asynchronous stream that a `KeySource` needs. */
async function* sourceBatchesOf(plan: ImportPlan): AsyncGenerator<readonly SourceKeyValue[]> {
  yield* plan.sourceBatches();
}
