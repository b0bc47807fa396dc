/** The keys of a JavaScript object, stored as those of a map in a file are. */
import type { Pair } from "./file-pair.js";

/** Text and bytes are stored as they are, and anything else as JSON. */
export type KeyObject = Readonly<Record<string, unknown>>;

/** @throws TypeError for an empty key, and for a value that JSON cannot hold */
export function keysOfObject(object: KeyObject): Pair[] {
  if (Symbol.iterator in object) throw new TypeError('expected an object such as { "/app/limit": 10 }, found a list');
  return Object.entries(object).map(([key, value]) => {
    if (key === "") throw new TypeError("a key must not be empty");
    return { key: Buffer.from(key), value: bytesOf(key, value) };
  });
}

function bytesOf(key: string, value: unknown): Uint8Array {
  if (ArrayBuffer.isView(value)) return new Uint8Array(value.buffer, value.byteOffset, value.byteLength);
  if (typeof value === "string" || typeof value === "number" || typeof value === "bigint")
    return Buffer.from(String(value));
  const json = JSON.stringify(value) as string | undefined;
  if (json === undefined) throw new TypeError(`the value of ${key} must be text, bytes or JSON, found ${typeof value}`);
  return Buffer.from(json);
}
