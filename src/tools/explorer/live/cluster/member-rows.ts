/**
 * Makes the rows of the members from what their URLs have answered. A URL belongs to the member
 * whose ID it answers with. No I/O.
 */
import { type Histogram, versionText } from "../../../doctor/cluster/facts.ts";
import { escapeLine } from "../../../../base/display/control-characters.ts";
import type { Member } from "../../../../base/proto/generated/etcdserverpb/cluster.ts";
import {
  advertisedOf,
  type Contact,
  locate,
  urlsOfMissing,
} from "../../../doctor/cluster/gather/discovery.ts";
import type { Sample } from "../../../doctor/cluster/gather/sample.ts";
import { percentile99Ms } from "../../../doctor/cluster/checks/disks.ts";
import { isSameUrl } from "../access.ts";
import type { MemberStateView, MemberView } from "../views.ts";

/** The members of a cluster, as one of them lists them. */
export interface MemberList {
  readonly clusterId: string;
  readonly members: readonly Member[];
}

/** What is known of one URL. */
export interface Seen {
  readonly url: string;
  readonly isAnonymous: boolean;
  /** The outcome of the last question; `asked` before the first has one. */
  readonly state: "asked" | "answers" | { readonly problem: string };
  /** The last answer, however old. */
  readonly sample: Sample | undefined;
  readonly answeredAt: number | null;
  /**
   * The highest commit index of any member before `sample` was asked for, so that writes in between
   * do not look like lag.
   */
  readonly committedBefore: number;
  readonly list: MemberList | undefined;
  readonly quotaBytes: number | undefined;
  readonly walnutVersion?: string | null | undefined;
  /** The syncs of the log since its start, the newest last. */
  readonly syncs: readonly Histogram[];
}

/** A URL that answers now. */
export type Answering = Seen & { readonly sample: Sample };

/** Whether the last question had an answer. */
const answers = (seen: Seen): seen is Answering => seen.state === "answers";

const isAnswerOf = (member: Member, seen: Seen): boolean =>
  answers(seen) && seen.sample.id === member.ID.toString(16);

const contactOf = (seen: Seen): Seen & Contact => ({
  ...seen,
  memberId: answers(seen) ? seen.sample.id : undefined,
});

/**
 * The list of the member that has applied the most. Only a named endpoint decides which cluster is
 * meant.
 */
export function newestList(
  named: readonly string[],
  all: readonly Seen[],
  before: MemberList | undefined,
): MemberList | undefined {
  const listing = all.filter(answers).filter(({ list }) => list !== undefined);
  const clusterId = (listing.find(({ url }) => named.includes(url))?.list ?? before)?.clusterId;
  const own = listing.filter(({ list }) => list!.clusterId === clusterId);
  return own.toSorted((a, b) => b.sample.appliedIndex - a.sample.appliedIndex)[0]?.list ?? before;
}

/** The named endpoints, and the client URLs of the members that do not answer at one of them. */
export function urlsToAsk(
  named: readonly string[],
  all: readonly Seen[],
  list: MemberList | undefined,
): string[] {
  const atNamed = all.filter(({ url }) => named.includes(url));
  const urls = [
    ...named,
    ...urlsOfMissing((list?.members ?? []).map(advertisedOf), atNamed.map(contactOf)),
  ];
  return urls.filter((url, i) => urls.findIndex((each) => isSameUrl(each, url)) === i);
}

/**
 * For each member that answers, a URL at which it does; one that gets the token if there is such a
 * one.
 */
export function answeringMembers(all: readonly Seen[], list: MemberList | undefined): Answering[] {
  const answering = all
    .filter(answers)
    .toSorted((a, b) => Number(a.isAnonymous) - Number(b.isAnonymous));
  if (list === undefined) return answering;
  return list.members.flatMap((member) => answering.find((seen) => isAnswerOf(member, seen)) ?? []);
}

