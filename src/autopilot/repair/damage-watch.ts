/**
 * Handles damage that autopilot's background check (`file-pass.ts`) has found in the files of a
 * running member. The member stops for a repair only if it can come back. This class gathers the
 * facts for that decision (`decideStop`), and carries it out.
 *
 * To stop the member, it fails the current start (`Run`) with `AUTOPILOT_DAMAGED`. `repairs.ts`
 * then takes over.
 */
import type { Member } from "../../server/member/member.ts";
import { AutopilotError } from "../errors.ts";
import { RecentEvents } from "../recent-events.ts";
import type { Run } from "../run.ts";
import { decideStop, type Stop } from "./decide-stop.ts";
import type { Findings } from "./file-pass.ts";
import { SupportSurvey } from "./support-survey.ts";
import type { Repairs } from "./repairs.ts";

export class DamageWatch {
  readonly #run: Run;
  readonly #member: Member;
  readonly #repairs: Repairs;
  readonly #leaderTransfers = new RecentEvents();
  /**
   * Asks the other members whether they can do without this member's files; undefined while the
   * files are sound.
   */
  #support: SupportSurvey | undefined;
  /**
   * Whether `db` can be rebuilt from the log, according to `walnut doctor`; undefined until a
   * decision has needed to know.
   */
  #canRebuild: boolean | undefined;

  constructor(run: Run, member: Member, repairs: Repairs) {
    this.#run = run;
    this.#member = member;
    this.#repairs = repairs;
  }

  /**
   * Call it in each round in which the files are sound. Damage can go away: a commit may replace
   * the damaged page, or a purge may delete the damaged segment.
   */
  onSound(): void {
    if (this.#support !== undefined) this.#run.context.journal.onWait("repair", undefined);
    this.#support = undefined;
    this.#canRebuild = undefined;
  }

  async onDamaged(findings: Findings): Promise<void> {
    const { platform, options, journal } = this.#run.context;
    const finding = [findings.db, findings.log].filter((each) => each !== undefined).join("; ");
    const decision = await this.#decide(findings, finding);
    switch (decision.kind) {
      case "wait":
        return journal.onWait("repair", decision);
      case "ask-doctor": {
        const doctor = await this.#repairs.loadDoctor();
        this.#canRebuild = await doctor.canRebuild(platform, options);
        return this.onDamaged(findings);
      }
      case "transfer":
        this.#leaderTransfers.add(platform.clock.now());
        journal.onAction("repair", "transfer", decision.reason);
        return this.#member.steering.requestTransfer(decision.id);
      case "stop":
        journal.onAction("repair", "stop", finding);
        return this.#run.fail(new AutopilotError("AUTOPILOT_DAMAGED", finding));
    }
  }

  async #decide(findings: Findings, finding: string): Promise<Exclude<Stop, { kind: "compare" }>> {
    const { steering, leadership, memberId, clusterId } = this.#member;
    const { platform, timing } = this.#run.context;
    const now = platform.clock.now();
    const ownFacts = {
      findings,
      canRebuild: this.#canRebuild,
      repeats: await this.#repairs.repeats(finding),
    };

    // A leadership transfer interrupts writes for a moment, so each recent transfer doubles the
    // pause before the next.
    const sinceTransferMs = now - this.#leaderTransfers.newest;
    const mayTransfer = sinceTransferMs >= timing.stableMs * 2 ** this.#leaderTransfers.count(now);
    this.#support ??= new SupportSurvey(this.#run, memberId, steering.members());
    return this.#support.decide<Stop>(finding, (facts) =>
      decideStop({
        ...facts,
        ...ownFacts,
        responses: facts.responses.filter(({ cluster }) => cluster?.clusterId === clusterId),
        isAlone: steering.members().every(({ id }) => id === memberId) && leadership.isLeader,
        isLeader: leadership.isLeader && mayTransfer,
        mayRejoin: this.#repairs.mayRejoin(this.#run),
      }),
    );
  }
}
