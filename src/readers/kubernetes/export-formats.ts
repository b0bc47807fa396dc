/**
 * Formats a key-value for `walnut export`, as a JSON line or as a YAML document. Objects of
 * Kubernetes are decoded, and their credentials are masked unless they are requested.
 */
import { escapeLine } from "../../base/display/control-characters.ts";
import { hexText } from "../../base/binary/text.ts";
import { base64FromBytes } from "../../base/proto/base64.ts";
import { formatJson, isJsonObject, type JsonObject } from "./json.ts";
import type { Omissions } from "./omissions.ts";
import { readShownValue, type ShownOptions, type ShownValue } from "./shown-value.ts";
import { decodeText, isPrintable } from "./text.ts";
import { formatYaml } from "./yaml.ts";

/** One version of a key, with the fields of etcd's `KeyValue`. */
export interface ExportedKeyValue {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  readonly createRevision: number;
  readonly modRevision: number;
  readonly version: number;
  /** The ID of the key's lease, or 0 for none. */
  readonly lease: bigint;
}

export interface ExportOptions extends ShownOptions {
  /**
   * Whether a JSON line has the stored bytes of an object instead of its decoded form. An object
   * with masked fields is always decoded.
   */
  readonly raw?: boolean;
  /** Collects what is masked or left out. */
  readonly omissions?: Omissions;
}

/**
 * The name of an annotation that marks an object with masked fields. If such an object were
 * applied, the masks would replace the real credentials. So the annotation is invalid in two ways:
 * kubectl rejects a list as its value, even without validation, and the API server rejects its
 * name. The server's error quotes that name, which says what to do.
 */
const MASKED_ANNOTATION = "masked by walnut, export with --show-secrets to apply";

/**
 * Returns the JSON line of a key-value, without a line end. It has at most one of the fields
 * `object`, `value` and `valueBase64`. `docs/reference/history.md#walnut-export` describes the
 * fields.
 */
export function jsonLine(keyValue: ExportedKeyValue, options: ExportOptions = {}): string {
  const { key, createRevision, modRevision, version, lease } = keyValue;
  const name = decodeText(key);
  const line: JsonObject = isPrintable(key) ? { key: name } : { keyBase64: base64FromBytes(key) };
  line["revision"] = modRevision;
  line["createRevision"] = createRevision;
  line["version"] = version;
  if (lease !== 0n) line["lease"] = hexText(BigInt.asUintN(64, lease), 16);

  const shown = readForExport(keyValue, name, options);
  Object.assign(line, valueFields(shown, keyValue, options));
  if (shown.masked !== undefined) line["masked"] = [...shown.masked];

  // `formatJson` is slow, and only an object can have the numbers that need it.
  return "object" in line ? formatJson(line) : JSON.stringify(line);
}

/** Reads a value like `readShownValue`. It also records what was masked, and marks such an object. */
function readForExport(
  { key, value }: ExportedKeyValue,
  name: string,
  options: ExportOptions,
): ShownValue {
  const shown = readShownValue(name, value, options);
  if (shown.masked === undefined) return shown;

  options.omissions?.addMasked(key, shown.masked, shown.kind === "object");
  if (shown.kind !== "object") return shown;
  return { ...shown, object: markedAsMasked(shown.object, shown.masked) };
}

/** Returns a copy of the object with `MASKED_ANNOTATION`, which lists the masked paths. */
function markedAsMasked(object: JsonObject, paths: readonly string[]): JsonObject {
  const metadata = isJsonObject(object["metadata"]) ? object["metadata"] : {};
  const annotations = isJsonObject(metadata["annotations"]) ? metadata["annotations"] : {};
  return {
    ...object,
    metadata: { ...metadata, annotations: { ...annotations, [MASKED_ANNOTATION]: [...paths] } },
  };
}

/** Returns the fields of a JSON line that hold the value, or that say why it is missing. */
function valueFields(
  shown: ShownValue,
  { key, value }: ExportedKeyValue,
  options: ExportOptions,
): JsonObject {
  switch (shown.kind) {
    case "object":
      if (options.raw !== true || shown.masked !== undefined) return { object: shown.object };
      return isPrintable(value)
        ? { value: decodeText(value) }
        : { valueBase64: base64FromBytes(value) };
    case "json":
      return { value: decodeText(value) };
    case "text":
      return { value: shown.text };
    case "bytes":
      return { valueBase64: base64FromBytes(value) };
    case "encrypted":
      return { note: shown.why, valueBase64: base64FromBytes(value) };
    case "damaged":
      // The bytes may contain credentials, which cannot be found and masked.
      if (options.showSecrets === true) {
        return { note: shown.why, valueBase64: base64FromBytes(value) };
      }
      options.omissions?.addUnreadable(key, shown.why);
      return { note: shown.why };
  }
}

/**
 * Returns a YAML document that begins with `---`, and a comment with the key and the revision.
 *
 * @param name the key as people read it, on one line
 */
export function yamlDocument(
  name: string,
  keyValue: ExportedKeyValue,
  options: ExportOptions = {},
): string {
  return `---\n# ${name} revision ${keyValue.modRevision}\n${yamlValue(keyValue, options)}`;
}

function yamlValue(keyValue: ExportedKeyValue, options: ExportOptions): string {
  const { key, value } = keyValue;
  const shown = readForExport(keyValue, decodeText(key), options);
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
      options.omissions?.addUnreadable(key, shown.why);
      return `# ${escapeLine(shown.why)}: ${value.length} bytes\n`;
  }
}
