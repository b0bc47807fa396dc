/**
 * Copies the keys under a prefix from one cluster to another, and then applies every later change
 * there. The copy is read at one revision, and a watch continues from the next revision.
 *
 * Invariants:
 *
 * - The changes of one revision are applied in one transaction, unless they are too many for the
 *   destination.
 * - Changes are applied in order, and none is skipped. If the source has compacted changes that are
 *   not applied yet, the command ends.
 * - Other keys at the destination are not changed.
 */
import { concatBytes } from "../../../base/binary/bytes.ts";
import { mebibytes } from "../../../base/units.ts";
import {
  DeleteRangeRequest,
  PutRequest,
  RangeRequest,
  type RequestOp,
} from "../../../base/proto/generated/etcdserverpb/kv.ts";
import {
  WatchCreateRequest,
  type WatchResponse,
} from "../../../base/proto/generated/etcdserverpb/watch.ts";
import { Event_EventType, type KeyValue } from "../../../base/proto/generated/mvccpb/kv.ts";
import { prefixRange } from "../../../base/key-ranges.ts";
import type { Client } from "../../../client/client.ts";
import { CommandFailure, ExitCode, withRewrittenAdvice } from "../../io/failure.ts";

/**
 * The copy is read in pages. A page is held in memory, so its number of keys adapts to the size of
 * the values, and aims at `PAGE_BYTES`.
 */
const FIRST_PAGE_KEYS = 100;
const PAGE_KEYS_MAX = 1_000;
const PAGE_BYTES = mebibytes(4);
/** The number of concurrent puts to the destination during the copy. */
const PUTS_IN_FLIGHT = 32;

const NO_TIMEOUT = { timeoutMs: Number.POSITIVE_INFINITY };

/** Whether the mirror still copies the existing keys, or already follows their changes. */
export type MirrorPhase = "copying" | "up to date";

/** Converts a key of the source to the key that it gets at the destination. */
type KeyMapping = (key: Uint8Array) => Uint8Array;

export interface MirrorOptions {
  readonly source: Client;
  readonly destination: Client;
  /** The prefix of the source's keys that are mirrored. */
  readonly prefix: Uint8Array;
  readonly destinationKeyOf: KeyMapping;
  /** The revision of the first change to apply. If it is undefined, all keys are copied first. */
  readonly startRevision: number | undefined;
  /** The most operations that the destination accepts in one transaction. */
  readonly txnOperationsMax: number;
  /** Is called after each write to the destination, with the number of keys that it has changed. */
  readonly onCopied: (count: number, phase: MirrorPhase) => void;
}

/** Runs the mirror until a call fails or the watch of the source ends. */
export async function mirror(options: MirrorOptions): Promise<never> {
  const { source, destination, prefix, destinationKeyOf, txnOperationsMax, onCopied } = options;
  let { startRevision } = options;
  if (startRevision === undefined) {
    const copiedRevision = await copyAllKeys(options);
    startRevision = copiedRevision + 1;
  }

  const request = { ...WatchCreateRequest.create(), ...prefixRange(prefix), startRevision };
  for await (const response of source.watch(request).answers()) {
    if (response.canceled) throw new CommandFailure(ExitCode.error, cancelReasonOf(response));
    for (const operations of transactions(response, destinationKeyOf, txnOperationsMax)) {
      await destination
        .txn({ compare: [], success: operations, failure: [] }, NO_TIMEOUT)
        .catch(failAtDestination);
      onCopied(operations.length, "up to date");
    }
  }
  throw new CommandFailure(ExitCode.error, "the watch of the source has ended");
}

