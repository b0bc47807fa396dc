/**
 * Reads the entries around an index of the log, and works out what each entry can have changed, for
 * the comparison with `db` in `match-log.ts`.
 *
 * The entries are not applied. So only their requests are known, and not whether a transaction's
 * comparison succeeded, or whether a write was rejected.
 */
import { crc32c } from "../../../../base/binary/crc32c.ts";
import { latin1FromBytes } from "../../../../base/binary/text.ts";
import type { Platform } from "../../../../base/platform/platform.ts";
import {
  Compare_CompareResult as CompareResult,
  Compare_CompareTarget as CompareTarget,
  type DeleteRangeRequest,
  type PutRequest,
  type TxnRequest,
} from "../../../../base/proto/generated/etcdserverpb/kv.ts";
import { AlarmRequest_AlarmAction as AlarmAction } from "../../../../base/proto/generated/etcdserverpb/maintenance.ts";
import type { InternalRaftRequest } from "../../../../base/proto/generated/etcdserverpb/raft_internal.ts";
import { decodeRaftRequest } from "../../../../base/proto/raft-request.ts";
import { EntryType, type Entry } from "../../../../base/proto/raft.ts";
import { isPut, pathOf } from "../../../../base/proto/txn-walk.ts";
import { ReplacedEntries } from "../../../../storage/wal/history/replaced-entries.ts";
import { scanWal } from "../../../../storage/wal/scan.ts";

/** A put, described by the CRC-32C checksums of its key and its value. */
export interface PutEffect {
  readonly key: number;
  /** Undefined if the put keeps the key's old value. */
  readonly value: number | undefined;
}

type DeletedRange = Pick<DeleteRangeRequest, "key" | "rangeEnd">;

/** The possible effects of one entry. For a transaction, they include the writes of all branches. */
export interface PossibleEffects {
  readonly puts: readonly PutEffect[];
  readonly deletes: readonly DeletedRange[];
  readonly lease?: { readonly id: bigint; readonly change: "grant" | "revoke" };
  /**
   * When the entry certainly puts a key, unless an alarm or a permission prevents it: `always`, or
   * if `key` (as Latin-1 text) has this mod revision, which is the condition that Kubernetes uses.
   * Not set if no such condition is known.
   */
  readonly writes?: "always" | { readonly key: string; readonly modRevision: number };
  /**
   * Set if the entry may clear an alarm, or disable authentication. Writes before the entry may
   * then have been rejected, although `db` no longer shows a reason.
   */
  readonly liftsRestriction?: true;
}

/** The effects of the entries that can change keys or leases, or lift a restriction, in log order. */
export interface LogEffects {
  /** The last such entries up to and including the index. */
  readonly applied: readonly PossibleEffects[];
  /** The entries after the index. */
  readonly later: readonly PossibleEffects[];
}

/** `readEffects` reads at most this many entries up to the index. */
export const APPLIED_ENTRIES_MAX = 4096;

export interface EffectsOptions {
  /** With `applied`, the rest of the log is not read, and `LogEffects.later` stays empty. */
  readonly wanted?: "all" | "applied";
}

interface IndexedEffects {
  readonly index: number;
  readonly effects: PossibleEffects;
}

/**
 * Reads the effects of the entries before and after `index`, which is the consistent index of a
 * `db`. If the log ends before that index, both lists are empty.
 *
 * @throws WalError; WireError for an entry that is no request
 */
export async function readEffects(
  platform: Pick<Platform, "disk" | "clock">,
  walDir: string,
  index: number,
  { wanted = "all" }: EffectsOptions = {},
): Promise<LogEffects> {
  const fromIndex = Math.max(0, index - APPLIED_ENTRIES_MAX);
  const lastWantedIndex = wanted === "all" ? Infinity : index;
  let collected: IndexedEffects[] = [];
  let lastReadIndex = 0;

  // Entries that a leader's snapshot has replaced were never applied.
  const replaced = new ReplacedEntries(({ high }) => {
    if (high <= index) collected = collected.filter((each) => each.index > high);
  });

  for await (const record of scanWal(platform, walDir, { fromIndex })) {
    replaced.add(record);
    // A later snapshot record may still replace entries that have been read. `settledIndex` is the
    // index up to which that can no longer happen, so the scan goes on until it is high enough.
    const hasAllWanted = Math.min(lastReadIndex, replaced.settledIndex) >= lastWantedIndex;
    if (wanted === "applied" && hasAllWanted) break;
    if (record.kind !== "entry") continue;
    const { entry } = record;

    // The entries before a gap, such as a leader's snapshot leaves, are not the last applied
    // entries.
    const followsGap = entry.index > lastReadIndex + 1;
    if (followsGap && lastReadIndex < index) collected = [];
    lastReadIndex = entry.index;

    // An entry from a new leader replaces the entries from its index on.
    while ((collected.at(-1)?.index ?? 0) >= entry.index) collected.pop();

    if (entry.index <= fromIndex || entry.index > lastWantedIndex) continue;
    const effects = effectsOf(entry);
    if (effects !== undefined) collected.push({ index: entry.index, effects });
  }

  if (lastReadIndex < index) return { applied: [], later: [] };
  return {
    applied: collected.filter((each) => each.index <= index).map(({ effects }) => effects),
    later: collected.filter((each) => each.index > index).map(({ effects }) => effects),
  };
}

