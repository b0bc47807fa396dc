/**
 * Key files are the files of keys and values that `walnut import` and `walnut diff` read
 * (`read-keys.ts`). This file has the types that their readers return, and the conversions from
 * text to bytes that those readers share.
 */
import { invalidFileError } from "./errors.ts";

/** A key with its value, without the revisions that etcd's `KeyValue` has. */
export interface KeyAndValue {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

/** A key-value that was read from a key file. */
export interface FileKeyValue extends KeyAndValue {
  /**
   * The ID of the key's lease, or 0 for none. Only JSON lines can have leases. The value of a key
   * with a lease is not read, and is empty here.
   */
  readonly lease: bigint;
  /** The line of the key, from 1. It is 0 if the key is a whole file in a directory. */
  readonly line: number;
}

/** A top-level name of a YAML or JSON map, with its value. */
export interface MapEntry extends KeyAndValue {
  readonly line: number;
  /** Whether the value is a map or a list, which `value` then holds as JSON. */
  readonly isNested: boolean;
  /** Whether the entry has the next part of the value of the entry before it. */
  readonly isContinued?: boolean;
}

/**
 * Encodes a text as UTF-8.
 *
 * @throws KeyFileError for an escape such as `\ud83d` without its other half, which UTF-8 cannot
 *   hold
 */
export function bytesOfText(text: string, location: string): Uint8Array {
  if (/\p{Surrogate}/u.test(text)) {
    throw invalidFileError(location, "a \\u escape is half of a character; add its other half");
  }
  return Buffer.from(text);
}

/**
 * Decodes base64, which may contain white space.
 *
 * @throws KeyFileError for invalid base64. Node's decoder alone would skip unknown characters.
 */
export function bytesOfBase64(text: string, location: string): Uint8Array {
  const digits = text.replaceAll(/\s/g, "");
  const bytes = Buffer.from(digits, "base64");
  if (bytes.toString("base64") !== digits) {
    throw invalidFileError(location, "the base64 is invalid or cut off");
  }
  return bytes;
}
