/**
 * Makes the plan of `walnut undo`, which lists the keys to put back with their old values. This
 * file takes them from the MVCC history of a running server, which has them until it is compacted.
 *
 * The keys below the prefix are read three times: before the first revision to undo, after the last
 * one, and now. A key whose mod revision differs between the first two reads was changed by the
 * requests, and the third read shows whether it was changed again. So this needs no file, and no
 * permission for other keys.
 *
 * There may be too many changes for memory, so they wait in a spool, a buffer that overflows into a
 * temporary file. Each change has this record:
 *
 *     bytes  content
 *     8      the key's mod revision now, or 0 if it does not exist (float64)
 *     4      the length of the key-value before the requests, or 0 if there is none (uint32)
 *     4      the length of the key-value after them, likewise
 *     rest   those two key-values, as protobuf
 */
import { latin1FromBytes } from "../../../base/binary/text.ts";
import { KeyValue } from "../../../base/proto/generated/mvccpb/kv.ts";
import type { Client } from "../../../client/client.ts";
import { RpcError } from "../../../client/errors.ts";
import { ReplayError } from "../../../recovery/replay/errors.ts";
import {
  ServerKeyValues,
  type ServerReadOptions,
} from "../../../readers/database/server-key-values.ts";
import { type Match, matchSorted } from "../../import/matches.ts";
import { Spool, type TemporaryDirectory } from "../../import/spool.ts";
import type { KeyAndValue } from "../../../readers/key-files/key-value.ts";
import type { UndoPlan } from "../plan.ts";
import type { KeyChange, KeyState, Points, Steps } from "../key-history.ts";
import { deletedSince } from "./later-deletions.ts";

const BEFORE_LENGTH_OFFSET = 8;
const AFTER_LENGTH_OFFSET = 12;
const HEADER_BYTES = 16;
const NO_BYTES = new Uint8Array(0);

/** Revision 1 is the empty store, so the first request makes this revision. */
const FIRST_WRITE_REVISION = 2;

/** The revisions and the keys to undo. */
export interface ServerPlanRequest {
  readonly url: string;
  /** The first and the last request. Both must be given as revisions, or the last as `end`. */
  readonly points: Points | undefined;
  /** The prefix of the keys. It is empty for all keys. */
  readonly prefix: Uint8Array;
  /** Whether `prefix` is a whole key, so that longer keys are left out. */
  readonly isWholeKey: boolean;
}

/** A key that the requests have changed, in a form that can be matched with the current keys. */
interface ChangedKey extends KeyAndValue {
  /** Its key-value before the requests (`a`) and after them (`b`). */
  readonly match: Match<KeyValue, KeyValue>;
}

/**
 * Calls `visit` with the plan, which is valid until that call has ended.
 *
 * @throws ReplayError if the server does not have the revisions
 * @throws RpcError
 */
export async function visitServerPlan(
  temporary: TemporaryDirectory,
  client: Client,
  { url, points, prefix, isWholeKey }: ServerPlanRequest,
  visit: (plan: UndoPlan) => Promise<void>,
): Promise<void> {
  const keys = { prefix, isWholeKey };
  const server = await ServerKeyValues.open(client, url, keys);
  const revisions = revisionsOf(points, server);
  const spool = new Spool(temporary);
  try {
    await writeChanges(spool, server, keys, revisions);
    // A user who may read only some keys cannot watch all, and does without this check.
    const deletions = await deletedSince(client, revisions.last);
    const deletedLater = deletions.kind === "known" ? deletions.keys : new Set<string>();
    const changes = (): Generator<KeyChange> => readChanges(spool, revisions, deletedLater);
    await visit({
      from: { index: undefined, revision: revisions.first },
      to: { index: undefined, revision: revisions.last },
      rejection: undefined,
      isIncomplete: false,
      // Only a plan that is inferred from an incomplete log has a gap (`../plan.ts`).
      gap: undefined,
      newestRevision: server.revision,
      warnings: [],
      isCreation: ({ createRevision }) => createRevision >= revisions.first,
      // The spool does not have the current values, so the check of the history gets none.
      newestStateOf: () => "unknown",
      stages: () => [changes()],
      outlines: changes,
    });
  } finally {
    await spool.close();
  }
}

/** Whether `visitServerPlan` has failed, before it had a plan, because a revision is compacted. */
export function isBehindCompaction(error: unknown): boolean {
  return error instanceof ReplayError && error.cause instanceof RpcError;
}

