/**
 * Answers the questions that all checks of `walnut doctor --endpoints` ask about a cluster's facts
 * (`readers/cluster/facts.ts`): who responds, who leads, who is down. It also builds the commands
 * and steps that several findings (`finding.ts`) need.
 *
 * A member that does not respond is called "silent". Silence alone proves little, because only this
 * machine may be unable to reach the member. So the view also asks what the other members, and the
 * member's autopilot (`checks/autopilot.ts`), have reported about it. A member is "unasked" if no
 * URL is known to lead to it. It counts as silent, too.
 */
import { MEMBER_CERTIFICATE_MS } from "../../../base/certificates.ts";
import { majorityOf } from "../../../base/majority.ts";
import type { PortSecurity } from "../../../server/reports/security-page.ts";
import {
  commandLine,
  type CommandOptions,
  type Connection,
} from "../../../readers/cluster/command-lines.ts";
import {
  type Alarm,
  type CertificateFacts,
  isKnown,
  isUnasked,
  type MemberFacts,
  type MemberState,
  type AutopilotFacts,
  type Unknown,
} from "../../../readers/cluster/facts.ts";
import type { ClusterFacts } from "./cluster-facts.ts";
import { type Step, step } from "./finding.ts";

/** A member's clock counts as wrong if it differs from this machine's clock by more than this. */
const CLOCK_OFFSET_MS_MAX = 60_000;

/** A member that has responded, so that its state is known. */
export interface RespondingMember extends MemberFacts {
  readonly state: MemberState;
}

export class ClusterView {
  readonly facts: ClusterFacts;
  /** The members that have responded. */
  readonly responding: readonly RespondingMember[];
  /** The members that have not responded, including the members that were not asked. */
  readonly silent: readonly MemberFacts[];
  readonly voters: readonly MemberFacts[];
  readonly #connection: Connection;

  constructor(facts: ClusterFacts, connection: Connection) {
    this.facts = facts;
    this.responding = facts.members.filter((member): member is RespondingMember =>
      isKnown(member.state),
    );
    this.silent = facts.members.filter(({ state }) => !isKnown(state));
    this.voters = facts.members.filter(({ isLearner }) => !isLearner);
    this.#connection = connection;
  }

  // The members that respond.

  get respondingVoters(): RespondingMember[] {
    return this.responding.filter(({ isLearner }) => !isLearner);
  }

  /** The responding members that are not known to be Walnut. */
  get etcdMembers(): RespondingMember[] {
    return this.responding.filter(({ state }) => state.walnutVersion === null);
  }

  /** Whether a member is known to run etcd, which does not start with a flag of Walnut's own. */
  runsEtcd({ state }: RespondingMember): boolean {
    return state.walnutVersion === null && state.host === null && state.pagesProblem === null;
  }

  get hasLearner(): boolean {
    return this.voters.length < this.facts.members.length;
  }

  /** The member that claims to lead. If several do, one of `representatives` is preferred. */
  get leader(): RespondingMember | undefined {
    return (
      this.representatives.find(({ state }) => state.isLeader) ??
      this.responding.find(({ state }) => state.isLeader)
    );
  }

  /** The number of voters that make a quorum. It may be too low if the member list is unknown. */
  get majority(): number {
    return majorityOf(this.voters.length);
  }

  /** The members that have served a linearizable read. Each of them proves that there is a quorum. */
  get serving(): RespondingMember[] {
    return this.responding.filter(({ state: { read } }) => isKnown(read) && read.failure === null);
  }

  /**
   * The members whose reports stand for the cluster. These are the members that serve, have a
   * leader and can write to their disks. If there are none, all responding members count.
   */
  get representatives(): readonly RespondingMember[] {
    const working = this.serving.filter(({ state }) => state.hasLeader && !state.isStalled);
    return working.length > 0 ? working : this.responding;
  }

  /**
   * Whether the member has no leader while other members serve. What such a member reports about
   * the cluster is out of date.
   */
  isCutOff(member: RespondingMember): boolean {
    return !member.state.hasLeader && !this.representatives.includes(member);
  }

  /**
   * The alarms that the members report, with repetitions. Members that are cut off are ignored,
   * because they may still have an alarm that was cleared.
   */
  get alarms(): Alarm[] {
    return this.responding
      .filter((member) => !this.isCutOff(member))
      .flatMap(({ state: { alarms } }) => (isKnown(alarms) ? alarms : []));
  }

