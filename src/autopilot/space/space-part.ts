/**
 * Autopilot's part `space` keeps `db` within its quota and its disk. This is the main file of
 * `space/`.
 *
 * The danger: every write adds a revision, and a `db` that reaches its quota raises NOSPACE, which
 * stops the writes of the whole cluster until an operator compacts, defragments and clears the
 * alarm.
 *
 * The mechanism: autopilot gives up the oldest history before that happens. A compaction does not
 * shrink the file, but it frees pages that later writes reuse. There are two loops:
 *
 * - `QuotaCompactor` checks the size after each commit, because writers can fill a quota between
 *   two of autopilot's periodic checks (rounds). As the data passes the thresholds of `levels.ts`,
 *   it compacts, then compacts without pauses, and then delays new writes.
 * - `SpacePart` does what can wait for a round. It measures the disk, gathers the facts for
 *   `decideSpace`, and carries out the decision: it clears an alarm, defragments while no other
 *   member does, or compacts the history that is older than an hour.
 *
 * If live data fills the quota, no compaction helps. The member then raises NOSPACE as etcd does,
 * and the alarm stays until a person deletes keys or raises the quota.
 *
 * Autopilot never deletes a key, never delays an entry that is committed, and does nothing about
 * space during a CORRUPT alarm. Its actions are ordinary etcd requests, so etcd members can follow
 * them.
 */
import { spareBytes } from "../../base/disk-space.ts";
import { CodedError } from "../../base/errors.ts";
import type { Member } from "../../server/member/member.ts";
import type { RunningPart } from "../part.ts";
import { RecentEvents } from "../recent-events.ts";
import type { SpaceReport } from "../report.ts";
import type { Run } from "../run.ts";
import type { SurveyResponse } from "../survey.ts";
import { bytesFreedAt } from "./decide-compaction.ts";
import { decideSpace, packableBytes, type SpaceDecision, type SpaceFacts } from "./decide-space.ts";
import { LargestPrefixes } from "./largest-prefixes.ts";
import { diskLimitOf } from "./levels.ts";
import { QuotaCompactor } from "./quota-compactor.ts";
import { RevisionAges } from "./revision-ages.ts";
import { SpacePeers, type SpacePeer } from "./space-peers.ts";

export class SpacePart implements RunningPart {
  readonly #run: Run;
  readonly #member: Member;
  readonly #peers: SpacePeers;
  readonly #compactor: QuotaCompactor;
  readonly #revisionAges = new RevisionAges();

  /** See `SpaceFacts.fruitlessCount`. */
  readonly #fruitlessDefragmentations = new RecentEvents();
  /** See `SpaceFacts.misjudgedCount`. */
  readonly #misjudgedDefragmentations = new RecentEvents();
  /** Whether this member reports to the others that it wants to defragment next. */
  #claimsTurn = false;
  /** Whether this part's defragmentation is running, or still waits for a compaction. */
  #hasBegunDefragmentation = false;
  #defragmentedAt = -Infinity;
  /**
   * The compact revision at the last defragmentation. Only a later compaction leaves pages half
   * empty again.
   */
  #defragmentedCompactRevision: number | undefined;

  /** Whether the largest prefixes were logged during the current alarm. */
  #hasLoggedPrefixes = false;
  #isMeasuringDisk = false;
  /** The result of `diskLimitOf` for the last measurement of this member's disk. */
  #diskLimitBytes = Infinity;
  /** The number of segments that the WAL has ever begun, as last seen. */
  #writtenSegments = 1;

