/**
 * Compares a cluster's peer addresses with those that the backup has recorded. Each upload records
 * the addresses of its cluster, in a `Position`.
 *
 * A clone has its original's cluster ID and log, and the original is often switched off while it is
 * cloned, so that it cannot answer the question whether it still runs. Then only the peer addresses
 * tell the two clusters apart.
 */
import { majorityOf } from "../../../../base/majority.ts";
import type { SourceStatus } from "../../../service/contract.ts";
import { advertisedBy, sharesNoAddress } from "../../../service/peer-addresses.ts";

/** The members of a cluster and their URLs. Both a status and a `Position` have these fields. */
export type Addresses = Pick<SourceStatus, "voters" | "memberIds" | "movedTo" | "peerUrls">;

/**
 * Whether a running cluster shares no peer address with the cluster that has written a position.
 *
 * It goes by the URLs at which the members really run, because a clone's member list is still that
 * of its original. `walnut archive` knows only its server's member list, and has to use that.
 */
export function isElsewhere(
  now: Pick<SourceStatus, "voters" | "presentUrls">,
  position: Addresses,
): boolean {
  return sharesNoAddress(now.presentUrls ?? now.voters.flat(), urlsOf(position));
}

/** Returns the peer URLs of the cluster that has written a position. */
export function urlsOf(position: Addresses): string[] {
  return [...new Set([...advertisedBy(position).flat(), ...(position.movedTo ?? [])])];
}

/** Whether a majority of the earlier voters is still at its URLs. It is true if none is known. */
export function isAtSameUrls(now: Addresses, before: Addresses): boolean {
  if (before.voters.length === 0) return true;
  return countKeptVoters(now, before) >= majorityOf(before.voters.length);
}

/**
 * Whether a cluster has left its earlier members or addresses. That is true after a forced start,
 * and for a member or a clone at another address. Elections and single membership changes are no
 * move.
 */
export function hasMoved(now: Addresses, before: Addresses): boolean {
  const voterCount = before.voters.length;
  if (voterCount === 0) return false;

  // A majority must have kept its URLs and, as far as they are known, its member IDs.
  if (!isAtSameUrls(now, before)) return true;
  const { memberIds } = now;
  if (memberIds !== undefined && before.memberIds !== undefined) {
    const keptIds = before.memberIds.filter((id) => memberIds.includes(id));
    if (keptIds.length < majorityOf(voterCount)) return true;
  }

  // The member list is much the same, but the member itself may advertise new URLs.
  if (now.movedTo !== undefined) return now.movedTo.join() !== before.movedTo?.join();

  // A member at a URL that no earlier voter had has moved, unless all those voters are still there.
  const earlierUrls = before.voters.flat();
  const isAtEarlierUrl = now.peerUrls?.some((url) => earlierUrls.includes(url)) ?? true;
  return !isAtEarlierUrl && countKeptVoters(now, before) < voterCount;
}

/** Counts the earlier voters that share a URL with a present voter. */
function countKeptVoters(now: Addresses, before: Addresses): number {
  const presentUrls = now.voters.flat();
  return before.voters.filter((urls) => urls.some((url) => presentUrls.includes(url))).length;
}
