/**
 * Finds the keys in an encoded request without decoding it. Usage reports and the request log need
 * the keys, but they see a call only as bytes, and a second decoding would slow down every call.
 *
 * The bytes come from a client and may be anything. No function here throws: the search simply ends
 * where the request is malformed.
 */

/** Where the request of a method has its keys. */
export type KeyLocation =
  /** Field 1 is a key, or the name of a lock or an election. */
  | "firstField"
  /** The request is a transaction, whose comparisons and operations have keys. */
  | "txn"
  | "none";

const KEY_LOCATIONS: ReadonlyMap<string, KeyLocation> = new Map([
  ["/etcdserverpb.KV/Range", "firstField"],
  ["/etcdserverpb.KV/RangeStream", "firstField"],
  ["/etcdserverpb.KV/Put", "firstField"],
  ["/etcdserverpb.KV/DeleteRange", "firstField"],
  ["/etcdserverpb.KV/Txn", "txn"],
  ["/v3lockpb.Lock/Lock", "firstField"],
  ["/v3lockpb.Lock/Unlock", "firstField"],
  ["/v3electionpb.Election/Campaign", "firstField"],
  ["/v3electionpb.Election/Leader", "firstField"],
  ["/v3electionpb.Election/Observe", "firstField"],
]);

/**
 * Returns where the method with this gRPC path has its keys. A method that is not listed is never
 * searched, because its fields may be passwords.
 */
export function keyLocationOf(path: string): KeyLocation {
  return KEY_LOCATIONS.get(path) ?? "none";
}

// The numbers of fields in etcd's messages.
const FIELD_KEY = 1;
const FIELD_RANGE_END = 2;
const FIELD_TXN_COMPARE = 1;
const FIELD_TXN_SUCCESS = 2;
const FIELD_TXN_FAILURE = 3;
const FIELD_COMPARE_KEY = 3;
const FIELD_NESTED_TXN = 4;
/** The kinds of operations, by the number of their field in `RequestOp`. */
const OPERATION_KINDS = [undefined, "range", "put", "delete"] as const;

/** The number of levels of a transaction that are searched. */
const NESTING_MAX = 8;

const WIRE_TYPE_VARINT = 0;
const WIRE_TYPE_LENGTH_DELIMITED = 2;

/**
 * Walks over the length-delimited fields of a protobuf message, which are its bytes, strings and
 * nested messages. It skips varint fields, and allocates nothing while it moves.
 */
export class FieldCursor {
  /** The number of the current field. */
  field = 0;
  /** The content of the current field is in `[start, end)`. The next field begins at `end`. */
  start = 0;
  end = 0;

  #bytes: Uint8Array = new Uint8Array(0);
  /** The offset at which the message ends. */
  #messageEnd = 0;

  /** Moves to the beginning of the message in `[start, end)`. Call `next` for its first field. */
  open(bytes: Uint8Array, start = 0, end = bytes.length): this {
    this.#bytes = bytes;
    this.end = start;
    this.#messageEnd = end;
    return this;
  }

  /** Moves to the beginning of the message that the current field contains. There is no way back. */
  enter(): this {
    this.#messageEnd = this.end;
    this.end = this.start;
    return this;
  }

  /** Moves to the next field. Returns false at the end of the message, and if it is malformed. */
  next(): boolean {
    while (this.end < this.#messageEnd) {
      const tag = this.#readVarint();
      const wireType = tag & 7;
      if (wireType === WIRE_TYPE_VARINT) {
        this.#readVarint();
        continue;
      }
      // The requests that are searched have no field of any other wire type.
      if (wireType !== WIRE_TYPE_LENGTH_DELIMITED) return false;

      const length = this.#readVarint();
      this.field = tag >>> 3;
      this.start = this.end;
      this.end += length;
      return this.end <= this.#messageEnd;
    }
    return false;
  }

  /** Moves forward to the next field with this number. Returns false if there is none. */
  find(field: number): boolean {
    while (this.next()) {
      if (this.field === field) return true;
    }
    return false;
  }