  constructor(run: Run, member: Member) {
    this.#run = run;
    this.#member = member;
    this.#peers = new SpacePeers(run, member);
    this.#compactor = new QuotaCompactor(run, member, this.#peers, () =>
      packableBytes(this.#slackBytes(), {
        ...this.#failureCounts(),
        quotaBytes: member.space.quotaBytes,
      }),
    );
  }

  /** Returns what this member tells the others about its space. */
  report(): SpaceReport {
    const { quotaBytes, watchedRevision } = this.#member.space;
    return {
      quotaBytes: Number.isSafeInteger(quotaBytes) ? quotaBytes : undefined,
      diskLimitBytes: Number.isSafeInteger(this.#diskLimitBytes) ? this.#diskLimitBytes : undefined,
      hasRetention: this.#run.context.options.autoCompaction !== undefined,
      claimsTurn: this.#claimsTurn,
      isDefragmenting: this.#isDefragmenting,
      watchedRevision,
    };
  }

  async onRound(responses: readonly SurveyResponse[]): Promise<boolean> {
    const peers = this.#peers.onRound(responses);
    this.#compactor.check();
    if (!this.#isMeasuringDisk) this.#inBackground(this.#measureCapacity());

    // Wait for a new measurement of the disk only if a defragmentation depends on it.
    let facts = this.#gatherFacts(peers, Infinity);
    let decision = decideSpace(facts);
    if (decision?.kind === "claim" || decision?.kind === "defragment") {
      const freeBytes = await this.#freeBytes();
      facts = this.#gatherFacts(
        peers,
        spareBytes(freeBytes, this.#run.context.options.segmentBytes),
      );
      decision = decideSpace(facts);
    }
    this.#claimsTurn = decision?.kind === "claim";
    if (facts.alarms.length === 0) this.#hasLoggedPrefixes = false;
    this.#run.context.journal.onWait("space", decision?.kind === "wait" ? decision : undefined);
    if (decision === undefined) return false;
    await this.#carryOut(decision, facts);
    return decision.kind !== "wait" || decision.cause === "turn";
  }

  stop(): void {
    this.#compactor.stop();
  }

  get #isDefragmenting(): boolean {
    return this.#hasBegunDefragmentation || this.#member.space.isDefragmenting;
  }

  #gatherFacts(peers: readonly SpacePeer[], diskBytes: number): SpaceFacts {
    const { platform, options, timing } = this.#run.context;
    const { space, memberId } = this.#member;
    const { leader, term, appliedTerm, revision, compactRevision } = this.#member.observe();
    const now = platform.clock.now();
    const usedBytes = space.usedBytes + space.uncommittedBytes;
    return {
      timing,
      selfId: memberId,
      isCurrent: leader !== 0n && appliedTerm === term,
      peers,
      alarms: space.alarms(),
      isCorrupt: space.isCorrupt,
      quotaBytes: space.quotaBytes,
      fileBytes: space.fileBytes,
      usedBytes,
      packedBytes: usedBytes - this.#slackBytes(),
      floorBytes: this.#compactor.floorBytes,
      isFreeingSpace: this.#compactor.isWorking,
      diskBytes,
      isDefragmenting: this.#isDefragmenting,
      hasClaimed: this.#claimsTurn,
      sinceDefragmentationMs: now - this.#defragmentedAt,
      ...this.#failureCounts(),
      hasRetention: options.autoCompaction !== undefined,
      hourOldRevision: this.#revisionAges.onRound(now, revision, compactRevision),
    };
  }

  /** Returns the estimate of the empty space within pages, which a defragmentation would free. */
  #slackBytes(): number {
    const isPacked = this.#member.space.compactRevision === this.#defragmentedCompactRevision;
    return isPacked ? 0 : this.#compactor.slackBytes;
  }

  #failureCounts(): Pick<SpaceFacts, "fruitlessCount" | "misjudgedCount"> {
    const now = this.#run.context.platform.clock.now();
    return {
      fruitlessCount: this.#fruitlessDefragmentations.count(now),
      misjudgedCount: this.#misjudgedDefragmentations.count(now),
    };
  }

  /**
   * Returns the free space on the disk: Infinity if the disk does not report it, and 0 if no file
   * can be created.
   */
  async #freeBytes(): Promise<number> {
    const { platform, options } = this.#run.context;
    const diskSpace = await platform.disk.space?.(options.dataDir);
    if (diskSpace === undefined) return Infinity;
    return diskSpace.canCreateFiles ? diskSpace.freeBytes : 0;
  }

  /**
   * Measures the disk, and passes its limits to the compactor. It measures nothing during a
   * defragmentation, whose copy takes the space that was reserved for it.
   */
  async #measureCapacity(): Promise<void> {
    const { space } = this.#member;
    const { segmentBytes } = this.#run.context.options;
    const { fileBytes, isDefragmenting } = space;
    if (isDefragmenting) return;

    // The end of the WAL is unknown while a new segment is being started. The last count then
    // stays.
    const logEnd = this.#member.files.logEnd();
    if (logEnd !== undefined) this.#writtenSegments = logEnd.sequence + 1;
    this.#isMeasuringDisk = true;
    try {
      const freeBytes = await this.#freeBytes();
      this.#compactor.capacityBytes = fileBytes + spareBytes(freeBytes, segmentBytes);
      this.#diskLimitBytes = diskLimitOf(
        { fileBytes, freeBytes, segmentBytes },
        this.#writtenSegments,
      );
      this.#compactor.onDiskMeasured(this.#peers.diskLimitBytes(this.#diskLimitBytes));
    } catch (error) {
      // If the disk cannot be measured, the last values stay.
      if (!(error instanceof CodedError)) throw error;
    }
    this.#isMeasuringDisk = false;
  }

  async #carryOut(decision: SpaceDecision, facts: SpaceFacts): Promise<void> {
    const { journal } = this.#run.context;
    switch (decision.kind) {
      case "clear-alarm":
        journal.onAction("space", decision.kind, decision.reason);
        await this.#member.space.clearAlarm(decision.id);
        break;
      case "defragment":
        journal.onAction("space", decision.kind, decision.reason);
        this.#inBackground(this.#defragment(facts));
        break;
      case "compact":
        this.#inBackground(this.#compact(decision.revision));
        break;
      case "wait":
        if (decision.cause === "full" && !this.#hasLoggedPrefixes) {
          this.#inBackground(this.#logLargestPrefixes());
        }
        break;
      case "claim":
      case "busy":
    }
  }

  #inBackground(work: Promise<void>): void {
    work.catch((error: unknown) => {
      if (!(error instanceof CodedError)) {
        this.#run.fail(error);
      } else if (!this.#run.aborted) {
        this.#run.context.platform.log.warn("an action of autopilot has failed; it decides again", {
          error: error.message,
        });
      }
    });
  }

  /**
   * Defragments `db`, and counts the attempt as a failure if it frees less than half of what was
   * expected.
   */
  async #defragment({ fileBytes, usedBytes, packedBytes }: SpaceFacts): Promise<void> {
    const { clock } = this.#run.context.platform;
    const { space, maintenance } = this.#member;
    const { revision, compactRevision } = space;
    this.#hasBegunDefragmentation = true;
    try {
      await maintenance.defragment({ isAutomatic: true });
    } catch (error) {
      this.#fruitlessDefragmentations.add(clock.now());
      throw error;
    } finally {
      this.#hasBegunDefragmentation = false;
      this.#defragmentedAt = clock.now();
    }

    const halfwayBytes = (fileBytes + packedBytes) / 2;
    if (space.fileBytes > halfwayBytes) {
      if (usedBytes > halfwayBytes) {
        // Most of the expected gain was empty space within pages, which is only an estimate.
        this.#misjudgedDefragmentations.add(clock.now());
      } else if (space.revision === revision) {
        // Count a failure only if nothing was written meanwhile, because new writes may have taken
        // the space that was freed.
        this.#fruitlessDefragmentations.add(clock.now());
      }
    }
    this.#defragmentedCompactRevision = compactRevision;
    this.#compactor.slackBytes = 0;
    this.#compactor.check();
  }

  /**
   * Makes the hourly compaction, but only if it frees space. History that takes no space may as
   * well stay.
   */
  async #compact(revision: number): Promise<void> {
    const { platform, journal } = this.#run.context;
    const { space } = this.#member;
    this.#revisionAges.postpone(platform.clock.now());
    const history = await space.measureHistory({ enoughBytes: 1, stepBytes: 1 });
    if (bytesFreedAt(history, revision) === 0 || revision <= space.compactRevision) return;
    const reason = `nobody has compacted for an hour: the history before revision ${revision}, which is more than an hour old, is compacted`;
    journal.onAction("space", "compact", reason);
    await space.compact(revision);
  }

  /**
   * Logs the largest prefixes. They stay out of the journal, which clients may read without the
   * permission to read keys.
   */
  async #logLargestPrefixes(): Promise<void> {
    this.#hasLoggedPrefixes = true;
    const prefixes = new LargestPrefixes();
    await this.#member.space.visitLiveKeys((key, bytes) => prefixes.add(key, bytes));
    this.#run.context.platform.log.warn("live data fills the quota", {
      "largest-prefixes": prefixes.describe(),
    });
  }
}
