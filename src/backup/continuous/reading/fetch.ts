/**
 * Fetches a part of a timeline into a local directory with the layout of an archive
 * (`archive/layout.ts`). Commands such as `walnut log` then read those files as they read any WAL
 * and snapshot, and need not know the backup's format.
 *
 * A command says what it needs, so that no more is downloaded than that. Damage in the log is an
 * error if that part must be replayed, or if no frame can be read at all. Otherwise the damaged
 * entries are left out, with a warning.
 */
import { joinPath } from "../../../base/platform/paths.ts";
import { replay } from "../../../recovery/replay/replay.ts";
import { readDatabasePoint } from "../../../storage/data-directory/database-facts.ts";
import { snapshotName, SNAPSHOTS_DIRECTORY, WAL_DIRECTORY } from "../../archive/layout.ts";
import { isUnreadable } from "../../service/errors.ts";
import type { BackupDependencies } from "../dependencies.ts";
import type { SnapshotName } from "../format/keys.ts";
import { UNKNOWN_CLUSTER, type FrameHeader } from "../format/records.ts";
import { KEY_ADVICE, newestPointAdvice, timeText } from "./advice.ts";
import { snapshotsBefore, type BackupPoint } from "./backup-point.ts";
import { downloadBase, preferIntactSnapshots, skippedSnapshotWarning } from "./base-snapshot.ts";
import { maybeEndPosition, type Catalog } from "./catalog.ts";
import { LogFiles } from "./log-files.ts";
import type { OpenedTimeline } from "./opened-timeline.ts";
import { logProgress, type ProgressListener } from "./progress.ts";
import type { Cursor } from "./timeline.ts";
import { seekForward, walkFrames, type LogGap } from "./walk.ts";

/** What a command needs of a backup. */
export type FetchNeed = LogNeed | NewestNeed;

/** The entries between two points. An undefined point means that end of the timeline. */
interface LogNeed {
  readonly kind: "log";
  readonly from: BackupPoint | undefined;
  readonly to: BackupPoint | undefined;
  /** Whether a snapshot from before the entries is needed, too, and all entries since. */
  readonly isReplayed: boolean;
}

/** The newest state as a snapshot, and some of the log before it. */
interface NewestNeed {
  readonly kind: "newest";
  /**
   * `uncompacted` is the part of the log since the last compaction. `all` is the whole log, with
   * the snapshot from which it can be replayed, if that can be read.
   */
  readonly log: "all" | "uncompacted";
}

export interface FetchOptions {
  /** An empty directory for the files. */
  readonly directory: string;
  readonly need: FetchNeed;
  /**
   * The number of the timeline to read. By default it is the timeline that was current at a time in
   * `need`, or the newest timeline.
   */
  readonly timeline?: number | undefined;
  readonly onProgress?: ProgressListener | undefined;
}

export interface FetchResult {
  /** The number of the timeline that was read. */
  readonly timeline: number;
  /** Sentences about damage, and about other timelines that matter. */
  readonly warnings: readonly string[];
  /** Whether entries are missing from the fetched log. They are never entries that a replay needs. */
  readonly hasGap: boolean;
  /**
   * Whether the backup has a snapshot before `need.from`. The fetched log may then begin later than
   * the backup does.
   */
  readonly isExcerpt: boolean;
}

/**
 * Fetches what a command needs into `options.directory`.
 *
 * @throws BackupError, DiskError
 */
