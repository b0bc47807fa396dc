/**
 * The header fields of requests and responses: `FieldBlock` for received fields, and
 * `OutgoingFields` for fields to send.
 *
 * gRPC repeats the same few lists of fields for all calls, so both classes are made for reuse. The
 * decoder returns the same `FieldBlock` for the same bytes (`hpack-decoder.ts`), and a block
 * remembers the results of its checks. The encoder caches the encoding of `OutgoingFields`.
 *
 * A request is checked by RFC 9113, sections 8.2 and 8.3. Names and values are checked as in Go's
 * HTTP/2: a name is a token, and a value has no control characters. A flaw is of one of two kinds.
 * A "malformation" always rejects the request, but a server may ignore a "breach".
 */

/** The approximate memory of a field beyond its size in a list: two strings, and two array slots. */
const FIELD_OBJECTS_BYTES = 48;

/** The decoded headers or trailers of a request or response, with the results of their checks. */
export class FieldBlock {
  /** The names of the fields, in the order of their arrival. */
  readonly names: readonly string[];
  /** The values of the fields as latin1, at the same indexes as `names`. */
  readonly values: readonly string[];
  /** The size as defined for SETTINGS_MAX_HEADER_LIST_SIZE, with 32 bytes added for each field. */
  readonly listBytes: number;
  /** Whether the list exceeds a limit of the decoder. `names` and `values` are then empty. */
  readonly overLimit: boolean;
  /**
   * Whether the decoder has stopped because the list is far above a limit. The connection's HPACK
   * table is then invalid, and the connection must end.
   */
  readonly abandoned: boolean;
  /**
   * A slot in which the connection's owner can cache what it derives from the fields. Nothing else
   * in a block may be changed, because many requests can share it.
   */
  memo: unknown = undefined;

  /** The cached results of the two checks. They are null until the check has run. */
  #malformation: string | undefined | null = null;
  #breach: string | undefined | null = null;
  #contentLength: number | undefined;

  constructor(
    names: readonly string[],
    values: readonly string[],
    listBytes: number,
    overLimit: boolean,
    abandoned: boolean,
  ) {
    this.names = names;
    this.values = values;
    this.listBytes = listBytes;
    this.overLimit = overLimit;
    this.abandoned = abandoned;
  }

  /** Returns the value of the first field with this name. */
  get(name: string): string | undefined {
    const index = this.names.indexOf(name);
    return index === -1 ? undefined : this.values[index];
  }

  /** Returns the values of all fields with this name. */
  all(name: string): readonly string[] {
    return this.values.filter((_, i) => this.names[i] === name);
  }

  /** The content-length, or -1 if it is missing or invalid. An invalid value is also a `breach`. */
  get contentLength(): number {
    if (this.#contentLength === undefined) {
      const text = this.get("content-length");
      this.#contentLength = text !== undefined && isContentLength(text) ? Number(text) : -1;
    }
    return this.#contentLength;
  }

  /** Why the fields are not a valid request, or undefined if they are valid. */
  get requestFlaw(): string | undefined {
    return this.malformation ?? this.breach;
  }

