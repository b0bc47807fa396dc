/**
 * The questions that a member without a WAL asks its peers before it creates any file: whether it
 * has run in this cluster before, and, if it joins a cluster, which ID it has there.
 *
 * Invariant: a member does not start with an empty log under an ID that a peer reports as used. It
 * would have lost its votes and the entries that it had acknowledged, and could vote twice.
 */
import { isOlderVersion } from "../../../base/versions/compare.ts";
import { type EtcdVersion, NEWEST_VERSION } from "../../../base/versions/server.ts";
import { memberIdText, type Member } from "../../../storage/membership/member.ts";
import {
  type AddressOf,
  asWritten,
  differingUrls,
  haveSameUrls,
  type ResolvedUrls,
} from "../../../storage/membership/peer-addresses.ts";
import type { PeerTransport, RemoteCluster } from "../../../storage/membership/peer-transport.ts";
import { MemberError } from "../errors.ts";
import type { MemberOptions } from "../options.ts";

/** The oldest cluster version that a member joins. */
const CLUSTER_VERSION_MIN = "3.0.0";

/** How long a peer that hangs may delay the bootstrap of this member (etcd: 1 s). */
const BOOTSTRAP_CHECK_TIMEOUT_MS = 3_000;

/** The cluster to join, with this member's ID in it. */
export interface ClusterToJoin {
  readonly clusterId: bigint;
  readonly memberId: bigint;
  readonly members: readonly Member[];
}

/** Resolves the host names in peer URLs. */
type ResolveUrls = (urls: readonly string[]) => Promise<ResolvedUrls>;

/** Returns the peer URLs of all other members in `--initial-cluster`, sorted. */
export function otherPeerUrls(options: MemberOptions): string[] {
  return [...options.initialCluster]
    .filter(([name]) => name !== options.name)
    .flatMap(([, urls]) => urls)
    .sort();
}

/**
 * Rejects the bootstrap of a member that has run before, and has lost its data. It is the
 * counterpart of etcd's `isMemberBootstrapped`.
 *
 * @returns whether a peer has responded. If no peer has, the member may still have run before.
 * @throws MemberError `MEMBER_BOOTSTRAPPED`
 */
export async function checkNotBootstrapped(
  transport: PeerTransport,
  options: MemberOptions,
  ownId: bigint,
): Promise<boolean> {
  const urls = otherPeerUrls(options);
  if (urls.length === 0) return false;

  const remote = await transport.fetchCluster(urls, undefined, BOOTSTRAP_CHECK_TIMEOUT_MS);
  if (remote === undefined) return false;
  if (wasStarted(remote, ownId)) throw alreadyBootstrappedError(ownId);
  return true;
}

/**
 * Fetches the member list from the peers in `--initial-cluster`, and finds this member in it.
 *
 * All peers are asked, because a peer that is behind may still list this member's predecessor, with
 * the same URLs. An ID counts as used if any peer reports it as used. etcd's
 * `GetClusterFromRemotePeers` takes the first response, and etcd then starts under any ID. If that
 * ID was used, the leader sends a commit index beyond the new member's log, and the member panics.
 *
 * @param resolve is called only if the cluster's URLs differ as text from `--initial-cluster`
 * @throws MemberError `CLUSTER_UNREACHABLE`, `CLUSTER_MISMATCH`, `MEMBER_BOOTSTRAPPED`
 */
export async function findCluster(
  transport: PeerTransport,
  options: MemberOptions,
  resolve: ResolveUrls,
): Promise<ClusterToJoin & { readonly clusterVersion: string }> {
  const urls = otherPeerUrls(options);
  const responses = await Promise.all(urls.map((url) => transport.fetchCluster([url])));
  const remotes = responses.filter((remote) => remote !== undefined);
  if (remotes.length === 0) {
    throw new MemberError(
      "CLUSTER_UNREACHABLE",
      `cannot fetch cluster info from peer urls: none of ${urls.join(", ") || "no other members"} responds. ` +
        "--initial-cluster must list the running members with their advertised peer URLs",
    );
  }

  const cluster = await chooseClusterByAddress(options, remotes, resolve);
  const newestSupported = options.emulate ?? NEWEST_VERSION;
  const clusterVersion = await fetchClusterVersion(transport, cluster, newestSupported);
  return { ...cluster, clusterVersion };
}

/**
 * Calls `chooseCluster` with the URLs as they are written. If they do not match, calls it again
 * with their host names resolved, because two URLs may name the same address.
 */
async function chooseClusterByAddress(
  options: MemberOptions,
  remotes: readonly RemoteCluster[],
  resolve: ResolveUrls,
): Promise<ClusterToJoin> {
  try {
    return chooseCluster(options, remotes);
  } catch (error) {
    const configuredUrls = [...options.initialCluster.values()].flat();
    const urlLists = remotes.map(({ members }) => members.flatMap(({ peerUrls }) => peerUrls));
    const hasUnknownUrl = urlLists.flat().some((url) => !configuredUrls.includes(url));
    const isMismatch = error instanceof MemberError && error.code === "CLUSTER_MISMATCH";
    if (!isMismatch || !hasUnknownUrl) throw error;

    const urlsToResolve = urlLists.flatMap((urls) => differingUrls(configuredUrls, urls));
    const { addressOf } = await resolve(urlsToResolve);
    return chooseCluster(options, remotes, addressOf);
  }
}

/**
 * Chooses the cluster to join, and an unused member ID in it, from the responses of several peers.
 *
 * @param remotes at least one response
 * @throws MemberError `CLUSTER_MISMATCH` if no response matches `--initial-cluster`, or if the
 *   responses contradict each other; `MEMBER_BOOTSTRAPPED` if every matching ID is used
 */