/** By name. Without a list, there is a row for each URL. */
export function memberRows(all: readonly Seen[], list: MemberList | undefined): MemberView[] {
  if (list === undefined) {
    return all.map((seen) => rowOf(seen.sample?.id ?? seen.url, seen.url, seen));
  }
  const listed = list.members.map(advertisedOf);
  // Those come first through which the members are read.
  const contacts = [...new Set([...answeringMembers(all, list), ...all])].map(contactOf);
  const rows = listed.map((member, at) => {
    const { id, clientUrls } = member;
    const rowAt = (seen?: Seen): MemberView => rowOf(id, list.members[at]!.name || id, seen);
    const place = locate(member, listed, contacts);
    if (place.kind === "answers") return rowAt(place.contact);
    const former = all.find(({ sample }) => sample?.id === id);
    if (former !== undefined) return rowAt(former);
    if (clientUrls.length === 0) return down(rowAt(), "added, but not started yet");
    if (place.kind === "shared") {
      return unasked(rowAt(), `several members advertise ${clientUrls.join(", ")}`);
    }
    const seen = place.tried.find(({ url }) => clientUrls.some((own) => isSameUrl(own, url)));
    if (seen === undefined || !answers(seen)) return rowAt(seen);
    const problem = `${seen.url}: another member answers, ${seen.sample.id}`;
    const row =
      place.kind === "displaced" ? unasked(rowAt(seen), problem) : down(rowAt(seen), problem);
    return { ...row, answeredAt: null };
  });
  return rows.sort((a, b) => a.name.localeCompare(b.name, "en", { numeric: true }));
}

function down(row: MemberView, problem: string): MemberView {
  return { ...row, role: "down", problem: escapeLine(problem), state: null };
}

function unasked(row: MemberView, problem: string): MemberView {
  return { ...down(row, problem), role: "not asked" };
}

function rowOf(id: string, name: string, seen: Seen | undefined): MemberView {
  const row: MemberView = {
    id,
    name: escapeLine(name),
    url: escapeLine(seen?.url ?? ""),
    role: "unknown",
    problem: null,
    answeredAt: seen?.answeredAt ?? null,
    isAnonymous: seen?.isAnonymous ?? false,
    state: null,
  };
  if (seen === undefined) return row;
  if (answers(seen)) return { ...row, role: roleOf(seen.sample), state: stateOf(seen) };
  return typeof seen.state === "string" ? row : down(row, seen.state.problem);
}

function roleOf({ hasLeader, isLeader, isLearner }: Sample): MemberView["role"] {
  if (!hasLeader) return "no leader";
  if (isLeader) return "leader";
  return isLearner ? "learner" : "follower";
}

function stateOf({
  sample,
  committedBefore,
  quotaBytes,
  walnutVersion = null,
  syncs,
}: Answering): MemberStateView {
  const quota = sample.quotaBytes ?? quotaBytes;
  const own = sample.alarms
    ?.filter(({ member }) => member === null || member === sample.id)
    .map(({ type }) => type);
  return {
    version: escapeLine(versionText({ ...sample, walnutVersion })),
    lagEntries: Math.max(0, committedBefore - sample.appliedIndex),
    dbBytes: sample.dbBytes,
    dbBytesInUse: sample.dbBytesInUse,
    quotaBytes: quota === undefined ? null : Math.max(0, quota),
    sync: syncOf(syncs),
    alarms: own === undefined ? null : [...own, ...(sample.isStalled ? ["disk stalled"] : [])],
  };
}

function syncOf(syncs: readonly Histogram[]): MemberStateView["sync"] {
  const [oldest, newest] = [syncs[0], syncs.at(-1)];
  if (oldest === undefined || newest === undefined || newest.count === 0) return null;
  const isRecent = newest.count > oldest.count;
  const buckets = newest.buckets.map(({ upToMs, count }, i) => ({
    upToMs,
    count: count - (oldest.buckets[i]?.count ?? 0),
  }));
  const ms = percentile99Ms(isRecent ? { count: newest.count - oldest.count, buckets } : newest);
  const isAbove = ms === Infinity;
  return { ms: isAbove ? buckets.at(-1)!.upToMs : ms, isAbove, isRecent };
}
