/** JSON without loss: integers beyond 2^53, which Kubernetes allows up to 64 bits, are bigints. */

export type Json = null | boolean | number | bigint | string | Json[] | JsonObject;
export interface JsonObject {
  [name: string]: Json;
}

/** Levels of an object that are accepted; far more than any kind has, and few enough for recursive functions. */
export const DEPTH_MAX = 200;

/** Marks a number in a text while JSON's own functions handle it. */
const INTEGER_MARK = "\0integer:";

/** Parses a text; undefined if it is not JSON, or has more than `DEPTH_MAX` levels. */
export function parseJson(text: string): Json | undefined {
  let value: Json;
  try {
    value = JSON.parse(text) as Json;
    if (/\d{16}/.test(text)) value = parseWithIntegers(text);
  } catch {
    return undefined;
  }
  return isTooDeep(value, DEPTH_MAX) ? undefined : value;
}

/** @param text is valid JSON, so that the pattern matches every string as a whole */
function parseWithIntegers(text: string): Json {
  const marked = text.replace(/"(?:[^"\\]+|\\.)*"|-?\d+(?:\.\d+)?(?:[eE][+-]?\d+)?/g, (token) =>
    /^-?\d{16,}$/.test(token) && !Number.isSafeInteger(Number(token)) ? JSON.stringify(INTEGER_MARK + token) : token,
  );
  return JSON.parse(marked, (_, value: Json) =>
    typeof value === "string" && value.startsWith(INTEGER_MARK) ? BigInt(value.slice(INTEGER_MARK.length)) : value,
  ) as Json;
}

/** @param indent spaces for each level; without it, the text is one line */
export function formatJson(value: unknown, indent?: number): string {
  let hasIntegers = false;
  const text = JSON.stringify(
    value,
    (_, item: unknown) => {
      if (typeof item !== "bigint") return item;
      hasIntegers = true;
      return INTEGER_MARK + String(item);
    },
    indent,
  );
  return hasIntegers ? text.replace(/"\\u0000integer:(-?\d+)"/g, "$1") : text;
}

function isTooDeep(value: Json, levels: number): boolean {
  if (value === null || typeof value !== "object") return false;
  if (levels === 0) return true;
  return Object.values(value).some((item) => isTooDeep(item, levels - 1));
}

export function isJsonObject(value: unknown): value is JsonObject {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

/** Sets a field whose name comes from data. `__proto__` is a name like any other. */
export function setField(object: JsonObject, name: string, value: Json): void {
  if (name === "__proto__") {
    Object.defineProperty(object, name, { value, enumerable: true, configurable: true, writable: true });
  } else object[name] = value;
}
