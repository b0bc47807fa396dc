/**
 * The third phase of a `Range` request: for the keys that were found in the key index, it reads the
 * key-values from `db`. See `range-reader.ts` for all phases.
 *
 * `db` is ordered by revision, so the keys of a range may be scattered over the whole file. The
 * loader therefore reads them in the order of their revisions, and so reads each page only once. It
 * copies the key-values into blocks, and records the address of each for the response.
 *
 * Each response has a budget of memory, its reservation, to which the blocks are charged. If that
 * runs out, the loader discards the blocks, and only measures the remaining key-values. It then
 * reads all of them a second time, in small parts, while the response is sent (see
 * `DeferredKeyValues`).
 *
 * Two kinds of index occur here. A position is an index into `FoundKeys`, and a slot is an index
 * into the response: `order[slot]` is the position of the key that belongs into that slot.
 *
 * A page miss is a read that needs an uncached page. `untilRead` then pauses the task until the
 * page has arrived, and calls its function again (`bolt/page-miss.ts`).
 */
import { EMPTY_BYTES } from "../../../base/binary/bytes.ts";
import { decodeKeyValue } from "../../../base/proto/fast/key-value.ts";
import { runToCompletion, type CooperativeTask } from "../../../base/cooperative-task.ts";
import { untilRead } from "../../bolt/page-miss.ts";
import { BUCKETS } from "../backend/backend.ts";
import { checkedKeyValue } from "./checked-key-value.ts";
import { DeferredKeyValues } from "./deferred-key-values.ts";
import { FewKeyValues, KeyValuesInBlocks } from "./loaded-key-values.ts";
import { orderInSteps } from "./number-order.ts";
import { KeyValueBlocks } from "./key-value-blocks.ts";
import {
  KEYS_PER_STEP,
  type EncodedKeyValues,
  type RangeQuery,
  type RangeSource,
} from "./range-query.ts";
import { isNewestRevision, type FoundKeys } from "./range-scan.ts";
import { identityOrder, NUMBERS_STEP_MASK } from "./range-sort.ts";
import { REVISION_BYTES, revisionBytes, writeRevision } from "../revisions/revision.ts";

/** A result up to this size stays in memory without being charged to the reservation. */
export const UNRESERVED_BYTES_MAX = 32 * 1024;

/**
 * A step is the work between two yields of the loader. It is limited in time, because each key may
 * be on a page that must be read from the disk.
 */
const STEP_MS_MAX = 0.25;
const KEYS_PER_CLOCK_CHECK = 32;
/** A step also ends with the key-value that brings it to this size. */
const STEP_BYTES_MAX = 128 * 1024;

/**
 * While `db` is cold (reading its pages is slow), each step first fetches the pages of its keys in
 * the background. The first step takes few keys, because their sizes are not known yet. Later steps
 * take as many keys as are likely to have `PREFETCH_BYTES`, up to `PREFETCH_KEYS_MAX`.
 */
const FIRST_PREFETCH_KEYS = 8;
const PREFETCH_KEYS_MAX = 64;
const PREFETCH_BYTES = 2 * 1024 * 1024;
/** Pages that are still missing after this many rounds of fetching are read one by one. */
const PREFETCH_ROUNDS_MAX = 6;

/** Describes which key-values to load, and receives them. */
interface Load {
  readonly order: Uint32Array;
  /** Whether the values are left out. */
  readonly keysOnly: boolean;
  readonly blocks: KeyValueBlocks;
  /** Receives, for each slot, the address of its key-value in `blocks`. */
  readonly addresses: Float64Array;
  /** Receives, for each slot, the size of its key-value. Undefined unless the load can be deferred. */
  readonly sizes: Uint32Array | undefined;
}

/** The result of `loadUnsorted`. The addresses mean nothing if the blocks are discarded. */
export type LoadedBlocks = Pick<Load, "blocks" | "addresses">;

/** Loads the key-values of one range. */
export class KeyValueLoader {
  readonly #source: RangeSource;
  readonly #query: RangeQuery;
  readonly #found: FoundKeys;
  /** The scratch buffer for the revision that is looked up in `db`. */
  readonly #revisionKey = new Uint8Array(REVISION_BYTES);
  /** How many bytes of the current blocks are charged to the reservation. */
  #reservedBytes = 0;
  /**
   * Whether the key-values did not fit into memory, and are now read a second time. Each load then
   * reads the next part of the response that is being sent. Such a load cannot pause, so it blocks
   * on a missing page. It is not charged to the reservation.
   */
  #isSecondRead = false;

