/**
 * The second phase of a `Range` request: it sorts the keys that were found in the key index. See
 * `range-reader.ts` for all phases.
 *
 * The keys themselves do not move. A sort produces an order: an array with the positions of the
 * keys in `FoundKeys`, in the order of the response. An index into an order is called a slot.
 *
 * etcd's sort is not stable, and clients can see how it orders equal elements. So these functions
 * use the algorithm of Go's sort (`goSortInSteps`).
 */
import { compareBytes } from "../../../base/binary/bytes.ts";
import { goSortInSteps } from "../../../base/go/go-sort.ts";
import { decodeKeyValue } from "../../../base/proto/fast/key-value.ts";
import {
  RangeRequest_SortOrder as Order,
  RangeRequest_SortTarget as Target,
  type RangeRequest,
} from "../../../base/proto/generated/etcdserverpb/kv.ts";
import type { CooperativeTask } from "../../../base/cooperative-task.ts";
import { BUCKETS } from "../backend/backend.ts";
import { checkedKeyValue } from "./checked-key-value.ts";
import type { KeyValueBlocks } from "./key-value-blocks.ts";
import { isSorted, KEYS_PER_STEP, type RangeSource } from "./range-query.ts";
import type { FoundKeys } from "./range-scan.ts";
import { revisionBytes } from "../revisions/revision.ts";
import { headsOf } from "./value-heads.ts";

/** A loop over plain numbers pauses when these bits of its counter are all set: once in 16,384. */
export const NUMBERS_STEP_MASK = 0x3fff;

/** A sort by value pauses after it has compared this many bytes. */
const COMPARED_BYTES_PER_STEP = 256 * 1024;
/** The call of a comparison takes about as long as comparing this many bytes. */
const COMPARISON_OVERHEAD_BYTES = 128;

/** Returns the order 0, 1, 2 and so on, which leaves `count` elements as they are. */
export function* identityOrder(count: number): CooperativeTask<Uint32Array> {
  const order = new Uint32Array(count);
  for (let slot = 0; slot < count; slot++) {
    order[slot] = slot;
    if ((slot & NUMBERS_STEP_MASK) === NUMBERS_STEP_MASK) yield;
  }
  return order;
}

/** Returns the order of the response, for any request that does not sort by value. */
export function* sortWithoutValues(
  found: FoundKeys,
  request: RangeRequest,
): CooperativeTask<Uint32Array> {
  const order = yield* identityOrder(found.length);
  if (!isSorted(request)) return order;
  const isDescending = request.sortOrder === Order.DESCEND;

  // The keys are unique, and the scan has found them in ascending order.
  if (request.sortTarget === Target.KEY) return isDescending ? order.reverse() : order;

  // The main revision of a found key is its mod revision. For the other two targets, `sortFields`
  // has the version or the create revision.
  const fields = request.sortTarget === Target.MOD ? found.mains : found.sortFields!;
  if (isDescending) {
    yield* goSortInSteps(order, (a, b) => fields[b]! < fields[a]!);
  } else {
    yield* goSortInSteps(order, (a, b) => fields[a]! < fields[b]!);
  }
  return order;
}

/**
 * Sorts `order` by values that are in memory.
 *
 * @param addresses for each position, the address of its key-value in `blocks`
 */
export function* sortByLoadedValues(
  order: Uint32Array,
  blocks: KeyValueBlocks,
  addresses: Float64Array,
  isDescending: boolean,
): CooperativeTask<void> {
  const valueAddresses = new Float64Array(addresses.length);
  for (let position = 0; position < addresses.length; position++) {
    valueAddresses[position] = blocks.valueAddressOf(addresses[position]!);
    if (position % KEYS_PER_STEP === 0) yield;
  }

  // The head of a value is a number made of a few of its bytes, and a smaller head means a smaller
  // value (`value-heads.ts`). So only values with equal heads must be compared.
  const heads = yield* headsOf(valueAddresses.length, (position) =>
    blocks.valueAt(valueAddresses[position]!),
  );
  const isLess = (a: number, b: number): boolean => {
    if (heads[a] !== heads[b]) return heads[a]! < heads[b]!;
    return blocks.compareValues(valueAddresses[a]!, valueAddresses[b]!) < 0;
  };
  const isGreater = (a: number, b: number): boolean => isLess(b, a);

  // Long values with long shared prefixes make a comparison slow, so a step is measured in bytes.
  let comparisonCount = 0;
  const isStepOver = (): boolean => {
    comparisonCount++;
    const costBytes = blocks.comparedBytes + comparisonCount * COMPARISON_OVERHEAD_BYTES;
    if (costBytes < COMPARED_BYTES_PER_STEP) return false;
    comparisonCount = 0;
    blocks.comparedBytes = 0;
    return true;
  };

  yield* goSortInSteps(order, isDescending ? isGreater : isLess, isStepOver);
}

/**
 * Sorts `order` by values that do not fit into the response's memory reservation. Each comparison
 * reads both values from `db`, so the sort pauses as often as it can.
 */
export function* sortByStoredValues(
  order: Uint32Array,
  source: RangeSource,
  { rows, mains, subs }: FoundKeys,
  isDescending: boolean,
): CooperativeTask<void> {
  const readValue = (position: number): Uint8Array => {
    const main = mains[position]!;
    const sub = subs[position]!;
    const stored = source.backend.getNear(BUCKETS.key, revisionBytes(main, sub));
    return decodeKeyValue(checkedKeyValue(source, stored, rows[position]!, main, sub)).value;
  };
  const sign = isDescending ? -1 : 1;
  const comesFirst = (a: number, b: number): boolean =>
    sign * compareBytes(readValue(a), readValue(b)) < 0;

  yield* goSortInSteps(order, comesFirst, () => true);
}