  hasAlarm(type: string): boolean {
    return this.alarms.some((alarm) => alarm.type === type);
  }

  // The silent members.

  /** Whether a responding member has a connection to this member, which proves that it runs. */
  isConnected({ id }: MemberFacts): boolean {
    return this.responding.some(({ state }) => state.connectedPeers.includes(id));
  }

  /**
   * Whether the member was not asked, and nothing suggests that it is down. It would count as down
   * if the metrics of other members were read, and showed no connection to it.
   */
  isUnchecked(member: MemberFacts): boolean {
    // `pagesProblem` is null for a member whose metrics, which list its connections, were read.
    const hasWitness = this.responding.some(({ state }) => state.pagesProblem === null);
    return isUnasked(member) && (this.isConnected(member) || !hasWitness);
  }

  /** The silent voters that may still be part of a quorum. */
  get doubtfulVoters(): MemberFacts[] {
    return this.silent.filter(
      (member) => !member.isLearner && (this.isConnected(member) || this.isUnchecked(member)),
    );
  }

  /**
   * Whether the member's process runs with autopilot, but does not serve. A process with old data
   * waits under its former member ID, so it is recognized by its URL, too.
   */
  isWaiting(member: MemberFacts): boolean {
    const waiting = this.facts.autopilot.filter(({ isServing }) => !isServing);
    const urls = isUnasked(member) ? [] : member.clientUrls;
    return waiting.some(
      ({ memberId, endpoint }) => memberId === member.id || urls.includes(endpoint),
    );
  }

  /**
   * The names of the voters that have run before, and of which no process can be seen now. Without
   * a member list, the result has the endpoints at which no process responds. A name is left out if
   * a member of a former cluster still runs under it (`StrayEndpoint.leftOverName`).
   */
  get absentNames(): string[] {
    const { listProblem, strayEndpoints, autopilot } = this.facts;
    if (listProblem !== null) {
      return strayEndpoints
        .filter(({ answer }) => !isKnown(answer))
        .map(({ endpoint }) => endpoint)
        .filter((url) => !autopilot.some(({ endpoint }) => endpoint === url));
    }
    return this.silent
      .filter((member) => !member.isLearner && !this.isWaiting(member) && !this.isConnected(member))
      .map(({ name }) => name)
      .filter((name) => name !== "")
      .filter((name) => !strayEndpoints.some(({ leftOverName }) => leftOverName === name));
  }

  // Authentication, certificates and clocks.

  /** This is false if a member has shown that authentication is disabled. */
  get mayHaveAuth(): boolean {
    return !this.responding.some(
      ({ state }) => state.servesAnybody || state.security?.isAuthEnabled === false,
    );
  }

  /**
   * Whether the cluster uses a cluster directory, which `walnut init` writes with the members'
   * addresses and private keys. The facts call such a directory `folder`. The result is undefined
   * if the user has none, and no member has sent its security page, which only root gets.
   */
  get hasClusterDir(): boolean | undefined {
    if (this.facts.folder !== undefined) return true;
    const pages = this.responding.flatMap(({ state }) => state.security ?? []);
    return pages.length === 0 ? undefined : pages.some(({ folder }) => folder !== undefined);
  }

  /**
   * Words that say whose clock is far off, such as `m2`, or `this machine` if its clock differs
   * from those of all members. It is null if the clocks agree, and undefined if no member has
   * reported its time.
   */
  get wrongClock(): string | null | undefined {
    const lateMembers = this.silent.filter((member) => this.hasLateClock(member));
    if (lateMembers.length > 0) return namesOf(lateMembers);

    const reporting = this.responding.filter((member) => clockAheadMs(member) !== undefined);
    if (reporting.length === 0) return undefined;

    const differing = reporting.filter(
      (member) => Math.abs(clockAheadMs(member)!) > CLOCK_OFFSET_MS_MAX,
    );
    if (differing.length === 0) return null;
    if (reporting.length === 1) return `this machine or ${namesOf(differing)}`;
    return differing.length === reporting.length ? "this machine" : namesOf(differing);
  }

