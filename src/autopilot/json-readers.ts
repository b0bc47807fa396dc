/** Checks the JSON that autopilot reads from other members and from its files. Each reader throws AutopilotError `AUTOPILOT_MALFORMED`. */
import type { Fork } from "../storage/membership/forks.js";
import { AutopilotError } from "./errors.js";

/** Checks and converts a JSON value. */
export type Reader<Value> = (value: unknown, where: string) => Value;

function malformed(where: string, expected: string): never {
  throw new AutopilotError("AUTOPILOT_MALFORMED", `${where} is not ${expected}`);
}

export function parse(json: string): unknown {
  try {
    return JSON.parse(json);
  } catch {
    return malformed("the message", "JSON");
  }
}

export const text: Reader<string> = (value, where) =>
  typeof value === "string" ? value : malformed(where, "a string");
export const flag: Reader<boolean> = (value, where) =>
  typeof value === "boolean" ? value : malformed(where, "true or false");
export const count: Reader<number> = (value, where) =>
  typeof value === "number" && Number.isSafeInteger(value) && value >= 0 ? value : malformed(where, "a whole number");
export const id: Reader<bigint> = (value, where) =>
  typeof value === "string" && /^[0-9a-f]{1,16}$/.test(value) ? BigInt(`0x${value}`) : malformed(where, "an ID");

/** An ID that stays a string. */
export const idText: Reader<string> = (value, where) => id(value, where).toString(16);

export function optional<Value>(read: Reader<Value>): Reader<Value | undefined> {
  return (value, where) => (value === undefined ? undefined : read(value, where));
}

export function list<Value>(read: Reader<Value>): Reader<Value[]> {
  return (value, where) => (Array.isArray(value) ? value.map((item) => read(item, where)) : malformed(where, "a list"));
}

export function object<Value>(fields: { readonly [Name in keyof Value]-?: Reader<Value[Name]> }): Reader<Value> {
  const readers = Object.entries<Reader<unknown>>(fields);
  return (value, where) => {
    if (typeof value !== "object" || value === null) return malformed(where, "an object");
    const result: Record<string, unknown> = {};
    for (const [name, read] of readers) result[name] = read(Reflect.get(value, name), name);
    return result as Value;
  };
}

export const fork = object<Fork>({ index: count, term: count, removed: list(text) });
