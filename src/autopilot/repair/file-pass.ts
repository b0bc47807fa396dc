/**
 * Autopilot's background check of a running member's files. It reads `db` and the WAL again and
 * again, to find damage before a restart needs them. One reading of both is a _pass_.
 *
 * A pass is normally slow, to leave the disk to clients. It runs fast if another member is damaged,
 * because that member is not repaired until this member has confirmed that its own files are
 * intact.
 *
 * It also runs fast if another part of this member, such as a client's read, has met damage. That
 * read may have failed only once, so it is no finding by itself.
 */
import { CodedError } from "../../base/errors.ts";
import { mebibytes } from "../../base/units.ts";
import type { Member } from "../../server/member/member.ts";
import type { Damage } from "../../storage/bolt/known-damage.ts";
import type { Run } from "../run.ts";

/** The speed of an ordinary pass. Checking a mebibyte takes about 2 ms. */
const SLOW_BYTES_PER_SECOND = mebibytes(1);
const URGENT_BYTES_PER_SECOND = mebibytes(64);
/** The number of requests for a check that are remembered. The oldest is forgotten first. */
const REQUESTS_MAX = 16;

/**
 * The result of a pass. Each field describes a problem in a clause, or is undefined if there is
 * none.
 */
export interface Findings {
  readonly db?: string | undefined;
  readonly log?: string | undefined;
  /** A failure of the disk. It is not damage that a repair could cure. */
  readonly unreadable?: string | undefined;
}

export class FilePass {
  readonly #run: Run;
  readonly #member: Member;
  /** The findings of the last complete pass. */
  #passFindings: Findings = {};
  /** The damage that the member knew of in the last round. */
  #lastDamage: Damage | undefined;
  /** For each request of a damaged member, the number of the pass that it waits for. */
  readonly #passByRequest = new Map<bigint, number>();
  /** Passes are numbered from 1. A pass is running while `#begunCount > #endedCount`. */
  #begunCount = 0;
  #endedCount = 0;
  /**
   * The passes up to this number run at once and fast, because a request or a suspicion waits for
   * them.
   */
  #lastUrgentPass = 0;
  /** When the next ordinary pass is due. */
  #dueAt = Number.NEGATIVE_INFINITY;

  constructor(run: Run, member: Member) {
    this.#run = run;
    this.#member = member;
  }

  /**
   * The findings of the last complete pass. A pass cannot see a wrong page checksum, so that is
   * added once the member's own check has confirmed it.
   */
  get findings(): Findings {
    const damage = this.#member.files.databaseDamage;
    const hasLostWrite = damage?.isConfirmed === true && damage.code === "BOLT_PAGE_SUM";
    return hasLostWrite ? { ...this.#passFindings, db: damage.detail } : this.#passFindings;
  }

  get isDamaged(): boolean {
    return Object.values(this.findings).some((finding) => finding !== undefined);
  }

  /** Begins a pass if one is due. */
  onRound(): void {
    const damage = this.#member.files.databaseDamage;
    const isNewDamage = damage !== undefined && damage !== this.#lastDamage && !this.isDamaged;
    this.#lastDamage = damage;
    if (isNewDamage) this.#lastUrgentPass = this.#begunCount + 1;

    const isUrgent = this.#begunCount < this.#lastUrgentPass;
    const isDue = isUrgent || this.#run.context.platform.clock.now() >= this.#dueAt;
    const isRunning = this.#begunCount !== this.#endedCount;
    if (isDue && !isRunning && !this.#run.aborted) {
      this.#pass().catch((error: unknown) => this.#run.fail(error));
    }
  }

  /**
   * Returns the state of the files for a damaged member, which repeats its `request` until the
   * state is known. A new request triggers a fast pass. The files are `sound` only after a pass
   * that began after the request was first made.
   */
  stateFor(request: bigint): "sound" | "damaged" | "checking" {
    if (!this.#passByRequest.has(request)) {
      if (this.#passByRequest.size === REQUESTS_MAX) {
        this.#passByRequest.delete(this.#passByRequest.keys().next().value!);
      }
      this.#lastUrgentPass = this.#begunCount + 1;
      this.#passByRequest.set(request, this.#lastUrgentPass);
      this.onRound();
    }
    if (this.isDamaged) return "damaged";
    return this.#endedCount < this.#passByRequest.get(request)! ? "checking" : "sound";
  }

  async #pass(): Promise<void> {
    const { platform, timing } = this.#run.context;
    const { files } = this.#member;
    const pace = (bytes: number): Promise<void> => {
      const isUrgent = this.#endedCount < this.#lastUrgentPass;
      const bytesPerSecond = isUrgent ? URGENT_BYTES_PER_SECOND : SLOW_BYTES_PER_SECOND;
      return this.#run.pause((1000 * bytes) / bytesPerSecond);
    };
    this.#begunCount++;
    try {
      this.#passFindings = { db: await files.checkDatabase(pace), log: await files.checkLog(pace) };
    } catch (error) {
      if (!(error instanceof CodedError) || this.#run.aborted) throw error;
      this.#passFindings = { unreadable: error.detail };
    }
    this.#endedCount++;
    this.#dueAt = platform.clock.now() + (this.isDamaged ? timing.checkMs : timing.calmCheckMs);
    this.onRound();
  }
}
