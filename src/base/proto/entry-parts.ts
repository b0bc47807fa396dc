/**
 * Finds the kind, the ID and the user of the request in a log entry, without decoding the request.
 * A reader of a log inspects millions of entries, but needs only a few of them completely.
 */
import type { RequestId } from "./request-id.ts";

/** The field numbers of `InternalRaftRequest`. The field that is set is the kind of the request. */
export const RequestField = {
  none: 0,
  v2: 2,
  range: 3,
  put: 4,
  deleteRange: 5,
  txn: 6,
  compaction: 7,
  leaseGrant: 8,
  leaseRevoke: 9,
  alarm: 10,
  leaseCheckpoint: 11,
  /** The first of the requests for users and roles. */
  authEnable: 1000,
  authenticate: 1012,
  clusterVersionSet: 1300,
  clusterMemberAttrSet: 1301,
} as const;

const ID_FIELD = 1;
const HEADER_FIELD = 100;
/** The tags of the fields `ID`, `username` and `certificate_name` in a request's header. */
const TAG_HEADER_ID = 0x08;
const TAG_HEADER_USERNAME = 0x12;
const TAG_HEADER_CERTIFICATE_NAME = (1_000 << 3) | 2;

/**
 * The first byte of a v2 request. If field 2 of an entry begins with this byte, it contains a v2
 * request. Otherwise the entry itself is a bare v2 request, whose field 2 is its method, and begins
 * with a letter.
 */
const V2_FIRST_TAG = 0x08;

/**
 * The parts of the entry that was read last. `read` overwrites the fields, so that it allocates no
 * objects.
 */
export class EntryParts {
  /**
   * The field number of the request in `InternalRaftRequest`. `RequestField` names some of these
   * numbers.
   */
  kind = 0;
  /** The request is `data[start, end)`, in the array that was passed to `read`. */
  start = 0;
  end = 0;
  /** The halves of the request's ID, as in `RequestId`. Both are 0 if the request has no ID. */
  idHigh = 0;
  idLow = 0;
  /**
   * Whether a v3 request has an ID outside its header. Walnut marks the expiry of a lease and
   * autopilot's compactions in this way, since no client has asked for them. etcd marks nothing.
   */
  hasSecondId = false;
  /** The user's name is `data[userStart, userEnd)`. It is empty without authentication. */
  userStart = 0;
  userEnd = 0;
  /**
   * The name in the client's verified certificate is `data[certificateStart, certificateEnd)`. Only
   * Walnut writes it, and only without authentication. It grants nothing.
   */
  certificateStart = 0;
  certificateEnd = 0;

  /** The input, its end, and the offset of the next byte. */
  #data: Uint8Array = new Uint8Array(0);
  #end = 0;
  #offset = 0;
  /** The halves of the last varint. */
  #low = 0;
  #high = 0;