  /**
   * Whether the certificate of a member with which TLS fails shows that its clock is behind.
   *
   * A member that issues its own certificate takes its `notBefore` from the authority, and computes
   * its `notAfter` from its own clock. So the clock is behind if the certificate has expired
   * already. It is also behind if the certificate has exactly the standard lifetime, which happens
   * only while the member's clock is before the start of the authority.
   */
  hasLateClock(member: MemberFacts): boolean {
    const validity = this.#certificateOfFailedTls(member)?.validity;
    if (validity === undefined || !isKnown(validity)) return false;

    const isIssuedByMember =
      this.etcdMembers.length === 0 &&
      this.#clientAuthorities.some(({ notBefore }) => notBefore === validity.notBefore);
    if (!isIssuedByMember) return false;

    const lifetimeMs = Date.parse(validity.notAfter) - Date.parse(validity.notBefore);
    return lifetimeMs === MEMBER_CERTIFICATE_MS || validity.notAfter < this.facts.time;
  }

  /**
   * Returns the issuer of the certificate of a member with which TLS fails, if the responding
   * members sign their certificates with a different authority.
   */
  maybeOtherAuthority(member: MemberFacts): string | undefined {
    const issuer = this.#certificateOfFailedTls(member)?.issuer;
    const signers = this.#clientAuthorities.filter(({ isSigner }) => isSigner);
    const isForeign = signers.length > 0 && !signers.some(({ subject }) => subject === issuer);
    return isForeign ? issuer : undefined;
  }

