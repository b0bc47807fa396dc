/**
 * The formats of values in `Etcd`, the high-level client. etcd stores only bytes, and a format
 * converts between those bytes and what a program works with: text, bytes or JSON. `schema.ts` adds
 * JSON that a validator checks.
 */
import { isUtf8 } from "node:buffer";

/** A fault that a schema has found in a value. */
export interface SchemaIssue {
  readonly message: string;
  /** The property names and indexes that lead to the faulty part of the value. */
  readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[] | undefined;
}

/** Says why stored bytes are not a valid value of a format. */
export interface DecodeFailure {
  /** The end of a sentence that begins with "the value of KEY", such as "is not JSON". */
  readonly problem: string;
  readonly issues?: readonly SchemaIssue[];
  /** The error that the parser or the validator has thrown. */
  readonly cause?: unknown;
}

export type DecodeResult<Value> = { readonly value: Value } | DecodeFailure;

/**
 * Converts values to the bytes that are stored, and back. A program writes an `Input` and reads a
 * `Value`.
 */
export interface ValueFormat<Value, Input = Value> {
  /** @throws TypeError if the value has the wrong type for this format */
  encode(value: Input): Uint8Array;
  decode(bytes: Uint8Array): DecodeResult<Value> | Promise<DecodeResult<Value>>;
  /**
   * Is set if `decode` can reject what `encode` returns. Each value is then decoded before it is
   * written, so that a program cannot store what it could not read.
   */
  readonly checksWrites?: boolean;
}

const NO_BYTES = new Uint8Array(0);

/** The format of strings, which are stored as UTF-8. */
export const TEXT: ValueFormat<string> = {
  encode: (value) => {
    if (typeof value === "string") return bytesOf(value, "the value");
    throw new TypeError(
      `the value must be a string, found ${describeValue(value)}: use etcd.json or etcd.bytes for other types`,
    );
  },
  decode: (bytes) => {
    if (isUtf8(bytes)) return { value: textOf(bytes) };
    return { problem: "is not UTF-8 text: read it with etcd.bytes" };
  },
};

/** The format of bytes, which are neither converted nor copied. */
export const BYTES: ValueFormat<Uint8Array> = {
  encode: (value) => {
    if (value instanceof Uint8Array) return value;
    throw new TypeError(`the value must be a Uint8Array, found ${describeValue(value)}`);
  },
  decode: (value) => ({ value }),
};

/** The format of all values that have a JSON form. */
export const JSON_VALUES: ValueFormat<unknown> = {
  encode: (value) => {
    // `JSON.stringify` returns undefined for undefined, a function and a symbol.
    const text = JSON.stringify(value) as string | undefined;
    if (text !== undefined) return bytesOf(text, "the value");
    throw new TypeError(`the value must have a JSON form, found ${describeValue(value)}`);
  },
  decode: (bytes) => {
    try {
      return { value: JSON.parse(textOf(bytes)) as unknown };
    } catch (cause) {
      return { problem: "is not JSON", cause };
    }
  },
};

/**
 * Encodes text as UTF-8, and returns bytes as they are.
 *
 * @param subject names the value in the text of the error, such as "the key"
 * @throws TypeError for a value of any other type
 */
export function bytesOf(value: string | Uint8Array, subject: string): Uint8Array {
  if (typeof value === "string") return value === "" ? NO_BYTES : Buffer.from(value, "utf8");
  if (value instanceof Uint8Array) return value;
  throw new TypeError(`${subject} must be a string or a Uint8Array, found ${describeValue(value)}`);
}

/**
 * Decodes UTF-8. Bytes that are not UTF-8 become U+FFFD, which is why an entry also has its
 * `keyBytes`.
 */
export function textOf(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString("utf8");
}

/**
 * Describes a wrong argument for the text of an error. The result names only the type, such as "a
 * string", except that it shows null, undefined and a number that is not positive.
 */
export function describeValue(value: unknown): string {
  if (value === null || value === undefined) return String(value);

  // The negated comparison is also true for NaN.
  const isNonPositiveNumber = typeof value === "number" && !(value > 0);
  if (isNonPositiveNumber) return String(value);

  if (typeof value !== "object") return `a ${typeof value}`;
  const className = (value.constructor as { name?: string } | undefined)?.name;
  return className === undefined ? "an object" : `an object (${className})`;
}
