/**
 * Decides which endpoints `walnut top` reads, and finds the members that these do not cover.
 *
 * A member counts only the calls of its own clients. If the user names one member of three, the
 * client that overloads the cluster may be missing from the output, and the user must be told so.
 */
import type { Member } from "../../base/proto/generated/etcdserverpb/cluster.ts";
import type { ClientOptions } from "../../client/client.ts";
import { reasonOf, singleClient } from "../../readers/cluster/probe/endpoint-probe.ts";
import { isDowngrade } from "../../readers/cluster/probe/log-in.ts";
import {
  type Advertised,
  advertisedOf,
  type Contact,
  locate,
  urlsOfMissing,
} from "../../readers/cluster/probe/discovery.ts";

/** Which members are asked for their load. */
export interface Coverage {
  readonly endpoints: readonly string[];
  /** The names of the members that have no endpoint; null if the member list cannot be read. */
  readonly leftOut: readonly string[] | null;
  /** Sentences that tell the user which clients are missing, and what to do about it. */
  readonly notes: readonly string[];
}

/** The outcome of one `MemberList` call. */
type MemberListResult = Contact &
  ({ readonly members: readonly Member[] } | { readonly problem: string });

/**
 * Compares the user's endpoints with the member list. It never rejects, and needs no quorum.
 *
 * @param wholeCluster Whether to add an endpoint for each member that has none (`--cluster`).
 */
export async function findCoverage(
  options: ClientOptions,
  wholeCluster: boolean,
): Promise<Coverage> {
  // 1. Read the member list at each endpoint. A response also shows which member is behind it.
  const givenEndpoints = [...new Set(options.endpoints)];
  const givenResults = await listMembersAtEach(givenEndpoints, options);
  const memberList = givenResults.find((result) => "members" in result)?.members;
  if (memberList === undefined) {
    const { problem } = givenResults.find((result) => "problem" in result)!;
    const note = `The member list cannot be read (${problem}), so the clients of other members may be left out.`;
    return { endpoints: givenEndpoints, leftOut: null, notes: [note] };
  }

  // 2. Find the members without an endpoint. A member without client URLs has never started.
  const members = memberList.map((member) => ({ ...advertisedOf(member), name: member.name }));
  const uncoveredMembers = members.filter(
    (member) =>
      member.clientUrls.length > 0 && maybeEndpointOf(member, members, givenResults) === undefined,
  );

  // 3. Try the URLs that these members advertise. If the user has asked for TLS, skip URLs without
  //    it, because the token would be sent there.
  const advertisedUrls = urlsOfMissing(uncoveredMembers, givenResults).filter(
    (url) => !isDowngrade(url, options),
  );
  const advertisedResults = wholeCluster ? await listMembersAtEach(advertisedUrls, options) : [];
  const endpoints = new Set(givenEndpoints);
  const leftOut: string[] = [];
  for (const member of uncoveredMembers) {
    const endpoint = maybeEndpointOf(member, members, advertisedResults);
    if (endpoint === undefined) leftOut.push(member.name);
    else endpoints.add(endpoint);
  }
  leftOut.sort();

  // 4. Tell the user how to reach the rest. `--cluster` cannot help if members share their URLs.
  const hasSharedUrls = uncoveredMembers.some(
    (member) => locate(member, members, givenResults).kind === "shared",
  );
  const advice =
    wholeCluster || hasSharedUrls
      ? "The advertised client URLs lack TLS or lead to another member: add the right URLs to --endpoints."
      : "Add --cluster to ask all members.";
  const notes =
    leftOut.length === 0 ? [] : [`The clients of ${leftOut.join(", ")} are left out. ${advice}`];
  return { endpoints: [...endpoints], leftOut, notes };
}

/**
 * Returns the endpoint at which a member has responded. Failing that, it returns a URL of the
 * member at which no server has responded, because the member may come back there.
 */
function maybeEndpointOf(
  member: Advertised,
  allMembers: readonly Advertised[],
  results: readonly MemberListResult[],
): string | undefined {
  // `silent` means that the member has not responded at its own URLs. In the two remaining cases,
  // its URLs are shared with other members or lead to them (`readers/cluster/probe/discovery.ts`).
  const location = locate(member, allMembers, results);
  if (location.kind === "answers") return location.contact.url;
  if (location.kind === "silent") return location.tried.find((result) => "problem" in result)?.url;
  return undefined;
}

function listMembersAtEach(
  endpoints: readonly string[],
  options: ClientOptions,
): Promise<MemberListResult[]> {
  return Promise.all(endpoints.map((endpoint) => listMembersAt(endpoint, options)));
}

async function listMembersAt(endpoint: string, options: ClientOptions): Promise<MemberListResult> {
  const client = singleClient(endpoint, options);
  try {
    // The call is not linearizable, so it needs no quorum.
    const { header, members } = await client.memberList(false);
    return { url: endpoint, memberId: header?.memberId.toString(16), members };
  } catch (error) {
    return { url: endpoint, memberId: undefined, problem: reasonOf(error) };
  } finally {
    client.close();
  }
}
