/**
 * Converts a JavaScript object into key-values. A user's test gives such an object as the initial
 * keys of a test cluster (`testing/seed.ts`). The values are stored as `walnut import` stores those
 * of a YAML or JSON file.
 */
import { escapeLine } from "../../base/display/control-characters.ts";
import type { KeyAndValue } from "./key-value.ts";

/** Values by key. Strings and bytes are stored as they are, and anything else as JSON. */
export type KeyObject = Readonly<Record<string, unknown>>;

/** @throws TypeError for an empty key, and for a value that JSON cannot hold */
export function keysOfObject(object: KeyObject): KeyAndValue[] {
  if (!["Object", "Module"].includes(typeNameOf(object))) {
    throw new TypeError(
      `expected an object such as { "/app/limit": 10 }, found ${typeNameOf(object)}`,
    );
  }
  return Object.entries(object).map(([key, value]) => {
    if (key === "") throw new TypeError("a key must not be empty");
    return { key: Buffer.from(key), value: valueBytesOf(key, value) };
  });
}

/**
 * Returns a name such as `Promise`. Unlike `instanceof`, this also works for an object of another
 * realm, as under Jest.
 */
function typeNameOf(value: unknown): string {
  return Object.prototype.toString.call(value).slice("[object ".length, -1);
}

function valueBytesOf(key: string, value: unknown): Uint8Array {
  if (ArrayBuffer.isView(value)) {
    return new Uint8Array(value.buffer, value.byteOffset, value.byteLength);
  }
  if (typeof value === "string" || typeof value === "number" || typeof value === "bigint") {
    return Buffer.from(String(value));
  }

  // `JSON.stringify` would silently turn each of these into `{}`.
  if (["ArrayBuffer", "Map", "Set", "Promise"].includes(typeNameOf(value))) {
    throw unstorableError(key, typeNameOf(value));
  }
  const json = JSON.stringify(value) as string | undefined;
  if (json === undefined) throw unstorableError(key, typeof value);
  return Buffer.from(json);
}

function unstorableError(key: string, kind: string): TypeError {
  return new TypeError(
    `the value of ${escapeLine(key)} must be text, bytes or JSON, found ${kind}`,
  );
}
