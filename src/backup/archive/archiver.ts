/**
 * Keeps an archive up to date beside a running server: copies the log as it grows, saves snapshots, carries finished files away, and removes old
 * ones. Each task that fails is repeated after a growing pause and does not hold up the others.
 *
 * The order of effects:
 * - a gap is in `archive.json` before any entry after it is in the archive, so that a snapshot follows even if the process is killed;
 * - a snapshot is complete before older files are removed.
 */
import { describeError } from "../../base/errors.js";
import { formatDuration } from "../../base/go/go-values.js";
import { joinPath, type DiskFile } from "../../base/platform/index.js";
import { makeFolders } from "../../base/platform/make-folders.js";
import { listSegments, type SegmentName } from "../../storage/wal/index.js";
import { advanceMarks, maybeExpiredMark } from "./age-marks.js";
import { Carrier, type RunCommand } from "./carrier.js";
import { ArchiveError } from "./errors.js";
import {
  listSnapshots,
  LOCK_FILE,
  PARTIAL_FOLDER,
  SNAPSHOTS_FOLDER,
  TIMES_FOLDER,
  timesName,
  WAL_FOLDER,
} from "./layout.js";
import { LogCopier } from "./log-copier.js";
import { removePartials } from "./partial-copy.js";
import { PartialSchedule } from "./partial-schedule.js";
import { expiredFiles } from "./retention.js";
import { Retry } from "./retry.js";
import { saveSnapshot, type SnapshotDependencies } from "./save-snapshot.js";
import { needsSnapshot, precedesArchive, readState, writeState, type ArchiveState } from "./state.js";
import { Throttle } from "./throttle.js";

/** A restart loses at most this much of the running time that retention counts. */
const COUNT_AGES_MS = 5 * 60_000;

/** The server's client API, as far as the archiver needs it. */
export interface SnapshotSource {
  /** @throws when the server does not respond */
  status(): Promise<{ readonly clusterId: string; readonly appliedIndex: number }>;
  /** The database file in parts, then its SHA-256. */
  snapshot(): AsyncIterable<Uint8Array>;
}

export interface ArchiverOptions {
  /** The folder of the server's log. Absolute. */
  readonly walFolder: string;
  /** The archive's folder; created if it does not exist. Absolute. */
  readonly archive: string;
  readonly server: SnapshotSource;
  /** How often the log is copied. */
  readonly copyIntervalMs: number;
  readonly snapshotIntervalMs: number;
  /** How far back each point can be recovered, in milliseconds; undefined keeps everything. */
  readonly keepMs: number | undefined;
  readonly bytesPerSecondMax: number;
  /** Carries a finished file away. */
  readonly runCommand?: RunCommand | undefined;
  /** How often the open segment is carried away if it has grown; undefined for never, not even at the stop. */
  readonly archiveTimeoutMs?: number | undefined;
}

type Task = "log" | "snapshot" | "command" | "retention";

/** Figures for the metrics page. Times are in milliseconds since 1970, 0 for never. */
export interface ArchiveFigures {
  /** The last entry in the archive, and when the archive was last complete. */
  lastIndex: number;
  copiedAt: number;
  snapshotIndex: number;
  snapshotRevision: number;
  snapshotAt: number;
  /** Bytes of the log and of snapshots that were archived since the start. */
  logBytes: number;
  snapshotBytes: number;
  gaps: number;
  /** Finished files that the command has not carried away yet. */
  pendingFiles: number;
  readonly failures: Record<Task, number>;
}

const NO_STATE: ArchiveState = { format: 1, memberId: "", clusterId: "", snapshotAt: 0, gaps: [] };

