/**
 * Combines the reports of the backup's successive workers into the one state that the metrics show.
 *
 * A new worker knows nothing of its predecessor: its counters begin at 0, and it counts the lag
 * from its own start. A worker that fails again and again would then look healthy. So this class
 * keeps two invariants:
 *
 * - The totals never fall.
 * - The lag keeps growing across failed workers, until a new worker makes progress.
 */
import {
  NOT_UPLOADING,
  type BackupState,
  type BackupTask,
  type UploadRole,
} from "../../service/contract.ts";

type Problem = BackupState["problems"][number];
type Totals = Pick<BackupState, "uploadedBytes" | "failures" | "gaps">;

/** A lag that began while no worker was uploading. Times are in milliseconds since 1970. */
interface InheritedLag {
  /** The time from which the lag is counted. */
  readonly completeAt: number;
  /** The `completeAt` of the worker's first report since then. Only a later time is progress. */
  firstReportedCompleteAt?: number;
}

export class CombinedState {
  /** The last report, with the role corrected where this class knows better. */
  #report = NOT_UPLOADING;
  #totalsOfEndedThreads: Totals = NOT_UPLOADING;
  /** When a worker last reported a gap: points in time that can no longer be restored. */
  #gapAt: number | undefined;
  /** The problems of the worker itself. Each hides the reported problems of the same task. */
  readonly #threadProblems = new Map<BackupTask, Problem>();
  #inheritedLag: InheritedLag | undefined;

  get state(): BackupState {
    const report = this.#report;
    const reportedProblems = report.problems.filter(({ task }) => !this.#threadProblems.has(task));
    return {
      ...report,
      ...addTotals(this.#totalsOfEndedThreads, report),
      ...(this.#gapAt !== undefined && { gapAt: this.#gapAt }),
      completeAt: this.#completeAt(),
      problems: [...this.#threadProblems.values(), ...reportedProblems],
    };
  }

  /**
   * Whether the member should upload, and no worker has made progress since a worker has failed or
   * stopped reporting.
   */
  get isBehind(): boolean {
    return this.#inheritedLag !== undefined;
  }

  onReport(report: BackupState): void {
    const lag = this.#inheritedLag;
    // A new worker reports the role `none` until it has polled the member.
    const lacksRole = lag !== undefined && report.role === "none";
    this.#report = lacksRole ? { ...report, role: this.#report.role } : report;
    this.#gapAt = report.gapAt ?? this.#gapAt;
    this.#threadProblems.delete("log");
    if (lag === undefined || lacksRole) return;

    lag.firstReportedCompleteAt ??= report.completeAt;
    const hasMadeProgress = report.completeAt > lag.firstReportedCompleteAt;
    if (hasMadeProgress) this.#inheritedLag = undefined;
  }

  /**
   * Sets the member's role, for the times when the backup is behind or no worker reports the role.
   *
   * @param now the time in milliseconds since 1970
   */
  onRole(role: UploadRole, now: number): void {
    if (role === "none") this.#inheritedLag = undefined;
    if (role === this.#report.role) return;

    if (role === "none") {
      this.#report = withoutUploadRole(this.#report);
    } else {
      const { completeAt } = this.#report;
      this.#inheritedLag ??= { completeAt: completeAt === 0 ? now : completeAt };
      this.#report = { ...this.#report, role };
    }
  }

  /** Records a problem. The next report clears that of the task `log`, and all others stay. */
  onProblem(problem: Problem): void {
    this.#threadProblems.set(problem.task, problem);
  }

  /**
   * Keeps the totals and the lag of a failed worker. The failure is added to the failures of the
   * task `log`, which uploads the entries.
   */
  onThreadEnded(): void {
    const { role, completeAt, uploadedBytes, failures, gaps } = this.state;
    this.#totalsOfEndedThreads = {
      uploadedBytes,
      failures: { ...failures, log: failures.log + 1 },
      gaps,
    };
    this.#report = {
      ...this.#report,
      uploadedBytes: NOT_UPLOADING.uploadedBytes,
      failures: NOT_UPLOADING.failures,
      gaps: 0,
    };
    this.#inheritedLag = role === "none" ? undefined : { completeAt };
  }

  #completeAt(): number {
    const reportedAt = this.#report.completeAt;
    if (this.#inheritedLag === undefined) return reportedAt;
    if (reportedAt === 0) return this.#inheritedLag.completeAt;
    // A new uploader may know of a lag from before it had that role.
    return Math.min(this.#inheritedLag.completeAt, reportedAt);
  }
}

/** Returns what remains of a report when the member no longer uploads. */
function withoutUploadRole(report: BackupState): BackupState {
  const { isConditional, isEncrypted, recipientsId, uploadedBytes, failures, gaps } = report;
  return {
    ...NOT_UPLOADING,
    isConditional,
    isEncrypted,
    recipientsId,
    uploadedBytes,
    failures,
    gaps,
  };
}

function addTotals(a: Totals, b: Totals): Totals {
  return {
    uploadedBytes: addCounters(a.uploadedBytes, b.uploadedBytes),
    failures: addCounters(a.failures, b.failures),
    gaps: a.gaps + b.gaps,
  };
}

function addCounters<Key extends string>(
  a: Readonly<Record<Key, number>>,
  b: Readonly<Record<Key, number>>,
): Record<Key, number> {
  const totals: Record<Key, number> = { ...a };
  for (const key of Object.keys(a) as Key[]) totals[key] += b[key];
  return totals;
}
