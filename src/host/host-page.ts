/** `GET /walnut/host`: the member's free disk space, its own peer URLs, the peers that it rejects and damage to `db`, for clients that may read the member list. */
import { describeError } from "../base/errors.js";
import { HOST_PATH, type HostPage, type PartSpace, type RejectedPeer } from "../base/reports/host-page.js";
import type { Disk } from "../base/platform/index.js";
import { plainAnswer } from "../net/grpc/index.js";
import { isUser, onlyGet, type PageHandler, refusalUnlessRoot } from "../server/api/index.js";
import type { MemberOptions, MemberServices } from "../server/member/index.js";
import { layoutOf } from "../storage/data-directory/index.js";

/** `db` grows by a quarter of a segment at a time. */
const DB_GROWTH_SHARE = 4;

export function hostEndpoint(
  { access, maintenance }: Pick<MemberServices, "access" | "maintenance">,
  disk: Disk,
  options: MemberOptions,
  peerUrls: readonly string[],
  rejectedPeers: () => readonly RejectedPeer[],
): [path: string, PageHandler] {
  // Requests share a measurement, so that a disk that hangs does not take one thread after the other.
  let measuring: Promise<PartSpace[]> | undefined;
  const handler = onlyGet(async (request, isStranger: boolean) => {
    if (!(await isUser(access, request, isStranger))) return plainAnswer(401, "this page needs a user");
    // The member list does not have the callers' addresses.
    const isRoot = (await refusalUnlessRoot(access, request, isStranger)) === undefined;
    const rejected = rejectedPeers().map((peer) => (isRoot ? peer : { clusterId: peer.clusterId }));
    measuring ??= measureSpace(disk, options).finally(() => (measuring = undefined));
    try {
      const page: HostPage = {
        peerUrls,
        space: await measuring,
        rejectedPeers: rejected,
        hasWrongSum: maintenance.hasSeenWrongSum,
        hasDamagedPage: maintenance.hasSeenDamagedPage,
      };
      return { status: 200, headers: { "content-type": "application/json" }, body: JSON.stringify(page) };
    } catch (error) {
      return plainAnswer(500, `the free space cannot be read: ${describeError(error)}`);
    }
  });
  return [HOST_PATH, handler];
}

async function measureSpace(disk: Disk, { dataDir, walDir, segmentBytes }: MemberOptions): Promise<PartSpace[]> {
  const layout = layoutOf(dataDir, walDir);
  const parts = [
    { part: "log", folder: layout.walDir, neededBytes: segmentBytes },
    { part: "db", folder: layout.snapDir, neededBytes: Math.ceil(segmentBytes / DB_GROWTH_SHARE) },
  ];
  const measured: PartSpace[] = [];
  for (const { part, folder, neededBytes } of parts) {
    const space = await disk.space?.(folder);
    if (space === undefined || space.freeBytes === Infinity) continue;
    const freeBytes = Math.min(space.freeBytes, Number.MAX_SAFE_INTEGER);
    measured.push({ part, freeBytes, neededBytes, canCreateFiles: space.canCreateFiles });
  }
  return measured;
}
