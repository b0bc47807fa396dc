/**
 * `GET /walnut/host`: the member's free disk space, its own peer URLs, the peers that it rejects
 * and damage to `db`, for clients that may read the member list.
 */
import { describeError } from "../base/errors.ts";
import { HOST_PATH, type HostPage, type RejectedPeer } from "../base/reports/host-page.ts";
import { plainAnswer } from "../net/http/messages.ts";
import { onlyGet } from "../server/api/http.ts";
import { isUser, rejectionUnlessRoot } from "../server/api/root-only.ts";
import type { PageHandler } from "../server/api/strangers.ts";
import type { MemberServices } from "../server/member/services.ts";
import type { FreeSpace } from "./free-space.ts";

export function hostEndpoint(
  { access, maintenance }: Pick<MemberServices, "access" | "maintenance">,
  freeSpace: FreeSpace,
  peerUrls: readonly string[],
  rejectedPeers: () => readonly RejectedPeer[],
): [path: string, PageHandler] {
  const handler = onlyGet(async (request, isStranger: boolean) => {
    if (!(await isUser(access, request, isStranger))) {
      return plainAnswer(401, "this page needs a user");
    }
    // The member list does not have the callers' addresses.
    const isRoot = (await rejectionUnlessRoot(access, request, isStranger)) === undefined;
    const rejected = rejectedPeers().map((peer) => (isRoot ? peer : { clusterId: peer.clusterId }));
    try {
      const page: HostPage = {
        peerUrls,
        space: await freeSpace.measure(),
        rejectedPeers: rejected,
        hasWrongSum: maintenance.hasSeenWrongSum,
        hasDamagedPage: maintenance.hasSeenDamagedPage,
      };
      return {
        status: 200,
        headers: { "content-type": "application/json" },
        body: JSON.stringify(page),
      };
    } catch (error) {
      return plainAnswer(500, `the free space cannot be read: ${describeError(error)}`);
    }
  });
  return [HOST_PATH, handler];
}
