/**
 * Writes one entry of a YAML or JSON map, for `walnut export`. `walnut import` must read exactly
 * the same bytes back (`readKeyMap`), and a person should be able to edit the file. So each entry
 * gets the most readable form that loses nothing.
 */
import { isUtf8 } from "node:buffer";
import { stringify } from "yaml";
import { equalBytes } from "../../base/binary/bytes.ts";
import { escapeLines } from "../../base/display/control-characters.ts";
import { maybeJson } from "../../base/input/json.ts";
import { isPrintable } from "../kubernetes/text.ts";
import { formatYaml } from "../kubernetes/yaml.ts";
import { KeyFileError } from "./errors.ts";
import { MASKED_MARK, readKeyMap } from "./key-map.ts";
import type { KeyAndValue } from "./key-value.ts";

/** These options quote strings such as `no`, so that readers of YAML 1.1 also see strings. */
const NESTED_YAML = { compat: "yaml-1.1", lineWidth: 0 } as const;

/**
 * The placeholder that is exported instead of a value with credentials. It lists the paths of the
 * credentials.
 */
export interface MaskedValue {
  readonly [MASKED_MARK]: readonly string[];
}

/**
 * Returns an indented entry of a JSON map, without a comma or a line end. Returns undefined if the
 * key or the value is not UTF-8, which JSON cannot hold.
 *
 * @param mask is written instead of the value, if it is given
 */
export function maybeJsonEntry(
  { key, value }: KeyAndValue,
  mask: MaskedValue | undefined,
): string | undefined {
  if (!isUtf8(key)) return undefined;
  if (mask === undefined && !isUtf8(value)) return undefined;

  const json = JSON.stringify(mask ?? maybeNested(value) ?? textOf(value), null, 2);
  return `  ${JSON.stringify(textOf(key))}: ${json.replaceAll("\n", "\n  ")}`;
}

/**
 * Returns an entry of a YAML map, with its line end.
 *
 * @param mask is written instead of the value, if it is given
 */
export function yamlEntry(keyValue: KeyAndValue, mask: MaskedValue | undefined): string {
  const { key, value } = keyValue;
  const name = isPrintable(key) ? JSON.stringify(textOf(key)) : `!!binary ${base64Of(key)}`;
  if (mask !== undefined) {
    // An ordinary key of YAML has a limited length. After `? `, any key is allowed.
    const isShortAndPlain = /^"[\w/.-]{1,900}"$/.test(name);
    const keyText = isShortAndPlain ? name : `? ${name}\n`;
    return `${keyText}: ${JSON.stringify(mask)}\n`;
  }

  // Try the forms from the most readable to the least: nested YAML, a string, and base64.
  const nested = maybeNested(value);
  if (nested !== undefined) {
    const nestedEntry = stringify({ [textOf(key)]: nested }, NESTED_YAML);
    if (isReadBackAs(nestedEntry, keyValue)) return nestedEntry;
  }
  if (isPrintable(value)) {
    const stringEntry = formatYaml({ [textOf(key)]: textOf(value) });
    if (isReadBackAs(stringEntry, keyValue)) return stringEntry;
  }
  const binaryEntry = `${name}: !!binary "${base64Of(value)}"\n`;
  if (isReadBackAs(binaryEntry, keyValue)) return binaryEntry;
  return `? ${name}\n: !!binary "${base64Of(value)}"\n`;
}

/** Parses a value that is a JSON map or list, if an import would store the same bytes for it. */
function maybeNested(value: Uint8Array): unknown {
  const text = textOf(value);
  // An import could take a nested value that contains `MASKED_MARK` for a masked value, and reject
  // it. As a string, the same value is accepted.
  if (!/^[[{]/.test(text) || text.includes(MASKED_MARK)) return undefined;

  const json = maybeJson(text);
  const isLossless = json !== undefined && isUtf8(value) && JSON.stringify(json) === text;
  return isLossless ? json : undefined;
}

/** Whether the reader gets exactly this key and value from a YAML entry. */
function isReadBackAs(entry: string, { key, value }: KeyAndValue): boolean {
  // `export` escapes control characters for a terminal. The entry must be right in that form.
  const text = escapeLines(entry);
  // At the start of a file, these characters would be a byte order mark, or announce JSON.
  if (text.startsWith("\ufeff") || text.startsWith("{")) return false;
  try {
    const [first, second] = readKeyMap(text, { name: "", syntax: "yaml" });
    return (
      first !== undefined &&
      second === undefined &&
      equalBytes(first.key, key) &&
      equalBytes(first.value, value)
    );
  } catch (error) {
    if (error instanceof KeyFileError) return false;
    throw error;
  }
}

function textOf(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString();
}

function base64Of(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString("base64");
}
