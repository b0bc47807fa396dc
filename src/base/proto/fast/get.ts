/**
 * Decodes the most frequent kinds of `RangeRequest`: a get of one key, and a range of the newest
 * key-values in key order. `put.ts` explains how these fast codecs relate to the generated codecs.
 */
import { latin1FromBytes } from "../../binary/text.ts";
import { shortVarint, shortVarintSize } from "./varint.ts";

const TAG_KEY = 0x0a;
const TAG_RANGE_END = 0x12;
const TAG_LIMIT = 0x18;
const TAG_SERIALIZABLE = 0x38;

/** A request for the newest key-value of one key. */
export interface GetRequest {
  /** The key is `bytes[keyStart, keyEnd)`. */
  readonly bytes: Uint8Array;
  readonly keyStart: number;
  readonly keyEnd: number;
  readonly serializable: boolean;
}

/** A request for the newest key-values of a range, in key order. */
export interface SimpleRangeRequest {
  /** The first key of the range, as a latin1 string. */
  readonly key: string;
  /**
   * The end of the range as a latin1 string, which is never empty. One zero byte means that the
   * range has no upper bound.
   */
  readonly rangeEnd: string;
  /** The maximum number of key-values, or 0 for no limit. */
  readonly limit: number;
  readonly serializable: boolean;
}

/**
 * Decodes a get. Returns undefined for any other request, for a form that is not canonical, and for
 * a key of more than 16,383 bytes.
 */
export function decodeGet(bytes: Uint8Array): GetRequest | undefined {
  const keyStart = 1 + shortVarintSize(bytes, 1);
  if (bytes[0] !== TAG_KEY || keyStart === 1) return undefined;
  const keyEnd = keyStart + shortVarint(bytes, 1);
  if (keyEnd === keyStart) return undefined;

  // Kubernetes sends a limit of 1 with each get.
  const hasLimitOfOne = bytes[keyEnd] === TAG_LIMIT && bytes[keyEnd + 1] === 1;
  const offset = hasLimitOfOne ? keyEnd + 2 : keyEnd;

  const serializable = endsWithSerializable(bytes, offset);
  if (!serializable && offset !== bytes.length) return undefined;
  return { bytes, keyStart, keyEnd, serializable };
}

/**
 * Decodes a simple range. Returns undefined for any other request, for a form that is not
 * canonical, and for a key length or a limit above 16,383.
 */
export function decodeSimpleRange(bytes: Uint8Array): SimpleRangeRequest | undefined {
  const keyStart = 1 + shortVarintSize(bytes, 1);
  if (bytes[0] !== TAG_KEY || keyStart === 1) return undefined;
  const keyEnd = keyStart + shortVarint(bytes, 1);
  if (keyEnd === keyStart) return undefined;

  // The field `range_end` is `bytes[boundStart, boundEnd)`.
  const boundStart = keyEnd + 1 + shortVarintSize(bytes, keyEnd + 1);
  if (bytes[keyEnd] !== TAG_RANGE_END || boundStart === keyEnd + 1) return undefined;
  const boundEnd = boundStart + shortVarint(bytes, keyEnd + 1);
  if (boundEnd === boundStart || boundEnd > bytes.length) return undefined;

  let offset = boundEnd;
  let limit = 0;
  if (bytes[offset] === TAG_LIMIT) {
    limit = shortVarint(bytes, offset + 1);
    const limitBytes = shortVarintSize(bytes, offset + 1);
    if (limitBytes === 0 || limit === 0) return undefined;
    offset += 1 + limitBytes;
  }

  const serializable = endsWithSerializable(bytes, offset);
  if (!serializable && offset !== bytes.length) return undefined;
  return {
    key: latin1FromBytes(bytes, keyStart, keyEnd),
    rangeEnd: latin1FromBytes(bytes, boundStart, boundEnd),
    limit,
    serializable,
  };
}

/** Whether the rest of a request, from `offset` on, is exactly the flag `serializable`. */
function endsWithSerializable(bytes: Uint8Array, offset: number): boolean {
  return (
    offset + 2 === bytes.length && bytes[offset] === TAG_SERIALIZABLE && bytes[offset + 1] === 1
  );
}
