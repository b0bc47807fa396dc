/**
 * Detects that this member's disk is stalled: a write to the WAL, a write to `db` or a read of `db`
 * has been pending for an election timeout. The reason may be the device, the file system, or a
 * thread pool that is busy with something else.
 *
 * etcd's leader sends no heartbeats while its disk hangs, so the followers elect a new leader.
 * Walnut writes in the background, so its heartbeats go on, and raft notices nothing. A stall must
 * therefore be detected here and acted on (docs/recover/damaged-disk.md#a-disk-hangs):
 *
 * - The member reports that it is not ready (`unlessStalled`).
 * - A leader transfers its leadership (`handover.ts`).
 * - The member ends the watches that require a leader, so that their clients move elsewhere.
 */
import { Callbacks } from "../waits/callbacks.ts";
import { formatDuration } from "../../../base/go/go-values.ts";
import { Interruptions } from "../waits/interruptions.ts";
import type { Clock } from "../../../base/platform/clock.ts";
import type { Log } from "../../../base/platform/log.ts";
import { type EndStream, endStreams } from "../cluster/leader-loss.ts";
import { RequestError } from "../errors.ts";
import type { MemberOptions } from "../options.ts";
import { DiskWait } from "./disk-wait.ts";

/** Number of election timeouts between two warnings about the same stall. */
const WARN_EVERY_ELECTIONS = 5;
/** Number of election timeouts after which watches end. It is the same as for a lost leader. */
const END_WATCHES_ELECTIONS = 3;
/** Number of election timeouts for which a wait still counts as recent after its end. */
const RECENT_ELECTIONS = 10;

export interface DiskStallDependencies {
  readonly clock: Clock;
  readonly log: Log;
  readonly options: Pick<MemberOptions, "heartbeatMs" | "electionMs">;
}

/**
 * The disk operations that are pending at a tick. Each is identified by a number that changes
 * whenever an operation of its kind is completed. Undefined means that none is pending.
 */
export interface DiskStatus {
  readonly logWrite: number | undefined;
  readonly dbWrite: number | undefined;
  /** Reads count, too: a leader whose entries wait for a read cannot serve writes either. */
  readonly dbRead: number | undefined;
  /**
   * Whether this member is the only voter. It then keeps its watches: nothing is committed during
   * its stall, so the watchers miss nothing, and they have no other member to go to.
   */
  readonly isOnlyVoter: boolean;
}

export class DiskStall {
  readonly #dependencies: DiskStallDependencies;
  readonly #logWrite: DiskWait;
  readonly #dbWrite: DiskWait;
  readonly #dbRead: DiskWait;
  /** The pending calls of `unlessStalled`. */
  readonly #interruptions = new Interruptions();
  readonly #watchStreams = new Callbacks<EndStream>();

  /**
   * The recent waits that may yet become `recentWaitMs`. Each wait is shorter than the wait before
   * it, and has ended later.
   */
  #recentWaits: { readonly ms: number; readonly endedAt: number }[] = [];
  /** The length of the stall at its last warning. Undefined while there is no stall. */
  #warnedAtMs: number | undefined;

  constructor(dependencies: DiskStallDependencies) {
    this.#dependencies = dependencies;
    const { heartbeatMs } = dependencies.options;
    this.#logWrite = new DiskWait(heartbeatMs);
    this.#dbWrite = new DiskWait(heartbeatMs);
    this.#dbRead = new DiskWait(heartbeatMs);
  }

  /** How long the WAL has waited for its pending write. */
  get logWaitMs(): number {
    return this.#logWrite.ms;
  }

  /** The longest present wait of the WAL and `db`. */
  get waitMs(): number {
    return Math.max(this.#logWrite.ms, this.#dbWrite.ms, this.#dbRead.ms);
  }

  /** The highest value that `waitMs` has had in the last ten election timeouts. */
  get recentWaitMs(): number {
    return this.#recentWaits[0]?.ms ?? 0;
  }

  get isStalled(): boolean {
    return this.waitMs >= this.#dependencies.options.electionMs;
  }

  /**
   * Runs `work` and settles like it, but rejects with `SERVER_DISK_STALLED` as soon as the disk is
   * stalled. During a stall, `work` is not started.
   */
  unlessStalled<Result>(work: () => Promise<Result>): Promise<Result> {
    if (this.isStalled) return Promise.reject(this.#stallError());
    return this.#interruptions.race(work());
  }

  /**
   * Registers a watch stream. `end` is called at most once, when a stall has lasted so long that
   * the stream may be missing events that other members have.
   *
   * @returns a function that unregisters the stream
   */
  onFallenBehind(end: EndStream): () => void {
    return this.#watchStreams.add(end);
  }

  onTick({ logWrite, dbWrite, dbRead, isOnlyVoter }: DiskStatus): void {
    const previousWaitMs = this.waitMs;
    this.#logWrite.onTick(logWrite);
    this.#dbWrite.onTick(dbWrite);
    this.#dbRead.onTick(dbRead);
    this.#updateRecentWaits();

    if (!this.isStalled) {
      this.#maybeLogEnd(previousWaitMs);
      return;
    }
    this.#maybeWarn();
    this.#interruptions.interrupt(() => this.#stallError());
    if (!isOnlyVoter) this.#maybeEndWatches();
  }

  #maybeEndWatches(): void {
    const { clock, options } = this.#dependencies;
    if (this.#watchStreams.isEmpty) return;
    if (this.waitMs < END_WATCHES_ELECTIONS * options.electionMs) return;

    // Clients react to this error by watching on another member.
    const error = new RequestError("SERVER_NO_LEADER", this.#describeStall());
    endStreams(this.#watchStreams.takeAll(), error, clock);
  }

  #updateRecentWaits(): void {
    const { clock, options } = this.#dependencies;
    const ms = this.waitMs;
    if (ms === 0 && this.#recentWaits.length === 0) return;

    const now = clock.now();
    const recentSince = now - RECENT_ELECTIONS * options.electionMs;
    this.#recentWaits = this.#recentWaits.filter(
      (wait) => wait.ms > ms && wait.endedAt > recentSince,
    );
    if (ms > 0) this.#recentWaits.push({ ms, endedAt: now });
  }

  #maybeWarn(): void {
    const { log, options } = this.#dependencies;
    const nextWarningAtMs =
      (this.#warnedAtMs ?? -Infinity) + WARN_EVERY_ELECTIONS * options.electionMs;
    if (this.waitMs < nextWarningAtMs) return;

    this.#warnedAtMs = this.waitMs;
    const operation = this.#isReadSlowest ? "read" : "write";
    log.warn(`the disk is stalled: this member is not ready until the ${operation} is completed`, {
      file: this.#slowestFile,
      waiting: formatDuration(this.waitMs),
    });
  }

  #maybeLogEnd(tookMs: number): void {
    if (this.#warnedAtMs === undefined) return;
    this.#warnedAtMs = undefined;
    this.#dependencies.log.info("the disk is no longer stalled", { took: formatDuration(tookMs) });
  }

  get #slowestFile(): "wal" | "db" {
    return this.#logWrite.ms === this.waitMs ? "wal" : "db";
  }

  get #isReadSlowest(): boolean {
    return this.#dbRead.ms > Math.max(this.#logWrite.ms, this.#dbWrite.ms);
  }

  #describeStall(): string {
    const operation = this.#isReadSlowest ? "a read of" : "a write to";
    return `the disk is stalled: ${operation} ${this.#slowestFile} has been pending for ${formatDuration(this.waitMs)}`;
  }

  #stallError(): RequestError {
    return new RequestError("SERVER_DISK_STALLED", this.#describeStall());
  }
}
