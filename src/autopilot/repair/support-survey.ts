/**
 * Before autopilot replaces the files of a damaged member, the other members must support that.
 * This class asks them, and collects the facts for `decideSupport`.
 *
 * One object is used for as long as the damage lasts. It repeats the same request, so that the
 * others check their files only once.
 */
import { doctorCommand } from "../../server/member/start/doctor-advice.ts";
import type { Wait } from "../journal.ts";
import type { Run } from "../run.ts";
import type { MemberAddress } from "../survey.ts";
import { isSameMember } from "../wanted-list.ts";
import type { Compare, SupportFacts } from "./decide-support.ts";
import { readHashes } from "./hashes.ts";

/**
 * A comparison makes the others hash all their keys, which is expensive. So if the repair must
 * still wait after a comparison, the pause before the next comparison is this multiple of its
 * duration.
 */
const PAUSE_FACTOR = 4;

export class SupportSurvey {
  readonly #run: Run;
  /**
   * The ID under which this member asks: its member ID if that is known, or else that of its
   * process.
   */
  readonly #askerId: bigint;
  /** Identifies the request that the others check their files. See `FilePass.stateFor`. */
  readonly #checkRequest: bigint;
  readonly #startedAt: number;
  /** The cluster's members: first from this member's files, and later from the responses. */
  #members: readonly MemberAddress[];
  /** The number of comparisons so far. It selects the peer whose revision is compared. */
  #comparisonCount = 0;
  /**
   * The wait that the last comparison has led to, and until when it is repeated without a new
   * comparison.
   */
  #lastWait: { readonly wait: Wait; readonly until: number } | undefined;

  /**
   * @param id this member's ID, if it is known
   * @param members the members according to this member's own files
   */
  constructor(run: Run, id: bigint | undefined, members: readonly MemberAddress[]) {
    this.#run = run;
    this.#askerId = id ?? run.self.process;
    this.#checkRequest = run.responder.randomId();
    this.#startedAt = run.context.platform.clock.now();
    this.#members = members;
  }

  /** The other members: the listed members, and the members of the cluster that are not listed. */
  get others(): MemberAddress[] {
    const { addresses } = this.#run.context.lists.list;
    const unlisted = this.#members.filter(
      (member) => !addresses.some((address) => isSameMember(address, member)),
    );
    return [...addresses, ...unlisted].filter((address) => !isSameMember(address, this.#run.self));
  }

  /**
   * Asks the other members and calls `decide`. If `decide` requests hashes, it is called again with
   * them. During the pause after a comparison, that comparison's wait is returned instead.
   */
  async decide<Decision extends { readonly kind: string }>(
    finding: string,
    decide: (facts: SupportFacts) => Decision | Compare | Wait,
  ): Promise<Exclude<Decision, Compare> | Wait> {
    const run = this.#run;
    const { platform, timing, options, lists } = run.context;
    const { clock } = platform;
    await lists.refresh();
    const responses = await run.ask(this.others, () => ({
      id: this.#askerId,
      confirm: true,
      check: this.#checkRequest,
    }));
    this.#members =
      responses.find(({ cluster }) => cluster !== undefined)?.cluster!.members ?? this.#members;

    const isOverdue = clock.now() - this.#startedAt >= timing.givenUpMs;
    const facts = {
      self: run.self,
      finding,
      doctor: `\`${doctorCommand(options)}\``,
      responses,
      isOverdue,
    };
    const firstDecision = decide({ ...facts, hashes: undefined });
    if (firstDecision.kind !== "compare") return firstDecision as Exclude<Decision, Compare> | Wait;

    const comparedAt = clock.now();
    const lastWait = this.#lastWait;
    if (lastWait !== undefined && comparedAt < lastWait.until) return lastWait.wait;

    const { clusterId, peers } = firstDecision as Compare;
    const attempt = this.#comparisonCount++;
    const hashes = await readHashes(run, { clusterId, memberId: this.#askerId }, peers, attempt);
    const decision = decide({ ...facts, hashes });
    const until = clock.now() + PAUSE_FACTOR * (clock.now() - comparedAt);
    this.#lastWait = decision.kind === "wait" ? { wait: decision as Wait, until } : undefined;
    return decision as Exclude<Decision, Compare> | Wait;
  }
}
