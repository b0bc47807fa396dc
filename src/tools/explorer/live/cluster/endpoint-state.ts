/**
 * `walnut open` polls the client URLs of a running cluster (`endpoint-poller.ts`). This file
 * describes what the polls have found at each URL, and derives from that which members the cluster
 * has, which of them respond, and which URLs to poll next. This file does no I/O.
 *
 * A URL belongs to the member whose ID is in its responses, whichever member advertises the URL.
 */
import type { Member } from "../../../../base/proto/generated/etcdserverpb/cluster.ts";
import type { Histogram } from "../../../../readers/cluster/facts.ts";
import {
  advertisedOf,
  type Contact,
  urlsOfMissing,
} from "../../../../readers/cluster/probe/discovery.ts";
import type { Sample } from "../../../../readers/cluster/probe/sample.ts";
import { isSameUrl } from "../access.ts";

/** The members of a cluster, as one of them lists them. */
export interface MemberList {
  readonly clusterId: string;
  readonly members: readonly Member[];
}

/** What is known of one URL. */
export interface EndpointState {
  readonly url: string;
  /** Whether the URL is polled without credentials, because it is not trusted. */
  readonly isAnonymous: boolean;
  /**
   * The outcome of the last poll that has ended. It is `none` before the first. It is `rejected` if
   * the member is up, but has denied its status, and its metrics could not be read.
   */
  readonly lastPoll:
    | { readonly kind: "none" | "responded" }
    | { readonly kind: "failed" | "rejected"; readonly problem: string };

  /** The last status that was received, however old it is. */
  readonly sample: Sample | undefined;
  /** When that status was received, in milliseconds since 1970. */
  readonly respondedAt: number | null;
  /**
   * The highest commit index of any member before `sample` was requested. The member's lag is
   * measured against it, so that writes between the polls of two members do not look like lag.
   */
  readonly clusterCommitIndex: number;

  // These details come from the member list and the metrics, which are read less often.
  readonly memberList: MemberList | undefined;
  readonly quotaBytes: number | undefined;
  /** Null for etcd, and undefined if the metrics have not been read. */
  readonly walnutVersion?: string | null | undefined;
  /**
   * Recent readings of the histogram of WAL syncs, the newest last. Each counts all syncs since the
   * member's start.
   */
  readonly syncHistograms: readonly Histogram[];
}

/** A URL whose last poll has succeeded. */
export type RespondingEndpoint = EndpointState & { readonly sample: Sample };

export function isResponding(endpoint: EndpointState): endpoint is RespondingEndpoint {
  return endpoint.lastPoll.kind === "responded";
}

/** Adds the ID of the responding member, which the discovery functions of `doctor` expect. */
export function contactOf(endpoint: EndpointState): EndpointState & Contact {
  return { ...endpoint, memberId: isResponding(endpoint) ? endpoint.sample.id : undefined };
}

/**
 * Returns the member list of the member that has applied the most entries, or `previousList` if no
 * member has sent one.
 *
 * Another cluster may respond at an advertised URL. So only a named endpoint, or else the previous
 * list, decides which cluster is meant.
 */
export function newestMemberList(
  namedUrls: readonly string[],
  endpoints: readonly EndpointState[],
  previousList: MemberList | undefined,
): MemberList | undefined {
  const withList = endpoints
    .filter(isResponding)
    .filter(({ memberList }) => memberList !== undefined);
  const namedEndpoint = withList.find(({ url }) => namedUrls.includes(url));
  const clusterId = (namedEndpoint?.memberList ?? previousList)?.clusterId;

  const [newest] = withList
    .filter(({ memberList }) => memberList!.clusterId === clusterId)
    .sort((a, b) => b.sample.appliedIndex - a.sample.appliedIndex);
  return newest?.memberList ?? previousList;
}

/**
 * Returns the named URLs, followed by the client URLs of the members that respond at none of them.
 * No URL is in the result twice.
 */
export function urlsToPoll(
  namedUrls: readonly string[],
  endpoints: readonly EndpointState[],
  memberList: MemberList | undefined,
): string[] {
  const members = (memberList?.members ?? []).map(advertisedOf);
  const namedContacts = endpoints.filter(({ url }) => namedUrls.includes(url)).map(contactOf);
  const urls = [...namedUrls, ...urlsOfMissing(members, namedContacts)];
  return urls.filter((url, i) => urls.findIndex((other) => isSameUrl(other, url)) === i);
}

/**
 * Returns one endpoint for each listed member that responds, if possible an endpoint that gets the
 * token. Without a member list, it returns all endpoints that respond.
 */
export function endpointsOfMembers(
  endpoints: readonly EndpointState[],
  memberList: MemberList | undefined,
): RespondingEndpoint[] {
  const trustedFirst = endpoints
    .filter(isResponding)
    .sort((a, b) => Number(a.isAnonymous) - Number(b.isAnonymous));
  if (memberList === undefined) return trustedFirst;

  return memberList.members.flatMap(({ ID }) => {
    const endpoint = trustedFirst.find(({ sample }) => sample.id === ID.toString(16));
    return endpoint === undefined ? [] : [endpoint];
  });
}
