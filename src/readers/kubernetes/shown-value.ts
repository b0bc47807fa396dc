/**
 * Decides what may be shown of a value in etcd: everything but the credentials of Kubernetes. Every
 * command that masks values, such as `walnut export`, asks here, so that no command reveals what
 * another masks.
 *
 * `credentials.ts` masks single fields of a decoded object. A value that cannot be decoded has no
 * fields to mask, so it is masked as a whole if it may be a Secret.
 */
import { MASK } from "../../base/display/mask.ts";
import { latin1FromBytes, utf8FromText } from "../../base/binary/text.ts";
import { isCompressionFrame } from "./compression-frame.ts";
import { maskedPaths, withoutCredentials } from "./credentials.ts";
import { isCbor } from "./decode-cbor.ts";
import { isProtobufObject } from "./decode-object.ts";
import { isJsonObject } from "./json.ts";
import { readValue, type StoredValue } from "./read-value.ts";

export interface ShownOptions {
  /** Show the values of Secrets and other credentials. */
  readonly showSecrets?: boolean;
}

export type ShownValue = StoredValue & {
  /**
   * The paths of the masked fields, such as `data.password`, or only `WHOLE_VALUE`. It is undefined
   * if nothing was masked.
   */
  readonly masked?: readonly string[];
};

/** The path in `masked` for a value that is no object, and is masked as a whole. */
const WHOLE_VALUE = "value";

/**
 * The keys of Kubernetes' Secrets contain this text, whatever their prefix is. The value of such a
 * key is masked, whatever it contains.
 */
const SECRETS_KEY_PART = "/secrets/";

/**
 * Matches the JSON of an object that could not be parsed, because it is cut off, damaged or nested
 * too deeply. Its credentials cannot be found.
 */
const BROKEN_OBJECT = /^\s*\{[^]*"(?:apiVersion"\s*:|kind"\s*:\s*"Secret")/;

const BRACE = 0x7b;
const SPACE = 0x20;

/** The byte sequences that `mayHaveCredentials` and `mayBeObject` search for. */
const SECRETS_KEY_PART_BYTES = utf8FromText(SECRETS_KEY_PART);
const KIND_BYTES = utf8FromText('kind"');
const API_VERSION_BYTES = utf8FromText('apiVersion"');

/**
 * Reads a value, and masks its credentials unless they are requested. If the result is `damaged`,
 * the caller must not show the value's bytes either, because they may contain credentials.
 */
export function readShownValue(
  key: string,
  value: Uint8Array,
  { showSecrets = false }: ShownOptions,
): ShownValue {
  const stored = readValue(value);
  if (showSecrets || stored.kind === "encrypted" || stored.kind === "damaged") return stored;

  const hasSecretKey = key.includes(SECRETS_KEY_PART);
  if (stored.kind === "object") {
    const object = withoutCredentials(stored.object, hasSecretKey);
    if (object === stored.object) return stored;
    return { kind: "object", object, masked: maskedPaths(stored.object, object) };
  }

  const isMasked = hasSecretKey || looksLikeSecret(stored, value);
  return isMasked ? { kind: "text", text: MASK, masked: [WHOLE_VALUE] } : stored;
}

/** Whether a value that is no decoded object may be a Secret, whole or damaged. */
function looksLikeSecret(stored: StoredValue, value: Uint8Array): boolean {
  if (stored.kind === "json") return isJsonObject(stored.json) && stored.json["kind"] === "Secret";
  if (stored.kind === "text") return BROKEN_OBJECT.test(stored.text);
  return value[0] === BRACE && BROKEN_OBJECT.test(latin1FromBytes(value));
}

/**
 * Whether a value has credentials, or is damaged and may have some. This is for commands that show
 * a value either as it is stored or not at all.
 */
export function hasCredentials(key: Uint8Array, value: Uint8Array): boolean {
  if (!mayHaveCredentials(key, 0, key.length, value, 0, value.length)) return false;
  const shown = readShownValue(latin1FromBytes(key), value, {});
  return shown.masked !== undefined || shown.kind === "damaged";
}

/**
 * A fast filter before `hasCredentials`, for the millions of values in a log. It must neither
 * decode nor allocate, and takes offsets so that callers need not call `subarray`. If it returns
 * false, the value has no credentials. If it returns true, call `hasCredentials`.
 */
export function mayHaveCredentials(
  key: Uint8Array,
  keyStart: number,
  keyEnd: number,
  value: Uint8Array,
  start: number,
  end: number,
): boolean {
  return (
    mayBeObject(value, start, end) || containsBytes(key, keyStart, keyEnd, SECRETS_KEY_PART_BYTES)
  );
}

/**
 * Whether `value[start, end)` can be an object of Kubernetes in any of its stored forms. If it
 * returns false, the value is none. If it returns true, only decoding can tell.
 */
export function mayBeObject(value: Uint8Array, start = 0, end = value.length): boolean {
  // No stored form of an object is this short.
  if (end - start < 4) return false;
  const first = value[start]!;
  if (first === 0 && isCompressionFrame(value, start)) return true;

  // JSON begins with a brace or with white space.
  const mayBeJson = first === BRACE || first <= SPACE;
  if (!mayBeJson) return isProtobufObject(value, start) || isCbor(value, start);
  return (
    containsBytes(value, start, end, API_VERSION_BYTES) ||
    containsBytes(value, start, end, KIND_BYTES)
  );
}

/** Whether `bytes[start, end)` contains the word. It allocates nothing. */
function containsBytes(bytes: Uint8Array, start: number, end: number, word: Uint8Array): boolean {
  const first = word[0];
  for (let offset = start; offset <= end - word.length; offset++) {
    if (bytes[offset] !== first) continue;
    let matched = 1;
    while (matched < word.length && bytes[offset + matched] === word[matched]) matched++;
    if (matched === word.length) return true;
  }
  return false;
}
