/** Values, and what changes in them, for the plans and the comparisons that people review. Credentials are masked as in `export`. */
import { counted } from "../../base/display/counted.js";
import { textFromUtf8, utf8FromText } from "../../base/binary/text.js";
import { MASK } from "../../base/display/mask.js";
import { quoteBytes } from "../../base/go/go-quote.js";
import { changesOfObject } from "../../tools/history/history-lines.js";
import { describeChanges, textOf } from "../../tools/history/value-changes.js";
import { formatJson } from "../../tools/kubernetes/json.js";
import { hasCredentials, mayBeObject, readShownValue } from "../../tools/kubernetes/shown-value.js";
import type { JsonObject } from "../../tools/kubernetes/index.js";

const SHOWN_BYTES_MAX = 80;
/** Printable, and without spaces at its ends, which nobody would see. */
const PLAIN = /^[^\s"](?:[^\n\r\t]*\S)?$/;

/** One line, which is cut if the value is long. */
export function valueText(key: Uint8Array, value: Uint8Array, showSecrets: boolean): string {
  const object = maybeObject(key, value, showSecrets);
  if (object === undefined && !showSecrets && hasCredentials(key, value)) return MASK;
  const bytes = object === undefined ? value : utf8FromText(formatJson(object));
  const head = bytes.subarray(0, SHOWN_BYTES_MAX);
  const text = textOf(head);
  const shown = text !== undefined && PLAIN.test(text) ? text : quoteBytes(head);
  return head.length === bytes.length ? shown : `${shown}… (${counted(value.length, "byte")})`;
}

/** One line or more for two values that differ: by field for JSON and for the objects of Kubernetes, and by line for a longer text. */
export function changeTexts(key: Uint8Array, before: Uint8Array, after: Uint8Array, showSecrets: boolean): string[] {
  const [old, now] = [maybeObject(key, before, showSecrets), maybeObject(key, after, showSecrets)];
  if (old !== undefined && now !== undefined) return orSpelling(changesOfObject(old, now));
  const both = `${valueText(key, before, showSecrets)} → ${valueText(key, after, showSecrets)}`;
  if (!showSecrets && (hasCredentials(key, before) || hasCredentials(key, after))) return [both];
  const changes = describeChanges(before, after);
  if (changes.length > 0) return changes;
  if (Math.max(before.length, after.length) <= SHOWN_BYTES_MAX) return [both];
  const at = before.findIndex((byte, nth) => byte !== after[nth]);
  return [`${both}, different from byte ${at < 0 ? before.length : at}`];
}

/** A line that begins with `start`. Several texts get indented lines of their own. */
export function linesWith(start: string, texts: readonly string[]): string[] {
  return texts.length === 1 ? [`${start}  ${texts[0]}`] : [start, ...texts.map((text) => `    ${text}`)];
}

function orSpelling(changes: string[]): string[] {
  return changes.length > 0 ? changes : ["only the order of the fields"];
}

function maybeObject(key: Uint8Array, value: Uint8Array, showSecrets: boolean): JsonObject | undefined {
  if (!mayBeObject(value)) return undefined;
  const shown = readShownValue(textFromUtf8(key), value, { showSecrets });
  return shown.kind === "object" ? shown.object : undefined;
}