/** Returns the first and the last revision to undo, and checks that the server has reached them. */
function revisionsOf(
  points: Points | undefined,
  { name, revision: newest }: ServerKeyValues,
): Steps {
  if (points !== undefined) {
    const { from } = points;
    const to = points.to === "end" ? { revision: newest } : points.to;
    if ("revision" in from && "revision" in to) {
      const first = from.revision;
      const last = to.revision;
      if (FIRST_WRITE_REVISION <= first && first <= last && last <= newest) return { first, last };
    }
  }
  const detail = `${name} is at revision ${newest}: name revisions from 2 up to that one, the earlier one first`;
  throw new ReplayError("REPLAY_NOT_REACHED", detail);
}

/** Writes a record for each changed key to the spool, in the order of the keys. */
async function writeChanges(
  spool: Spool,
  server: ServerKeyValues,
  keys: ServerReadOptions,
  revisions: Steps,
): Promise<void> {
  try {
    const changed = changedKeys(server, keys, revisions);
    for await (const matches of matchSorted(changed, server.keyValues(keys))) {
      for (const { a: change, b: current } of matches) {
        if (change !== undefined) appendRecord(spool, change, current);
      }
      await spool.spillIfNeeded();
    }
    await spool.seal();
  } catch (cause) {
    const isCompacted = cause instanceof RpcError && cause.text.endsWith("has been compacted");
    if (!isCompacted) throw cause;
    const detail = `${server.name} has compacted revision ${revisions.first - 1}`;
    throw new ReplayError("REPLAY_NOT_REACHED", detail, { cause });
  }
}

/** Yields, in batches, the keys that differ before and after the revisions. */
async function* changedKeys(
  server: ServerKeyValues,
  keys: ServerReadOptions,
  { first, last }: Steps,
): AsyncGenerator<readonly ChangedKey[]> {
  const before = server.keyValues({ ...keys, revision: first - 1 });
  const after = server.keyValues({ ...keys, revision: last });
  for await (const matches of matchSorted(before, after)) {
    const changed = matches.filter(({ a, b }) => a?.modRevision !== b?.modRevision);
    if (changed.length === 0) continue;
    // `matchSorted` uses `value` only to limit the size of its batches.
    yield changed.map((match) => ({ key: match.key, value: match.a?.value ?? NO_BYTES, match }));
  }
}

function appendRecord(spool: Spool, { match }: ChangedKey, current: KeyValue | undefined): void {
  const before = encodeKeyValue(match.a);
  const after = encodeKeyValue(match.b);
  const header = Buffer.alloc(HEADER_BYTES);
  header.writeDoubleLE(current?.modRevision ?? 0, 0);
  header.writeUInt32LE(before.length, BEFORE_LENGTH_OFFSET);
  header.writeUInt32LE(after.length, AFTER_LENGTH_OFFSET);

  spool.append(header);
  spool.append(before);
  spool.append(after);
}

function encodeKeyValue(keyValue: KeyValue | undefined): Uint8Array {
  return keyValue === undefined ? NO_BYTES : KeyValue.encode(keyValue).finish();
}

/**
 * Yields the change of each record in the spool.
 *
 * @param deletedLater the keys that were deleted after the revisions
 */
function* readChanges(
  spool: Spool,
  revisions: Steps,
  deletedLater: ReadonlySet<string>,
): Generator<KeyChange> {
  let offset = 0;
  const readNext = (length: number): Buffer => {
    const bytes = spool.read(offset, length);
    offset += length;
    return bytes;
  };
  const readKeyValue = (length: number): KeyValue | undefined =>
    length === 0 ? undefined : KeyValue.decode(readNext(length));

  while (offset < spool.size) {
    const header = readNext(HEADER_BYTES);
    const currentRevision = header.readDoubleLE(0);
    const before = readKeyValue(header.readUInt32LE(BEFORE_LENGTH_OFFSET));
    const after = readKeyValue(header.readUInt32LE(AFTER_LENGTH_OFFSET));
    const { key } = (before ?? after)!;
    const hasNewRevision = currentRevision !== (after?.modRevision ?? 0);
    yield {
      key,
      before: stateOf(before),
      after: stateOf(after),
      steps: revisions,
      isChangedLater: hasNewRevision || deletedLater.has(latin1FromBytes(key)),
      newestRevision: currentRevision === 0 ? undefined : currentRevision,
    };
  }
}

function stateOf(keyValue: KeyValue | undefined): KeyState {
  if (keyValue === undefined) return "missing";
  const { value, lease, modRevision: revision } = keyValue;
  return { value, valueBytes: value.length, lease, revision, doubt: undefined };
}
