/**
 * Validates JSON that comes from files, members and proxies. There are two ways:
 *
 * - A `Reader` checks a value strictly. Readers are combined like a schema, as in `object({ name:
 *   text, sizes: list(count) })`.
 * - `fieldsOf` and `textOf` never fail. They are for callers that have a default for each missing
 *   field.
 */

/** Parses JSON. Returns undefined if the text is not JSON. */
export function maybeJson(json: string): unknown {
  try {
    return JSON.parse(json);
  } catch {
    return undefined;
  }
}

/** Whether a value is a JSON object, and so neither null nor an array. */
export function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

/** Returns the fields of a JSON object. Any other value has no fields. */
export function fieldsOf(value: unknown): Readonly<Record<string, unknown>> {
  return isObject(value) ? value : {};
}

/** Returns a value if it is a string, and otherwise null. */
export function textOf(value: unknown): string | null {
  return typeof value === "string" ? value : null;
}

/**
 * Checks and converts a JSON value, and throws if the value is invalid. `where` names the value in
 * the error. Call a reader through `readJson` or `fits`, which handle that error.
 */
export type Reader<Value> = (value: unknown, where: string) => Value;

/** A reader throws this for an invalid value. */
class MismatchError extends Error {}

function throwMismatch(where: string, expected: string): never {
  throw new MismatchError(`${where} is not ${expected}`);
}

/**
 * Parses a JSON text, and passes the value to a reader.
 *
 * @param errorOf Creates the error to throw for invalid input. It gets a clause that names the
 *   field, and never shows the field's value.
 */
export function readJson<Value>(
  json: string,
  read: Reader<Value>,
  where: string,
  errorOf: (reason: string) => Error,
): Value {
  try {
    const value = maybeJson(json);
    if (value === undefined) throwMismatch("the message", "JSON");
    return read(value, where);
  } catch (error) {
    throw error instanceof MismatchError ? errorOf(error.message) : error;
  }
}

/**
 * Whether a reader accepts a value. It is for callers that keep the original value, with its
 * unknown fields.
 */
export function fits(read: Reader<unknown>, value: unknown): boolean {
  try {
    read(value, "the value");
    return true;
  } catch (error) {
    if (error instanceof MismatchError) return false;
    throw error;
  }
}

/** Returns a reader that also requires the result of `read` to pass a test. */
export function only<Value>(
  read: Reader<Value>,
  isValid: (value: Value) => boolean,
): Reader<Value> {
  return (value, where) => {
    const found = read(value, where);
    return isValid(found) ? found : throwMismatch(where, "valid");
  };
}

export const text: Reader<string> = (value, where) =>
  typeof value === "string" ? value : throwMismatch(where, "a string");

export const flag: Reader<boolean> = (value, where) =>
  typeof value === "boolean" ? value : throwMismatch(where, "true or false");

/** Reads a safe integer that is not negative. */
export const count: Reader<number> = (value, where) =>
  typeof value === "number" && Number.isSafeInteger(value) && value >= 0
    ? value
    : throwMismatch(where, "a whole number");

/** Reads a 64-bit ID, which JSON has as lower-case hexadecimal digits. */
export const id: Reader<bigint> = (value, where) =>
  typeof value === "string" && /^[0-9a-f]{1,16}$/.test(value)
    ? BigInt(`0x${value}`)
    : throwMismatch(where, "an ID");

/** Like `id`, but it returns the hexadecimal digits, without leading zeros. */
export const idText: Reader<string> = (value, where) => id(value, where).toString(16);

/** Returns a reader that also accepts a missing value. */
export function optional<Value>(read: Reader<Value>): Reader<Value | undefined> {
  return (value, where) => (value === undefined ? undefined : read(value, where));
}

/** Returns a reader for an array whose items all pass `read`. */
export function list<Value>(read: Reader<Value>): Reader<Value[]> {
  return (value, where) =>
    Array.isArray(value) ? value.map((item) => read(item, where)) : throwMismatch(where, "a list");
}

/** Returns a reader for an object, given a reader for each field. Unknown fields are dropped. */
export function object<Value>(fields: {
  readonly [Name in keyof Value]-?: Reader<Value[Name]>;
}): Reader<Value> {
  const readers = Object.entries<Reader<unknown>>(fields);
  return (value, where) => {
    if (typeof value !== "object" || value === null) return throwMismatch(where, "an object");
    const result: Record<string, unknown> = {};
    for (const [name, read] of readers) result[name] = read(Reflect.get(value, name), name);
    return result as Value;
  };
}
