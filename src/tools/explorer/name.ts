/**
 * How `walnut open` names keys and prefixes to its web page. A key can have any bytes, so the page
 * gets it in two forms: a text to show, and an ID to use in requests. The ID is the key in URL-safe
 * base64.
 */
import type { KeyWording } from "./dependencies.ts";
import type { Name } from "./views.ts";

/**
 * The text of a longer key is truncated. etcd limits a request to 1.5 MB, so a key can be nearly
 * that long.
 */
const SHOWN_BYTES_MAX = 500;
const PREFIXES_ABOVE_MAX = 20;

export const SLASH = 0x2f;

/**
 * Returns the name of a key or prefix. The empty prefix, which all keys have, has an empty text.
 *
 * @param isTruncated whether `bytes` is only the beginning of the key. The name then has no ID.
 */
export function nameOf(wording: KeyWording, bytes: Uint8Array, isTruncated = false): Name {
  if (bytes.length === 0) return { id: "", text: "" };

  const isLong = bytes.length > SHOWN_BYTES_MAX;
  const text = wording.key(isLong ? bytes.subarray(0, SHOWN_BYTES_MAX) : bytes);
  if (isTruncated) return { id: "", text: `${text}…` };
  return { id: idOfBytes(bytes), text: isLong ? `${text}… (${bytes.length} bytes)` : text };
}

/**
 * Returns the offset of the `/` that ends the path segment at `offset`, or -1 if there is none. As
 * in `walnut sizes`, a `/` at `offset` itself belongs to the segment.
 */
export function nextSlash(key: Uint8Array, offset: number): number {
  return key.indexOf(SLASH, key[offset] === SLASH ? offset + 1 : offset);
}

/**
 * Returns the prefixes that contain a key or prefix, beginning with the empty prefix. For `/a/b/c`
 * the others are `/a/` and `/a/b/`.
 */
export function namesAbove(wording: KeyWording, key: Uint8Array): Name[] {
  const names: Name[] = [];
  let prefixLength = 0;
  while (prefixLength < key.length && names.length < PREFIXES_ABOVE_MAX) {
    names.push(nameOf(wording, key.subarray(0, prefixLength)));
    const slash = nextSlash(key, prefixLength);
    prefixLength = slash < 0 ? key.length : slash + 1;
  }
  return names;
}

export function idOfBytes(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString("base64url");
}

/** Returns the key or prefix that an ID stands for, or undefined if the ID is invalid. */
export function bytesOfId(id: string): Uint8Array | undefined {
  return /^[\w-]*$/.test(id) ? new Uint8Array(Buffer.from(id, "base64url")) : undefined;
}
