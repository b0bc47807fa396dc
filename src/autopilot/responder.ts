/**
 * The server side of autopilot's peer protocol (`report.ts`): it responds to each `Question` from
 * another member with a `Report` of this member's state.
 *
 * The responder works from the moment that the peer port is open, long before the member runs,
 * because empty and waiting members must find each other. The steps of the start and the parts of
 * autopilot (`members`, `space` and `repair`) fill in its public fields as they learn more.
 */
import { CodedError } from "../base/errors.ts";
import type { Member } from "../server/member/member.ts";
import type { CountWrites } from "./history/write-counts.ts";
import type { Admissions } from "./members/admissions.ts";
import type { AutopilotContext } from "./part.ts";
import {
  decodeQuestion,
  encode,
  type BackupReport,
  type Question,
  type RepairReport,
  type Report,
  type Running,
  type SpaceReport,
  type ProcessState,
} from "./report.ts";
import { runningOf, type SurveyResponse } from "./survey.ts";

/** The state to report. That of a running member is read from the member for each question. */
type ResponderState =
  | Exclude<ProcessState, Running>
  | { readonly kind: "running"; readonly member: Member; readonly admissions: Admissions };

/** Builds the reports during one start of the member (`Run`). */
export class Responder {
  /** Provides `Running.space`. Set while the part `space` runs. */
  space: { report(): SpaceReport } | undefined;
  /** Handles the fields of a question that belong to the part `repair`. That part sets it. */
  repair:
    | ((question: Question, read?: () => Promise<Uint8Array>) => Promise<RepairReport | undefined>)
    | undefined;
  /** Provides what the member's files say. Set once the member has read them. */
  files: (() => Pick<Report, "history" | "listedUrls">) | undefined;
  /** Whose files this member had, if a person has set them aside (`Report.givenUp`). */
  givenUp: Report["givenUp"];
  /** What an empty member has found at its backup URL. */
  backupEnd: Pick<BackupReport, "end" | "at"> | undefined;
  /** Counts the writes for `Report.writes`. Set while the part `members` runs. */
  countWrites: CountWrites | undefined;
  readonly #context: AutopilotContext;
  #processNumber: bigint;
  /** When a running member last sent a question. */
  #askedByRunningMemberAt = Number.NEGATIVE_INFINITY;
  #state: ResponderState = { kind: "starting" };
  /** The highest `storedIndex` of each other member, by its ID. */
  readonly #storedIndexes = new Map<bigint, number>();

  constructor(context: AutopilotContext) {
    this.#context = context;
    this.#processNumber = this.randomId();
  }

  /** The random number that identifies this process; see `Report.process`. */
  get process(): bigint {
    return this.#processNumber;
  }

  /**
   * Whether a running member has recently sent a question, which shows that a cluster has this
   * member on its list.
   */
  get isExpected(): boolean {
    const { platform, timing } = this.#context;
    return platform.clock.now() - this.#askedByRunningMemberAt < 3 * timing.calmRoundMs;
  }

  /**
   * Draws a new process number. An empty member joins with that number as its member ID, so it
   * needs a new number once the cluster has removed that ID.
   */
  renumber(): void {
    this.#processNumber = this.randomId();
  }

  /**
   * Reports from now on that the member has no data.
   *
   * @param agreedClusterId The ID of the cluster that it is ready to bootstrap, or 0n.
   */
  onEmpty(agreedClusterId: bigint): void {
    this.#state = { kind: "empty", agreed: agreedClusterId };
  }

  /** Reports from now on that the member runs. */
  onRunning(member: Member, admissions: Admissions): void {
    this.#state = { kind: "running", member, admissions };
  }

  /**
   * Records up to which index each other member has committed entries on its disk (`storedIndex`).
   * That makes it possible to recognize a member that comes back on an old copy of its disk.
   */
  onResponses(responses: readonly SurveyResponse[], clusterId: bigint): void {
    const runningPeers = responses.flatMap((response) => runningOf(response) ?? []);
    for (const peer of runningPeers) {
      if (peer.clusterId !== clusterId) continue;
      const knownIndex = this.#storedIndexes.get(peer.memberId) ?? 0;
      this.#storedIndexes.set(peer.memberId, Math.max(peer.storedIndex, knownIndex));
    }
  }

  /**
   * Returns the encoded report for an encoded question.
   *
   * @param readAttachment Reads the bytes of `Question.piece`.
   * @throws AutopilotError `AUTOPILOT_MALFORMED`
   */
  async respond(text: string, readAttachment?: () => Promise<Uint8Array>): Promise<string> {
    const { options, settings, lists, orders } = this.#context;
    const question = decodeQuestion(text);
    if (question.isRunning === true) {
      this.#askedByRunningMemberAt = this.#context.platform.clock.now();
    }

    const state = this.#state;
    const standing =
      state.kind === "running"
        ? await this.#describeRunning(state.member, state.admissions, question)
        : state;
    const { parts, leaderPriority } = settings;
    const { writesAfter, forkTerm } = question;
    const { url = "", keyIds = [] } = this.#context.backup ?? {};
    return encode({
      process: this.#processNumber,
      name: options.name,
      parts,
      leaderPriority,
      list: lists.list.text,
      standing,
      givenUp: this.givenUp,
      ...this.files?.(),
      backup: state.kind === "empty" ? { url, keyIds, ...this.backupEnd } : undefined,
      writes:
        writesAfter === undefined
          ? undefined
          : this.countWrites && { count: await this.countWrites(writesAfter, forkTerm) },
      decision: orders.decision,
      repair: await this.repair?.(question, readAttachment),
    });
  }

  async #describeRunning(
    member: Member,
    admissions: Admissions,
    question: Question,
  ): Promise<Running> {
    admissions.onQuestion(question);
    const hasQuorum = question.confirm === true && (await hasQuorumNow(member));
    const { leader, term, appliedIndex, durableIndex } = member.observe();
    return {
      kind: "running",
      clusterId: member.clusterId,
      memberId: member.memberId,
      leader,
      term,
      storedIndex: Math.min(appliedIndex, durableIndex),
      members: member.steering.members(),
      clusterVersion: member.cluster.clusterVersion() ?? "",
      needsRoot: admissions.needsRoot,
      hasQuorum,
      space: this.space?.report(),
      asker: {
        isRemoved: member.steering.isRemoved(question.id),
        storedIndex: this.#storedIndexes.get(question.id) ?? 0,
        isPasswordWrong: admissions.isPasswordWrong(question),
      },
    };
  }

  /** Draws a random 64-bit ID that is never 0n, because 0n stands for "none". */
  randomId(): bigint {
    const bytes = this.#context.platform.random.bytes(8);
    const id = bytes.reduce((value, byte) => (value << 8n) | BigInt(byte), 0n);
    return id === 0n ? this.randomId() : id;
  }
}

/**
 * Whether a majority confirms the leader now. A known leader is not enough, because it may have
 * lost its majority.
 */
async function hasQuorumNow({ leadership, steering }: Member): Promise<boolean> {
  if (!leadership.hasLeader) return false;
  try {
    await steering.confirmQuorum();
    return true;
  } catch (error) {
    if (!(error instanceof CodedError)) throw error;
    return false;
  }
}
