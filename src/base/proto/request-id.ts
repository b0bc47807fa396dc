/**
 * The ID by which a member recognizes the log entry of its own request. It has 64 bits, which are
 * kept in two halves of 32 bits.
 *
 * Every write has an ID. As a `bigint`, the ID would allocate an object in each step from its
 * decoding to its lookup in a table.
 */
export interface RequestId {
  /** Bits 32 to 63, as a signed integer. V8 would allocate a large unsigned integer as an object. */
  readonly high: number;
  /** Bits 0 to 31, in the same form. */
  readonly low: number;
}

/** Converts between a bigint and its halves. Each arithmetic step on a bigint would allocate. */
const conversionView = new DataView(new ArrayBuffer(8));

/** Splits a 64-bit integer into its halves. A negative integer counts as its two's complement. */
export function requestIdOf(id: bigint): RequestId {
  conversionView.setBigUint64(0, id);
  return { high: conversionView.getInt32(0), low: conversionView.getInt32(4) };
}

/** Joins two halves into an unsigned 64-bit integer. */
export function bigintOf({ high, low }: RequestId): bigint {
  conversionView.setInt32(0, high);
  conversionView.setInt32(4, low);
  return conversionView.getBigUint64(0);
}
