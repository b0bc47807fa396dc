/** Reads one of the JSON lines that `export` writes (docs/reference/json.md). */
import { isObject, maybeJson } from "../../base/input/json.js";
import { bytesOfBase64, bytesOfText, type FilePair, incomplete, invalid, isBelow, placeOf } from "./file-pair.js";
import { readJsonField } from "./key-map.js";

type Fields = Readonly<Record<string, unknown>>;

const NO_VALUE = new Uint8Array(0);

/** Whether the first line of a file is such a line, and not the beginning of a map. Where it may be a whole map, it needs a revision. */
export function isExportedLine(text: string, mayBeMap: boolean): boolean {
  const fields = maybeJson(text);
  const hasAny = (...names: string[]): boolean => isObject(fields) && names.some((name) => name in fields);
  return hasAny("key", "keyBase64") && (hasAny("revision") || (!mayBeMap && hasAny("value", "valueBase64")));
}

/** Undefined for an empty line, and for a key that does not begin with the prefix. @throws KeyFileError */
export function maybePairOfLine(
  text: string,
  name: string,
  line: number,
  prefix: Uint8Array | undefined,
): FilePair | undefined {
  const json = text.trim();
  if (json === "") return undefined;
  const place = placeOf(name, line);
  const fields = maybeJson(json);
  if (!isObject(fields)) throw invalid(place, 'expected one whole JSON object, such as {"key":"a","value":"1"}');
  if ("mod_revision" in fields)
    throw invalid(place, "this is the output of `get -w json`, which is in base64; use that of `walnut export`");
  const key = maybeBytes(fields, "key", json, place) ?? NO_VALUE;
  if (key.length === 0) throw invalid(place, 'the field "key" is missing or empty');
  if (!isBelow(key, prefix)) return undefined;
  const lease = leaseOf(fields, place);
  return { key, value: lease === 0n ? wholeValue(fields, key, json, place) : NO_VALUE, lease, line };
}

function wholeValue(fields: Fields, key: Uint8Array, json: string, place: string): Uint8Array {
  const isDecoded = "object" in fields;
  if ("masked" in fields) throw incomplete(place, key, "masked", isDecoded ? "--raw --show-secrets" : "--show-secrets");
  if (isDecoded) throw incomplete(place, key, "decoded", "--raw");
  const value = maybeBytes(fields, "value", json, place);
  if (value !== undefined) return value;
  if ("note" in fields) throw incomplete(place, key, "masked", "--show-secrets"); // a damaged object
  throw invalid(place, 'the field "value" is missing');
}

/** From the field, or from its form in base64. */
function maybeBytes(fields: Fields, name: "key" | "value", json: string, place: string): Uint8Array | undefined {
  const [plain, encoded] = [fields[name], fields[name === "key" ? "keyBase64" : "valueBase64"]];
  if (encoded !== undefined) {
    if (plain !== undefined) throw invalid(place, `there are both "${name}" and "${name}Base64"; remove one of them`);
    if (typeof encoded !== "string") throw invalid(place, `"${name}Base64" must be a string`);
    return bytesOfBase64(encoded, place);
  }
  if (plain === undefined) return undefined;
  if (typeof plain === "string") return bytesOfText(plain, place);
  if (name === "key") throw invalid(place, '"key" must be a string');
  return readJsonField(json, name, place);
}

function leaseOf({ lease }: Fields, place: string): bigint {
  if (lease === undefined || lease === null || lease === 0 || lease === "") return 0n;
  if (typeof lease === "string" && /^[\da-f]{1,16}$/i.test(lease)) return BigInt(`0x${lease}`);
  throw invalid(place, '"lease" must be an ID in hexadecimal, as a string');
}
