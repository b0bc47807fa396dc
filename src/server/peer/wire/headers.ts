/**
 * Writes and reads the headers with which members identify themselves.
 *
 * A peer URL may lead to a member of another cluster, for example after an address was reused. So
 * each raft request names its sender's cluster and versions, and the receiver checks them.
 */
import { memberIdText, parseMemberId } from "../../../storage/membership/member.ts";
import { PEER_URLS_MAX } from "../../../base/limits.ts";
import type { HttpHead } from "../../../net/http/messages.ts";
import { historyNamesDiffer } from "../../../storage/membership/forks.ts";
import type { LocalIdentity } from "../../../storage/membership/peer-transport.ts";
import { isPeerUrl, peerAddress } from "../urls.ts";

// These names are in lower case, because received headers are looked up that way.
export const CLUSTER_ID_HEADER = "x-etcd-cluster-id";
export const SERVER_VERSION_HEADER = "x-server-version";

/**
 * Walnut adds this header to the status 500 of a failed promotion. It has the code of the error,
 * for which etcd's protocol has no field.
 */
export const ERROR_CODE_HEADER = "x-walnut-error";

/**
 * Walnut adds this header to its response to a lease renewal. It tells the caller that pipelined
 * requests need no padding, and do not wait behind the renewal of an expired lease.
 */
export const PIPELINING_HEADER = "x-walnut-pipelining";

// etcd's texts for the status 412. They must not change, because the sender compares them.
export const INCOMPATIBLE_VERSION = "incompatible version";
export const CLUSTER_ID_MISMATCH = "cluster ID mismatch";

/** The versions that the local member reports to its peers. */
export interface OwnVersions {
  /** The release of etcd that the member acts as, such as `3.5.30`. */
  readonly server: string;
  /** The oldest cluster version that this member supports, such as `3.0.0`. */
  readonly minCluster: string;
}

type RequestHeaders = Pick<HttpHead, "header">;

/** Returns the headers that identify the local member in a request. */
export function identityHeaders(
  local: LocalIdentity,
  versions: OwnVersions,
  advertiseUrls: readonly string[],
): Record<string, string> {
  return {
    "X-Server-From": memberIdText(local.memberId),
    "X-Server-Version": versions.server,
    "X-Min-Cluster-Version": versions.minCluster,
    "X-Etcd-Cluster-ID": memberIdText(local.clusterId),
    "X-PeerURLs": advertiseUrls.join(","),
    ...historyHeaders(local),
  };
}

/**
 * Returns the header with the name of the local member's history, if that has a name. etcd and
 * earlier releases of Walnut ignore it.
 */
export function historyHeaders({ historyName }: LocalIdentity): Record<string, string> {
  return historyName === undefined ? {} : { "X-Walnut-History": historyName };
}

/**
 * Whether the sender's history differs from the local member's. After a forced start, that can be
 * the case although both have the same cluster ID.
 */
export function isOfOtherHistory(request: RequestHeaders, local: LocalIdentity): boolean {
  return historyNamesDiffer(request.header("x-walnut-history"), local.historyName);
}

/**
 * Checks the sender's versions and cluster ID, like etcd's `checkClusterCompatibilityFromHeader`.
 * Returns the text for a rejection with 412, or undefined if the sender is compatible.
 */
export function incompatibilityReason(
  request: RequestHeaders,
  clusterId: bigint,
  own: OwnVersions,
): string | undefined {
  const senderVersion = parseMinorVersion(headerOrEmpty(request, SERVER_VERSION_HEADER));
  const senderMinimum = parseMinorVersion(headerOrEmpty(request, "x-min-cluster-version"));
  if (senderVersion === undefined || senderMinimum === undefined) return INCOMPATIBLE_VERSION;

  const isSenderTooOld = compareVersions(senderVersion, parseMinorVersion(own.minCluster)!) < 0;
  if (isSenderTooOld) return INCOMPATIBLE_VERSION;
  const isSenderTooNew = compareVersions(senderMinimum, parseMinorVersion(own.server)!) > 0;
  if (isSenderTooNew) return INCOMPATIBLE_VERSION;

  if (headerOrEmpty(request, CLUSTER_ID_HEADER) !== memberIdText(clusterId)) {
    return CLUSTER_ID_MISMATCH;
  }
  return undefined;
}

/** Whether a member of this version supports both streams, which etcd does since 2.1. */
export function supportsStreams(version: string | undefined): boolean {
  const minor = parseMinorVersion(version ?? "");
  return minor !== undefined && compareVersions(minor, { major: 2, minor: 1 }) >= 0;
}

/**
 * Returns the sender's ID and URLs, with which a member can respond to a sender that it does not
 * know yet. Returns undefined if either is missing or invalid.
 */
export function senderOf(
  request: RequestHeaders,
): { readonly id: bigint; readonly urls: readonly string[] } | undefined {
  const id = idFromText(headerOrEmpty(request, "x-server-from"));
  const urls = peerUrlsOf(request);
  return id === undefined || urls.length === 0 ? undefined : { id, urls };
}

/** Returns the URLs that the sender advertises, or none if any is invalid or there are too many. */
export function peerUrlsOf(request: RequestHeaders): readonly string[] {
  const value = headerOrEmpty(request, "x-peerurls");
  if (value === "") return [];
  const urls = value.split(",").map((url) => url.trim());
  return urls.length <= PEER_URLS_MAX && urls.every(isNetworkUrl) ? urls : [];
}

/**
 * Whether a URL is a valid peer URL over TCP. Unix sockets are excluded, because a sender that is
 * not a member yet must not make the local member connect to a socket on its own host.
 */
function isNetworkUrl(url: string): boolean {
  return isPeerUrl(url) && peerAddress(url).socketPath === undefined;
}

/** Returns the ID, as text, of the member from which the sender expects its stream. */
export function receiverOf(request: RequestHeaders): string {
  return headerOrEmpty(request, "x-raft-to");
}

/**
 * Parses a hexadecimal member ID or cluster ID from a peer. Returns undefined if it is 0 or
 * invalid.
 */
export function idFromText(value: string): bigint | undefined {
  if (!/^[0-9a-f]{1,16}$/i.test(value)) return undefined;
  const id = parseMemberId(value);
  return id === 0n ? undefined : id;
}

function headerOrEmpty(request: RequestHeaders, name: string): string {
  return request.header(name) ?? "";
}

/** A version without its patch number. */
interface MinorVersion {
  readonly major: number;
  readonly minor: number;
}

/**
 * Parses a version, and returns undefined if it is invalid. An empty version means 2.0.0, because
 * that release did not send its version.
 */
function parseMinorVersion(version: string): MinorVersion | undefined {
  const match = /^(\d{1,9})\.(\d{1,9})\.\d{1,9}(?:[-+][0-9A-Za-z.+-]*)?$/.exec(
    version === "" ? "2.0.0" : version,
  );
  return match === null ? undefined : { major: Number(match[1]), minor: Number(match[2]) };
}

function compareVersions(a: MinorVersion, b: MinorVersion): number {
  return a.major - b.major || a.minor - b.minor;
}
