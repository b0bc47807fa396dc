/**
 * Formats values, and the differences between two values, for the plans and comparisons that people
 * review. Such output ends up in the logs of CI jobs. So unless `showSecrets` is set, credentials
 * are masked as in `export`, and so are the passwords in URLs.
 */
import { counted } from "../../base/display/counted.ts";
import { equalBytes } from "../../base/binary/bytes.ts";
import {
  bytesFromLatin1,
  latin1FromBytes,
  textFromUtf8,
  utf8FromText,
} from "../../base/binary/text.ts";
import { MASK } from "../../base/display/mask.ts";
import { quoteBytes } from "../../base/go/go-quote.ts";
import { changesOfObject } from "./history-lines.ts";
import { describeChanges, textOf } from "./value-changes.ts";
import { formatJson, type JsonObject } from "../../readers/kubernetes/json.ts";
import {
  hasCredentials,
  mayBeObject,
  readShownValue,
} from "../../readers/kubernetes/shown-value.ts";

/** A value on one line is cut after this many bytes. */
const SHOWN_BYTES_MAX = 80;
const AT_SIGN = 0x40;
/**
 * Matches `://user:password@`, and captures the part before the password. The slashes may be
 * escaped, as in JSON. A match never crosses a quote, so that the mask cannot hide the next fields
 * of a JSON object.
 */
const URL_PASSWORD = /(:\\?\/\\?\/[^\s/:@"]*:)[^\s"/@]*@/g;
/**
 * Matches a text that needs no quotes: it has one line, does not begin with a quote, and has no
 * spaces at its ends, which nobody would see.
 */
const PLAIN_VALUE = /^[^\s"](?:[^\n\r\t]*\S)?$/;

/**
 * Returns a value with its secrets masked, at its full length. A Kubernetes object is converted to
 * JSON.
 */
export function shownBytes(key: Uint8Array, value: Uint8Array, showSecrets: boolean): Uint8Array {
  // An object has only its secret fields masked. Any other credential is masked as a whole.
  const object = maybeObject(key, value, showSecrets);
  const isMaskedWhole = object === undefined && !showSecrets && hasCredentials(key, value);
  if (isMaskedWhole) return utf8FromText(MASK);

  const bytes = object === undefined ? value : utf8FromText(formatJson(object));
  if (showSecrets || !bytes.includes(AT_SIGN)) return bytes;
  return bytesFromLatin1(withoutUrlPasswords(latin1FromBytes(bytes)));
}

/** Formats a value as one line. A long value is cut, and followed by its size. */
export function valueText(key: Uint8Array, value: Uint8Array, showSecrets: boolean): string {
  const bytes = shownBytes(key, value, showSecrets);
  const head = bytes.subarray(0, SHOWN_BYTES_MAX);
  const text = textOf(head);
  const isPlain = text !== undefined && PLAIN_VALUE.test(text);
  const shown = isPlain ? text : quoteBytes(head);
  return head.length === bytes.length ? shown : `${shown}… (${counted(value.length, "byte")})`;
}

/**
 * Describes how two different values of a key differ, in one line or more. JSON and Kubernetes
 * objects are compared by field, and longer texts by line. Other values are shown as `old → new`.
 */
export function changeTexts(
  key: Uint8Array,
  before: Uint8Array,
  after: Uint8Array,
  showSecrets: boolean,
): string[] {
  const oldObject = maybeObject(key, before, showSecrets);
  const newObject = maybeObject(key, after, showSecrets);
  if (oldObject !== undefined && newObject !== undefined) {
    const fieldChanges = changesOfObject(oldObject, newObject);
    return fieldChanges.length > 0 ? fieldChanges : ["only the order of the fields"];
  }

  // A comparison by field or by line would reveal parts of a credential.
  const oldAndNew = `${valueText(key, before, showSecrets)} → ${valueText(key, after, showSecrets)}`;
  const isMasked = !showSecrets && (hasCredentials(key, before) || hasCredentials(key, after));
  if (isMasked) return [oldAndNew];

  const changes = isShortLine(before) && isShortLine(after) ? [] : describeChanges(before, after);
  if (changes.length > 0) return showSecrets ? changes : changes.map(withoutUrlPasswords);
  if (Math.max(before.length, after.length) <= SHOWN_BYTES_MAX) return [oldAndNew];

  // A value is cut, and the difference may be in the hidden part. So say where it begins.
  const offset = before.findIndex((byte, position) => byte !== after[position]);
  return [`${oldAndNew}, different from byte ${offset < 0 ? before.length : offset}`];
}

/**
 * Returns the key to pass to the functions above for a value that is moved from the prefix `from`
 * to the prefix `to`. A value may be masked because its key contains the path of Kubernetes'
 * Secrets. A moved value has two keys, and must be masked if either key contains that path. So the
 * result joins both keys, with a zero byte between them.
 *
 * @param movedKey the key under the prefix `to`
 */
export function keyForMasks(movedKey: Uint8Array, from: Uint8Array, to: Uint8Array): Uint8Array {
  if (equalBytes(from, to)) return movedKey;
  return Buffer.concat([from, movedKey.subarray(to.length), Uint8Array.of(0), movedKey]);
}

/**
 * Lays out texts after `start`. A single text follows on the same line. Several texts get indented
 * lines of their own.
 */
export function linesWith(start: string, texts: readonly string[]): string[] {
  if (texts.length === 1) return [`${start}  ${texts[0]}`];
  return [start, ...texts.map((text) => `    ${text}`)];
}

/** Masks the passwords in URLs. Settings often contain the URL of a database. */
function withoutUrlPasswords(text: string): string {
  return text.replaceAll(URL_PASSWORD, `$1${MASK}@`);
}

/**
 * Whether a value is one short line that does not begin like JSON. It may end with a line feed.
 * Such values are shown as `old → new`, where the quoting makes a final line feed visible.
 */
function isShortLine(value: Uint8Array): boolean {
  return value.length <= SHOWN_BYTES_MAX && /^(?!\s*[[{])[^\n]*\n?$/.test(latin1FromBytes(value));
}

/**
 * Decodes a value as a Kubernetes object, with its secret fields masked unless `showSecrets` is
 * set. Returns undefined for any other value.
 */
function maybeObject(
  key: Uint8Array,
  value: Uint8Array,
  showSecrets: boolean,
): JsonObject | undefined {
  if (!mayBeObject(value)) return undefined;
  const shown = readShownValue(textFromUtf8(key), value, { showSecrets });
  return shown.kind === "object" ? shown.object : undefined;
}