  /** Reads the varint at `end`, and moves `end` behind it. A varint has at most ten bytes. */
  #readVarint(): number {
    let value = 0;
    for (let scale = 1; this.end < this.#messageEnd && scale < 2 ** 70; scale *= 128) {
      const byte = this.#bytes[this.end]!;
      this.end++;
      value += (byte & 0x7f) * scale;
      if (byte < 0x80) break;
    }
    return value;
  }
}

/**
 * Moves the cursor to the first key of a request. Returns false if there is none. The first key of
 * a transaction is the key of its first comparison, or else of its first operation.
 */
export function findFirstKey(
  cursor: FieldCursor,
  location: KeyLocation,
  request: Uint8Array,
): boolean {
  if (location === "none") return false;
  cursor.open(request);
  if (location === "firstField") return cursor.find(FIELD_KEY);

  // Each pass examines the first field of a transaction, one level deeper than the pass before.
  for (let depth = 0; depth < NESTING_MAX && cursor.next(); depth++) {
    if (cursor.field === FIELD_TXN_COMPARE) return cursor.enter().find(FIELD_COMPARE_KEY);

    // The field is a `RequestOp`, whose only field is the request of the operation.
    if (!cursor.enter().next()) return false;
    const isNestedTxn = cursor.field === FIELD_NESTED_TXN;
    cursor.enter();
    if (!isNestedTxn) return cursor.find(FIELD_KEY);
  }
  return false;
}

/** Returns the range end of a Range or DeleteRange request, or undefined if it is for one key. */
export function rangeEndIn(request: Uint8Array): Uint8Array | undefined {
  return contentOf(request, FIELD_RANGE_END);
}

/** Returns the content of field 1 of a request, or undefined if that field is missing or empty. */
export function firstFieldIn(request: Uint8Array): Uint8Array | undefined {
  return contentOf(request, FIELD_KEY);
}

/** An operation of a transaction, without its value. */
export interface Operation {
  readonly branch: "success" | "failure";
  readonly kind: "range" | "put" | "delete";
  readonly key: Uint8Array;
  readonly rangeEnd: Uint8Array | undefined;
}

/**
 * Yields the operations of both branches of a transaction. The operations of a nested transaction
 * are reported under the outermost branch that contains them.
 *
 * @param outerBranch that branch, if `txn` is nested. Only the recursion passes it and `depth`.
 */
export function* operationsIn(
  txn: Uint8Array,
  outerBranch?: Operation["branch"],
  depth = 0,
): Generator<Operation> {
  if (depth === NESTING_MAX) return;

  const txnCursor = new FieldCursor().open(txn);
  while (txnCursor.next()) {
    const isSuccess = txnCursor.field === FIELD_TXN_SUCCESS;
    if (!isSuccess && txnCursor.field !== FIELD_TXN_FAILURE) continue;
    const ownBranch = isSuccess ? "success" : "failure";
    const branch = outerBranch ?? ownBranch;

    const operationCursor = new FieldCursor().open(txn, txnCursor.start, txnCursor.end);
    if (!operationCursor.next()) continue;
    const request = txn.subarray(operationCursor.start, operationCursor.end);

    if (operationCursor.field === FIELD_NESTED_TXN) {
      yield* operationsIn(request, branch, depth + 1);
      continue;
    }
    const kind = OPERATION_KINDS[operationCursor.field];
    if (kind === undefined) continue;
    // Field 2 of a put is its value, which must not be shown.
    const rangeEnd = kind === "put" ? undefined : rangeEndIn(request);
    yield { branch, kind, key: firstFieldIn(request) ?? new Uint8Array(0), rangeEnd };
  }
}

/** Returns a view of a field's content, or undefined if the field is missing or empty. */
function contentOf(message: Uint8Array, field: number): Uint8Array | undefined {
  const cursor = new FieldCursor().open(message);
  if (!cursor.find(field) || cursor.end === cursor.start) return undefined;
  return message.subarray(cursor.start, cursor.end);
}
