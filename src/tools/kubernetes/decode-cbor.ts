/**
 * Decodes a value that Kubernetes stores as CBOR (RFC 8949), as it can for custom resources, into what its API shows as JSON.
 *
 * The value begins with the tag 55799. Texts are stored as byte strings; bytes that JSON has in base64 are marked with the tag 22.
 */
import { concatBytes } from "../../base/binary/bytes.js";
import { base64FromBytes } from "../../base/proto/base64.js";
import { damaged, type KubernetesError } from "./errors.js";
import { DEPTH_MAX, setField, type Json, type JsonObject } from "./json.js";
import { decodeText } from "./simple-values.js";

const Major = { unsigned: 0, negative: 1, bytes: 2, text: 3, list: 4, map: 5, tag: 6 } as const;
const SIMPLE_VALUES: Readonly<Record<number, Json>> = { 20: false, 21: true, 22: null };
/** In place of a length: items follow until `BREAK`. */
const INDEFINITE = 31;
const BREAK = 0xff;
const TAG_BASE64 = 22;

/** Whether the bytes from `start` on begin with the tag that announces CBOR. */
export function isCbor(value: Uint8Array, start = 0): boolean {
  return value[start] === 0xd9 && value[start + 1] === 0xd9 && value[start + 2] === 0xf7;
}

/** @throws KubernetesError for a damaged value, or one that JSON cannot express */
export function decodeCbor(value: Uint8Array): Json {
  return new CborReader(value).whole();
}

class CborReader {
  readonly #bytes: Uint8Array;
  #at = 0;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
  }

  whole(): Json {
    const json = this.#item(0, false);
    if (this.#at < this.#bytes.length) throw this.#fault("bytes follow the object");
    return json;
  }

  #item(depth: number, isBase64: boolean): Json {
    if (depth > DEPTH_MAX) throw this.#fault("too many levels");
    const head = this.#take(1)[0]!;
    const [major, info] = [head >> 5, head & 0x1f];
    switch (major) {
      case Major.unsigned:
        return exactInteger(this.#argument(info));
      case Major.negative:
        return exactInteger(-1n - this.#argument(info));
      case Major.bytes:
        return (isBase64 ? base64FromBytes : decodeText)(this.#string(major, info));
      case Major.text:
        return decodeText(this.#string(major, info));
      case Major.list: {
        const items: Json[] = [];
        this.#repeat(info, () => items.push(this.#item(depth + 1, isBase64)));
        return items;
      }
      case Major.map:
        return this.#map(info, depth, isBase64);
      case Major.tag: {
        const tag = Number(this.#argument(info));
        return this.#item(depth + 1, isBase64 || tag === TAG_BASE64);
      }
      default:
        return this.#simpleValue(info);
    }
  }

  #map(info: number, depth: number, isBase64: boolean): JsonObject {
    const object: JsonObject = {};
    this.#repeat(info, () => {
      const name = this.#item(depth + 1, false);
      if (typeof name !== "string") throw this.#fault("the name of a field is no text");
      if (Object.hasOwn(object, name)) throw this.#fault("a field is stored twice");
      setField(object, name, this.#item(depth + 1, isBase64));
    });
    return object;
  }

  #string(major: number, info: number): Uint8Array {
    if (info !== INDEFINITE) return this.#take(Number(this.#argument(info)));
    const parts: Uint8Array[] = [];
    this.#repeat(info, () => {
      const head = this.#take(1)[0]!;
      if (head >> 5 !== major) throw this.#fault("a part of a text has another type");
      parts.push(this.#take(Number(this.#argument(head & 0x1f))));
    });
    return concatBytes(parts);
  }

  /** Each call of `read` takes at least one byte, so a wrong count ends with the value. */
  #repeat(info: number, read: () => unknown): void {
    if (info !== INDEFINITE) {
      for (let left = Number(this.#argument(info)); left > 0; left--) read();
      return;
    }
    while (this.#bytes[this.#at] !== BREAK) read();
    this.#at++;
  }

  #simpleValue(info: number): Json {
    if (info in SIMPLE_VALUES) return SIMPLE_VALUES[info] as Json;
    if (info < 25 || info > 27) throw this.#fault(`JSON has no simple value ${info}`);
    const { buffer, byteOffset, length } = this.#take(2 ** (info - 24));
    const view = new DataView(buffer, byteOffset, length);
    const number = length === 2 ? halfFloat(view.getUint16(0)) : length === 4 ? view.getFloat32(0) : view.getFloat64(0);
    if (!Number.isFinite(number)) throw this.#fault(`JSON has no number ${number}`);
    return number;
  }

  /** The number in a head: below 24 in its first byte, otherwise in the next 1, 2, 4 or 8. */
  #argument(info: number): bigint {
    if (info < 24) return BigInt(info);
    if (info > 27) throw this.#fault("a length or a number is not valid");
    return this.#take(2 ** (info - 24)).reduce((value, byte) => (value << 8n) | BigInt(byte), 0n);
  }

  #take(count: number): Uint8Array {
    if (count > this.#bytes.length - this.#at) throw this.#fault("it is cut off");
    this.#at += count;
    return this.#bytes.subarray(this.#at - count, this.#at);
  }

  #fault(why: string): KubernetesError {
    return damaged(`byte ${this.#at} of its CBOR`, why);
  }
}

function exactInteger(value: bigint): number | bigint {
  return Number.isSafeInteger(Number(value)) ? Number(value) : value;
}

/** IEEE 754 in 16 bits: the sign, 5 of exponent, 10 of fraction. */
function halfFloat(bits: number): number {
  const [exponent, fraction] = [(bits >> 10) & 0x1f, bits & 0x3ff];
  const size =
    exponent === 0 ? fraction * 2 ** -24 : exponent === 31 ? Infinity : (1024 + fraction) * 2 ** (exponent - 25);
  return bits >> 15 === 0 ? size : -size;
}
