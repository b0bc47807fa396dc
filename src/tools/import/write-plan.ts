/**
 * Writes the plan of `walnut import` to the cluster, one transaction after another. The plan lists
 * the keys to change, each with the mod revision that it had when the plan was made. A transaction
 * compares those revisions, and these comparisons are called its guards. So the import stops at the
 * first transaction with a key that another client has changed since.
 *
 * If the response to a transaction is lost, the transaction is sent again. That is safe: once it is
 * written, its own guards fail. But failed guards then have two possible causes, the first attempt
 * or another client. The history of the keys shows which it was, and at which revision.
 */
import { equalBytes } from "../../base/binary/bytes.ts";
import { describeError } from "../../base/errors.ts";
import { quoteBytes } from "../../base/go/go-quote.ts";
import type { KeyValue } from "../../base/proto/generated/mvccpb/kv.ts";
import { hadNoEffect, isTransient, RpcError } from "../../client/errors.ts";
import { ImportError } from "./errors.ts";
import type { Change, ImportPlan } from "./plan.ts";
import { guardedWrite, readKeys, type TxnClient } from "./requests.ts";

/** How often a transaction is sent while it fails with transient errors. */
const ATTEMPTS_MAX = 3;

export interface WriteOptions {
  /** Called after each transaction, with the revision that it has created and its changes. */
  readonly onWritten: (revision: number, changes: readonly Change[]) => void;
  /** Ends the import between two transactions. */
  readonly signal?: AbortSignal;
}

/**
 * Writes the whole plan. After a failure, whatever `onWritten` has reported stays written.
 *
 * @throws ImportError `IMPORT_CONFLICT` or `IMPORT_UNCERTAIN`, RpcError, or the signal's reason
 */
export async function writePlan(
  client: TxnClient,
  plan: ImportPlan,
  { onWritten, signal }: WriteOptions,
): Promise<void> {
  let revision: number | undefined;
  for (const changes of plan.transactions()) {
    signal?.throwIfAborted();
    // A revision from before the transaction is needed in case its response is lost.
    revision ??= (await readKeys(client, changes.slice(0, 1))).revision;
    revision = await writeTransaction(client, changes, revision);
    onWritten(revision, changes);
  }
}

/**
 * Writes one transaction, and returns the revision that it has created.
 *
 * @param earlierRevision a revision from before the transaction
 */
async function writeTransaction(
  client: TxnClient,
  changes: readonly Change[],
  earlierRevision: number,
): Promise<number> {
  // This is the error of the first attempt that may have been written all the same.
  let ambiguousError: RpcError | undefined;
  for (let attempt = 1; ; attempt++) {
    try {
      const { succeeded, header } = await client.txn(guardedWrite(changes));
      if (succeeded) return header!.revision;
      break;
    } catch (error) {
      if (!(error instanceof RpcError)) throw error;
      if (!hadNoEffect(error)) ambiguousError ??= error;
      if (isTransient(error) && attempt < ATTEMPTS_MAX) continue;

      // No further attempt follows, so only the history can show whether an attempt was written.
      if (ambiguousError === undefined) throw error;
      const revision = await maybeWrittenRevision(client, changes, earlierRevision, ambiguousError);
      if (revision === undefined) throw uncertainError(changes, ambiguousError);
      return revision;
    }
  }

  // The guards have failed, either because of an earlier attempt or because of another client.
  if (ambiguousError !== undefined) {
    const revision = await maybeWrittenRevision(client, changes, earlierRevision, ambiguousError);
    if (revision !== undefined) return revision;
  }
  throw await conflictError(client, changes);
}

/**
 * Searches the history after `earlierRevision` for the transaction. Returns the revision that it
 * has created, or undefined if the history does not have it.
 *
 * @param ambiguousError the error of an attempt that may have been written
 * @throws ImportError `IMPORT_UNCERTAIN` if the history cannot be read
 */
async function maybeWrittenRevision(
  client: TxnClient,
  changes: readonly Change[],
  earlierRevision: number,
  ambiguousError: RpcError,
): Promise<number | undefined> {
  const firstOnly = changes.slice(0, 1);
  try {
    // 1. A binary search finds the revision at which the first key left the state that the plan
    //    saw. If the key never did, the search ends at the newest revision, and step 2 fails.
    let unchangedAt = earlierRevision;
    let changedAt = (await readKeys(client, firstOnly)).revision;
    if (changedAt <= earlierRevision) return undefined;
    while (changedAt - unchangedAt > 1) {
      const middle = Math.floor((unchangedAt + changedAt) / 2);
      const { keyValues } = await readKeys(client, firstOnly, middle);
      if (isAsPlanSaw(changes[0]!, keyValues[0])) {
        unchangedAt = middle;
      } else {
        changedAt = middle;
      }
    }

    // 2. That revision counts as this transaction's if it made every change of the transaction.
    const before = await readKeys(client, changes, unchangedAt);
    const after = await readKeys(client, changes, changedAt);
    const hasAllChanges = changes.every(
      (change, index) =>
        isAsPlanSaw(change, before.keyValues[index]) &&
        isWrittenAt(change, after.keyValues[index], changedAt),
    );
    return hasAllChanges ? changedAt : undefined;
  } catch (error) {
    if (!(error instanceof RpcError)) throw error;
    throw uncertainError(changes, ambiguousError);
  }
}

/** Whether a key is still as the plan saw it, so that its guard would hold. */
function isAsPlanSaw({ modRevision }: Change, keyValue: KeyValue | undefined): boolean {
  return (keyValue?.modRevision ?? 0) === modRevision;
}

/** Whether a key-value that was read at `revision` shows the change as made in that revision. */
function isWrittenAt({ after }: Change, keyValue: KeyValue | undefined, revision: number): boolean {
  // A change without a new value is a deletion.
  if (after === undefined) return keyValue === undefined;
  return keyValue?.modRevision === revision && equalBytes(keyValue.value, after);
}

function uncertainError(changes: readonly Change[], cause: RpcError): ImportError {
  const firstKey = quoteBytes(changes[0]!.key);
  const keys = changes.length > 1 ? `${firstKey} to ${quoteBytes(changes.at(-1)!.key)}` : firstKey;
  const finding = `it is not known whether the transaction with ${keys} was written (${describeError(cause)})`;
  const advice = "once the cluster serves again, another import writes the rest";
  return new ImportError("IMPORT_UNCERTAIN", { finding, advice }, { cause });
}

/** Reads the keys of a transaction whose guards have failed, to name a key that has changed. */
async function conflictError(client: TxnClient, changes: readonly Change[]): Promise<ImportError> {
  const { keyValues } = await readKeys(client, changes);
  const conflicts = changes.flatMap((change, index) =>
    isAsPlanSaw(change, keyValues[index]) ? [] : { change, current: keyValues[index] },
  );
  const advice = "see with --dry-run what the import would do now, and run it again";

  // Mod revisions only grow, so only a missing key can have returned to the state that the plan
  // saw.
  if (conflicts[0] === undefined) {
    const finding = `a key from ${quoteBytes(changes[0]!.key)} on was created and deleted again after the plan was made`;
    return new ImportError("IMPORT_CONFLICT", { finding, advice });
  }

  const { change, current } = conflicts[0];
  const what = current === undefined ? "deleted" : `written at revision ${current.modRevision},`;
  const others =
    conflicts.length > 1 ? `, and ${conflicts.length - 1} more of its transaction` : "";
  const finding = `somebody has changed ${quoteBytes(change.key)}${others}: it was ${what} after the plan was made`;
  return new ImportError("IMPORT_CONFLICT", { finding, advice });
}
