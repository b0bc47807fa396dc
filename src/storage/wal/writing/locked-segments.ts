/**
 * The segments that a writer holds open and locked (etcd's `WAL.locks`), and the release and
 * deletion of older segments. `retention.ts` has the rules, and this file carries them out.
 *
 * A segment is _released_ (unlocked and closed) when a snapshot has made it unnecessary. A _purge_
 * later deletes it. The locks keep a second process from writing to the log, and from deleting a
 * needed segment.
 */
import { describeError } from "../../../base/errors.ts";
import { PURGE_INTERVAL_MS } from "../../../base/limits.ts";
import type { DiskFile } from "../../../base/platform/disk.ts";
import { joinPath } from "../../../base/platform/paths.ts";
import type { WalDependencies } from "../options.ts";
import { countReleased, purgeableAmong } from "../retention.ts";
import { segmentsAmong, type SegmentName } from "../segment-names.ts";

/**
 * While the file system frees the blocks of a segment, a sync of the log may have to wait. So after
 * a removal that took this long, the purge pauses, and the writes to the log can catch up.
 */
const SLOW_REMOVAL_MS = 10;
const REMOVAL_PAUSE_MS_MAX = 500;
/** All pauses of one purge together take at most this long. */
const PURGE_PAUSES_MS_MAX = PURGE_INTERVAL_MS / 3;

/** A segment that this process has open and locked. */
export interface LockedSegment extends SegmentName {
  readonly file: DiskFile;
}

export class LockedSegments {
  readonly directory: string;
  readonly #dependencies: WalDependencies;
  /** The segments that are not released, oldest first. The list is never empty. */
  readonly #segments: LockedSegment[];
  /** One promise for each released segment whose file is still being closed. */
  readonly #closingFiles = new Set<Promise<void>>();

  constructor(
    dependencies: WalDependencies,
    directory: string,
    segments: readonly LockedSegment[],
  ) {
    this.#dependencies = dependencies;
    this.directory = directory;
    this.#segments = [...segments];
  }

  /** The segments that are not released, oldest first. */
  get all(): readonly LockedSegment[] {
    return this.#segments;
  }

  /** The segment that is being written (etcd's `tail`). */
  get last(): LockedSegment {
    return this.#segments.at(-1)!;
  }

  /** Adds the segment that a cut has begun. */
  add(segment: LockedSegment): void {
    this.#segments.push(segment);
  }

  /** Unlocks the segments that a snapshot at `index` releases, and closes them in the background. */
  releaseTo(index: number): void {
    const released = this.#segments.splice(0, countReleased(this.#segments, index));
    for (const { file, name } of released) {
      file.unlock();
      const closing = file.close().catch((error: unknown) => {
        this.#dependencies.log.warn("failed to close a released WAL segment", {
          segment: name,
          error: describeError(error),
        });
      });
      this.#closingFiles.add(closing);
      void closing.then(() => this.#closingFiles.delete(closing));
    }
  }

  /** Resolves when the files of all segments that were released so far are closed. */
  whenReleasedAreClosed(): Promise<unknown> {
    return Promise.all(this.#closingFiles);
  }

  /** Deletes released segments, oldest first, and returns their names. See `WalWriter.purge`. */
  async purge(keep: number, isStopping: () => boolean): Promise<string[]> {
    const { disk, clock, log } = this.#dependencies;
    const files = await disk.list(this.directory);
    const segments = segmentsAmong(files.map(({ name }) => name));
    const purgeable = purgeableAmong(segments, this.#segments[0]!, keep);
    const pauseMs = Math.min(REMOVAL_PAUSE_MS_MAX, PURGE_PAUSES_MS_MAX / purgeable.length);

    const removedNames: string[] = [];
    let wasLastRemovalSlow = false;
    for (const { name } of purgeable) {
      if (wasLastRemovalSlow) {
        if (isStopping()) break;
        // With "process", the timer keeps the process alive during the pause.
        await new Promise<void>((resolve) => void clock.after(pauseMs, resolve, "process"));
      }
      const startedAt = clock.now();
      const isRemoved = await this.#removeUnlessLocked(name);
      if (!isRemoved) break;
      removedNames.push(name);
      wasLastRemovalSlow = clock.now() - startedAt >= SLOW_REMOVAL_MS;
    }

    // One sync covers all removals. A crash before it may bring back any of the files, and so leave
    // a gap. That is harmless, because readers ignore the segments before a gap.
    if (removedNames.length > 0) {
      await disk.syncFolder(this.directory);
      log.info("purged", { segments: removedNames });
    }
    return removedNames;
  }

  /** Deletes a segment. Returns false, and leaves the file, if another process has locked it. */
  async #removeUnlessLocked(name: string): Promise<boolean> {
    const { disk } = this.#dependencies;
    const path = joinPath(this.directory, name);
    const file = await disk.open(path, "write");
    try {
      if (!file.tryLock("segment")) return false;
      await disk.removeFile(path);
      return true;
    } finally {
      await file.close();
    }
  }
}
