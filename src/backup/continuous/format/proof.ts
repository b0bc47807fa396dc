/**
 * Proves that a member's log has the backup's very last entry, and so has the same history.
 *
 * Within one cluster, raft identifies an entry by its index and term. That is not enough here: a
 * clone and its original can reach the same index and term with different entries. Nor can the
 * entries be compared, because they are encrypted, and a writer may have only the public key.
 *
 * So each frame has a proof of two parts in its unencrypted header. The `mark` is the ID of the
 * last request, which identifies the history up to that entry. The `tailCrc` is a checksum that
 * covers the entries after it, which have no request ID: those of elections and of forced removals
 * of members.
 */
import { crc32c } from "../../../base/binary/crc32c.ts";
import { utf8FromText } from "../../../base/binary/text.ts";
import type { Entry } from "../../../base/proto/raft.ts";
import { maybeMarkOf } from "./entries.ts";
import type { Position } from "./records.ts";

export type Proof = Pick<Position, "mark" | "tailCrc">;

/** Returns the proof for the last of `entries`, given the proof for the entry before them. */
export function proofAfter(before: Proof, entries: readonly Entry[]): Proof {
  const mark = maybeMarkOf(entries);
  // A request begins a new checksum. Without a request, the former checksum is continued, if there
  // is one.
  let tailCrc = mark === undefined ? before.tailCrc : 0;
  if (tailCrc === undefined) return { mark: before.mark };

  const tailStart = mark === undefined ? 0 : mark.index - entries[0]!.index;
  for (const { index, term, type, data } of entries.slice(tailStart)) {
    tailCrc = crc32c(tailCrc, utf8FromText(`${index} ${term} ${type} ${data.length};`));
    // The checksum is not encrypted, so it must not depend on a client's data.
    if (index !== mark?.index) tailCrc = crc32c(tailCrc, data);
  }
  return { mark: mark ?? before.mark, tailCrc };
}

/** How a member's log compares with a position of the backup. */
export type LogMatch =
  /** The log has the position's last entry. */
  | "proven"
  /** The log has the last request, but the position has no checksum for the entries after it. */
  | "unproven"
  /** The log has the last request, and has diverged after it. */
  | "parted"
  /** The log has another entry in place of the last request. */
  | "differs"
  /** The log ends before the position, and shows no difference. */
  | "behind";

/**
 * Checks a member's entries against the proof of a position.
 *
 * @param ownEntries the member's committed entries, up to `index` at most. They begin at the mark,
 *   or at the timeline's first entry if the position has no mark.
 */
export function matchOf(
  { index, mark, tailCrc }: Proof & Pick<Position, "index">,
  ownEntries: readonly Entry[],
): LogMatch {
  if (mark !== undefined) {
    if (ownEntries.length === 0) return "behind";
    const ownRequest = maybeMarkOf([ownEntries[0]!])?.request;
    if (ownRequest !== mark.request) return "differs";
  }

  const ownProof = proofAfter({ tailCrc: 0 }, ownEntries);
  const hasLaterRequest = ownProof.mark?.index !== mark?.index;
  if (hasLaterRequest) return "parted";

  const ownLastIndex = ownEntries.at(-1)?.index ?? index;
  if (ownLastIndex < index) return "behind";
  if (tailCrc === undefined) return "unproven";
  return tailCrc === ownProof.tailCrc ? "proven" : "parted";
}