  /**
   * The first flaw that makes the fields of a request unreliable: an invalid character, or a pseudo
   * field that is unknown, repeated or misplaced. Undefined if there is no such flaw.
   */
  get malformation(): string | undefined {
    if (this.#malformation === null) this.#malformation = findMalformation(this.names, this.values);
    return this.#malformation;
  }

  /**
   * The first flaw of a request that a server may ignore, such as a missing `:scheme` or a field
   * that only HTTP/1.1 allows. Undefined if there is no such flaw.
   */
  get breach(): string | undefined {
    if (this.#breach === null) this.#breach = findBreach(this.names, this.values);
    return this.#breach;
  }

  /** The approximate memory that the block takes. For short fields, the objects take most of it. */
  get heldBytes(): number {
    return this.listBytes + FIELD_OBJECTS_BYTES * this.names.length;
  }

  /** Why the fields are not valid trailers of a request, or undefined if they are valid. */
  get trailersFlaw(): string | undefined {
    if (this.names.some((name) => name.startsWith(":"))) return "a pseudo field in trailers";

    for (const [i, name] of this.names.entries()) {
      const value = this.values[i]!;
      const flaw = findCharacterFlaw(name, value) ?? findRegularFieldBreach(name, value);
      if (flaw !== undefined) return flaw;
    }
    return undefined;
  }
}

const REQUEST_PSEUDO_FIELDS: readonly string[] = [":method", ":scheme", ":path", ":authority"];

/** The fields that apply only to HTTP/1.1 connections (section 8.2.2). */
export const CONNECTION_FIELDS: ReadonlySet<string> = new Set([
  "connection",
  "proxy-connection",
  "keep-alive",
  "transfer-encoding",
  "upgrade",
]);

/** A field name is a token of RFC 9110, as in Go, without capital letters (section 8.2.1). */
const FIELD_NAME = /^[!#$%&'*+\-.^_`|~0-9a-z]+$/;

/**
 * Matches any control character except tab. Section 8.2.1 forbids only NUL, line feed and carriage
 * return in a value, but Go rejects the other control characters, too.
 */
const CONTROL_CHARACTER = /[^\t\x20-\x7e\x80-\xff]/;

const TAB = 0x09;
const SPACE = 0x20;
const DELETE = 0x7f;

function findMalformation(names: readonly string[], values: readonly string[]): string | undefined {
  // This mask has one bit for each entry of `REQUEST_PSEUDO_FIELDS`.
  let seenPseudoFields = 0;
  let hasSeenRegularField = false;

  for (let i = 0; i < names.length; i++) {
    const name = names[i]!;
    if (!name.startsWith(":")) {
      hasSeenRegularField = true;
      const flaw = findCharacterFlaw(name, values[i]!);
      if (flaw !== undefined) return flaw;
      continue;
    }

    const pseudoIndex = REQUEST_PSEUDO_FIELDS.indexOf(name);
    if (pseudoIndex === -1) return `${name} is not a pseudo field of a request`;
    if (hasSeenRegularField) return `${name} after a regular field`;
    if ((seenPseudoFields & (1 << pseudoIndex)) !== 0) return `${name} twice`;
    seenPseudoFields |= 1 << pseudoIndex;
    if (hasControlCharacter(values[i]!)) return `a control character in ${name}`;
  }
  return undefined;
}

function findBreach(names: readonly string[], values: readonly string[]): string | undefined {
  for (let i = 0; i < names.length; i++) {
    const name = names[i]!;
    if (name.startsWith(":")) continue;
    const breach = findRegularFieldBreach(name, values[i]!);
    if (breach !== undefined) return breach;
  }
  return findPseudoFieldBreach(names, values);
}

/** Checks that a request has the pseudo fields that its method needs (sections 8.3.1 and 8.5). */
function findPseudoFieldBreach(
  names: readonly string[],
  values: readonly string[],
): string | undefined {
  const valueOf = (name: string): string | undefined => values[names.indexOf(name)];
  const method = valueOf(":method");
  if (method === undefined) return "no :method";

  if (method === "CONNECT") {
    const hasTarget = names.includes(":scheme") || names.includes(":path");
    return hasTarget ? "CONNECT with :scheme or :path" : undefined;
  }

  if (!names.includes(":scheme")) return "no :scheme";
  const path = valueOf(":path");
  if (path === undefined) return "no :path";
  if (path === "") return "an empty :path";
  return undefined;
}

function findRegularFieldBreach(name: string, value: string): string | undefined {
  if (isWhiteSpace(value.charCodeAt(0)) || isWhiteSpace(value.charCodeAt(value.length - 1))) {
    return `white space around the value of ${name}`;
  }
  if (CONNECTION_FIELDS.has(name)) return `${name} is only valid in HTTP/1.1`;
  if (name === "content-length" && !isContentLength(value)) return "an invalid content-length";
  if (name === "te" && value.toLowerCase() !== "trailers") return "te other than trailers";
  return undefined;
}

/** Returns an error text if the name or the value of a regular field has an invalid character. */
export function findCharacterFlaw(name: string, value: string): string | undefined {
  if (!FIELD_NAME.test(name)) return "an invalid character in a field name";
  if (hasControlCharacter(value)) return `a control character in ${name}`;
  return undefined;
}

function hasControlCharacter(value: string): boolean {
  if (value.length > 64) return CONTROL_CHARACTER.test(value);

  // Most values are short, and for them a loop is faster than a regular expression.
  for (let i = 0; i < value.length; i++) {
    const code = value.charCodeAt(i);
    if ((code < SPACE && code !== TAB) || code === DELETE) return true;
  }
  return false;
}

function isWhiteSpace(code: number): boolean {
  return code === SPACE || code === TAB;
}

function isContentLength(text: string): boolean {
  return /^\d{1,15}$/.test(text);
}

/** A field to send. */
export interface OutgoingField {
  readonly name: string;
  /** The bytes of the value, as latin1. */
  readonly value: string;
  /** Whether the field will be sent again. It is then added to the other side's HPACK table. */
  readonly reused?: boolean;
}

/** The `slot` of a list that is sent once. */
const SINGLE_USE_SLOT = -1;
/** The `slot` of a repeated list, which keeps its encoding itself. */
const REPEATED_SLOT = -2;

/** The `slot` of the next constant list. */
let nextConstantSlot = 0;

/** The cached encoding of a repeated list. It is valid for one encoder, until its table changes. */
export interface KeptEncoding {
  readonly encoder: object;
  /** The `epoch` of the encoder's table when the list was encoded. */
  readonly epoch: number;
  readonly bytes: Uint8Array;
}

/**
 * The headers or trailers to send in a response or a request. The factory method determines where
 * their encoding is cached: nowhere (`of`), in this object (`repeated`), or in the encoder of each
 * connection (`constant`).
 */
export class OutgoingFields {
  readonly fields: readonly OutgoingField[];
  /** The index of a constant list in each encoder's cache. It is negative for other lists. */
  readonly slot: number;
  /** The encoding of a repeated list, which the encoder stores here. */
  kept: KeptEncoding | undefined = undefined;

  private constructor(fields: readonly OutgoingField[], slot: number) {
    this.fields = fields;
    this.slot = slot;
  }

  /** Creates a list that is sent once. */
  static of(...fields: readonly OutgoingField[]): OutgoingFields {
    return new OutgoingFields(fields, SINGLE_USE_SLOT);
  }

  /** Creates a list that is sent several times on one connection. */
  static repeated(...fields: readonly OutgoingField[]): OutgoingFields {
    return new OutgoingFields(fields, REPEATED_SLOT);
  }

  /**
   * Creates a list that all connections share, and all of whose fields are `reused`. Its slot is
   * never freed, so use this only for the constants of a module.
   */
  static constant(...fields: readonly (readonly [name: string, value: string])[]): OutgoingFields {
    const reusedFields = fields.map(([name, value]) => ({ name, value, reused: true }));
    const slot = nextConstantSlot;
    nextConstantSlot++;
    return new OutgoingFields(reusedFields, slot);
  }

  /** Whether `repeated` has created this list. */
  get isRepeated(): boolean {
    return this.slot === REPEATED_SLOT;
  }
}
