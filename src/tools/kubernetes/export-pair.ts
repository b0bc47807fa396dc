/** Keys and values for an export: JSON lines, or a stream of YAML documents. */
import { escapeLine } from "../../base/control-characters.js";
import { hexText } from "../../base/text.js";
import { base64FromBytes } from "../../base/proto/base64.js";
import { formatJson, type JsonObject } from "./json.js";
import { readShownValue, type ShownOptions } from "./shown-value.js";
import { decodeText } from "./simple-values.js";
import { isPrintable } from "./unknown-fields.js";
import { formatYaml } from "./yaml.js";

/** A key with its newest version. */
export interface ExportedPair {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  readonly createRevision: number;
  readonly modRevision: number;
  readonly version: number;
  /** 0 for none. */
  readonly lease: bigint;
}

/** One line without its end. Each has one of `object`, `value` and `valueBase64`; `docs/tools/export.md` describes the fields. */
export function jsonLine(pair: ExportedPair, options: ShownOptions = {}): string {
  const { key, value, createRevision, modRevision, version, lease } = pair;
  const name = decodeText(key);
  const line: JsonObject = isPrintable(key) ? { key: name } : { keyBase64: base64FromBytes(key) };
  line["revision"] = modRevision;
  line["createRevision"] = createRevision;
  line["version"] = version;
  if (lease !== 0n) line["lease"] = hexText(BigInt.asUintN(64, lease), 16);
  Object.assign(line, valueFields(name, value, options));
  // Only an object can have bigints, and looking for them is slow.
  return "object" in line ? formatJson(line) : JSON.stringify(line);
}

function valueFields(key: string, value: Uint8Array, options: ShownOptions): JsonObject {
  const shown = readShownValue(key, value, options);
  switch (shown.kind) {
    case "object":
      return { object: shown.object };
    case "json":
      return { value: decodeText(value) };
    case "text":
      return { value: shown.text };
    case "bytes":
      return { valueBase64: base64FromBytes(value) };
    case "encrypted":
      return { note: shown.why, valueBase64: base64FromBytes(value) };
    case "damaged": // it may contain credentials
      return { note: shown.why, ...(options.showSecrets === true ? { valueBase64: base64FromBytes(value) } : {}) };
  }
}

/**
 * A document that begins with `---` and a comment with the key and the revision.
 *
 * @param name the key as people read it, in one line
 */
export function yamlDocument(name: string, pair: ExportedPair, options: ShownOptions = {}): string {
  return `---\n# ${name} revision ${pair.modRevision}\n${yamlValue(decodeText(pair.key), pair.value, options)}`;
}

function yamlValue(key: string, value: Uint8Array, options: ShownOptions): string {
  const shown = readShownValue(key, value, options);
  switch (shown.kind) {
    case "object":
      return formatYaml(shown.object);
    case "json":
      return formatYaml(shown.json);
    case "text":
      return formatYaml(shown.text);
    case "bytes":
      return `!!binary ${base64FromBytes(value)}\n`;
    case "encrypted":
    case "damaged":
      return `# ${escapeLine(shown.why)}: ${value.length} bytes\n`;
  }
}
