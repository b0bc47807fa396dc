/**
 * Bounds the memory that one value can take in commands such as `walnut export`. Any client can
 * store any bytes, and each step of showing them can multiply their size: unpacking, decoding and
 * formatting. The limits lie above what Kubernetes stores. An object beyond them is treated like a
 * damaged one, so its bytes, which may have credentials, are shown only on request.
 */
import { mebibytes } from "../../base/units.ts";
import { damagedObjectError } from "./errors.ts";
import { isJsonObject, type Json } from "./json.ts";

/** The API server compresses no larger object. DEFLATE can expand its input a thousandfold. */
export const UNPACKED_BYTES_MAX: number = mebibytes(1.5);

/**
 * The most items of CBOR, or messages and unknown fields of protobuf, in one object. An item can be
 * stored in one byte, and takes up to 300 bytes when it is decoded. A dense object of Kubernetes
 * has about 200,000 items in 1.5 MiB.
 */
export const ITEMS_MAX = 300_000;

/** The most levels of indentation that all lines of a formatted value may have together. */
const INDENTATION_MAX = 4_000_000;

/** A smaller value has too few lines to exceed `INDENTATION_MAX`, and need not be examined. */
const EXAMINED_BYTES_MIN = 16_384;

/** Counts the items of one object while it is decoded. */
export class ItemCounter {
  #count = 0;

  /** @throws KubernetesError if the object has too many items */
  add(): void {
    this.#count++;
    if (this.#count <= ITEMS_MAX) return;
    throw damagedObjectError("its top level", `it has more than ${ITEMS_MAX} items`);
  }
}

/**
 * Whether a value has so many lines at so deep a level that its YAML or its indented JSON would be
 * mostly spaces, and too large to hold.
 */
export function isTooLargeToFormat(json: Json, storedBytes: number): boolean {
  return storedBytes >= EXAMINED_BYTES_MIN && indentationOf(json, 0) > INDENTATION_MAX;
}

/** Returns the sum of the levels of all lines that a value at this level has in YAML. */
function indentationOf(json: Json, level: number): number {
  if (typeof json === "string") return level * lineCountOf(json);
  if (!Array.isArray(json) && !isJsonObject(json)) return level;

  let sum = level;
  for (const item of Object.values(json)) sum += indentationOf(item, level + 1);
  return sum;
}

function lineCountOf(text: string): number {
  let count = 1;
  for (let end = text.indexOf("\n"); end >= 0; end = text.indexOf("\n", end + 1)) count++;
  return count;
}