/** Copies all keys as they are at the source's current revision, and returns that revision. */
async function copyAllKeys(options: MirrorOptions): Promise<number> {
  const { source, prefix } = options;
  const { key: firstKey, rangeEnd } = prefixRange(prefix);
  const { header } = await source.range({ ...RangeRequest.create(), key: firstKey }, NO_TIMEOUT);
  const revision = header?.revision ?? 0;

  let key = firstKey;
  let limit = FIRST_PAGE_KEYS;
  for (;;) {
    const request = { ...RangeRequest.create(), key, rangeEnd, revision, limit };
    const { kvs, more } = await source.range(request, NO_TIMEOUT);
    await copyPage(kvs, options);
    if (!more) return revision;

    const pageBytes = kvs.reduce((total, kv) => total + kv.key.length + kv.value.length, 0);
    limit = nextLimit(limit, pageBytes);
    // The next page begins at the smallest key after the last key of this page.
    key = concatBytes([kvs.at(-1)!.key, Uint8Array.of(0)]);
  }
}

/** Puts the key-values of one page to the destination, several at a time. */
async function copyPage(
  kvs: readonly KeyValue[],
  { destination, destinationKeyOf, onCopied }: MirrorOptions,
): Promise<void> {
  // All workers share this iterator, so each key-value goes to exactly one of them.
  const remaining = kvs.values();
  const runWorker = async (): Promise<void> => {
    for (const { key, value } of remaining) {
      const request = { ...PutRequest.create(), key: destinationKeyOf(key), value };
      await destination.put(request, NO_TIMEOUT).catch(failAtDestination);
      onCopied(1, "copying");
    }
  };
  await Promise.all(Array.from({ length: PUTS_IN_FLIGHT }, runWorker));
}

/**
 * Returns the number of keys for the next page, after a page with this limit had this size. The
 * number at most doubles.
 */
export function nextLimit(limit: number, pageBytes: number): number {
  const fittingKeys = Math.floor((limit * PAGE_BYTES) / Math.max(1, pageBytes));
  return Math.max(1, Math.min(fittingKeys, 2 * limit, PAGE_KEYS_MAX));
}

/**
 * Converts the events of a watch to the operations of transactions. Each revision gets one
 * transaction, or several if it has more than `operationsMax` events.
 */
export function transactions(
  { events }: Pick<WatchResponse, "events">,
  destinationKeyOf: KeyMapping,
  operationsMax: number,
): RequestOp[][] {
  const allTransactions: RequestOp[][] = [];
  let operations: RequestOp[] = [];
  let revision = 0;
  for (const { type, kv } of events) {
    if (kv === undefined) continue;
    const needsNewTransaction = kv.modRevision !== revision || operations.length === operationsMax;
    if (needsNewTransaction) {
      operations = [];
      allTransactions.push(operations);
    }
    revision = kv.modRevision;
    operations.push(operationFor(type, destinationKeyOf(kv.key), kv.value));
  }
  return allTransactions;
}

function operationFor(type: Event_EventType, key: Uint8Array, value: Uint8Array): RequestOp {
  if (type === Event_EventType.DELETE) {
    const deletion = { ...DeleteRangeRequest.create(), key };
    return { request: { $case: "requestDeleteRange", value: deletion } };
  }
  return { request: { $case: "requestPut", value: { ...PutRequest.create(), key, value } } };
}

/**
 * Returns the mapping that replaces `prefix` by `replacement`. An empty replacement leaves the keys
 * as they are, unless `removePrefix` is set.
 */
export function renaming(
  prefix: Uint8Array,
  removePrefix: boolean,
  replacement: Uint8Array,
): KeyMapping {
  if (!removePrefix && replacement.length === 0) return (key) => key;
  return (key) => concatBytes([replacement, key.subarray(prefix.length)]);
}

/**
 * Rethrows an error of the destination. The usual advice names the global flags, which apply only
 * to the source here, so it is reworded for the flags `--dest-*`.
 */
function failAtDestination(error: unknown): never {
  throw withRewrittenAdvice(error, (advice) =>
    advice
      .replaceAll(", or --cluster-dir", "")
      .replaceAll(/--(cacert|cert|key|user)\b/g, "--dest-$1")
      .replaceAll("--endpoints", "the destination"),
  );
}

function cancelReasonOf({ compactRevision, cancelReason }: WatchResponse): string {
  const isCompacted = compactRevision !== 0 && cancelReason === "";
  return isCompacted ? "etcdserver: mvcc: required revision has been compacted" : cancelReason;
}