export class Archiver {
  readonly figures: ArchiveFigures = {
    lastIndex: 0,
    copiedAt: 0,
    snapshotIndex: 0,
    snapshotRevision: 0,
    snapshotAt: 0,
    logBytes: 0,
    snapshotBytes: 0,
    gaps: 0,
    pendingFiles: 0,
    failures: { log: 0, snapshot: 0, command: 0, retention: 0 },
  };
  readonly #d: SnapshotDependencies;
  readonly #options: ArchiverOptions;
  readonly #lock: DiskFile;
  readonly #copier: LogCopier;
  readonly #carrier: Carrier | undefined;
  readonly #partials: PartialSchedule | undefined;
  /** The time up to which the ages in the state have been counted, on the monotonic clock. */
  #countedAt: number | undefined;
  readonly #retries: Record<Task, Retry> = {
    log: new Retry(),
    snapshot: new Retry(),
    command: new Retry(),
    retention: new Retry(),
  };
  readonly #running = new Map<Task, Promise<void>>();
  #state: ArchiveState;
  #stateWritten: Promise<void> = Promise.resolve();
  #isStopping = false;
  /** Whether there may be files that the command has not carried away. */
  #hasNewFiles = true;
  /** The error of a background task that cannot continue. */
  #fatal: Error | undefined;
  #wake: () => void = () => undefined;

  private constructor(
    d: SnapshotDependencies,
    options: ArchiverOptions,
    lock: DiskFile,
    state: ArchiveState,
    carrier: Carrier | undefined,
  ) {
    this.#d = d;
    this.#options = options;
    this.#lock = lock;
    this.#state = state;
    this.#carrier = carrier;
    this.#partials = options.archiveTimeoutMs === undefined ? undefined : new PartialSchedule(options.archiveTimeoutMs);
    this.#copier = new LogCopier({
      disk: d.disk,
      clock: d.clock,
      source: options.walFolder,
      archive: options.archive,
      throttle: new Throttle(d.clock, options.bytesPerSecondMax),
      observer: {
        onIdentity: (memberId, clusterId) => this.#updateState({ memberId, clusterId }),
        onGap: (low, high) => this.#recordGap(low, high),
        onFinished: ({ name }) => {
          this.#hasNewFiles = true;
          d.log.info("archived a segment", { segment: name, "last-index": this.#copier.lastIndex });
        },
        onCopied: (bytes) => void (this.figures.logBytes += bytes),
      },
    });
  }

  /** Opens or creates the archive. @throws ArchiveError `ARCHIVE_LOCKED`; DiskError */
  static async open(d: SnapshotDependencies, options: ArchiverOptions): Promise<Archiver> {
    const { archive } = options;
    await makeFolders(d.disk, archive);
    const lock = await lockArchive(d, archive);
    try {
      for (const folder of [WAL_FOLDER, TIMES_FOLDER, SNAPSHOTS_FOLDER, PARTIAL_FOLDER]) {
        await d.disk.makeFolder(joinPath(archive, folder));
      }
      await d.disk.syncFolder(archive);
      await removePartials(d.disk, archive);
      const snapshots = await listSnapshots(d.disk, archive);
      const stored = (await readState(d.disk, archive)) ?? NO_STATE;
      // Earlier versions noted the entries before the beginning of the log as a gap.
      const state = { ...stored, gaps: stored.gaps.filter((gap) => !precedesArchive(gap, snapshots[0]?.index)) };
      const { runCommand } = options;
      const carrier = runCommand === undefined ? undefined : await Carrier.open(d.disk, archive, runCommand);
      const archiver = new Archiver(d, options, lock, state, carrier);
      const newest = snapshots.at(-1);
      archiver.figures.snapshotIndex = newest?.index ?? 0;
      archiver.figures.snapshotRevision = newest?.revision ?? 0;
      archiver.figures.snapshotAt = state.snapshotAt;
      archiver.figures.gaps = state.gaps.length;
      return archiver;
    } catch (error) {
      await lock.close();
      throw error;
    }
  }

  /** Archives until `stop` is called. @throws ArchiveError `ARCHIVE_OTHER_LOG`: this archive cannot be continued */
  async run(): Promise<void> {
    const { clock } = this.#d;
    try {
      while (!this.#isStopping) {
        await this.#attempt("log", () => this.#copyLog());
        if (this.#fatal !== undefined) throw this.#fatal;
        if (this.figures.copiedAt > 0) this.#begin("snapshot", () => this.#saveSnapshotIfDue());
        const isOpenDue = this.#partials?.isDue(this.figures, clock.now()) === true;
        if (this.#carrier !== undefined && (this.#hasNewFiles || isOpenDue)) {
          this.#begin("command", () => this.#carry(this.#carrier!, isOpenDue));
        }
        if (this.#isStopping) break;
        await new Promise<void>((resolve) => {
          this.#wake = resolve;
          clock.after(this.#options.copyIntervalMs, resolve, "process");
        });
      }
      await this.#carryAtStop();
    } finally {
      await Promise.all(this.#running.values());
      await this.#copier.close();
      await this.#stateWritten;
      await this.#lock.close();
    }
  }

  /** Ends `run` after the current step, and after the open segment was carried away. */
  stop(): void {
    this.#isStopping = true;
    this.#wake();
  }

  async #copyLog(): Promise<void> {
    await this.#copier.copyNew();
    this.figures.lastIndex = this.#copier.lastIndex;
    this.figures.copiedAt = this.#d.clock.wallNow();
  }

  /** Runs a task, unless it is pausing after a failure. Logs a failure, and rejects only if repeating the task is useless. */
  async #attempt(task: Task, run: () => Promise<void>): Promise<void> {
    const { clock, log } = this.#d;
    const retry = this.#retries[task];
    if (!retry.isDue(clock.now())) return;
    try {
      await run();
      if (retry.failures > 0) log.info("archiving works again", { task, failures: retry.failures });
      retry.succeeded();
    } catch (error) {
      if (error instanceof ArchiveError && error.code === "ARCHIVE_OTHER_LOG") throw error;
      this.figures.failures[task]++;
      const pause = retry.failed(clock.now());
      log.warn("archiving failed, it is tried again", {
        task,
        error: describeError(error),
        after: formatDuration(pause),
      });
    }
  }

  /** Starts a task in the background, unless it is already running. */
  #begin(task: Task, run: () => Promise<void>): void {
    if (this.#running.has(task)) return;
    const runToEnd = async (): Promise<void> => {
      try {
        await this.#attempt(task, run);
      } catch (error) {
        this.#fatal = error as Error;
        this.#wake();
      } finally {
        this.#running.delete(task);
      }
    };
    this.#running.set(task, runToEnd());
  }

  async #saveSnapshotIfDue(): Promise<void> {
    const { clock, log } = this.#d;
    const { archive, server, snapshotIntervalMs, bytesPerSecondMax } = this.#options;
    if (clock.now() - (this.#countedAt ?? -Infinity) >= COUNT_AGES_MS)
      await this.#attempt("retention", () => this.#countAges());
    const newest = this.figures.snapshotIndex;
    const isNeeded = needsSnapshot(this.#state, newest === 0 ? undefined : newest);
    const age = clock.wallNow() - this.#state.snapshotAt;
    if (!isNeeded && age >= 0 && age < snapshotIntervalMs) return;
    const { clusterId, appliedIndex } = await server.status();
    if (clusterId !== this.#state.clusterId) {
      throw new ArchiveError(
        "ARCHIVE_OTHER_LOG",
        `--endpoints leads to cluster ${clusterId}, but the log is that of cluster ${this.#state.clusterId}`,
      );
    }
    if (isNeeded || appliedIndex > newest) {
      const began = clock.now();
      const throttle = new Throttle(clock, bytesPerSecondMax);
      const saved = await saveSnapshot(this.#d, archive, this.#counted(server.snapshot()), throttle);
      this.figures.snapshotIndex = saved.index;
      this.figures.snapshotRevision = saved.revision;
      this.#hasNewFiles = true;
      const { name, index, revision } = saved;
      log.info("saved a snapshot", { snapshot: name, index, revision, took: formatDuration(clock.now() - began) });
    }
    this.figures.snapshotAt = clock.wallNow();
    await this.#updateState({ snapshotAt: this.figures.snapshotAt });
    await this.#attempt("retention", () => this.#removeExpired());
  }

  async *#counted(parts: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
    for await (const part of parts) {
      this.figures.snapshotBytes += part.length;
      yield part;
    }
  }

  /** Copies the last entries and carries them away. Each step is tried once, even if it has failed before. */
  async #carryAtStop(): Promise<void> {
    const [carrier, partials] = [this.#carrier, this.#partials];
    if (carrier === undefined || partials === undefined) return;
    await Promise.all(this.#running.values());
    if (this.#fatal !== undefined) return;
    const warn = (task: Task, error: unknown): void =>
      this.#d.log.warn("archiving failed at the stop, the next start continues", { task, error: describeError(error) });
    await this.#copyLog().catch((error: unknown) => warn("log", error));
    await this.#carry(carrier, partials.hasGrown(this.figures)).catch((error: unknown) => warn("command", error));
  }

  async #carry(carrier: Carrier, includesOpen: boolean): Promise<void> {
    const { clock } = this.#d;
    const [progress, began] = [{ ...this.figures }, clock.now()]; // the log grows while the command runs
    this.#hasNewFiles = false;
    try {
      if (includesOpen) {
        await carrier.carryAllAndOpen(new Throttle(clock, this.#options.bytesPerSecondMax));
        this.#partials?.noteCarried(progress, began);
      } else {
        await carrier.carryAll();
      }
    } catch (error) {
      this.#hasNewFiles = true;
      throw error;
    } finally {
      this.figures.pendingFiles = (await carrier.pending()).length;
    }
  }

  async #countAges(): Promise<void> {
    const { keepMs } = this.#options;
    const now = this.#d.clock.now();
    const elapsedMs = now - (this.#countedAt ?? now);
    this.#countedAt = now;
    const [{ ages = [] }, index] = [this.#state, this.figures.snapshotIndex];
    if (keepMs === undefined || index === 0) return;
    const added = ages.at(-1)?.index === index ? undefined : { index, ageMs: 0 };
    await this.#updateState({ ages: advanceMarks(ages, elapsedMs, added, keepMs) });
  }

  async #removeExpired(): Promise<void> {
    const { disk, log } = this.#d;
    const { archive, keepMs } = this.#options;
    if (keepMs === undefined) return;
    await this.#countAges();
    const oldest = maybeExpiredMark(this.#state.ages ?? [], keepMs)?.index;
    const segments = await listSegments(disk, joinPath(archive, WAL_FOLDER));
    const expired = expiredFiles(segments, await listSnapshots(disk, archive), oldest);
    // Files are kept until the command has carried them away.
    const isRemovable = ({ name }: { readonly name: string }): boolean => this.#carrier?.has(name) !== false;
    const snapshots = expired.snapshots.filter(isRemovable);
    const old = expired.segments.slice(
      0,
      firstIndex(expired.segments, (segment) => !isRemovable(segment)),
    );
    if (snapshots.length + old.length === 0) return;
    // Snapshots first: none may remain without the segments that follow it.
    for (const { name } of snapshots) await disk.removeFile(joinPath(archive, SNAPSHOTS_FOLDER, name));
    await disk.syncFolder(joinPath(archive, SNAPSHOTS_FOLDER));
    for (const segment of old) {
      await disk.removeFile(joinPath(archive, WAL_FOLDER, segment.name));
      const times = joinPath(archive, TIMES_FOLDER, timesName(segment));
      if ((await disk.stat(times)) !== undefined) await disk.removeFile(times);
    }
    await disk.syncFolder(joinPath(archive, WAL_FOLDER));
    const oldestKept = segments[old.length]?.index ?? 0;
    const gaps = this.#state.gaps.filter(({ high }) => high > oldestKept);
    this.figures.gaps = gaps.length;
    if (gaps.length < this.#state.gaps.length) await this.#updateState({ gaps });
    log.info("removed old files from the archive", { snapshots: snapshots.length, segments: old.length });
  }

  async #recordGap(low: number, high: number): Promise<void> {
    const { disk, log, clock } = this.#d;
    const [oldest] = await listSnapshots(disk, this.#options.archive);
    if (precedesArchive({ low, high }, oldest?.index)) return;
    const last = this.#state.gaps.at(-1);
    if (last?.low === low && last.high === high) return; // this gap was already recorded before an error
    const gap = { low, high, foundAt: clock.wallNow() };
    log.warn("entries are missing in the archive: the server had deleted them before they were copied", {
      from: low,
      to: high - 1,
      next: "a snapshot is saved at once",
    });
    this.figures.gaps++;
    await this.#updateState({ gaps: [...this.#state.gaps, gap] });
  }

  #updateState(change: Partial<ArchiveState>): Promise<void> {
    this.#state = { ...this.#state, ...change };
    const write = (): Promise<void> => writeState(this.#d.disk, this.#options.archive, this.#state);
    const written = this.#stateWritten.then(write);
    this.#stateWritten = written.catch(() => undefined); // the caller gets the error
    return written;
  }
}

function firstIndex(segments: readonly SegmentName[], isFound: (segment: SegmentName) => boolean): number {
  const at = segments.findIndex(isFound);
  return at < 0 ? segments.length : at;
}

async function lockArchive({ disk }: SnapshotDependencies, archive: string): Promise<DiskFile> {
  const path = joinPath(archive, LOCK_FILE);
  const lock = await disk.open(path, (await disk.stat(path)) === undefined ? "replace" : "write");
  if (lock.tryLock("segment")) return lock;
  await lock.close();
  throw new ArchiveError("ARCHIVE_LOCKED", `another archiver uses ${archive}: stop it, or choose another folder`);
}
