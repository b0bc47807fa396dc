/**
 * Fetches a part of a timeline into a folder with the layout of an archive, which the other tools
 * read.
 */
import { joinPath } from "../../../base/platform/paths.ts";
import { readDatabasePoint } from "../../../storage/data-directory/database-facts.ts";
import { snapshotName, SNAPSHOTS_FOLDER, WAL_FOLDER } from "../../archive/layout.ts";
import { replay } from "../../../recovery/replay/replay.ts";
import { isUnreadable } from "../../service/errors.ts";
import type { BackupDependencies } from "../dependencies.ts";
import type { SnapshotName } from "../format/keys.ts";
import { UNKNOWN_CLUSTER, type FrameHeader } from "../format/records.ts";
import { KEY_ADVICE, newestPointAdvice, timeText } from "./advice.ts";
import { positionOf, type Catalog, type Opened } from "./catalog.ts";
import { LogFiles } from "./log-files.ts";
import { skippedWarning } from "./rebuild-point.ts";
import {
  downloadBase,
  exactFirst,
  snapshotsBefore,
  type BackupPoint,
  type RebuildOptions,
} from "./rebuild.ts";
import type { Cursor } from "./timeline.ts";
import { skipEarly, walk, type Break } from "./walk.ts";

/**
 * - `log` the entries from one point to another; with `isReplayed`, also a snapshot from before
 *   them, and all entries since;
 * - `newest` the newest state as a snapshot, and the part of the log since its last compaction; or
 *   the whole log, and also the snapshot from which it can be replayed, if that can be read.
 */
export type Need =
  | {
      readonly kind: "log";
      readonly from: BackupPoint | undefined;
      readonly to: BackupPoint | undefined;
      readonly isReplayed: boolean;
    }
  | { readonly kind: "newest"; readonly log: "all" | "uncompacted" };

export interface FetchOptions extends Pick<RebuildOptions, "onProgress"> {
  /** An empty folder. */
  readonly folder: string;
  readonly need: Need;
  /** By default the newest one, or the one that was current at a time of `need`. */
  readonly timeline?: number | undefined;
}

export interface Fetched {
  readonly timeline: number;
  /** Sentences about damage, and about other timelines that matter. */
  readonly warnings: readonly string[];
  /** Whether entries are missing from the log. No replay needs them. */
  readonly hasGap: boolean;
  /**
   * Whether the log was fetched from a snapshot before `need.from`, so that its beginning need not
   * be that of the backup.
   */
  readonly isExcerpt: boolean;
}

/** @throws BackupError, DiskError */
export async function fetchBackup(
  d: BackupDependencies,
  catalog: Catalog,
  options: FetchOptions,
): Promise<Fetched> {
  const { need, folder } = options;
  const { from, to } = need.kind === "log" ? need : { from: undefined, to: undefined };
  const chosen = await catalog.choose(options.timeline, from ?? to);
  const fetcher = new Fetcher(d, catalog, chosen, await chosen.timeline.snapshots(), options);
  await d.disk.makeFolder(joinPath(folder, SNAPSHOTS_FOLDER));
  // Where times are out of order, the whole log is fetched, and the command finds its entries
  // there.
  const isTimeAfterIndex =
    from !== undefined && !("time" in from) && to !== undefined && "time" in to;
  const { index } = isTimeAfterIndex ? await catalog.choose(chosen.timeline.number, to) : chosen;
  const range = index === undefined ? { from, to } : { from: undefined, to: undefined };
  await (need.kind === "log"
    ? fetcher.fetchRange({ ...need, ...range })
    : fetcher.fetchNewest(need.log));
  const others = options.timeline === undefined ? await fetcher.otherTimelines() : [];
  const { warnings, hasGap, isExcerpt } = fetcher;
  return {
    timeline: chosen.timeline.number,
    warnings: [...chosen.warnings, ...warnings, ...others],
    hasGap,
    isExcerpt,
  };
}

class Fetcher {
  readonly warnings: string[] = [];
  hasGap = false;
  isExcerpt = false;
  readonly #d: BackupDependencies;
  readonly #catalog: Catalog;
  readonly #opened: Opened;
  readonly #snapshots: readonly SnapshotName[];
  readonly #options: FetchOptions;
  /** Whether the command wants entries before the timeline's oldest snapshot, and after its end. */
  #reaches = { start: false, end: true };