export async function fetchBackup(
  dependencies: BackupDependencies,
  catalog: Catalog,
  options: FetchOptions,
): Promise<FetchResult> {
  const { need, directory } = options;
  const { from, to } = need.kind === "log" ? need : { from: undefined, to: undefined };
  const chosen = await catalog.choose(options.timeline, from ?? to);
  const snapshots = await chosen.timeline.snapshots();
  const fetcher = new Fetcher(dependencies, catalog, chosen, snapshots, options);
  await dependencies.disk.makeFolder(joinPath(directory, SNAPSHOTS_DIRECTORY));

  // The catalog checks the order of the times only when it is given a time. If only `to` is a time,
  // it must be asked again.
  const isOnlyEndATime =
    from !== undefined && !("time" in from) && to !== undefined && "time" in to;
  const checked = isOnlyEndATime ? await catalog.choose(chosen.timeline.number, to) : chosen;
  const areTimesInOrder = checked.index === undefined;

  if (need.kind === "newest") {
    await fetcher.fetchNewest(need);
  } else if (areTimesInOrder) {
    await fetcher.fetchRange(need);
  } else {
    // The whole log is fetched, and the command finds its entries there.
    await fetcher.fetchRange({ ...need, from: undefined, to: undefined });
  }

  const hints = options.timeline === undefined ? await fetcher.otherTimelineHints() : [];
  const { warnings, hasGap, isExcerpt } = fetcher;
  return {
    timeline: chosen.timeline.number,
    warnings: [...chosen.warnings, ...warnings, ...hints],
    hasGap,
    isExcerpt,
  };
}

/** Does one fetch from one timeline. Its public fields collect the result; see `FetchResult`. */
class Fetcher {
  readonly warnings: string[] = [];
  hasGap = false;
  isExcerpt = false;

  readonly #dependencies: BackupDependencies;
  readonly #catalog: Catalog;
  readonly #opened: OpenedTimeline;
  /** The timeline's snapshots, oldest first. */
  readonly #snapshots: readonly SnapshotName[];
  readonly #options: FetchOptions;

  /** Whether the command also wants entries from before the timeline's oldest snapshot. */
  #wantsEarlierEntries = false;
  /** Whether the command also wants entries after the last frame that was fetched. */
  #wantsLaterEntries = true;

  constructor(
    dependencies: BackupDependencies,
    catalog: Catalog,
    opened: OpenedTimeline,
    snapshots: readonly SnapshotName[],
    options: FetchOptions,
  ) {
    this.#dependencies = dependencies;
    this.#catalog = catalog;
    this.#opened = opened;
    this.#snapshots = snapshots;
    this.#options = options;
  }

