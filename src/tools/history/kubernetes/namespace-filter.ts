/** Decides for `walnut log --namespace` whether a write can change an object of a namespace. */
import { compareBytes } from "../../../base/binary/bytes.ts";
import { bytesFromLatin1, latin1FromBytes } from "../../../base/binary/text.ts";
import { intervalOfPrefix, intervalOfRange, overlaps } from "../../../base/key-ranges.ts";
import { isPut, type Write } from "../../../base/proto/txn-walk.ts";
import { isNamespaceKey, objectKeyOf } from "../../../readers/kubernetes/object-keys.ts";

/** Each key of an API server begins with a slash. */
const OBJECT_KEYS = intervalOfPrefix(bytesFromLatin1("/"));

/** Whether a key is that of a namespace, or of an object in it. */
function isInNamespace(key: Uint8Array, name: string): boolean {
  const object = objectKeyOf(key);
  return object !== undefined && (object.namespace === name || isNamespaceKey(object, name));
}

/** An API server deletes no ranges, but a person can. A range counts unless it is plainly elsewhere. */
export function mayChangeNamespace(write: Write, name: string): boolean {
  if (isPut(write) || write.rangeEnd.length === 0) return isInNamespace(write.key, name);
  const range = intervalOfRange(write);
  if (!overlaps(range, OBJECT_KEYS)) return false;

  // The range may begin with a prefix such as `/registry/pods/shop/`, which has no name yet.
  const first = objectKeyOf(bytesFromLatin1(`${latin1FromBytes(range.low)}x`));
  if (first?.namespace === undefined || first.namespace === name) return true;
  const otherPrefix = `${first.root}${first.resource}/${first.namespace}/`;
  const otherEnd = intervalOfPrefix(bytesFromLatin1(otherPrefix)).high!;
  return range.high === undefined || compareBytes(range.high, otherEnd) > 0;
}
