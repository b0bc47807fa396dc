/**
 * Finds out for commands such as `walnut export` and `walnut open` what a value in etcd is: an
 * object of Kubernetes, other JSON, text or other bytes.
 *
 * Many etcd clusters hold the state of Kubernetes, which is unreadable without its API server, and
 * that server does not run when its etcd is broken. So this module decodes the objects itself, into
 * the JSON that the API would show (docs/decisions/dependencies.md#kubernetes-objects). An object
 * is stored as protobuf (`decode-object.ts`), as JSON or as CBOR (`decode-cbor.ts`), and may be
 * compressed (`compression-frame.ts`). An encrypted object is recognized, but never decrypted.
 *
 * Any client can write any bytes, so a value that cannot be decoded gets the kind `damaged`, and
 * throws no error. So does an object that would take too much memory (`size-limits.ts`). The result
 * still has its credentials. To show a value to people, use `shown-value.ts`.
 */
import { latin1FromBytes } from "../../base/binary/text.ts";
import { isCompressionFrame, unpackFrame } from "./compression-frame.ts";
import { decodeCbor, isCbor } from "./decode-cbor.ts";
import { decodeProtobufObject, isProtobufObject } from "./decode-object.ts";
import { KubernetesError } from "./errors.ts";
import { isJsonObject, parseJson, type Json, type JsonObject } from "./json.ts";
import { isTooLargeToFormat } from "./size-limits.ts";
import { decodeText, isPrintable } from "./text.ts";

export type StoredValue =
  /**
   * An object of Kubernetes, stored as protobuf or, for custom resources, as JSON or CBOR. Each
   * form may be compressed.
   */
  | { readonly kind: "object"; readonly object: JsonObject }
  /** An object that the API server has encrypted. `why` names the method and the key. */
  | { readonly kind: "encrypted"; readonly why: string }
  /** An object of Kubernetes that cannot be decoded. `why` is the message of the error. */
  | { readonly kind: "damaged"; readonly why: string }
  /** A JSON object or array that is no object of Kubernetes. */
  | { readonly kind: "json"; readonly json: Json }
  | { readonly kind: "text"; readonly text: string }
  | { readonly kind: "bytes" };

/** The prefix of an encrypted object, such as `k8s:enc:aescbc:v1:key1:`. */
const ENCRYPTED = /^k8s:enc:(\w+):v\d+:([^:]*):/;
/** That prefix is looked for in this many bytes. */
const ENCRYPTED_HEAD_BYTES = 300;
const LETTER_K = 0x6b;

const PRINTABLE_ASCII = /^[ -~\t\n\r]*$/;

/** Classifies a value, and decodes it as far as possible. */
export function readValue(value: Uint8Array): StoredValue {
  return isCompressionFrame(value) ? readCompressedObject(value) : readUncompressedValue(value);
}

/**
 * The API server compresses only objects. A frame with other content counts as damaged, because its
 * credentials cannot be found, and the bytes of a damaged value are shown only on request.
 */
function readCompressedObject(frame: Uint8Array): StoredValue {
  try {
    const content = readUncompressedValue(unpackFrame(frame));
    if (content.kind === "object" || content.kind === "damaged") return content;
    return { kind: "damaged", why: "the compression frame of Kubernetes contains no object" };
  } catch (error) {
    if (error instanceof KubernetesError) return { kind: "damaged", why: error.message };
    throw error;
  }
}

function readUncompressedValue(value: Uint8Array): StoredValue {
  const stored = decodeValue(value);
  if (stored.kind === "object" && isTooLargeToFormat(stored.object, value.length)) {
    return { kind: "damaged", why: "the stored object has too many lines at too deep a level" };
  }
  if (stored.kind === "json" && isTooLargeToFormat(stored.json, value.length)) {
    return { kind: "text", text: decodeText(value) };
  }
  return stored;
}

function decodeValue(value: Uint8Array): StoredValue {
  if (isProtobufObject(value)) return readProtobufObject(value);
  if (isCbor(value)) return readCborValue(value);
  return maybeEncryptedValue(value) ?? readTextOrBytes(value);
}

function maybeEncryptedValue(value: Uint8Array): StoredValue | undefined {
  if (value[0] !== LETTER_K) return undefined;
  const match = ENCRYPTED.exec(decodeText(value.subarray(0, ENCRYPTED_HEAD_BYTES)));
  if (match === null) return undefined;
  return {
    kind: "encrypted",
    why: `encrypted by Kubernetes with ${match[1]}, key ${JSON.stringify(match[2])}`,
  };
}

/** Reads a value that has none of Kubernetes' binary prefixes. It may still be an object in JSON. */
function readTextOrBytes(value: Uint8Array): StoredValue {
  const latin1 = latin1FromBytes(value);
  const isAscii = PRINTABLE_ASCII.test(latin1);
  const isText = isAscii || isPrintable(value);
  // The JSON of an object need not be printable: Go does not escape DEL, C1 and U+FFFD.
  const mayBeJson = /^\s*[{[]/.test(latin1);
  if (!isText && !mayBeJson) return { kind: "bytes" };

  const text = isAscii ? latin1 : decodeText(value);
  const json = mayBeJson ? parseJson(text) : undefined;
  if (isKubernetesObject(json)) return { kind: "object", object: json };
  if (!isText) return { kind: "bytes" };
  return json === undefined ? { kind: "text", text } : { kind: "json", json };
}

function isKubernetesObject(json: Json | undefined): json is JsonObject {
  return (
    isJsonObject(json) && typeof json["kind"] === "string" && typeof json["apiVersion"] === "string"
  );
}

/**
 * Other programs write CBOR, too. So CBOR that cannot be decoded counts as a damaged object only if
 * it contains the name of one of Kubernetes' usual fields.
 */
function readCborValue(value: Uint8Array): StoredValue {
  try {
    const json = decodeCbor(value);
    return isKubernetesObject(json) ? { kind: "object", object: json } : { kind: "bytes" };
  } catch (error) {
    if (!(error instanceof KubernetesError)) throw error;
    const isOfKubernetes = /apiVersion|kind|metadata|spec/.test(latin1FromBytes(value));
    return isOfKubernetes ? { kind: "damaged", why: error.message } : { kind: "bytes" };
  }
}

function readProtobufObject(value: Uint8Array): StoredValue {
  try {
    return { kind: "object", object: decodeProtobufObject(value) };
  } catch (error) {
    if (error instanceof KubernetesError) return { kind: "damaged", why: error.message };
    throw error;
  }
}
