/**
 * Lets autopilot find the members that have kept their data, but now run at other peer URLs than
 * the cluster has stored. Raft knows members by their IDs, so its messages can be sent to the new
 * URLs at once, even without a quorum that could store them.
 *
 * The new URLs come from the list of the members that the cluster should have
 * (`../wanted-list.ts`).
 */
import type { Member } from "../../storage/membership/member.ts";
import { runningOf, sharesUrl, type SurveyResponse, type MemberAddress } from "../survey.ts";
import type { WantedList } from "../wanted-list.ts";

/** What a running member knows about the addresses of the members. */
export interface MoveFacts {
  readonly self: MemberAddress;
  readonly selfId: bigint;
  readonly clusterId: bigint;
  readonly list: WantedList;
  /** The members, with the peer URLs that the cluster has stored. */
  readonly members: readonly Member[];
  /**
   * The responses from the other addresses of the list, and from the stored URLs that are not on
   * it.
   */
  readonly responses: readonly SurveyResponse[];
}

/**
 * Returns the new peer URLs of the members that have moved, by member ID. Another member counts as
 * moved only if it has the same list as this member, and responds at exactly one address.
 */
export function movedMembers({
  self,
  selfId,
  clusterId,
  list,
  members,
  responses,
}: MoveFacts): Map<bigint, readonly string[]> {
  const addressOf = (id: bigint): MemberAddress | undefined => {
    if (id === selfId) {
      return list.addresses.find(
        (address) => address.name === self.name && sharesUrl(address, self),
      );
    }
    const found = responses.filter(
      (each) => runningOf(each)?.memberId === id && each.cluster!.clusterId === clusterId,
    );
    return found.length === 1 && found[0]!.report!.list === list.text ? found[0] : undefined;
  };

  const moved = new Map<bigint, readonly string[]>();
  for (const member of members) {
    const address = addressOf(member.id);
    if (address !== undefined && !sharesUrl(address, member)) {
      moved.set(member.id, address.peerUrls);
    }
  }
  return moved;
}
