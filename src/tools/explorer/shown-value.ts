/**
 * Formats a value for the web page of `walnut open`, and compares two versions of a value. A
 * Kubernetes object is shown as YAML, and its credentials are always masked.
 *
 * Each function takes the key as text, because the key says which values are Secrets.
 */
import { equalBytes } from "../../base/binary/bytes.ts";
import { textFromUtf8 } from "../../base/binary/text.ts";
import { describeChanges } from "../history/value-changes.ts";
import { isCompressionFrame } from "../../readers/kubernetes/compression-frame.ts";
import { isCbor } from "../../readers/kubernetes/decode-cbor.ts";
import { isProtobufObject } from "../../readers/kubernetes/decode-object.ts";
import { describeValue } from "../../readers/kubernetes/describe-value.ts";
import { fieldManagers } from "../../readers/kubernetes/field-managers.ts";
import { formatJson, isJsonObject, type JsonObject } from "../../readers/kubernetes/json.ts";
import { readShownValue } from "../../readers/kubernetes/shown-value.ts";
import type { VersionView } from "./views.ts";

/** The page shows this many characters of a value. `walnut export` prints the whole value. */
const SHOWN_LENGTH_MAX = 64 * 1024;
/** Comparing larger values takes too long. */
const COMPARED_BYTES_MAX = 256 * 1024;
const LISTED_MANAGERS_MAX = 5;
const LISTED_FIELDS_MAX = 5;
/** This many lines at the beginning of a text decide whether it is highlighted as YAML. */
const YAML_SAMPLE_LINES = 20;
/** Matches a line that is a document marker, a list item, a comment or a field. */
const YAML_LINE = /^\s*(?:-(?:--|\s)|#|[\w./-]+:(?:\s|$))/;

/** The fields of a view that show a value. */
type ValueText = Pick<VersionView, "value" | "stored" | "syntax" | "isCut" | "isMasked">;

/** Decodes, masks, formats and truncates a value. */
export function valueText(key: string, value: Uint8Array): ValueText {
  const formattedText = describeValue(key, value, { hideManagedFields: true });
  const shownText = formattedText.slice(0, SHOWN_LENGTH_MAX);
  // The kind `object` is an object of Kubernetes, and `json` is any other JSON object or array
  // (`readers/kubernetes/read-value.ts`). `masked` lists the masked fields, if there are any.
  const { kind, masked } = readShownValue(key, value, {});
  const isMasked = masked !== undefined;

  let syntax: VersionView["syntax"] = "text";
  if (kind === "json") {
    syntax = "json";
  } else if (kind === "object" || (kind === "text" && looksLikeYaml(shownText))) {
    syntax = "yaml";
  }

  // JSON is also offered exactly as it was stored, unless that would reveal a masked part.
  const isBinary = isProtobufObject(value) || isCbor(value) || isCompressionFrame(value);
  const isStoredAsJson = kind === "json" || (kind === "object" && !isBinary);
  const offersStoredText = isStoredAsJson && !isMasked && value.length <= SHOWN_LENGTH_MAX;
  const storedText = offersStoredText ? textFromUtf8(value) : null;

  return {
    value: shownText,
    stored: storedText === formattedText ? null : storedText,
    syntax,
    isCut: formattedText.length > SHOWN_LENGTH_MAX,
    isMasked,
  };
}

/** Returns whether a text has several lines, and most of its first lines have the form of YAML. */
function looksLikeYaml(text: string): boolean {
  const lines = text.split("\n", YAML_SAMPLE_LINES).filter((line) => line.trim() !== "");
  const yamlLines = lines.filter((line) => YAML_LINE.test(line));
  return lines.length > 1 && yamlLines.length * 2 > lines.length;
}

/** Describes the differences between two values. It compares only what the page shows of them. */
export function valueChanges(
  key: string,
  before: Uint8Array,
  after: Uint8Array,
): readonly string[] {
  if (equalBytes(before, after)) return ["the same value"];
  if (Math.max(before.length, after.length) > COMPARED_BYTES_MAX) {
    return [`${before.length} bytes became ${after.length}`];
  }

  const shownBefore = comparableBytes(key, before);
  const shownAfter = comparableBytes(key, after);
  if (equalBytes(shownBefore, shownAfter)) return ["only parts that are not shown here"];
  return describeChanges(shownBefore, shownAfter);
}

/** Returns a value without its masked and hidden parts. A Kubernetes object becomes JSON. */
function comparableBytes(key: string, value: Uint8Array): Uint8Array {
  const shown = readShownValue(key, value, {});
  if (shown.kind === "object") return Buffer.from(formatJson(withoutManagedFields(shown.object)));
  if (shown.kind === "text") return Buffer.from(shown.text);
  return value;
}

function withoutManagedFields(object: JsonObject): JsonObject {
  const { metadata } = object;
  if (!isJsonObject(metadata)) return object;
  const otherFields = Object.entries(metadata).filter(([name]) => name !== "managedFields");
  return { ...object, metadata: Object.fromEntries(otherFields) };
}

/**
 * Returns a line for each client that has set fields of a Kubernetes object, with the time and the
 * fields. The lines come from `metadata.managedFields`, so other values have no lines.
 */
export function managerLines(key: string, value: Uint8Array): readonly string[] {
  const shown = readShownValue(key, value, {});
  if (shown.kind !== "object") return [];

  const managers = fieldManagers(shown.object).slice(0, LISTED_MANAGERS_MAX);
  return managers.map(({ manager, operation, time, subresource, fields }) => {
    const action = subresource === "" ? operation : `${operation} of ${subresource}`;
    const listedFields = fields.slice(0, LISTED_FIELDS_MAX).join(", ");
    const unlistedCount = fields.length - LISTED_FIELDS_MAX;
    const suffix = unlistedCount > 0 ? ` and ${unlistedCount} more` : "";
    return `${time} ${manager} (${action}): ${listedFields}${suffix}`.trim();
  });
}