  /** Returns the certificate that a silent member has sent, if TLS is the reason for its silence. */
  #certificateOfFailedTls({ clientUrls, state }: MemberFacts): CertificateFacts | undefined {
    if (isKnown(state) || state.connection !== "tls") return undefined;
    return this.facts.certificates.find(({ place }) => clientUrls.includes(place));
  }

  get #clientAuthorities(): PortSecurity["authorities"] {
    return this.responding.flatMap(({ state }) => state.security?.client.authorities ?? []);
  }

  // Autopilot.

  autopilotOf({ id }: MemberFacts): AutopilotFacts | undefined {
    return this.facts.autopilot.find(({ memberId }) => memberId === id);
  }

  /**
   * The names of the members that autopilot should maintain, but cannot reach, as one text. The
   * names need not be in the cluster's member list.
   */
  get unreachedNames(): string | undefined {
    const waits = this.facts.autopilot.flatMap((autopilot) => autopilot.waits);
    return waits.find(({ unreached }) => unreached)?.unreached?.names;
  }

  /** Whether a member runs this part of autopilot. */
  hasAutopilot(member: MemberFacts, part: "space" | "members" | "repair"): boolean {
    return this.autopilotOf(member)?.parts.includes(part) === true;
  }

  /**
   * Whether autopilot adds and promotes members. One voter that runs autopilot's part `members` is
   * enough, because such a voter asks for the leadership.
   */
  get managesMembers(): boolean {
    return this.respondingVoters.some((member) => this.hasAutopilot(member, "members"));
  }

  /**
   * Whether a person must choose between two histories of the cluster. That choice also decides
   * which side gets the backup. Autopilot waits with the code `forked` if a member's history
   * conflicts with that of another member or of the backup, and with `replaced` if a restore or a
   * forced start has replaced the member's cluster.
   */
  get hasHistoryChoice(): boolean {
    const waits = this.facts.autopilot.flatMap((autopilot) => autopilot.waits);
    return waits.some(
      ({ name, needsPerson }) => needsPerson && (name === "forked" || name === "replaced"),
    );
  }

  // What a check could not see.

  /**
   * Returns the gaps of a check that needs a fact from each member. A gap says what could not be
   * checked and why, such as `m2: no response`. There is one gap for each reason, and one more if
   * the member list is unknown.
   *
   * @param factOf selects the fact. Without it, only the silent members are missing.
   * @param members the members from which the check needs the fact
   */
  gaps(factOf?: (state: MemberState) => object | Unknown, members = this.facts.members): string[] {
    const membersByReason = new Map<string, MemberFacts[]>();
    for (const member of members) {
      const reason = whyFactIsMissing(member, factOf);
      if (reason !== undefined) membersByReason.getOrInsert(reason, []).push(member);
    }

    const gaps = [...membersByReason].map(([reason, group]) => `${namesOf(group)}: ${reason}`);
    if (this.facts.listProblem !== null) {
      gaps.push("members that are not in --endpoints: no member list");
    }
    return gaps;
  }

  /** The gaps of a check that needs only the running members. An unasked member may be running. */
  get unaskedGaps(): string[] {
    const unasked = this.silent.filter(isUnasked);
    return unasked.length === 0 ? [] : this.gaps(undefined, unasked);
  }

  // Commands and steps.

  /** Returns a `walnut` command that connects to these members, with the user's connection flags. */
  command(
    words: readonly string[],
    members: readonly RespondingMember[],
    options?: CommandOptions,
  ): string {
    const endpoints = members.map(({ state }) => state.endpoint);
    return commandLine(this.#connection, words, endpoints, options);
  }

  /** Returns a `walnut` command that connects to these URLs, which need not belong to members. */
  commandAt(words: readonly string[], endpoints: readonly string[]): string {
    return commandLine(this.#connection, words, endpoints);
  }

  /**
   * Returns the voters to which a request for the whole cluster is sent, preferably working voters.
   *
   * @param except the members that the finding's steps remove or stop
   */
  contacts(except: readonly MemberFacts[] = []): RespondingMember[] {
    const candidates = this.respondingVoters.filter((member) => !except.includes(member));
    const preferred = candidates.filter((member) => this.representatives.includes(member));
    return preferred.length > 0 ? preferred : candidates;
  }

  /** Returns a step whose command runs `walnut doctor` again, as the user has run it. */
  checkAgain(title: string): Step {
    const { endpoints, skipped } = this.facts;
    const flags = skipped.length === 0 ? {} : { skip: skipped.join(",") };
    return step(title, commandLine(this.#connection, ["doctor"], endpoints, { flags }));
  }

  /**
   * Returns the step that starts members which are down.
   *
   * @param remark words that follow the names directly, with their own space or comma
   */
  startStep(names: readonly string[] = this.absentNames, remark = ""): Step {
    const members = names.join(" and ") || "the members that are down";
    return this.checkAgain(
      `Start ${members}${remark}. If a start fails, see its log and \`walnut doctor DIR\`. Then check again`,
    );
  }

  /**
   * Returns the step that adds a removed member again. It is added as a learner, because a voter
   * that then fails to start could cost the quorum.
   */
  addAgainStep(member: MemberFacts, contacts: readonly RespondingMember[]): Step {
    const flags = { learner: "", "peer-urls": member.peerUrls.join(",") };
    return step(
      `Add ${nameOf(member)} again, as a learner; on another machine, change the peer URL. Start it with an empty data directory and the settings that this prints`,
      this.command(["member", "add", nameOf(member)], contacts, { flags }),
    );
  }
}

/** Returns how far the member's clock is ahead of this machine's, if it has reported its time. */
function clockAheadMs({ state: { events } }: RespondingMember): number | undefined {
  return events !== null && isKnown(events) ? events.aheadMs : undefined;
}

function whyFactIsMissing(
  { state }: MemberFacts,
  factOf: ((state: MemberState) => object | Unknown) | undefined,
): string | undefined {
  if (!isKnown(state)) return state.isUnasked === true ? state.unknown : "no response";
  const fact = factOf?.(state) ?? {};
  return isKnown(fact) ? undefined : (fact as Unknown).unknown;
}

/** Returns the name of a member. Without a name, it returns its endpoint, or else its ID. */
export function nameOf({ name, id, state }: MemberFacts): string {
  if (name !== "") return name;
  return isKnown(state) ? state.endpoint : id;
}

/** Returns the member name of a process that runs autopilot, or else its endpoint. */
export function autopilotName({ name, endpoint }: AutopilotFacts): string {
  return name ?? endpoint;
}

/** Lists the names of members for a sentence, for example as `m1, m2 and m3`. */
export function namesOf(members: readonly MemberFacts[]): string {
  const names = members.map(nameOf);
  return names.length < 2 ? names.join("") : `${names.slice(0, -1).join(", ")} and ${names.at(-1)}`;
}

/** Returns the IDs of members, for the field `members` of a finding. */
export function idsOf(members: readonly MemberFacts[]): string[] {
  return members.map(({ id }) => id);
}
