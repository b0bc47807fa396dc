/**
 * The JSON in which commands such as `walnut export` hold decoded Kubernetes objects. Unlike
 * JavaScript's own JSON, it loses no digits: a number is printed as it was written, so an exported
 * object equals the stored object.
 */
import { isObject, maybeJson } from "../../base/input/json.ts";

/**
 * A number that JavaScript would print differently than it was written, such as `1.10`, `1e400` or
 * an integer of twenty digits.
 */
export class WrittenNumber {
  readonly digits: string;

  constructor(digits: string) {
    this.digits = digits;
  }

  toString(): string {
    return this.digits;
  }
}

/** A JSON value. A `bigint` is an integer from protobuf or CBOR that is too large for a number. */
export type Json = null | boolean | number | bigint | WrittenNumber | string | Json[] | JsonObject;
export interface JsonObject {
  [name: string]: Json;
}

/**
 * The most levels that an object may have. That is far more than any kind has, and few enough for
 * recursive functions.
 */
export const DEPTH_MAX = 200;

/** An object with a field whose name is a larger integer needs `makeSparse`. */
const DENSE_INDEX_MAX = 16;
const SPARSE_INDEX = 2 ** 30;

/**
 * Finds each number in a JSON text that is not a small integer. A colon counts only after a quote,
 * which keeps out strings such as `"nginx:1.25"`. A false match in a string only costs time.
 */
const UNUSUAL_NUMBER = /(?:^|"\s*:|[,[])\s*((?:-0|-?\d+[.eE]|-?\d{16})[\d.eE+-]*)/g;

/** Parses a text. Returns undefined if it is not JSON, or has more than `DEPTH_MAX` levels. */
export function parseJson(text: string): Json | undefined {
  const value = maybeJson(text) as Json | undefined;
  if (value === undefined || isTooDeep(value, DEPTH_MAX)) return undefined;

  // A reviver makes the parser several times slower, so it runs only if a number needs it. Most
  // fractions, such as 0.5, are printed as they were written.
  const needsReviver = text.matchAll(UNUSUAL_NUMBER).some(([, digits]) => losesDigits(digits!));
  if (!needsReviver) return value;

  const reviver = (_: string, item: unknown, { source }: { source?: string }): unknown =>
    typeof item === "number" ? numberOf(source!) : item;
  return JSON.parse(text, reviver) as Json;
}

/**
 * Works like `JSON.stringify`, but also prints a `bigint` and a `WrittenNumber`.
 *
 * @param indent the number of spaces for each level. Without it, the text is one line.
 */
export function formatJson(value: unknown, indent?: number): string {
  const replacer = (_: string, item: unknown): unknown =>
    typeof item === "bigint" || item instanceof WrittenNumber ? JSON.rawJSON(String(item)) : item;
  return JSON.stringify(value, replacer, indent);
}

function numberOf(digits: string): number | WrittenNumber {
  return losesDigits(digits) ? new WrittenNumber(digits) : Number(digits);
}

/**
 * Whether JavaScript would print the number differently. It is false for a text that is no number,
 * such as the address that `UNUSUAL_NUMBER` finds in the string `"localhost,127.0.0.1"`.
 */
function losesDigits(digits: string): boolean {
  const number = Number(digits);
  return !Number.isNaN(number) && String(number) !== digits;
}

function isTooDeep(value: Json, levels: number): boolean {
  if (value === null || typeof value !== "object") return false;
  if (levels === 0) return true;
  return Object.values(value).some((item) => isTooDeep(item, levels - 1));
}

export function isJsonObject(value: unknown): value is JsonObject {
  return isObject(value) && !(value instanceof WrittenNumber);
}

/**
 * Returns the value if it is an object, and otherwise an empty object. Any client can write any
 * JSON, so no field can be trusted to have its usual type.
 */
export function fieldsOf(json: Json | undefined): JsonObject {
  return isJsonObject(json) ? json : {};
}

/** Returns the value if it is a string, and otherwise the empty string. */
export function textOf(json: Json | undefined): string {
  return typeof json === "string" ? json : "";
}

/** Appends a field to a path, as in `spec.replicas` or `data["tls.key"]`. The root's path is empty. */
export function fieldPath(parentPath: string, name: string): string {
  if (!/^[\w-]+$/.test(name)) return `${parentPath}[${JSON.stringify(name)}]`;
  return parentPath === "" ? name : `${parentPath}.${name}`;
}

/** Sets a field whose name comes from data. The name `__proto__` becomes an ordinary field, too. */
export function setField(object: JsonObject, name: string, value: Json): void {
  if (Number(name) > DENSE_INDEX_MAX) makeSparse(object);
  if (name === "__proto__") {
    Object.defineProperty(object, name, {
      value,
      enumerable: true,
      configurable: true,
      writable: true,
    });
  } else {
    object[name] = value;
  }
}

/** Works like `Object.assign`, for fields whose names come from data. */
export function assignFields(target: JsonObject, source: JsonObject): JsonObject {
  for (const name of Object.keys(source)) setField(target, name, source[name]!);
  return target;
}

/**
 * V8 keeps the fields whose names are integers in an array, so the single field `1000` takes 12 KB.
 * An object that has once had a very large index keeps them in a hash table instead.
 */
function makeSparse(object: JsonObject): void {
  if (Object.hasOwn(object, SPARSE_INDEX)) return;
  object[SPARSE_INDEX] = null;
  delete object[SPARSE_INDEX];
}
