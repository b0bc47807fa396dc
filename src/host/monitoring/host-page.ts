/**
 * `GET /walnut/host` shows what `doctor --endpoints` cannot learn from etcd's API: the member's
 * free disk space, the peer URLs in its own options, the peers that it rejects, and damage to its
 * `db`.
 *
 * The page is for clients that may read the member list.
 */
import { describeError } from "../../base/errors.ts";
import { HOST_PATH, type HostPage, type RejectedPeer } from "../../server/reports/host-page.ts";
import { plainAnswer } from "../../net/http/messages.ts";
import { onlyGet } from "../../server/api/http.ts";
import { isUser, rejectionUnlessRoot } from "../../server/api/root-only.ts";
import type { PageHandler } from "../../server/api/strangers.ts";
import type { MemberServices } from "../../server/member/services.ts";
import type { FreeSpace } from "./free-space.ts";

/** @param peerUrls the peer URLs that the options advertise, or none without a peer port */
export function hostEndpoint(
  { access, maintenance }: Pick<MemberServices, "access" | "maintenance">,
  freeSpace: FreeSpace,
  peerUrls: readonly string[],
  listRejectedPeers: () => readonly RejectedPeer[],
): [path: string, PageHandler] {
  const handler = onlyGet(async (request, isStranger: boolean) => {
    if (!(await isUser(access, request, isStranger))) {
      return plainAnswer(401, "this page needs a user");
    }

    // The addresses of rejected peers are not in the member list, so only root may see them.
    const isRoot = (await rejectionUnlessRoot(access, request, isStranger)) === undefined;
    const rejectedPeers = listRejectedPeers().map((peer) =>
      isRoot ? peer : { clusterId: peer.clusterId },
    );

    try {
      const page: HostPage = {
        peerUrls,
        space: await freeSpace.measure(),
        rejectedPeers,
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
