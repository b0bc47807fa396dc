/**
 * Checks and copies the files of a running member, for autopilot and the backup. It also tells the
 * service Log where the files are, and how far they reach.
 *
 * A member works from its caches and its open files, so it may not notice that a file on the disk
 * is damaged or deleted until it restarts. These checks open the files by their names, as the next
 * start would.
 */
import { kibibytes } from "../../../base/units.ts";
import type { Clock } from "../../../base/platform/clock.ts";
import type { Disk } from "../../../base/platform/disk.ts";
import { DiskError } from "../../../base/platform/disk-error.ts";
import type { Platform } from "../../../base/platform/platform.ts";
import { BoltError } from "../../../storage/bolt/errors.ts";
import type { Damage } from "../../../storage/bolt/known-damage.ts";
import type { ReadTransaction } from "../../../storage/bolt/transaction.ts";
import { Scrub } from "../../../storage/bolt/check/scrub.ts";
import type { Layout } from "../../../storage/data-directory/layout.ts";
import type { OutcomeWriter } from "../../../storage/outcomes/writer.ts";
import { checkWrittenLog } from "../../../storage/wal/check-written.ts";
import { WalError } from "../../../storage/wal/errors.ts";
import type { WalWriter } from "../../../storage/wal/writer.ts";
import type { DatabaseStream } from "../contract.ts";
import { pagesUntilEnd } from "../snapshots/snapshot-pages.ts";
import type { Booted } from "../start/booted.ts";
import type { CurrentTables } from "../tables/current-tables.ts";

/**
 * Limits the speed of a check. It is called after each slice of work, with the number of bytes that
 * the slice counts as. It resolves when the next slice may begin. A rejection ends the check.
 */
export type Pace = (bytes: number) => Promise<void>;

/**
 * A slice of the check of `db` ends after this size or this time. It counts as at least this size
 * even if its time has ended it, so that a slow disk is read more slowly.
 */
const SLICE_BYTES = kibibytes(256);
const SLICE_MS = 2;

/** The position in the WAL at which the next record will be written. */
interface LogEnd {
  /** The sequence number of the last segment. */
  readonly sequence: number;
  readonly offset: number;
  /** Index of the last entry in the WAL. */
  readonly lastIndex: number;
}

export class StoredFiles {
  readonly layout: Layout;
  readonly outcomes: Pick<OutcomeWriter, "flush" | "pendingWrites">;
  readonly #platform: Platform;
  readonly #wal: WalWriter;
  readonly #currentTables: CurrentTables;

  constructor(
    platform: Platform,
    { layout, wal }: Pick<Booted, "layout" | "wal">,
    outcomes: OutcomeWriter,
    currentTables: CurrentTables,
  ) {
    this.layout = layout;
    this.outcomes = outcomes;
    this.#platform = platform;
    this.#wal = wal;
    this.#currentTables = currentTables;
  }

  get disk(): Disk {
    return this.#platform.disk;
  }

  get appliedIndex(): number {
    return this.#currentTables.appliedIndex;
  }

  /** The damage that any part of the member has seen in `db`, or undefined if none is known. */
  get databaseDamage(): Damage | undefined {
    return this.#currentTables.tables.backend.damage.current;
  }

  /**
   * Checks the pages of `db`. Returns a clause that describes the first damage, or undefined if
   * there is no damage. It does not find a wrong page checksum, which needs all pages of one
   * state.
   *
   * @throws DiskError
   */
  async checkDatabase(pace: Pace): Promise<string | undefined> {
    try {
      const scrub = new Scrub();
      while (!scrub.isDone) {
        const bytes = await this.#checkSlice(scrub);
        await pace(Math.max(bytes ?? 0, SLICE_BYTES));
      }
      return undefined;
    } catch (error) {
      if (isNotFound(error)) return `${error.path} is missing`;
      if (error instanceof BoltError) return error.detail;
      throw error;
    }
  }

