/**
 * Converts the keys and values that a program passes to `walnut/etcd3` into buffers, and adds and
 * removes a namespace's prefix.
 */
import { prefixEnd } from "../../base/key-ranges.ts";
import { ClientRuntimeError } from "./errors/errors.ts";
import { bufferOf } from "./rpc/codec.ts";
import { bytesOf } from "./rpc/field-values.ts";

export const EMPTY = Buffer.alloc(0);

/**
 * A single zero byte. As the end of a range, it means that the range has no upper bound. As the
 * start of a range, it is the smallest possible key.
 */
export const NO_END = Buffer.from([0]);

/**
 * Converts a key or a value to a buffer. Text becomes UTF-8, and a number becomes decimal text.
 *
 * @throws TypeError for a value that has no bytes, so that nothing else is stored in its place
 */
export function toBuffer(value: string | Buffer | number): Buffer {
  if (typeof value === "string") return Buffer.from(value);
  if (typeof value === "number") return Buffer.from(String(value));
  if (Buffer.isBuffer(value)) return value;

  const bytes = bytesOf(value);
  if (bytes !== undefined) return bufferOf(bytes);
  throw new TypeError(
    `expected a string, a Buffer or a number, found ${value === null ? "null" : typeof value}`,
  );
}

/** Returns the end of the range of all keys that begin with `prefix`. */
export function prefixEndOf(prefix: Buffer): Buffer {
  return bufferOf(prefixEnd(prefix));
}

/** The prefix of a namespace, which is added to requests and removed from responses. */
export class NamespacePrefix {
  readonly #prefix: Buffer;

  constructor(prefix: Buffer) {
    this.#prefix = prefix;
  }

  /** Returns a key as the server stores it, with the prefix. */
  applyKey(key: Buffer): Buffer {
    return this.#prefix.length === 0 ? key : Buffer.concat([this.#prefix, key]);
  }

  /** Returns a copy of a request, with the prefix added to its key or its range. */
  applyToRequest<Request extends { key?: Buffer; range_end?: Buffer }>(request: Request): Request {
    if (this.#prefix.length === 0) return { ...request };
    const { key = EMPTY, range_end: end } = request;
    const isSingleKey = end === undefined || end.length === 0;
    if (isSingleKey) return { ...request, key: this.applyKey(key) };

    // An open bound becomes the bound of the namespace, whose smallest key is the prefix itself.
    return {
      ...request,
      key: key.equals(NO_END) ? this.#prefix : this.applyKey(key),
      range_end: end.equals(NO_END) ? prefixEndOf(this.#prefix) : this.applyKey(end),
    };
  }

  /**
   * Returns a stored key without the prefix.
   *
   * @throws ClientRuntimeError if the key does not have the prefix
   */
  unprefix(key: Buffer): Buffer {
    const hasPrefix = key.subarray(0, this.#prefix.length).equals(this.#prefix);
    if (!hasPrefix) {
      throw new ClientRuntimeError(
        `the key ${key.toString()} is not in the namespace ${this.#prefix.toString()}`,
      );
    }
    return key.subarray(this.#prefix.length);
  }
}
