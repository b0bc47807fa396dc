/**
 * Makes the rows of the table of members on the web page of `walnut open`, from the results of
 * polling the members' client URLs. This file does no I/O.
 *
 * An advertised URL need not lead to its member from this machine. A member that cannot be reached
 * for that reason may well be up, so it is shown as `not asked`, and not as `down`.
 */
import { escapeLine } from "../../../../base/display/control-characters.ts";
import { percentile99Ms } from "../../../doctor/cluster/checks/disks.ts";
import { type Histogram, versionText } from "../../../../readers/cluster/facts.ts";
import {
  type Advertised,
  advertisedOf,
  locate,
  type Whereabouts,
} from "../../../../readers/cluster/probe/discovery.ts";
import type { Sample } from "../../../../readers/cluster/probe/sample.ts";
import { isSameUrl } from "../access.ts";
import type { MemberStateView, MemberView } from "../views.ts";
import {
  contactOf,
  endpointsOfMembers,
  type EndpointState,
  isResponding,
  type MemberList,
  type RespondingEndpoint,
} from "./endpoint-state.ts";

/** Returns the rows, sorted by the members' names. Without a member list, each URL gets a row. */
export function memberRows(
  endpoints: readonly EndpointState[],
  memberList: MemberList | undefined,
): MemberView[] {
  if (memberList === undefined) {
    return endpoints.map((endpoint) =>
      rowOfEndpoint(endpoint.sample?.id ?? endpoint.url, endpoint.url, endpoint),
    );
  }

  // A member may respond at several URLs. `locate` takes the first, so the URLs through which the
  // members are read come first.
  const orderedEndpoints = new Set([...endpointsOfMembers(endpoints, memberList), ...endpoints]);
  const contacts = [...orderedEndpoints].map(contactOf);

  const members = memberList.members.map(advertisedOf);
  const rows = members.map((member, i) => {
    // A member has no name until it has started.
    const { name } = memberList.members[i]!;
    const whereabouts = locate(member, members, contacts);
    return rowOfMember(member, name === "" ? member.id : name, whereabouts, endpoints);
  });
  return rows.sort((a, b) => a.name.localeCompare(b.name, "en", { numeric: true }));
}

/**
 * Returns the row of a listed member. The first case that applies decides.
 *
 * @param whereabouts where the member was found (`readers/cluster/probe/discovery.ts`). Its field
 *   `tried` has the polled URLs that only this member advertises.
 */
function rowOfMember(
  { id, clientUrls }: Advertised,
  name: string,
  whereabouts: Whereabouts<EndpointState>,
  endpoints: readonly EndpointState[],
): MemberView {
  const rowAt = (endpoint?: EndpointState): MemberView => rowOfEndpoint(id, name, endpoint);

  // 1. The member responds.
  if (whereabouts.kind === "answers") return rowAt(whereabouts.contact);

  // 2. The member has responded at some URL before. That URL's problem is then the member's
  //    problem.
  const formerEndpoint = endpoints.find(({ sample }) => sample?.id === id);
  if (formerEndpoint !== undefined) return rowAt(formerEndpoint);

  // 3. It has no URL of its own.
  if (clientUrls.length === 0) return withProblem(rowAt(), "down", "added, but not started yet");
  if (whereabouts.kind === "shared") {
    return withProblem(rowAt(), "not asked", `several members advertise ${clientUrls.join(", ")}`);
  }

  // 4. Nothing responds at its URL, or the first poll has not ended.
  const ownEndpoint = whereabouts.tried.find(({ url }) =>
    clientUrls.some((clientUrl) => isSameUrl(clientUrl, url)),
  );
  if (ownEndpoint === undefined || !isResponding(ownEndpoint)) return rowAt(ownEndpoint);

  // 5. Another member responds at its URL. If members of this cluster respond at all its URLs
  //    (`displaced`), that says nothing about this member.
  const role = whereabouts.kind === "displaced" ? "not asked" : "down";
  const problem = `${ownEndpoint.url}: another member responds, ${ownEndpoint.sample.id}`;
  return { ...withProblem(rowAt(ownEndpoint), role, problem), answeredAt: null };
}

/** Returns a member's row with the result of the last poll of a URL, if there is such a URL. */
function rowOfEndpoint(id: string, name: string, endpoint: EndpointState | undefined): MemberView {
  const row: MemberView = {
    id,
    name: escapeLine(name),
    url: escapeLine(endpoint?.url ?? ""),
    role: "unknown",
    problem: null,
    answeredAt: endpoint?.respondedAt ?? null,
    isAnonymous: endpoint?.isAnonymous ?? false,
    state: null,
  };
  if (endpoint === undefined) return row;
  if (isResponding(endpoint)) {
    return { ...row, role: roleOf(endpoint.sample), state: memberStateView(endpoint) };
  }
  const { lastPoll } = endpoint;
  if (lastPoll.kind === "rejected") return withProblem(row, "unknown", lastPoll.problem);
  return lastPoll.kind === "failed" ? withProblem(row, "down", lastPoll.problem) : row;
}

function withProblem(row: MemberView, role: MemberView["role"], problem: string): MemberView {
  return { ...row, role, problem: escapeLine(problem), state: null };
}

function roleOf({ hasLeader, isLeader, isLearner }: Sample): MemberView["role"] {
  if (!hasLeader) return "no leader";
  if (isLeader) return "leader";
  return isLearner ? "learner" : "follower";
}

function memberStateView(endpoint: RespondingEndpoint): MemberStateView {
  const { sample, clusterCommitIndex, walnutVersion = null, syncHistograms } = endpoint;
  // The quota comes from the metrics if the status lacks it. A negative value disables the quota.
  const quotaBytes = sample.quotaBytes ?? endpoint.quotaBytes;
  return {
    version: escapeLine(versionText({ ...sample, walnutVersion })),
    lagEntries: Math.max(0, clusterCommitIndex - sample.appliedIndex),
    dbBytes: sample.dbBytes,
    dbBytesInUse: sample.dbBytesInUse,
    quotaBytes: quotaBytes === undefined ? null : Math.max(0, quotaBytes),
    sync: syncPercentile(syncHistograms),
    alarms: ownAlarms(sample),
  };
}

/** Returns the alarms that name this member or no member. A stalled disk counts as an alarm. */
function ownAlarms({ id, alarms, isStalled }: Sample): string[] | null {
  if (alarms === undefined) return null;
  const names: string[] = alarms
    .filter(({ member }) => member === null || member === id)
    .map(({ type }) => type);
  if (isStalled) names.push("disk stalled");
  return names;
}

/**
 * Returns the 99th percentile of the syncs between the oldest and the newest reading. If there was
 * no sync between them, it returns that of all syncs since the member's start.
 */
function syncPercentile(histograms: readonly Histogram[]): MemberStateView["sync"] {
  const oldest = histograms[0];
  const newest = histograms.at(-1);
  if (oldest === undefined || newest === undefined || newest.count === 0) return null;

  const isRecent = newest.count > oldest.count;
  const ms = percentile99Ms(isRecent ? subtractHistogram(newest, oldest) : newest);
  // Beyond the last bucket, only the limit of that bucket is known.
  if (ms === Infinity) return { ms: newest.buckets.at(-1)!.upToMs, isAbove: true, isRecent };
  return { ms, isAbove: false, isRecent };
}

function subtractHistogram(newer: Histogram, older: Histogram): Histogram {
  return {
    count: newer.count - older.count,
    buckets: newer.buckets.map(({ upToMs, count }, i) => ({
      upToMs,
      count: count - (older.buckets[i]?.count ?? 0),
    })),
  };
}