  /** Checks the next pages, and returns their size. Returns undefined if `db` cannot be read now. */
  async #checkSlice(scrub: Scrub): Promise<number | undefined> {
    const { clock } = this.#platform;
    const { backend } = this.#currentTables.tables;
    const { damage } = backend;
    try {
      return await backend.withStoredFile((file, transaction) => {
        const deadline = clock.now() + SLICE_MS;
        const isOver = (bytesRead: number): boolean =>
          bytesRead >= SLICE_BYTES || clock.now() >= deadline;
        // A member always stores `db` with bolt, so this is a transaction of bolt.
        return scrub.step({ file, meta: (transaction as ReadTransaction).state.meta, isOver });
      });
    } catch (error) {
      // A damaged meta page affects neither reads nor snapshots, which have meta pages of their own.
      const isDamagedPage = error instanceof BoltError && error.code !== "BOLT_INVALID_META";
      if (isDamagedPage) damage.suspect(error);
      throw error;
    }
  }

  /**
   * Checks the segments of the WAL that a restart needs. Returns a clause that describes the first
   * damage, or undefined if there is no damage.
   *
   * @throws DiskError, or WalError `WAL_READ_IO`
   */
  async checkLog(pace: Pace): Promise<string | undefined> {
    const { disk, clock } = this.#platform;

    // The reader of the WAL yields between its slices. Each yield becomes a call of `pace`, for the
    // bytes that were read since the last call.
    let bytesRead = 0;
    let bytesPaced = 0;
    const pause = (): Promise<void> => {
      const newBytes = Math.max(0, bytesRead - bytesPaced);
      bytesPaced = bytesRead;
      return pace(newBytes);
    };
    const pacedPlatform = { disk, clock: withYield(clock, pause) };

    // The member goes on writing. If it is cutting a segment, or purges a segment that the check
    // has yet to read, the check begins again.
    for (;;) {
      const { written } = this.#wal;
      if (written !== undefined) {
        try {
          await checkWrittenLog(pacedPlatform, written, (progress) => {
            bytesRead = progress.bytesRead;
          });
          await pause();
          return undefined;
        } catch (error) {
          if (!(error instanceof WalError)) throw error;
          if (error.code !== "WAL_READ_IO") return error.finding ?? error.detail;
          const wasPurged = isNotFound(error.cause);
          if (!wasPurged) throw error;
        }
      }
      await pace(SLICE_BYTES);
    }
  }

  /** Returns the end of the WAL, or undefined while a new segment is being cut. */
  logEnd(): LogEnd | undefined {
    const { written, lastIndex } = this.#wal;
    if (written === undefined) return undefined;
    return { sequence: written.needed.at(-1)!.sequence, offset: written.offset, lastIndex };
  }

  /**
   * Opens a copy of `db` that has all applied entries, like the copy that a leader sends to a
   * follower.
   *
   * @param scratchBuffer a buffer that is reused for the chunks
   */
  async copyDatabase(scratchBuffer: Uint8Array): Promise<DatabaseStream> {
    const currentTables = this.#currentTables;
    const snapshot = await currentTables.read(({ backend }) =>
      backend.snapshot(() => currentTables.saveProgress()),
    );
    return {
      totalBytes: snapshot.sizeBytes,
      chunks: pagesUntilEnd(snapshot, undefined, scratchBuffer),
    };
  }
}

function isNotFound(error: unknown): error is DiskError {
  return error instanceof DiskError && error.code === "DISK_NOT_FOUND";
}

/** Returns a clock like `clock`, whose `yield` calls `pause`. */
function withYield(clock: Clock, pause: () => Promise<void>): Clock {
  return {
    now: () => clock.now(),
    wallNow: () => clock.wallNow(),
    after: (...timer) => clock.after(...timer),
    every: (...timer) => clock.every(...timer),
    yield: pause,
  };
}