  async fetchRange({ from, to, isReplayed }: LogNeed): Promise<void> {
    const { timeline } = this.#opened;
    const earlierSnapshots =
      from === undefined ? [] : snapshotsBefore(this.#snapshots, justBefore(from));
    this.isExcerpt = earlierSnapshots.length > 0;
    this.#wantsEarlierEntries = !this.isExcerpt;

    // An index after this timeline's end can only belong to an earlier timeline.
    if (from !== undefined && "index" in from) {
      const lastIndex = (await maybeEndPosition(this.#opened))?.index ?? 0;
      if (from.index > lastIndex) this.#wantsEarlierEntries = true;
    }

    if (isReplayed) {
      const candidates = this.isExcerpt ? earlierSnapshots.toReversed() : this.#snapshots;
      const base = await this.#fetchSnapshot(candidates);
      return this.#fetchLog(base, base, to);
    }

    // Without a replay, the log need not begin at a snapshot.
    const timelineStart = { sequence: 1, index: timeline.record.start.index };
    let cursor: Cursor = earlierSnapshots.at(-1) ?? this.#snapshots[0] ?? timelineStart;
    if (from !== undefined) {
      cursor = await seekForward(timeline, cursor, (header) => beginsBy(header, from));
    }
    await this.#fetchLog(cursor, undefined, to);
  }

  async fetchNewest({ log }: NewestNeed): Promise<void> {
    const { disk } = this.#dependencies;
    const { directory, onProgress } = this.#options;
    const oldestSnapshot = this.#snapshots[0];
    this.#wantsEarlierEntries = log === "all";

    // 1. Fetch the newest usable snapshot, and the log. The uncompacted part of the log begins at
    //    the last snapshot from before the compaction.
    const base = await this.#fetchSnapshot(this.#snapshots.toReversed());
    const { compactRevision } = await readDatabasePoint(this.#dependencies, this.#pathOf(base));
    const beforeCompaction =
      log === "uncompacted"
        ? this.#snapshots.findLast(({ revision }) => revision < compactRevision)
        : undefined;
    await this.#fetchLog(beforeCompaction ?? oldestSnapshot!, base, undefined);

    // 2. Replay the log on that snapshot, up to the newest state.
    const database = joinPath(directory, "newest.db");
    const newest = await replay(this.#dependencies, {
      walDir: joinPath(directory, WAL_DIRECTORY),
      base: this.#pathOf(base),
      database,
      onProgress: ({ bytesDone: done, bytesTotal: total }) =>
        void onProgress?.({ phase: "replay", done, total, bytes: 0 }),
    });

    // 3. Keep the newest state as a snapshot. Beside it, keep only the oldest snapshot, and only if
    //    the whole log can be replayed from there.
    const wantsOldest = log === "all" && !this.hasGap;
    const keepsBase = wantsOldest && base === oldestSnapshot;
    if (!keepsBase) {
      await disk.removeFile(this.#pathOf(base));
      if (wantsOldest) await this.#fetchOptionalSnapshot(oldestSnapshot!);
    }
    await disk.rename(database, this.#pathOf(newest));
  }

  /** Returns a sentence for each neighbouring timeline that may have a part of what is wanted. */
  async otherTimelineHints(): Promise<string[]> {
    const { number } = this.#opened.timeline;
    const numbers = await this.#catalog.numbers();
    const older = numbers.findLast((other) => other < number);
    const newer = numbers.find((other) => other > number);

    const hints: string[] = [];
    if (older !== undefined && this.#wantsEarlierEntries) {
      const [oldest] = this.#snapshots;
      const start =
        oldest === undefined
          ? ""
          : `, which begins after entry ${oldest.index} (${timeText(oldest.at)})`;
      hints.push(
        `this is timeline ${number} of the backup${start}: for earlier changes, add --timeline ${older}`,
      );
    }
    if (newer !== undefined && this.#wantsLaterEntries) {
      hints.push(
        `this is timeline ${number} of the backup: for changes after its end, add --timeline ${newer}`,
      );
    }
    return hints;
  }

  /** Returns the path of a snapshot in the local directory. */
  #pathOf({ index, revision }: Pick<SnapshotName, "index" | "revision">): string {
    return joinPath(
      this.#options.directory,
      SNAPSHOTS_DIRECTORY,
      snapshotName(index, revision).name,
    );
  }

  /** Fetches the first usable snapshot among the candidates, and returns it. */
  async #fetchSnapshot(candidates: readonly SnapshotName[]): Promise<SnapshotName> {
    const dependencies = this.#dependencies;
    const { timeline } = this.#opened;
    const { directory, onProgress } = this.#options;
    const database = joinPath(directory, "base.db");
    const adviceWithoutSnapshot = (): Promise<string> =>
      this.#catalog.adviceBefore(timeline.number);
    const options = { database, candidates, onProgress, adviceWithoutSnapshot };

    // The commands that read these files report a wrong page checksum themselves.
    const acceptLoss = true;
    const { snapshot, skipped } = await preferIntactSnapshots(dependencies, acceptLoss, (policy) =>
      downloadBase(dependencies, timeline, options, policy),
    );

    // The warning promises the same result only if an older snapshot has taken the place of the
    // first candidate. A newer snapshot does not give the same result.
    for (const error of skipped) {
      const isOlder = snapshot.index <= candidates[0]!.index;
      this.warnings.push(isOlder ? skippedSnapshotWarning(error) : error.detail);
    }
    await dependencies.disk.rename(database, this.#pathOf(snapshot));
    return snapshot;
  }

  /** Fetches a snapshot that the command can do without. Damage becomes a warning. */
  async #fetchOptionalSnapshot(snapshot: SnapshotName): Promise<void> {
    try {
      await this.#fetchSnapshot([snapshot]);
    } catch (error) {
      if (!isUnreadable(error)) throw error;
      this.warnings.push(error.detail);
    }
  }

  /**
   * Writes the entries after `from` as WAL segments, at least up to the point `to`.
   *
   * @param base the snapshot on which the log will be replayed. A gap after it is an error.
   */
  async #fetchLog(
    from: Cursor & { readonly at?: number },
    base: SnapshotName | undefined,
    to: BackupPoint | undefined,
  ): Promise<void> {
    const { timeline, end } = this.#opened;
    const { directory, onProgress } = this.#options;
    const { clusterId } = timeline.record;
    const numericClusterId = clusterId === UNKNOWN_CLUSTER ? 0n : BigInt(`0x${clusterId}`);
    const files = new LogFiles(this.#dependencies.disk, directory, numericClusterId);
    const gaps: LogGap[] = [];
    let lastFrameAt: number | undefined;
    try {
      await files.begin(from.index, from.at);
      await walkFrames(timeline, {
        from,
        end,
        snapshots: this.#snapshots,
        onFrame: async (frame) => {
          await files.append(frame.header, await timeline.entries(frame));
          lastFrameAt = frame.header.position.at;
          await onProgress?.(logProgress(frame, from, end));
          const isLastWanted = to !== undefined && this.#reachesPoint(frame.header, to);
          this.#wantsLaterEntries = !isLastWanted;
          return isLastWanted;
        },
        onGap: (gap) => {
          if (gap.error.code === "BACKUP_WRONG_KEY") gap.error.addAdvice(KEY_ADVICE);
          if (base !== undefined && gap.index >= base.index) {
            this.#failAtGap(gap, base, lastFrameAt);
          }
          gaps.push(gap);
        },
      });
    } finally {
      await files.close();
    }

    this.hasGap = gaps.length > 0;
    const hasNothingToShow = base === undefined && lastFrameAt === undefined;
    if (this.hasGap && hasNothingToShow) throw gaps[0]!.error;
    for (const { error, index, next } of gaps) {
      const lost = next === undefined ? `after ${index}` : `${index + 1} to ${next.index}`;
      this.warnings.push(`the entries ${lost} are left out: ${error.detail}`);
    }
  }

  /** Throws the error of a gap that ends a replay. The error names the last state before the gap. */
  #failAtGap({ error, index, next }: LogGap, base: SnapshotName, lastFrameAt = 0): never {
    const at = index === base.index ? Math.max(lastFrameAt, base.at) : lastFrameAt;
    const { url } = this.#dependencies.store;
    const { number } = this.#opened.timeline;
    const hasLaterStates = next !== undefined;
    error.addAdvice(newestPointAdvice(url, number, { index, at }, hasLaterStates));
    throw error;
  }

  /** Whether the fetch may end with this frame, because all later entries lie after the point. */
  #reachesPoint({ arrivals, position }: FrameHeader, point: BackupPoint): boolean {
    if ("index" in point) return position.index >= point.index;
    // An entry may have been applied long before the writer saw it, so its earliest time counts.
    if ("time" in point) return arrivals.some(([, at, withinMs]) => at - withinMs > point.time);

    // A revision is certainly reached at the first snapshot that has it.
    const snapshot = this.#snapshots.find(({ revision }) => revision >= point.revision);
    return snapshot !== undefined && position.index >= snapshot.index;
  }
}

/**
 * Whether all entries before a frame are known to lie before the point, so that a fetch from that
 * point on may begin with this frame. A header has no revision, so the result for a revision is
 * false.
 */
function beginsBy({ first, arrivals, position }: FrameHeader, point: BackupPoint): boolean {
  if ("index" in point) return first <= point.index;
  if ("time" in point) return (arrivals[0]?.[1] ?? position.at) < point.time;
  return false;
}

/**
 * Returns the state before the first wanted entry. A revision stays as it is, because
 * `snapshotsBefore` already looks for an earlier revision.
 */
function justBefore(point: BackupPoint): BackupPoint {
  if ("index" in point) return { index: point.index - 1 };
  if ("time" in point) return { time: point.time - 1 };
  return point;
}
