/**
 * When autopilot cannot safely start, add or remove a member, it returns a wait. This file has the
 * waits that several decisions in this directory share, and their common checks of other members'
 * responses.
 */
import { groupsOf } from "../../base/majority.ts";
import { ownSide, peerSide } from "../history/sides.ts";
import { waitForPerson, waitFor, type Wait } from "../journal.ts";
import { offer, setAsideChoice, type Offerer, type Proposal } from "../orders/choices.ts";
import { namesOf, runningOf, type SurveyResponse, type MemberAddress } from "../survey.ts";
import type { WantedList } from "../wanted-list.ts";

/** This member's own address and process. */
export interface Self extends MemberAddress {
  /** See `Report.process`. */
  readonly process: bigint;
}

/**
 * The advice for clusters whose members another tool adds. Such a tool gives each member the list
 * of its own first start, so the lists never become equal.
 */
export const OTHER_TOOL_ADVICE =
  "If another tool adds the members, as kubeadm does, run all members with --autopilot=space,repair";

/**
 * Whether the response comes from a member whose autopilot manages the membership (the part
 * `members`).
 */
export function managesMembers({ report }: SurveyResponse): boolean {
  return report?.parts.includes("members") === true;
}

/** Whether a member with autopilot has answered that it knows a leader. */
export const hasLeader = (response: SurveyResponse): boolean =>
  (runningOf(response)?.leader ?? 0n) !== 0n;

/** Returns a wait if a member runs, but cannot be asked because of a certificate. */
export function tlsWait(responses: readonly SurveyResponse[]): Wait | undefined {
  const failed = responses.filter(({ tlsFailure }) => tlsFailure !== undefined);
  if (failed.length === 0) return undefined;
  // Go's wording of an expiry has the current time, which would be a new reason in each round.
  const cause = failed[0]!.tlsFailure!.replace(/current time \S+/, "the current time");
  const situation = `the connections to ${namesOf(failed)} fail because of a peer certificate (${cause}). No data is lost`;
  const advice =
    "Check the clocks. With --cluster-dir, all machines need a current copy of the cluster directory of one `walnut init`. " +
    "Without it, renew or correct the files of --peer-cert-file, --peer-key-file and --peer-trusted-ca-file on both sides";
  return { ...waitForPerson("peer-tls", `${situation}. ${advice}`), situation };
}

/**
 * Returns the wait for members that do not respond.
 *
 * @param rest The text that follows their names in the reason.
 */
export function noAnswerWait(silent: readonly SurveyResponse[], rest: string): Wait {
  const names = namesOf(silent);
  return {
    ...waitFor("no-answer", `no response from ${names}${rest}`),
    unreached: { names, rest },
  };
}

/** Returns a wait if the URL of this member leads to another process. */
export function duplicateWait(self: Self, responses: readonly SurveyResponse[]): Wait | undefined {
  const own = responses.find(({ name }) => name === self.name);
  if (own === undefined) return undefined;
  const hasResponded = own.report !== undefined || own.cluster !== undefined;
  if (!hasResponded || own.report?.process === self.process) return undefined;
  return waitForPerson(
    "duplicate",
    `another process responds at ${own.peerUrls.join(",")}, the URL of ${self.name}. Stop one of the two, or give this one its own name and URL`,
  );
}

/** Returns a wait if one of these members manages the membership with another list of members. */
export function listsWait(
  list: WantedList,
  responses: readonly SurveyResponse[],
): Wait | undefined {
  const other = responses.find(
    (response) => managesMembers(response) && response.report!.list !== list.text,
  );
  if (other === undefined) return undefined;
  return waitForPerson(
    "lists-differ",
    `the lists of members differ: this member has ${list.text}, and ${namesOf([other])} has ${other.report!.list}. ` +
      `No member is added or removed until they are the same. ${OTHER_TOOL_ADVICE}`,
  );
}

/**
 * Returns the wait for a lost quorum, without choices.
 *
 * @param lost The members that are known to have no data.
 */
export function quorumWait(lost: readonly MemberAddress[]): Wait {
  const lostNames = namesOf(lost.toSorted((a, b) => (a.name < b.name ? -1 : 1)));
  const noData = lost.length === 0 ? "" : `, and there is no data at ${lostNames}`;
  return waitForPerson(
    "no-quorum",
    `this member finds no leader${noData}. ` +
      "Nothing is lost if a majority runs again on its own disks. If a majority is gone for good, `walnut doctor --endpoints` with the " +
      "client URLs prints the command that continues from the best survivor",
  );
}

/**
 * Returns the wait for listed members that belong to different clusters.
 *
 * @param responses The members to name. Those without a `cluster` stand for this member's cluster.
 */
export function twoClustersWait(responses: readonly SurveyResponse[]): Wait {
  const groups = groupsOf(responses, ({ cluster }) => cluster?.clusterId).map(namesOf);
  return waitForPerson(
    "two-clusters",
    `the listed members belong to different clusters (one at ${groups.join("; another at ")}). If the list is right, stop the members of the wrong cluster and move their data away, which gives up their writes`,
  );
}

/**
 * Returns the wait of a member whose data is not part of the history that the member `other`
 * serves. Its only choice is to give up its data and join.
 */
export function otherSideWait(
  facts: Offerer & { readonly members?: readonly MemberAddress[] },
  cause: "forked" | "replaced",
  other: SurveyResponse,
): Wait {
  const name = namesOf([other]);
  const finding =
    cause === "forked"
      ? `this member has entries that ${name} lacks, because one of them was forced to go on alone`
      : `${name} runs another cluster that has replaced this one, as after a restore or a \`continue\` there`;
  const brief = {
    finding: `${finding}. This member does not serve, and keeps its files`,
    sides: [ownSide(facts.own, facts.members), peerSide(other)],
    advice:
      "To keep this member's data, stop the members of the other side, run `walnut autopilot set-aside` on their data directories, and start them again",
  };
  return offer(facts, cause, brief, [joinChoice(name)]);
}

/** Returns the choice to give up this member's data, and to join the running member with this name. */
export const joinChoice = (name: string): Proposal =>
  setAsideChoice({ condition: `If ${name} has the data to keep`, member: "joins", others: name });