/** Returns undefined for an entry that affects neither keys, nor leases, nor restrictions. */
function effectsOf({ type, data }: Entry): PossibleEffects | undefined {
  if (type !== EntryType.normal || data.length === 0) return undefined;
  const decoded = decodeRaftRequest(data);
  return decoded.kind === "v3" ? requestEffects(decoded.request) : undefined;
}

function requestEffects(request: InternalRaftRequest): PossibleEffects | undefined {
  const { put, deleteRange, txn, leaseGrant, leaseRevoke, alarm, authDisable } = request;
  const changesAlarm = alarm !== undefined && alarm.action !== AlarmAction.GET;
  if (changesAlarm || authDisable !== undefined) {
    return { puts: [], deletes: [], liftsRestriction: true };
  }
  if (put !== undefined) {
    const effects = { puts: [putEffect(put)], deletes: [] };
    return isUnconditional(put) ? { ...effects, writes: "always" } : effects;
  }
  if (deleteRange !== undefined) return { puts: [], deletes: [copyOfRange(deleteRange)] };
  if (txn !== undefined) return txnEffects(txn);
  if (leaseGrant !== undefined) {
    return { puts: [], deletes: [], lease: { id: leaseGrant.ID, change: "grant" } };
  }
  if (leaseRevoke !== undefined) {
    return { puts: [], deletes: [], lease: { id: leaseRevoke.ID, change: "revoke" } };
  }
  return undefined;
}

function txnEffects(txn: TxnRequest): PossibleEffects {
  // No comparison is evaluated here, so these are the writes of all branches.
  const possibleWrites = pathOf({ txn }).writes;
  const puts = possibleWrites.flatMap((write) => (isPut(write) ? [putEffect(write)] : []));
  const deletes = possibleWrites.flatMap((write) => (isPut(write) ? [] : [copyOfRange(write)]));

  const writes = writeConditionOf(txn);
  return writes === undefined ? { puts, deletes } : { puts, deletes, writes };
}

/**
 * Returns the value of `PossibleEffects.writes` for a transaction. Only two forms are recognized:
 * puts without a comparison, and puts that depend on the mod revision of a single key.
 */
function writeConditionOf({ compare, success }: TxnRequest): PossibleEffects["writes"] {
  const hasOnlyUnconditionalPuts = success.every(
    ({ request }) => request?.$case === "requestPut" && isUnconditional(request.value),
  );
  if (success.length === 0 || !hasOnlyUnconditionalPuts) return undefined;
  if (compare.length === 0) return "always";
  if (compare.length > 1) return undefined;

  const { result, target, key, rangeEnd, targetUnion } = compare[0]!;
  const testsOneModRevision =
    result === CompareResult.EQUAL && target === CompareTarget.MOD && rangeEnd.length === 0;
  if (!testsOneModRevision || targetUnion?.$case !== "modRevision") return undefined;
  return { key: latin1FromBytes(key), modRevision: targetUnion.value };
}

/** Whether a put needs neither a lease nor an existing key, and so cannot fail for lack of them. */
function isUnconditional({ lease, ignoreValue, ignoreLease }: PutRequest): boolean {
  return lease === 0n && !ignoreValue && !ignoreLease;
}

function putEffect({ key, value, ignoreValue }: PutRequest): PutEffect {
  return { key: crc32c(0, key), value: ignoreValue ? undefined : crc32c(0, value) };
}

/** Copies a range, because the bytes of an entry are valid only until the next entry is read. */
function copyOfRange({ key, rangeEnd }: DeleteRangeRequest): DeletedRange {
  return { key: Uint8Array.from(key), rangeEnd: Uint8Array.from(rangeEnd) };
}
