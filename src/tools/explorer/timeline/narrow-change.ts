/**
 * Applies a filter of the Timeline of `walnut open` to one request. It selects the same changes of
 * keys as the flags of `walnut undo` do, so that the list shows what the command undoes.
 */
import { hasPrefix } from "../../../base/key-ranges.ts";
import type { ChangeTables } from "./read/change-tables.ts";
import { addPart, Change, mayHaveChangedKeys, noCounts } from "./read/change.ts";
import {
  kubernetesObjectOf,
  namespaceOverlap,
  type Overlap,
} from "./read/deletions/kubernetes-keys.ts";
import type { Filter } from "./views.ts";

/** A filter whose prefix is in bytes. It is empty for all keys. */
export interface KeyFilter extends Omit<Filter, "prefix" | "deletion"> {
  readonly prefix: Uint8Array;
}

/** What a filter has left of a request. */
export interface NarrowedChange {
  /** It has the counts and the key of the selected parts. */
  readonly change: Change;
  /** Whether the request may have changed other keys, too, which an undo leaves alone. */
  readonly isPartial: boolean;
}

/** Returns the selected parts of a request, or undefined if there are none. */
export function maybeNarrow(
  tables: ChangeTables,
  change: Change,
  filter: KeyFilter,
): NarrowedChange | undefined {
  if (filter.user !== undefined && change.user !== filter.user) return undefined;
  const selectsAllKeys =
    filter.prefix.length === 0 && filter.namespace === undefined && filter.onlyDeletes !== true;
  if (selectsAllKeys) return { change, isPartial: false };
  if (!mayHaveChangedKeys(change) || overlapOf(change, filter) === "none") return undefined;

  const narrowed = Object.assign(new Change(change.index), change, noCounts());
  narrowed.mayDeleteMore = false;
  let isPartial = false;
  for (const part of tables.partsOf(change)) {
    const overlap = overlapOf(part, filter);
    if (overlap !== "all") isPartial = true;
    if (overlap === "all") addPart(narrowed, part);
    if (overlap === "some") addPart(narrowed, unknownShareOf(part, filter.prefix));
  }
  return mayHaveChangedKeys(narrowed) ? { change: narrowed, isPartial } : undefined;
}

/** Returns how many keys of a part the filter selects. Of a whole change, only `none` is certain. */
function overlapOf(part: Change, { prefix, namespace, onlyDeletes }: KeyFilter): Overlap {
  if (onlyDeletes === true && part.deletes === 0 && !part.mayDeleteMore) return "none";
  const ofPrefix = prefixOverlap(part, prefix);
  if (ofPrefix === "none" || namespace === undefined) return ofPrefix;

  if (!part.isPrefix) return kubernetesObjectOf(part.key)?.namespace === namespace ? "all" : "none";
  const ofNamespace = namespaceOverlap(part.key, namespace);
  return ofNamespace === "all" ? ofPrefix : ofNamespace;
}

function prefixOverlap({ key, isPrefix }: Change, prefix: Uint8Array): Overlap {
  if (hasPrefix(key, prefix)) return "all";
  return isPrefix && hasPrefix(prefix, key) ? "some" : "none";
}

/** Returns what is known of the selected keys in a deleted range whose keys are not known. */
function unknownShareOf({ index, key }: Change, prefix: Uint8Array): Change {
  const share = new Change(index);
  share.key = key.length > prefix.length ? key : prefix;
  share.isPrefix = true;
  share.openRequests = 1;
  share.mayDeleteMore = true;
  return share;
}
