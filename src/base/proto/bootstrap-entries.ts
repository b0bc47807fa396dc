/**
 * Creates the first entries of a new cluster's log, which add its initial members.
 *
 * No leader sends these entries. Each initial member writes them itself, so their bytes must be
 * exactly those that etcd writes.
 */
import { ConfChangeType, encodeConfChange, EntryType, type Entry } from "./raft.ts";

/**
 * The size of the first field of an encoded configuration change, which is the request ID 0 with
 * its tag.
 */
const ZERO_ID_BYTES = 2;

/**
 * Returns one entry of term 1 for each initial member.
 *
 * @param omitsId Whether the request ID is left out, as in etcd since 3.7.
 */
export function bootstrapEntries(
  initialMembers: readonly { readonly id: bigint; readonly context: Uint8Array }[],
  omitsId: boolean,
): Entry[] {
  return initialMembers.map(({ id, context }, position) => {
    const data = encodeConfChange({ id: 0n, type: ConfChangeType.addNode, nodeId: id, context });
    return {
      type: EntryType.confChange,
      term: 1,
      index: position + 1,
      data: omitsId ? data.slice(ZERO_ID_BYTES) : data,
    };
  });
}
