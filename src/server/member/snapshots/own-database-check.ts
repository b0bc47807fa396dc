/**
 * Checks a member's own `db` when something suggests that it is damaged: another member has
 * rejected its snapshot, or a reader has met damage (`storage/bolt/known-damage.ts`).
 *
 * Neither is proof, because the network, the receiver's disk or a single read may be at fault. The
 * check repairs nothing and stops nothing. It logs its result, and confirms or clears the damage,
 * which `walnut doctor`, `snapshot save` and autopilot then see.
 */
import { describeError } from "../../../base/errors.ts";
import { SNAPSHOT_PAUSES_MS_MAX } from "../../../base/limits.ts";
import type { Clock } from "../../../base/platform/clock.ts";
import type { DiskFile } from "../../../base/platform/disk.ts";
import { PausingClock } from "../../../base/platform/pausing-clock.ts";
import type { Platform } from "../../../base/platform/platform.ts";
import { seconds } from "../../../base/units.ts";
import { checkFile, type BoltProblem } from "../../../storage/bolt/check/check.ts";
import type { Damage, KnownDamage } from "../../../storage/bolt/known-damage.ts";
import type { ReadTransaction } from "../../../storage/bolt/transaction.ts";
import type { Backend } from "../../../storage/mvcc/backend/backend.ts";
import type { CurrentTables } from "../tables/current-tables.ts";

/**
 * The minimum time between two checks. A rejected snapshot is sent again at once, and an intact
 * `db` should not be read again for each rejection.
 */
const PAUSE_MS_MIN = seconds(60);
/**
 * A pause is also this many times as long as the check before it, because `db` cannot reuse its
 * pages during a check.
 */
const PAUSE_PER_CHECK = 10;

const SUSPECTED_MESSAGE = "a read has met damage in db, so the whole file will be checked";

const DAMAGED_MESSAGE =
  "the db of this member is damaged. " +
  "If it leads, run `walnut move-leader` to another member. Then stop this one, and run `walnut doctor` on its data directory";

const INTACT_AFTER_REJECTION_MESSAGE =
  "another member has rejected a snapshot, but the db of this member is intact: check its disk and the network";

const INTACT_AFTER_DAMAGE_MESSAGE =
  "a read had met damage in db, but the file is intact now: check the disk and the memory of this machine";

/** Gives access to the member's current backend, which a snapshot from a leader can replace. */
interface CurrentBackend {
  readonly tables: Pick<CurrentTables["tables"], "backend">;
}

export class OwnDatabaseCheck {
  readonly #platform: Pick<Platform, "clock" | "log">;
  readonly #current: CurrentBackend;
  #runningCheck: Promise<void> | undefined;
  #pausesUntil = -Infinity;
  #lastLoggedDamage: Damage | undefined;
  #isStopped = false;

  constructor(platform: Pick<Platform, "clock" | "log">, current: CurrentBackend) {
    this.#platform = platform;
    this.#current = current;
  }

  /**
   * Logs new damage, and checks `db` for as long as any is known. A damaged page can go away,
   * because a commit may replace it. A wrong page checksum cannot, so it is confirmed only once.
   */
  onTick(): void {
    const { damage } = this.#current.tables.backend;
    const { current } = damage;
    if (current === undefined) return;

    this.#logOnce(current);
    const isFinal = current.isConfirmed && current.code === "BOLT_PAGE_SUM";
    if (!isFinal) this.begin();
  }

  /** Begins a check in the background, unless a check is in progress or has just ended. */
  begin(): void {
    const { clock } = this.#platform;
    const startedAt = clock.now();
    const isPausing = startedAt < this.#pausesUntil;
    if (this.#runningCheck !== undefined || isPausing || this.#isStopped) return;

    this.#runningCheck = this.#check(this.#current.tables.backend).finally(() => {
      const endedAt = clock.now();
      const pauseMs = Math.max(PAUSE_MS_MIN, PAUSE_PER_CHECK * (endedAt - startedAt));
      this.#runningCheck = undefined;
      this.#pausesUntil = endedAt + pauseMs;
    });
  }

  /** Ends a check that is in progress. Resolves when no check has the file open. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#runningCheck;
  }

  #logOnce(damage: Damage): void {
    if (damage === this.#lastLoggedDamage) return;
    this.#lastLoggedDamage = damage;
    const message = damage.isConfirmed ? DAMAGED_MESSAGE : SUSPECTED_MESSAGE;
    this.#platform.log.error(message, { code: damage.code, error: damage.detail });
  }

  /** Checks `db`, and records the result. It never rejects. */
  async #check(backend: Backend): Promise<void> {
    // A defragmentation may replace the file during the check. The result then goes to the record
    // of the old file, which nobody reads any more.
    const { damage } = backend;
    const { sightingCount } = damage;
    try {
      // The cast is safe, because a member's storage engine is always bolt.
      const problems = await backend.withStoredFile((file, read) =>
        this.#findProblems(file, read as ReadTransaction),
      );
      if (problems === undefined) return;

      const [problem] = problems;
      if (problem === undefined) this.#onIntact(damage, sightingCount);
      else damage.confirm(problem);
    } catch (error) {
      // A stop ends the check with an error, which is no failure.
      if (this.#isStopped) return;
      this.#platform.log.warn("failed to check db", { error: describeError(error) });
    }
  }

  #onIntact(damage: KnownDamage, sightingCount: number): void {
    const wasRejection = damage.current === undefined;
    this.#platform.log.warn(
      wasRejection ? INTACT_AFTER_REJECTION_MESSAGE : INTACT_AFTER_DAMAGE_MESSAGE,
    );
    damage.clear(sightingCount);
  }

  /** Reads every page of a transaction from the file, and compares their checksum. */
  async #findProblems(file: DiskFile, read: ReadTransaction): Promise<readonly BoltProblem[]> {
    const meta = { ...read.state.meta, treeSum: await read.treeSum() };
    const clock = new StoppableClock(this.#platform.clock, () => this.#isStopped);
    const { problems } = await checkFile({ file, path: file.path, clock, meta });
    return problems;
  }
}

/**
 * The clock of a check. Its pauses leave most of the time to the member's clients. Once the member
 * stops, the next pause rejects, which ends the check.
 */
class StoppableClock extends PausingClock {
  readonly #isStopped: () => boolean;

  constructor(clock: Clock, isStopped: () => boolean) {
    super(clock, SNAPSHOT_PAUSES_MS_MAX);
    this.#isStopped = isStopped;
  }

  override yield(): Promise<void> {
    if (this.#isStopped()) return Promise.reject(new Error("the member stops"));
    return super.yield();
  }
}