  constructor(
    d: BackupDependencies,
    catalog: Catalog,
    opened: Opened,
    snapshots: readonly SnapshotName[],
    options: FetchOptions,
  ) {
    this.#d = d;
    this.#catalog = catalog;
    this.#opened = opened;
    this.#snapshots = snapshots;
    this.#options = options;
  }

  async fetchRange({ from, to, isReplayed }: Extract<Need, { kind: "log" }>): Promise<void> {
    const { timeline } = this.#opened;
    const before = from === undefined ? [] : snapshotsBefore(this.#snapshots, justBefore(from));
    // An index after this timeline's end can only be one of an earlier timeline.
    const isBeyond =
      from !== undefined &&
      "index" in from &&
      from.index > ((await positionOf(this.#opened))?.index ?? 0);
    this.#reaches.start = before.length === 0 || isBeyond;
    this.isExcerpt = before.length > 0;
    if (isReplayed) {
      const base = await this.#fetchBase(before.length > 0 ? before.toReversed() : this.#snapshots);
      return this.#fetchLog(base, base, to);
    }
    const known = before.at(-1) ??
      this.#snapshots[0] ?? { sequence: 1, index: timeline.record.start.index };
    const isEarly = ({ first, arrivals, position }: FrameHeader): boolean =>
      "index" in from!
        ? first <= from.index
        : "time" in from! && (arrivals[0]?.[1] ?? position.at) < from.time;
    await this.#fetchLog(
      from === undefined ? known : await skipEarly(timeline, known, isEarly),
      undefined,
      to,
    );
  }

  async fetchNewest(log: "all" | "uncompacted"): Promise<void> {
    const { disk } = this.#d;
    const { folder, onProgress } = this.#options;
    const base = await this.#fetchBase(this.#snapshots.toReversed());
    const { compactRevision } = await readDatabasePoint(this.#d, this.#pathOf(base));
    const compacted = this.#snapshots.findLast(
      ({ revision }) => log === "uncompacted" && revision < compactRevision,
    );
    this.#reaches.start = log === "all";
    await this.#fetchLog(compacted ?? this.#snapshots[0]!, base, undefined);
    const database = joinPath(folder, "newest.db");
    const newest = await replay(this.#d, {
      walDir: joinPath(folder, WAL_FOLDER),
      base: this.#pathOf(base),
      database,
      onProgress: ({ bytesDone: done, bytesTotal: total }) =>
        void onProgress?.({ phase: "replay", done, total, bytes: 0 }),
    });
    const oldest = log === "all" && !this.hasGap ? this.#snapshots[0] : undefined;
    if (oldest !== base) await disk.removeFile(this.#pathOf(base));
    if (oldest !== undefined && oldest !== base) await this.#fetchUnlessDamaged(oldest);
    await disk.rename(database, this.#pathOf(newest));
  }

  /** Names the other timelines that have a part of what the command wants. */
  async otherTimelines(): Promise<string[]> {
    const { number } = this.#opened.timeline;
    const numbers = await this.#catalog.numbers();
    const [older, newer] = [
      numbers.findLast((each) => each < number),
      numbers.find((each) => each > number),
    ];
    const [first] = this.#snapshots;
    const start =
      first === undefined
        ? ""
        : `, which begins after entry ${first.index} (${timeText(first.at)})`;
    return [
      ...(older === undefined || !this.#reaches.start
        ? []
        : [
            `this is timeline ${number} of the backup${start}: for earlier changes, add --timeline ${older}`,
          ]),
      ...(newer === undefined || !this.#reaches.end
        ? []
        : [
            `this is timeline ${number} of the backup: for changes after its end, add --timeline ${newer}`,
          ]),
    ];
  }

  #pathOf({ index, revision }: Pick<SnapshotName, "index" | "revision">): string {
    return joinPath(this.#options.folder, SNAPSHOTS_FOLDER, snapshotName(index, revision).name);
  }

  async #fetchBase(candidates: readonly SnapshotName[]): Promise<SnapshotName> {
    const { timeline } = this.#opened;
    const { folder, onProgress } = this.#options;
    const database = joinPath(folder, "base.db");
    const adviceWithoutSnapshot = (): Promise<string> =>
      this.#catalog.adviceBefore(timeline.number);
    const options = { database, candidates, onProgress, adviceWithoutSnapshot };
    // The commands that read these files report a wrong sum themselves.
    const { snapshot, skipped } = await exactFirst(this.#d, true, (rule) =>
      downloadBase(this.#d, timeline, options, rule),
    );
    for (const error of skipped) {
      this.warnings.push(
        snapshot.index <= candidates[0]!.index ? skippedWarning(error) : error.detail,
      );
    }
    await this.#d.disk.rename(database, this.#pathOf(snapshot));
    return snapshot;
  }

  /** For a snapshot without which the command only knows less. */
  async #fetchUnlessDamaged(snapshot: SnapshotName): Promise<void> {
    try {
      await this.#fetchBase([snapshot]);
    } catch (error) {
      if (!isUnreadable(error)) throw error;
      this.warnings.push(error.detail);
    }
  }

  /** @param base damage after this snapshot is an error */
  async #fetchLog(
    from: Cursor & { readonly at?: number },
    base: SnapshotName | undefined,
    to: BackupPoint | undefined,
  ): Promise<void> {
    const { timeline, end } = this.#opened;
    const { folder, onProgress } = this.#options;
    const { clusterId } = timeline.record;
    const files = new LogFiles(
      this.#d.disk,
      folder,
      clusterId === UNKNOWN_CLUSTER ? 0n : BigInt(`0x${clusterId}`),
    );
    const isLast = this.#isLastFor(to);
    const breaks: Break[] = [];
    let at: number | undefined;
    try {
      await files.begin(from.index, from.at);
      await walk(timeline, {
        from,
        end,
        snapshots: this.#snapshots,
        onFrame: async (frame) => {
          const { header, bytes } = frame;
          await files.add(header, await timeline.entries(frame));
          ({ at } = header.position);
          const [done, total] = [
            header.sequence + 1 - from.sequence,
            end.sequence + 1 - from.sequence,
          ];
          await onProgress?.({ phase: "log", done, total, bytes: bytes.length });
          this.#reaches.end = !isLast(header);
          return !this.#reaches.end;
        },
        onBreak: (found) => {
          if (found.error.code === "BACKUP_WRONG_KEY") found.error.addAdvice(KEY_ADVICE);
          breaks.push(found);
          if (base === undefined || found.index < base.index) return;
          const point = {
            index: found.index,
            at: Math.max(at ?? 0, found.index === base.index ? base.at : 0),
          };
          const isEarlier = found.next !== undefined;
          found.error.addAdvice(
            newestPointAdvice(this.#d.store.url, timeline.number, point, isEarlier),
          );
          throw found.error;
        },
      });
    } finally {
      await files.close();
    }
    if (breaks.length > 0 && base === undefined && at === undefined) throw breaks[0]!.error;
    this.hasGap = breaks.length > 0;
    for (const { error, index, next } of breaks) {
      const lost = next === undefined ? `after ${index}` : `${index + 1} to ${next.index}`;
      this.warnings.push(`the entries ${lost} are left out: ${error.detail}`);
    }
  }

  /** Whether no later frame has a wanted entry. An entry may have been made long before it was seen. */
  #isLastFor(to: BackupPoint | undefined): (header: FrameHeader) => boolean {
    if (to === undefined) return () => false;
    if ("time" in to) {
      return ({ arrivals }) => arrivals.some(([, at, withinMs]) => at - withinMs > to.time);
    }
    const last =
      "index" in to ? to : this.#snapshots.find(({ revision }) => revision >= to.revision);
    return ({ position }) => position.index >= (last?.index ?? Infinity);
  }
}

/** The state before the first wanted entry. A revision is searched from an earlier one anyway. */
function justBefore(point: BackupPoint): BackupPoint {
  if ("index" in point) return { index: point.index - 1 };
  return "time" in point ? { time: point.time - 1 } : point;
}
