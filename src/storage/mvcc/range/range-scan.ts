/**
 * The first phase of a `Range` request: it scans the key index for the keys of the range and their
 * revisions, and applies the request's filters. See `range-reader.ts` for all phases.
 */
import { StoredKeyValue } from "../../../base/proto/fast/stored-key-value.ts";
import { RangeRequest_SortTarget as Target } from "../../../base/proto/generated/etcdserverpb/kv.ts";
import type { CooperativeTask } from "../../../base/cooperative-task.ts";
import { untilRead } from "../../bolt/page-miss.ts";
import { BUCKETS } from "../backend/backend.ts";
import { checkedKeyValue } from "./checked-key-value.ts";
import type { KeyIndex } from "../key-index/key-index.ts";
import { KEYS_PER_STEP, scannedKeysMax, type RangeQuery, type RangeSource } from "./range-query.ts";
import { REVISION_BYTES, writeRevision } from "../revisions/revision.ts";

/** A step examines at least this many keys of the index, even if fewer are still wanted. */
const KEYS_PER_STEP_MIN = 32;

/**
 * The keys that a scan has found, in key order, each with the revision that the range sees. They
 * are parallel arrays, so that a key needs no object. An index into them is called a position.
 */
export interface FoundKeys {
  /** The number of keys. The arrays may be longer. */
  length: number;
  /** The row of each key in the key index. */
  readonly rows: Int32Array;
  readonly mains: Float64Array;
  readonly subs: Float64Array;
  /** The version or the create revision of each key, if the request sorts by that field. */
  readonly sortFields: Float64Array | undefined;
}

export interface ScanResult {
  readonly found: FoundKeys;
  /** The `count` of the response. */
  readonly count: number;
}

/**
 * Collects the keys of the range that pass the filters on the mod revision, but no more than
 * `scannedKeysMax`. It reads only the index.
 */
export function* scanIndex(index: KeyIndex, query: RangeQuery): CooperativeTask<ScanResult> {
  const { range, revision, isNewest, request, isPiece = false } = query;
  const keysMax = scannedKeysMax(request);

  // The index knows the count at the newest revision. At an older revision, the scan must go on to
  // the end of the range to count the keys. The call `RangeStream` reads a range as a series of
  // pieces with a limit, and these need no count.
  const knownCount = isNewest && !isPiece ? index.countAt(range, revision, true) : undefined;
  const mustCount = knownCount === undefined && !isPiece;

  // The limit of a piece is small, so arrays for that many keys can be allocated. A client's limit
  // may be huge.
  const hasModerateLimit = isPiece && keysMax < Infinity;
  const capacity = hasModerateLimit
    ? keysMax
    : Math.min(keysMax, knownCount ?? index.estimateCount(range));
  const found = allocateFoundKeys(capacity, request.sortTarget);
  if (request.countOnly && knownCount !== undefined) return { found, count: knownCount };

  const progress = { count: 0, isDone: false };
  const visitKey = (row: number, main: number, sub: number): void => {
    if (progress.isDone) return;
    progress.count++;
    if (found.length < keysMax && isWithin(main, request.minModRevision, request.maxModRevision)) {
      addKey(found, row, main, sub);
    }
    progress.isDone = found.length >= keysMax && !mustCount;
  };

  if (range.end === undefined) {
    index.visitAt(range, revision, (row, main, sub) => {
      visitKey(row, main, sub);
      return false;
    });
  } else {
    let nextKey: string | undefined = range.key;
    while (nextKey !== undefined && !progress.isDone) {
      const wantedCount = mustCount ? Infinity : keysMax - found.length;
      const sliceKeys = Math.min(KEYS_PER_STEP, Math.max(KEYS_PER_STEP_MIN, wantedCount));
      nextKey = index.visitSliceAt(nextKey, range, revision, sliceKeys, visitKey);
      yield;
    }
  }
  return { found, count: knownCount ?? progress.count };
}

/**
 * Removes the keys that fail the filters on the create revision, and fills `found.sortFields`.
 *
 * Both need the create revision or the version of each key. The index has these numbers only for
 * the newest revision of a key, so older revisions are read from `db`.
 */
export function* filterAndFillSortFields(
  source: RangeSource,
  { request }: RangeQuery,
  found: FoundKeys,
): CooperativeTask<void> {
  const { index, backend } = source;
  const { minCreateRevision, maxCreateRevision, sortTarget } = request;
  const { length: scannedCount, rows, mains, subs, sortFields } = found;
  const revisionKey = new Uint8Array(REVISION_BYTES);
  const readStored = (): Uint8Array | undefined => backend.getNear(BUCKETS.key, revisionKey);
  const storedFields = new StoredKeyValue();

  // The keys that pass are added again, so they move to the front of the same arrays.
  found.length = 0;
  for (let position = 0; position < scannedCount; position++) {
    if (position % KEYS_PER_STEP === KEYS_PER_STEP - 1) yield;
    const row = rows[position]!;
    const main = mains[position]!;
    const sub = subs[position]!;

    let createRevision: number;
    let version: number;
    if (isNewestRevision(index, row, main, sub)) {
      createRevision = index.createRevisionOf(row);
      version = index.versionOf(row);
    } else {
      writeRevision(revisionKey, main, sub);
      // If the page is not cached, `untilRead` pauses the task until it has arrived.
      const stored = yield* untilRead(readStored);
      storedFields.read(checkedKeyValue(source, stored, row, main, sub));
      createRevision = storedFields.createRevision;
      version = storedFields.version;
    }

    if (!isWithin(createRevision, minCreateRevision, maxCreateRevision)) continue;
    if (sortFields !== undefined) {
      sortFields[found.length] = sortTarget === Target.VERSION ? version : createRevision;
    }
    addKey(found, row, main, sub);
  }
}

/** Whether the key in `row` has not changed since the revision (`main`, `sub`). */
export function isNewestRevision(index: KeyIndex, row: number, main: number, sub: number): boolean {
  return index.mainOf(row) === main && index.subOf(row) === sub;
}

function allocateFoundKeys(capacity: number, sortTarget: Target): FoundKeys {
  const needsSortFields = sortTarget === Target.VERSION || sortTarget === Target.CREATE;
  return {
    length: 0,
    rows: new Int32Array(capacity),
    mains: new Float64Array(capacity),
    subs: new Float64Array(capacity),
    sortFields: needsSortFields ? new Float64Array(capacity) : undefined,
  };
}

function addKey(found: FoundKeys, row: number, main: number, sub: number): void {
  const position = found.length;
  found.rows[position] = row;
  found.mains[position] = main;
  found.subs[position] = sub;
  found.length++;
}

/** Whether a revision is in `[min, max]`. A bound of 0 means that there is no such bound. */
function isWithin(revision: number, min: number, max: number): boolean {
  return (max === 0 || revision <= max) && (min === 0 || revision >= min);
}