export function chooseCluster(
  options: MemberOptions,
  remotes: readonly RemoteCluster[],
  addressOf: AddressOf = asWritten,
): ClusterToJoin {
  // 1. Keep the responses that match `--initial-cluster`. A peer that is behind may not match.
  const matching: ClusterToJoin[] = [];
  const mismatches: unknown[] = [];
  for (const remote of remotes) {
    try {
      const memberId = matchMembers(options, remote, addressOf);
      matching.push({ clusterId: remote.clusterId, memberId, members: remote.members });
    } catch (error) {
      mismatches.push(error);
    }
  }
  if (matching.length === 0) throw mismatches[0];

  // 2. Drop the IDs that any peer reports as used.
  const unused = matching.filter(
    ({ memberId }) => !remotes.some((remote) => wasStarted(remote, memberId)),
  );
  const [chosen] = unused;
  if (chosen === undefined) throw alreadyBootstrappedError(matching[0]!.memberId);

  // 3. The remaining responses must agree.
  const conflicting = unused.find(
    ({ clusterId, memberId }) => clusterId !== chosen.clusterId || memberId !== chosen.memberId,
  );
  if (conflicting === undefined) return chosen;
  throw new MemberError("CLUSTER_MISMATCH", {
    finding: `the members report different IDs for "${options.name}": one reports ${idsText(chosen)}, another ${idsText(conflicting)}`,
    advice:
      "One of them is behind, or belongs to another cluster. Wait until `member list` returns the same on all of them, then start again",
  });
}

/**
 * Matches a cluster's members with `--initial-cluster` by their peer URLs, and returns this
 * member's ID. It is the counterpart of etcd's `ValidateClusterAndAssignIDs`.
 *
 * @throws MemberError `CLUSTER_MISMATCH` unless both have the same members
 */
export function matchMembers(
  options: MemberOptions,
  remote: RemoteCluster,
  addressOf: AddressOf = asWritten,
): bigint {
  const { members } = remote;
  const configured = [...options.initialCluster];
  if (members.length !== configured.length) {
    throw peerUrlsError(
      remote,
      `member count is unequal: the cluster has ${members.length}, --initial-cluster ${configured.length}`,
    );
  }

  let ownId: bigint | undefined;
  for (const { id, peerUrls } of members) {
    const match = configured.find(([, urls]) => haveSameUrls(urls, peerUrls, addressOf));
    if (match === undefined) {
      const reason = `no match found for member ${memberIdText(id)} at ${peerUrls.join(",")}`;
      throw peerUrlsError(remote, reason);
    }
    const [name] = match;
    if (name === options.name) ownId = id;
  }

  if (ownId === undefined) {
    throw peerUrlsError(remote, `none of them has the peer URLs of "${options.name}"`);
  }
  return ownId;
}

/**
 * Asks each peer for the cluster version, and returns the oldest version that is reported.
 *
 * @throws MemberError `CLUSTER_MISMATCH` if a peer reports a version that this server does not
 *   support, and `CLUSTER_UNREACHABLE` if no peer reports a version
 */
async function fetchClusterVersion(
  transport: PeerTransport,
  { members, memberId }: ClusterToJoin,
  newestSupported: EtcdVersion,
): Promise<string> {
  let oldest: string | undefined;
  for (const { id, peerUrls } of members) {
    if (id === memberId) continue;
    const version = (await transport.fetchVersions(peerUrls))?.cluster;
    const isDecided = version !== undefined && /^\d+\.\d+/.test(version);
    if (!isDecided) continue;

    const isTooOld = isOlderVersion(version, CLUSTER_VERSION_MIN);
    const isTooNew = isOlderVersion(newestSupported, version);
    if (isTooOld || isTooNew) {
      throw new MemberError("CLUSTER_MISMATCH", {
        finding: `incompatible with current running cluster: member ${memberIdText(id)} reports version ${version}, and this server supports ${CLUSTER_VERSION_MIN} to ${newestSupported}`,
        advice: "start a server of that version (--emulate)",
      });
    }
    if (oldest === undefined || isOlderVersion(version, oldest)) oldest = version;
  }

  if (oldest !== undefined) return oldest;
  throw new MemberError(
    "CLUSTER_UNREACHABLE",
    "incompatible with current running cluster: no member reports a cluster version; wait until the cluster has decided on one, then start again",
  );
}

/** Whether a member has run before. A member publishes its client URLs when it starts to serve. */
function wasStarted({ members }: RemoteCluster, memberId: bigint): boolean {
  return members.some(({ id, clientUrls }) => id === memberId && clientUrls.length > 0);
}

function idsText({ clusterId, memberId }: ClusterToJoin): string {
  return `member ${memberIdText(memberId)} of cluster ${memberIdText(clusterId)}`;
}

function alreadyBootstrappedError(memberId: bigint): MemberError {
  return new MemberError(
    "MEMBER_BOOTSTRAPPED",
    `member ${memberIdText(memberId)} has already been bootstrapped: it was started before, and its data directory is missing. ` +
      "Remove it from the cluster and add it again (`member remove`, `member add`), then start it with --initial-cluster-state=existing",
  );
}

function peerUrlsError({ clusterId, members }: RemoteCluster, reason: string): MemberError {
  const memberList = members
    .map(({ id, peerUrls }) => `${memberIdText(id)}=${peerUrls.join(",")}`)
    .join("; ");
  return new MemberError("CLUSTER_MISMATCH", {
    finding: `error validating peerURLs of cluster ${memberIdText(clusterId)} (${memberList}): ${reason}`,
    advice: "Set --initial-cluster to the value that `member add` printed",
    flag: "initial-cluster",
  });
}
