/**
 * Checks the etcd releases of a member's peers when Walnut first runs on a data directory. It stops
 * the start beside a release that `walnut check switch` rejects for this cluster, such as a release
 * that would apply the same entries differently.
 *
 * Invariant: only a peer's response can stop a start, and never its silence. And the check is made
 * only until the member has served clients once, because a later restart must not cost the cluster
 * its majority.
 */
import type { Clock } from "../../../base/platform/clock.ts";
import type { Disk } from "../../../base/platform/disk.ts";
import { AlarmType } from "../../../base/proto/generated/etcdserverpb/maintenance.ts";
import {
  applyDifferences,
  maybeTooOld,
  type MixedCluster,
} from "../../../base/versions/mixed-cluster.ts";
import { SERVERS } from "../../../base/versions/server.ts";
import { maybeReadEvents } from "../incidents/events-file.ts";
import type { Layout } from "../../../storage/data-directory/layout.ts";
import { type Member, memberIdText } from "../../../storage/membership/member.ts";
import type { Membership } from "../../../storage/membership/membership.ts";
import type { PeerTransport } from "../../../storage/membership/peer-transport.ts";
import type { Steering } from "../cluster/steering.ts";
import { MemberError } from "../errors.ts";
import type { CurrentTables } from "../tables/current-tables.ts";

/** How long a peer that hangs may delay the check. */
const RESPONSE_TIMEOUT_MS = 2_000;

export interface PeerReleasesDependencies {
  readonly memberId: bigint;
  readonly clock: Pick<Clock, "after">;
  readonly transport: Pick<PeerTransport, "fetchVersions"> | undefined;
  readonly membership: Pick<Membership, "clusterVersion">;
  readonly steering: Pick<Steering, "loggedMembership">;
  readonly currentTables: Pick<CurrentTables, "read">;
}

/** A peer that has responded, with the full version of its server. */
interface PeerRelease {
  readonly name: string;
  readonly release: string;
}

/** Whether the directory's record of events shows that Walnut has served clients from it. */
export async function hasServedBefore(disk: Disk, layout: Layout): Promise<boolean> {
  const record = await maybeReadEvents(disk, layout);
  if (record === undefined) return false;
  return record.events.some((event) => event.kind === "start" && event.isWaiting !== true);
}

/**
 * Asks all peers for their releases, and compares those with the features that the cluster uses.
 *
 * @throws MemberError `CLUSTER_INCOMPATIBLE`
 */
export async function checkPeerReleases(dependencies: PeerReleasesDependencies): Promise<void> {
  const { memberId, steering, currentTables, membership } = dependencies;

  // The members come from the log, because the changes since the snapshot may not be applied yet.
  const { members } = steering.loggedMembership();
  const peers = members.filter(({ id }) => id !== memberId);
  const responses = await Promise.all(peers.map((peer) => fetchRelease(dependencies, peer)));

  const cluster = await currentTables.read(({ auth, alarms }) => ({
    hasAuth: auth.isEnabled,
    hasNoSpace: alarms.has(AlarmType.NOSPACE),
    hasCorruptAlarm: alarms.has(AlarmType.CORRUPT),
    hasLearner: members.some(({ isLearner }) => isLearner),
    clusterVersion: membership.clusterVersion,
  }));
  const releases = responses.filter((response) => response !== undefined);
  rejectCriticalDifference(releases, cluster);
}

/** Returns a peer's release, or undefined if the peer does not report it in time. */
async function fetchRelease(
  { clock, transport }: PeerReleasesDependencies,
  member: Member,
): Promise<PeerRelease | undefined> {
  if (transport === undefined) return undefined;

  const { promise, resolve } = Promise.withResolvers<string | undefined>();
  const timer = clock.after(RESPONSE_TIMEOUT_MS, () => resolve(undefined));
  void transport
    .fetchVersions(member.peerUrls)
    // A failed request says as little about the release as a timeout.
    .catch(() => undefined)
    .then((versions) => {
      timer.cancel();
      resolve(versions?.server);
    });

  const release = await promise;
  if (release === undefined) return undefined;
  const name = member.name === "" ? memberIdText(member.id) : member.name;
  return { name, release };
}

function rejectCriticalDifference(peers: readonly PeerRelease[], cluster: MixedCluster): void {
  // A Walnut peer reports the release that it acts as, so peers with such a release are not
  // checked.
  const emulatedReleases = new Set<string>(Object.values(SERVERS).map(({ release }) => release));
  const etcdPeers = peers.filter(({ release }) => !emulatedReleases.has(release));
  const releases = etcdPeers.map(({ release }) => release);

  const critical =
    maybeTooOld(releases, 1 + peers.length) ??
    applyDifferences(etcdPeers, cluster, describePeers).find(
      ({ severity }) => severity === "critical",
    );
  if (critical === undefined) return;
  throw new MemberError(
    "CLUSTER_INCOMPATIBLE",
    `${critical.summary} ${critical.advice}. To start Walnut beside that release anyway, set --allow-etcd-differences`,
  );
}

function describePeers(peers: readonly PeerRelease[]): string {
  const releases = new Set(peers.map(({ release }) => release));
  const names = peers.map(({ name }) => name).sort();
  return `etcd ${[...releases].join(" or ")} on ${names.join(" and ")}`;
}
