/**
 * Decodes a value that Kubernetes stores as CBOR (RFC 8949), as it can for custom resources, into
 * the JSON that its API shows. Commands such as `walnut export` get here through `read-value.ts`.
 *
 * The value begins with the tag 55799. Kubernetes stores strings as byte strings. Real bytes, which
 * JSON has in base64, are marked with the tag 22.
 */
import { decode, Tagged, Tokenizer, type Token, type TagDecodeControl } from "cborg";
import { describeError } from "../../base/errors.ts";
import { base64FromBytes } from "../../base/proto/base64.ts";
import { damagedObjectError, KubernetesError } from "./errors.ts";
import { DEPTH_MAX, setField, type Json, type JsonObject } from "./json.ts";
import { ItemCounter } from "./size-limits.ts";
import { decodeText } from "./text.ts";

const TAG_BASE64 = 22;

const DECODE_OPTIONS = {
  // The names of fields are byte strings, too, which only a `Map` can have as keys.
  useMaps: true,
  rejectDuplicateMapKeys: true,
  allowBigInt: true,
  allowUndefined: false,
  allowNaN: false,
  allowInfinity: false,
  // The library rejects a tag that has no decoder, and other programs may use any tag. So this
  // proxy has a decoder for every tag.
  tags: new Proxy(
    {},
    { get: (_, tag) => (content: TagDecodeControl) => new Tagged(Number(tag), content()) },
  ),
};

/** Splits CBOR into its items, and stops the decoder when there are too many. */
class CountingTokenizer extends Tokenizer {
  readonly #items = new ItemCounter();

  override next(): Token {
    this.#items.add();
    return super.next();
  }
}

/** Whether the bytes from `start` on begin with the tag that announces CBOR. */
export function isCbor(value: Uint8Array, start = 0): boolean {
  return value[start] === 0xd9 && value[start + 1] === 0xd9 && value[start + 2] === 0xf7;
}

/** @throws KubernetesError for a value that is damaged or too large, or that JSON cannot express */
export function decodeCbor(value: Uint8Array): Json {
  try {
    const tokenizer = new CountingTokenizer(value, DECODE_OPTIONS);
    return jsonOf(decode(value, { ...DECODE_OPTIONS, tokenizer }), 0, false);
  } catch (error) {
    if (error instanceof KubernetesError) throw error;
    throw damagedObjectError("its CBOR", describeError(error));
  }
}

/**
 * Converts a decoded item to JSON.
 *
 * @param isBase64 whether an enclosing tag says that byte strings are bytes, and not text
 */
function jsonOf(item: unknown, depth: number, isBase64: boolean): Json {
  if (depth > DEPTH_MAX) throw new Error("too many levels");
  if (item instanceof Tagged) {
    return jsonOf(item.value, depth + 1, isBase64 || item.tag === TAG_BASE64);
  }
  if (item instanceof Uint8Array) return isBase64 ? base64FromBytes(item) : decodeText(item);
  if (Array.isArray(item)) return item.map((each) => jsonOf(each, depth + 1, isBase64));
  if (!(item instanceof Map)) return item as Json;

  const object: JsonObject = {};
  for (const [key, value] of item) {
    const name = jsonOf(key, depth + 1, false);
    if (typeof name !== "string") throw new Error("the name of a field is no text");
    if (Object.hasOwn(object, name)) throw new Error("a field is stored twice");
    setField(object, name, jsonOf(value, depth + 1, isBase64));
  }
  return object;
}