  constructor(source: RangeSource, query: RangeQuery, found: FoundKeys) {
    this.#source = source;
    this.#query = query;
    this.#found = found;
  }

  /**
   * Loads the key-value of a range that has found a single key, without an order or blocks. Returns
   * undefined if the key-value does not fit into the reservation.
   */
  *maybeLoadSingle(): CooperativeTask<EncodedKeyValues | undefined> {
    const { rows, mains, subs } = this.#found;
    writeRevision(this.#revisionKey, mains[0]!, subs[0]!);
    // The argument `true` says that the page is read once, and need not be cached.
    const stored = yield* untilRead(() =>
      this.#source.backend.getNear(BUCKETS.key, this.#revisionKey, true),
    );
    const keyValue = checkedKeyValue(this.#source, stored, rows[0]!, mains[0]!, subs[0]!);

    const reservation = this.#query.reservation;
    if (reservation !== undefined && keyValue.length > UNRESERVED_BYTES_MAX) {
      const isReserved = reservation.tryKeep(keyValue.length);
      if (!isReserved) return undefined;
    }
    return new FewKeyValues([keyValue]);
  }

  /** Loads the key-values of a response, or defers them if they do not fit into the reservation. */
  *load(order: Uint32Array): CooperativeTask<EncodedKeyValues> {
    const { request, reservation, isPiece = false } = this.#query;
    const canBeDeferred = reservation !== undefined && !this.#isSecondRead;
    // A second read loads one part of a long response. So does the read of a piece, which is one
    // message of the call `RangeStream`.
    const blocks = new KeyValueBlocks(order.length, this.#isSecondRead || isPiece);
    const addresses = new Float64Array(order.length);
    const sizes = canBeDeferred ? new Uint32Array(order.length) : undefined;

    yield* this.#fillBlocks({ order, keysOnly: request.keysOnly, blocks, addresses, sizes });
    if (blocks.isDiscarded) return this.#defer(order, sizes!, blocks.bytes);

    // If the blocks happen to have the order of the response, they are sent without another copy.
    for (let slot = 1; slot < addresses.length; slot++) {
      if (addresses[slot]! < addresses[slot - 1]!) {
        return new KeyValuesInBlocks(blocks, addresses, yield* identityOrder(addresses.length));
      }
      if (slot % KEYS_PER_STEP === 0) yield;
    }
    return new KeyValuesInBlocks(blocks, addresses, undefined);
  }

  /**
   * Loads key-values for a sort by value, so the values are included even for `keysOnly`. The
   * blocks come back discarded if they do not fit into the reservation.
   */
  *loadUnsorted(order: Uint32Array): CooperativeTask<LoadedBlocks> {
    const blocks = new KeyValueBlocks(order.length);
    const addresses = new Float64Array(order.length);
    yield* this.#fillBlocks({ order, keysOnly: false, blocks, addresses, sizes: undefined });
    return { blocks, addresses };
  }

  /** Frees the blocks of the last load, and returns their memory to the reservation. */
  discard(blocks: KeyValueBlocks): void {
    blocks.discard();
    this.#query.reservation?.giveBack(this.#reservedBytes);
    this.#reservedBytes = 0;
  }

  /**
   * Returns a result that calls `load` again for each of its parts, while it is sent. The result
   * pins its revision, which asks compactions to wait for it (`compaction/revision-pins.ts`).
   */
  #defer(order: Uint32Array, sizes: Uint32Array, bytes: number): EncodedKeyValues {
    const { revision, belongsToWrite = false } = this.#query;
    this.#isSecondRead = true;
    const readPart = (start: number, end: number): EncodedKeyValues =>
      runToCompletion(this.load(order.subarray(start, end)));
    return new DeferredKeyValues(
      sizes,
      bytes,
      readPart,
      this.#source.pinRevision(revision, belongsToWrite),
    );
  }

  /** Charges the growth of the blocks to the reservation, or discards them if it has run out. */
  #reserveOrDiscard(blocks: KeyValueBlocks): void {
    const reservation = this.#query.reservation;
    if (reservation === undefined || this.#isSecondRead) return;
    if (blocks.isDiscarded || blocks.bytes <= UNRESERVED_BYTES_MAX) return;

    if (reservation.tryKeep(blocks.bytes - this.#reservedBytes)) {
      this.#reservedBytes = blocks.bytes;
    } else {
      this.discard(blocks);
    }
  }

  /** Fills every slot of a load: from the index where that is enough, and otherwise from `db`. */
  *#fillBlocks(load: Load): CooperativeTask<void> {
    const { backend } = this.#source;
    const unreadSlots = load.keysOnly
      ? yield* this.#fillFromIndex(load)
      : yield* identityOrder(load.order.length);
    const revisions = yield* revisionNumbersOf(this.#found, load.order, unreadSlots);
    const readOrder = yield* orderInSteps(revisions, unreadSlots.length);
    const cursor = new ReadCursor(unreadSlots, readOrder);

    while (cursor.readCount < cursor.length) {
      const stepStart = cursor.readCount;
      const isPrefetched = !this.#isSecondRead && backend.isCold;
      let stepEnd = cursor.length;
      if (isPrefetched) {
        stepEnd = Math.min(stepStart + this.#prefetchKeyCount(cursor), cursor.length);
        yield* this.#prefetch(load.order, cursor, stepEnd);
      }

      const readStep = this.#prepareStep(load, cursor, stepEnd, isPrefetched);
      if (this.#isSecondRead) {
        readStep();
      } else {
        // After a page miss at the first key, the step is repeated. After a miss at a later key,
        // the repeated call does nothing, and the loop begins a new step at that key.
        yield* untilRead(() => {
          if (cursor.readCount === stepStart) readStep();
        });
      }
      this.#reserveOrDiscard(load.blocks);
      yield;
    }
  }

  /**
   * Starts the clock of a step, and returns the function that reads its keys. That function
   * advances the cursor up to `stepEnd`, or until the step has used up its time or its bytes.
   */
  #prepareStep(load: Load, cursor: ReadCursor, stepEnd: number, isPrefetched: boolean): () => void {
    const { backend, clock } = this.#source;
    const { order, keysOnly, blocks, addresses, sizes } = load;
    const { rows, mains, subs } = this.#found;
    const stepStart = cursor.readCount;
    const deadline = clock.now() + STEP_MS_MAX;
    const bytesMax = blocks.bytes + STEP_BYTES_MAX;
    // If the file becomes cold during a step, the step ends, so that the next step prefetches.
    const endsWhenCold = !isPrefetched && !this.#isSecondRead;

    const isStepOver = (): boolean => {
      if (cursor.readCount === stepEnd || blocks.bytes >= bytesMax) return true;
      const keyCount = cursor.readCount - stepStart;
      if (keyCount === 0) return false;
      if (endsWhenCold && backend.isCold) return true;
      return keyCount % KEYS_PER_CLOCK_CHECK === 0 && clock.now() >= deadline;
    };

    // The backend calls the next two functions alternately, once for each key.
    let slot = 0;
    let position = 0;
    const nextRevisionKey = (): Uint8Array | undefined => {
      if (isStepOver()) return undefined;
      slot = cursor.slotAt(cursor.readCount);
      position = order[slot]!;
      writeRevision(this.#revisionKey, mains[position]!, subs[position]!);
      return this.#revisionKey;
    };
    const addKeyValue = (stored: Uint8Array | undefined): void => {
      const main = mains[position]!;
      const sub = subs[position]!;
      const keyValue = checkedKeyValue(this.#source, stored, rows[position]!, main, sub);
      const bytesBefore = blocks.bytes;
      if (keysOnly) {
        addresses[slot] = this.#addWithoutValue(blocks, keyValue);
      } else {
        addresses[slot] = blocks.addEncoded(keyValue);
      }
      if (sizes !== undefined) sizes[slot] = blocks.bytes - bytesBefore;
      cursor.readBytes += keyValue.length;
      cursor.readCount++;
    };

    return () => backend.visitValues(BUCKETS.key, nextRevisionKey, addKeyValue);
  }

  /** Adds a stored key-value in the form that `keysOnly` returns, and returns its address. */
  #addWithoutValue(blocks: KeyValueBlocks, stored: Uint8Array): number {
    const keyValue = decodeKeyValue(stored);
    keyValue.value = EMPTY_BYTES;
    if (this.#query.request.withoutLeases === true) keyValue.lease = 0n;
    return blocks.add(keyValue);
  }

  /** Returns how many keys the next step takes while the file is cold. */
  #prefetchKeyCount({ readCount, readBytes }: ReadCursor): number {
    if (readCount > 0) {
      return Math.min(PREFETCH_KEYS_MAX, Math.ceil((PREFETCH_BYTES * readCount) / readBytes));
    }
    // A streamed range is read in pieces. The number of keys in a piece was chosen from the sizes
    // in the previous piece, so a piece needs no cautious first step.
    return this.#query.isPiece === true ? PREFETCH_KEYS_MAX : FIRST_PREFETCH_KEYS;
  }

  /**
   * Fetches the pages of the cursor's next keys, up to `stepEnd`, in the background. Each round
   * fetches one level of the tree, or fetches again what a commit has moved in the meantime.
   */
  *#prefetch(order: Uint32Array, cursor: ReadCursor, stepEnd: number): CooperativeTask<void> {
    const { mains, subs } = this.#found;
    const revisionKeys: Uint8Array[] = [];
    for (let rank = cursor.readCount; rank < stepEnd; rank++) {
      const position = order[cursor.slotAt(rank)]!;
      revisionKeys.push(revisionBytes(mains[position]!, subs[position]!));
    }

    for (let round = 0; round < PREFETCH_ROUNDS_MAX; round++) {
      const pagesFetched = this.#source.backend.fetch(BUCKETS.key, revisionKeys);
      if (pagesFetched === undefined) return;
      yield pagesFetched;
    }
  }

  /**
   * Builds the key-values of a `keysOnly` request without reading `db`. The index and the leases
   * have all their fields, but only for the newest revision of a key.
   *
   * @returns the slots that must still be read from `db`
   */
  *#fillFromIndex({ order, blocks, addresses, sizes }: Load): CooperativeTask<Uint32Array> {
    const { index, leases } = this.#source;
    // Without the leases, only `db` knows the lease of a key, so all slots are read from there.
    if (leases?.leaseOf === undefined) return yield* identityOrder(order.length);
    const { withoutLeases = false } = this.#query.request;
    const { rows, mains, subs } = this.#found;

    const unreadSlots: number[] = [];
    for (let slot = 0; slot < order.length; slot++) {
      if (slot % KEYS_PER_STEP === 0) yield;
      const position = order[slot]!;
      const row = rows[position]!;
      const main = mains[position]!;
      if (!isNewestRevision(index, row, main, subs[position]!)) {
        unreadSlots.push(slot);
        continue;
      }

      const key = index.keyOf(row);
      const bytesBefore = blocks.bytes;
      addresses[slot] = blocks.add({
        key,
        createRevision: index.createRevisionOf(row),
        modRevision: main,
        version: index.versionOf(row),
        value: EMPTY_BYTES,
        lease: withoutLeases ? 0n : leases.leaseOf(key),
      });
      if (sizes !== undefined) sizes[slot] = blocks.bytes - bytesBefore;
      this.#reserveOrDiscard(blocks);
    }
    return Uint32Array.from(unreadSlots);
  }
}

/** The slots that a load reads from `db`, in the order of their revisions, and its progress. */
class ReadCursor {
  readonly length: number;
  /** How many of the slots have been read. */
  readCount = 0;
  /** The size that their key-values have in `db`. */
  readBytes = 0;
  readonly #slots: Uint32Array;
  readonly #readOrder: Uint32Array | undefined;

  /** @param readOrder sorts `slots` by revision. Undefined if they are sorted already. */
  constructor(slots: Uint32Array, readOrder: Uint32Array | undefined) {
    this.length = slots.length;
    this.#slots = slots;
    this.#readOrder = readOrder;
  }

  /** Returns the slot that is read after `rank` other slots. */
  slotAt(rank: number): number {
    return this.#slots[this.#readOrder === undefined ? rank : this.#readOrder[rank]!]!;
  }
}

/**
 * Combines the main and sub revision of each of the given slots into one number. These numbers have
 * the same order as the revisions have in `db`.
 */
function* revisionNumbersOf(
  { mains, subs }: FoundKeys,
  order: Uint32Array,
  slots: Uint32Array,
): CooperativeTask<Float64Array> {
  const revisions = new Float64Array(slots.length);

  // Find the smallest power of two that is greater than every sub revision.
  let subLimit = 1;
  for (let i = 0; i < slots.length; i++) {
    const position = order[slots[i]!]!;
    while (subs[position]! >= subLimit) subLimit *= 2;
    if ((i & NUMBERS_STEP_MASK) === NUMBERS_STEP_MASK) yield;
  }

  for (let i = 0; i < slots.length; i++) {
    const position = order[slots[i]!]!;
    revisions[i] = mains[position]! * subLimit + subs[position]!;
    if ((i & NUMBERS_STEP_MASK) === NUMBERS_STEP_MASK) yield;
  }
  return revisions;
}