  /**
   * Reads the data of a normal entry, which is `data[from, to)`. Returns false if these bytes are
   * not a request.
   */
  read(data: Uint8Array, from = 0, to = data.length): boolean {
    this.#data = data;
    this.#offset = from;
    this.#end = to;
    this.kind = 0;
    this.start = 0;
    this.end = 0;
    this.idHigh = 0;
    this.idLow = 0;
    this.hasSecondId = false;
    this.userStart = 0;
    this.userEnd = 0;
    this.certificateStart = 0;
    this.certificateEnd = 0;

    // The wire types are literals here: 0 is a varint, and 2 is a length-delimited value.
    while (this.#offset < to) {
      if (!this.#readVarint()) return false;
      const field = this.#low >>> 3;
      const wireType = this.#low & 7;
      if (wireType === 0) {
        if (!this.#readVarint()) return false;
        if (field === ID_FIELD) this.#keepId();
        continue;
      }

      if (wireType !== 2) return false;
      if (!this.#readVarint() || this.#high !== 0) return false;
      const start = this.#offset;
      const end = start + (this.#low >>> 0);
      if (end > to) return false;
      this.#offset = end;
      if (field === HEADER_FIELD) {
        this.hasSecondId = this.idHigh !== 0 || this.idLow !== 0;
        if (!this.#readHeader(start, end)) return false;
        this.#offset = end;
        continue;
      }

      // An entry that sets a version or attributes may also contain the same request in the v2
      // form. The newer form counts.
      if (this.kind !== 0 && this.kind !== RequestField.v2) continue;
      this.kind = field;
      this.start = start;
      this.end = end;

      const isBareV2Request = field === RequestField.v2 && data[start] !== V2_FIRST_TAG;
      if (isBareV2Request) {
        // The whole entry is the request, and its other field numbers have different meanings.
        this.start = from;
        this.end = to;
        return true;
      }
    }
    return true;
  }

  /**
   * Reads the ID and the user from the header `data[start, end)`. Returns false if the header is
   * malformed.
   */
  #readHeader(start: number, end: number): boolean {
    this.#offset = start;
    while (this.#offset < end) {
      if (!this.#readVarint()) return false;
      const tag = this.#low;
      // The next varint is the field's value, or else its length.
      if (!this.#readVarint()) return false;
      if (tag === TAG_HEADER_ID) this.#keepId();

      const isLengthDelimited = (tag & 7) === 2;
      if (!isLengthDelimited) continue;
      const length = this.#low >>> 0;
      if (tag === TAG_HEADER_USERNAME) {
        this.userStart = this.#offset;
        this.userEnd = this.#offset + length;
      } else if (tag === TAG_HEADER_CERTIFICATE_NAME) {
        this.certificateStart = this.#offset;
        this.certificateEnd = this.#offset + length;
      }
      this.#offset += length;
    }
    return this.#offset === end;
  }

  /** Takes the last varint as the request's ID. */
  #keepId(): void {
    this.idHigh = this.#high;
    this.idLow = this.#low;
  }

  /** Reads a varint into `#low` and `#high`. Returns false if it is cut off or too long. */
  #readVarint(): boolean {
    const data = this.#data;
    if (this.#offset >= this.#end) return false;
    const first = data[this.#offset]!;
    this.#high = 0;
    this.#low = first & 0x7f;
    this.#offset++;
    if (first < 0x80) return true;
    for (let count = 1; count < 10; count++) {
      if (this.#offset >= this.#end) return false;
      const byte = data[this.#offset++]!;
      const bits = byte & 0x7f;
      if (count < 4) {
        this.#low |= bits << (7 * count);
      } else if (count === 4) {
        // The fifth byte has bits of both halves.
        this.#low |= bits << 28;
        this.#high = bits >>> 4;
      } else {
        this.#high |= bits << (7 * count - 32);
      }
      if (byte < 0x80) return true;
    }
    return false;
  }
}

const sharedParts = new EntryParts();

/** Returns the ID of the request in a normal entry, or undefined if there is no ID. */
export function requestIdInEntry(data: Uint8Array): RequestId | undefined {
  if (!sharedParts.read(data)) return undefined;
  const { idHigh, idLow } = sharedParts;
  return idHigh === 0 && idLow === 0 ? undefined : { high: idHigh, low: idLow };
}

/** Whether the request in a normal entry is a put or a transaction. */
export function isPutOrTxnEntry(data: Uint8Array): boolean {
  return (
    sharedParts.read(data) &&
    (sharedParts.kind === RequestField.put || sharedParts.kind === RequestField.txn)
  );
}

/**
 * Whether the request in a normal entry may change users or roles, or turn authentication on or
 * off. If the result is false, it certainly does not.
 */
export function mayChangeAccess(data: Uint8Array): boolean {
  if (!sharedParts.read(data)) return true;
  const { kind } = sharedParts;
  return (
    kind >= RequestField.authEnable &&
    kind < RequestField.clusterVersionSet &&
    kind !== RequestField.authenticate
  );
}
