/**
 * A small bucket has no page of its own. Its only leaf is stored _inline_: in the value of its key
 * in the parent bucket, after the bucket's header. That header then has the root page 0.
 */
import { latin1FromBytes } from "../../../base/binary/text.ts";
import {
  BUCKET_FLAG,
  BUCKET_HEADER_BYTES,
  KIND_AT,
  PAGE_HEADER_BYTES,
  writeBucketHeader,
  type Sequence,
} from "../format/format.ts";
import { encodeNode, type Node } from "./node.ts";
import type { TreePage } from "../format/page.ts";
import { pageError, parsePage, type PageLocation } from "../format/parse-page.ts";

/**
 * Whether a bucket with this root is stored inline. The rule is that of bbolt's
 * `Bucket.inlineable`: one leaf, without nested buckets, of at most a quarter of a page.
 */
export function fitsInline(root: Node, pageSize: number): boolean {
  return root.leaf && root.size <= pageSize / 4 && !root.flags.includes(BUCKET_FLAG);
}

/** Returns the value of an inline bucket's key, like bbolt's `Bucket.write`. */
export function encodeInlineBucket(leaf: Node, sequence: Sequence): Uint8Array {
  const value = new Uint8Array(BUCKET_HEADER_BYTES + leaf.size);
  writeBucketHeader(value, 0, sequence);
  encodeNode(leaf, value.subarray(BUCKET_HEADER_BYTES));
  return value;
}

/**
 * Checks and returns the leaf inside the value of an inline bucket.
 *
 * @param name the bucket's name, for errors
 */
export function parseInlineBucket(
  file: { readonly path: string; readonly pageSize: number; readonly highWater: number },
  name: Uint8Array,
  value: Uint8Array,
): TreePage {
  const location: PageLocation = {
    path: file.path,
    pageSize: file.pageSize,
    id: 0,
    offset: 0,
    inlineIn: latin1FromBytes(name),
  };
  const bytes = value.subarray(BUCKET_HEADER_BYTES);
  if (bytes.length < PAGE_HEADER_BYTES) {
    throw pageError(location, "BOLT_PAGE_BOUNDS", 0, `a page of ${bytes.length} bytes`);
  }
  const page = parsePage(location, bytes, file.highWater);
  if (!page.leaf) {
    throw pageError(location, "BOLT_PAGE_TYPE", KIND_AT, "a branch page inside a value");
  }
  return page;
}
