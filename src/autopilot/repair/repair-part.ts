/**
 * Autopilot's part `repair` finds damage in a member's files or keys, and repairs it if that loses
 * nothing. This is the main file of `repair/`.
 *
 * The danger: damage that nobody notices can spread, or wait until a second disk fails. But a
 * repair is dangerous too. Damage often has a common cause, so the damaged files may be the best
 * that is left, and a member that copies wrong keys could help to outvote a member with the right
 * keys.
 *
 * A member goes through these states:
 *
 * 1. Sound. It reads its `db` and its WAL in the background (`file-pass.ts`), and compares the hash
 *    of its keys with the other members (`comparisons.ts`).
 * 2. Damaged, but running. What it has in memory and in open files may be all that is left, so it
 *    stops only when it knows that it can come back (`decide-stop.ts`). A member whose keys differ
 *    from the majority's skips this state, and stops at once.
 * 3. Stopped. If the member stops or fails to start because of its files, the error becomes a
 *    `Suspicion`. `repairs.ts` gets the verdict of `walnut doctor`, and `decide-repair.ts` chooses
 *    the repair: from the member's own files, with another member's `db` (`transfer.ts`), by
 *    joining again with a new ID, or from the backup (`from-backup.ts`).
 *
 * A member replaces its files with data of the others only if a majority without it has a leader,
 * has just checked its own files, and has equal hashes (`decide-support.ts`). It keeps its ID only
 * if its log is complete or it is the only voter, because the log records its votes and the entries
 * that it has acknowledged. A repair moves the old files aside. They are deleted only after
 * `DIRECTORIES_KEPT` later moves.
 *
 * `RepairPart` drives the first two states, and sends this member's `db` to damaged members.
 */
import { CodedError } from "../../base/errors.ts";
import type { Member } from "../../server/member/member.ts";
import type { RunningPart } from "../part.ts";
import type { Run } from "../run.ts";
import type { SurveyResponse } from "../survey.ts";
import { Comparisons } from "./comparisons.ts";
import { DamageWatch } from "./damage-watch.ts";
import { FilePass } from "./file-pass.ts";
import type { Repairs } from "./repairs.ts";
import { DatabaseSender } from "./transfer.ts";

export class RepairPart implements RunningPart {
  readonly #run: Run;
  readonly #filePass: FilePass;
  readonly #sender: DatabaseSender;
  readonly #damageWatch: DamageWatch;
  readonly #comparisons: Comparisons;
  /** Whether `#checkAndAct` is running. It may take longer than a round. */
  #isBusy = false;

  constructor(run: Run, member: Member, repairs: Repairs) {
    this.#run = run;
    this.#filePass = new FilePass(run, member);
    this.#sender = new DatabaseSender(run, member);
    this.#damageWatch = new DamageWatch(run, member, repairs);
    this.#comparisons = new Comparisons(run, member);

    // A damaged member asks the others to check their own files before it relies on them.
    run.responder.repair = ({ check }) =>
      Promise.resolve(check === undefined ? undefined : { files: this.#filePass.stateFor(check) });
  }

  get hasWork(): boolean {
    return this.#filePass.isDamaged || !this.#comparisons.isSettled;
  }

  onRound(responses: readonly SurveyResponse[]): Promise<boolean> {
    this.#filePass.onRound();
    this.#sender.onRound(responses);
    if (!this.#isBusy) void this.#checkAndAct(responses);
    return Promise.resolve(false);
  }

  /** Acts on damage in the files if there is any, and otherwise compares the keys when that is due. */
  async #checkAndAct(responses: readonly SurveyResponse[]): Promise<void> {
    this.#isBusy = true;
    try {
      if (this.#filePass.isDamaged) {
        await this.#damageWatch.onDamaged(this.#filePass.findings);
        return;
      }
      this.#damageWatch.onSound();
      await this.#comparisons.onRound(responses);
    } catch (error) {
      if (!(error instanceof CodedError) || this.#run.aborted) {
        this.#run.fail(error);
      } else {
        this.#run.context.platform.log.warn("a repair has failed; autopilot decides again", {
          error: error.message,
        });
      }
    } finally {
      this.#isBusy = false;
    }
  }
}
