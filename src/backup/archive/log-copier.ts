/**
 * Copies a log into the archive while a server writes it, and changes nothing there.
 *
 * Servers delete old segments. All segments that are not copied yet are held open, so that they can be finished after they were deleted; at most
 * `HELD_MAX`, because a file that is open keeps its disk space.
 *
 * A segment has ended when the next one has records after its head: by then the server has synced the name of the next one. Each segment begins
 * with the checksum of the log before it, which shows whether the copy of the previous one is complete. If it is not, there is a gap.
 *
 * The position is not stored: it is the end of the newest copy. So the process can be killed at any time.
 */
import { equalBytes } from "../../base/binary/bytes.js";
import { hexText } from "../../base/binary/text.js";
import type { Clock } from "../../base/platform/clock.js";
import { DiskError, joinPath, type Disk, type DiskFile } from "../../base/platform/disk.js";
import { decodeWalMetadata } from "../../base/proto/wal.js";
import { SegmentFollower, type Records } from "../../storage/wal/follow/segment-follower.js";
import { listSegments, WalError, type SegmentName } from "../../storage/wal/index.js";
import { ArrivalNotes } from "./arrival-times.js";
import { ArchiveError } from "./errors.js";
import { WAL_FOLDER } from "./layout.js";
import { SegmentCopy } from "./segment-copy.js";
import type { Throttle } from "./throttle.js";

/** Number of segments that are held open; etcd keeps five. */
const HELD_MAX = 16;

/** What the copier reports. Each call is awaited before the copier continues. */
export interface CopyObserver {
  /** The IDs in the log's metadata, as the archive's first segment has them. */
  onIdentity(memberId: string, clusterId: string): Promise<void>;
  /** Entries `[low, high)` are missing; called before any later entry is written to the archive. */
  onGap(low: number, high: number): Promise<void>;
  /** A segment is complete and durable. */
  onFinished(segment: SegmentName): void;
  onCopied(bytes: number): void;
}

interface Current {
  readonly segment: SegmentName;
  readonly copy: SegmentCopy;
  /** Reads the original segment, or its copy if the original was deleted before the archiver started. */
  readonly follower: SegmentFollower;
}

export interface CopierOptions {
  readonly disk: Disk;
  readonly clock: Clock;
  /** The folder of the server's log. */
  readonly source: string;
  readonly archive: string;
  readonly throttle: Throttle;
  readonly observer: CopyObserver;
}

export class LogCopier {
  /** The last entry in the archive; 0 when there is none. */
  lastIndex = 0;
  readonly #options: CopierOptions;
  readonly #folder: string;
  readonly #notes: ArrivalNotes;
  readonly #held = new Map<number, { readonly segment: SegmentName; file: DiskFile }>();
  #current: Current | undefined;
  /** Whether a sync may have failed since the newest copy was opened. */
  #isDoubtful = false;
  /** First entry without an arrival time, if there is one. */
  #newFrom: number | undefined;
  /** When the log was last read to its end, on the monotonic clock; undefined before the first time. */
  #readAt: number | undefined;

  constructor(options: CopierOptions) {
    this.#options = options;
    this.#folder = joinPath(options.archive, WAL_FOLDER);
    this.#notes = new ArrivalNotes(options.disk, options.archive);
  }

  /**
   * Copies everything that is new.
   *
   * @throws ArchiveError `ARCHIVE_OTHER_LOG`; DiskError or WalError where a file cannot be read or written: call it again later
   */
  async copyNew(): Promise<void> {
    try {
      await this.#copyAll();
    } catch (error) {
      // Records may have been read, but not written. The next call continues with what is in the copy.
      if (error instanceof DiskError && error.path.startsWith(this.#folder)) this.#isDoubtful = true;
      const current = this.#current;
      this.#current = undefined;
      this.#newFrom = undefined;
      await current?.copy.close();
      throw error;
    }
  }

  async #copyAll(): Promise<void> {
    const { clock } = this.#options;
    this.#current ??= await this.#resume();
    const begunAt = clock.now();
    await this.#holdSegments();
    for (;;) {
      const next = this.#nextHeld();
      const head = next === undefined ? undefined : await this.#headOf(next.file, next.segment);
      if (this.#current !== undefined) {
        await this.#copyRecords(this.#current);
        // Without a current segment, any will do; otherwise the next one must have begun before the current one was read to its end.
        if (head?.hasBegun !== true) break;
      }
      if (next === undefined || head === undefined) break;
      await this.#beginSegment(next.segment, next.file, head);
      if (this.#current === undefined) return; // the file was changed just now: the next call tries again
      await this.#holdSegments();
    }
    await this.#current?.copy.sync();
    await this.#noteArrivals();
    this.#readAt = begunAt;
  }

  /** Closes all files. */
  async close(): Promise<void> {
    const current = this.#current;
    this.#current = undefined;
    await current?.copy.close();
    for (const { file } of this.#held.values()) await file.close();
    this.#held.clear();
    await this.#notes.close();
  }

  /** Continues at the end of the newest copy. */
  async #resume(): Promise<Current | undefined> {
    const segment = (await listSegments(this.#options.disk, this.#folder)).at(-1);
    if (segment === undefined) return undefined;
    if (this.#isDoubtful) await SegmentCopy.rewrite(this.#options.disk, this.#folder, segment);
    this.#isDoubtful = false;
    const { copy, follower } = await SegmentCopy.resume(this.#options.disk, this.#folder, segment);
    this.lastIndex = follower.lastIndex;
    const noted = (await this.#notes.last(segment))?.last ?? Math.max(0, segment.index - 1);
    if (noted < this.lastIndex) this.#newFrom = noted + 1; // the archiver was killed before it noted them
    return { segment, copy, follower };
  }

  /** Opens the segments that are not copied yet, oldest first. */
  async #holdSegments(): Promise<void> {
    const { disk, source } = this.#options;
    const from = this.#current?.segment.sequence ?? 0;
    for (const [sequence, { file }] of this.#held) {
      if (sequence >= from) continue;
      this.#held.delete(sequence);
      await file.close();
    }
    const segments = await listSegments(disk, source);
    const newest = segments.at(-1);
    if (newest === undefined) throw new WalError("WAL_NOT_FOUND", `there is no log in ${source}`);
    if (newest.sequence < from) {
      throw otherLog(`the log in ${source} ends with ${newest.name}, before ${this.#current!.segment.name}`);
    }
    for (const segment of segments) {
      const held = this.#held.get(segment.sequence);
      // The current segment is opened again each time: a repair may have replaced the file.
      const isWanted = held === undefined ? this.#held.size < HELD_MAX : segment.sequence === from;
      if (segment.sequence < from || !isWanted) continue;
      const file = await openIfExists(disk, joinPath(source, segment.name));
      if (file === undefined) continue;
      await held?.file.close();
      this.#held.set(segment.sequence, { segment, file });
    }
    const current = this.#current;
    const original = current === undefined ? undefined : this.#held.get(current.segment.sequence);
    if (current === undefined || original === undefined) return;
    if (original.segment.name !== current.segment.name) {
      throw otherLog(`the log has ${original.segment.name}, the archive ${current.segment.name}`);
    }
    current.follower.continueIn(original.file);
  }

  #nextHeld(): { readonly segment: SegmentName; readonly file: DiskFile } | undefined {
    const after = this.#current?.segment.sequence ?? -1;
    const sequences = [...this.#held.keys()].filter((sequence) => sequence > after);
    return sequences.length === 0 ? undefined : this.#held.get(Math.min(...sequences));
  }

  /** The first records of a segment; undefined while its head is incomplete. */
  async #headOf(file: DiskFile, segment: SegmentName): Promise<SegmentFollower | undefined> {
    const follower = new SegmentFollower(file, segment);
    while (!follower.hasBegun && (await follower.next()) !== undefined); // the first entry can be longer than one read
    return follower.metadata === undefined ? undefined : follower;
  }

  async #copyRecords(current: Current): Promise<void> {
    const { copy, follower } = current;
    if (!(await follower.isUnchanged())) return this.#copyRewritten(current);
    for (let records = await follower.next(); records !== undefined; records = await follower.next()) {
      await this.#reportMissing(records);
      await copy.append(records);
      await this.#recordsCopied(follower, records);
    }
  }

  async #reportMissing({ missing }: Records): Promise<void> {
    if (missing !== undefined) await this.#options.observer.onGap(missing.low, missing.high);
  }

  async #recordsCopied(follower: SegmentFollower, records: Records): Promise<void> {
    const { observer, throttle } = this.#options;
    const { bytes, firstIndex } = records;
    if (firstIndex !== undefined) this.#newFrom = Math.min(this.#newFrom ?? firstIndex, firstIndex);
    this.lastIndex = follower.lastIndex;
    observer.onCopied(bytes.length);
    await throttle.spend(bytes.length);
  }

  /** The server was killed, or lost power, and has replaced the end of the segment. */
  async #copyRewritten({ segment, copy, follower }: Current): Promise<void> {
    const original = this.#held.get(segment.sequence)!.file;
    const end = await copy.firstDifference(original, follower.position.offset);
    if (end < follower.position.firm) {
      throw otherLog(`${segment.name} differs from byte ${end} on, although later entries had been saved after it`);
    }
    this.#current = undefined;
    await copy.cut(end);
    this.#current = await this.#resume();
    this.#current!.follower.continueIn(original);
    await this.#copyRecords(this.#current!);
  }

  /** Finishes the current segment, and creates the copy of the next one. */
  async #beginSegment(segment: SegmentName, file: DiskFile, head: SegmentFollower): Promise<void> {
    const { disk, observer } = this.#options;
    const current = this.#current;
    const { nodeId, clusterId } = decodeWalMetadata(head.metadata!);
    if (current === undefined) await observer.onIdentity(hexText(nodeId), hexText(clusterId));
    else await this.#finishSegment(current, segment, head);
    const follower = new SegmentFollower(file, segment);
    const records = await follower.next();
    if (records === undefined) return;
    await this.#reportMissing(records);
    const copy = await SegmentCopy.create(disk, this.#folder, segment, records);
    this.#current = { segment, copy, follower };
    await this.#recordsCopied(follower, records);
    await this.#copyRecords(this.#current);
  }

  async #finishSegment(current: Current, next: SegmentName, head: SegmentFollower): Promise<void> {
    const { observer } = this.#options;
    const { follower, copy, segment } = current;
    if (follower.metadata !== undefined && !equalBytes(follower.metadata, head.metadata!)) {
      throw otherLog(`${next.name} belongs to another member or cluster than ${segment.name}`);
    }
    if (next.sequence !== segment.sequence + 1 || head.position.headCrc !== follower.position.crc) {
      if (next.index <= follower.commit) {
        throw otherLog(`${next.name} begins before entry ${follower.commit}, which was committed`);
      }
      await observer.onGap(this.lastIndex + 1, next.index);
    }
    await this.#noteArrivals();
    this.#current = undefined;
    await copy.finish(follower.position.offset);
    observer.onFinished(segment);
  }

  /** Notes when the new entries of the current segment arrived. */
  async #noteArrivals(): Promise<void> {
    const { clock } = this.#options;
    const from = this.#newFrom;
    if (from === undefined || this.#current === undefined) return;
    const { segment } = this.#current;
    const before = Math.floor(clock.wallNow());
    // Use the monotonic clock, because the wall clock may have jumped since the log was last read.
    const after =
      this.#readAt === undefined
        ? Math.min(before, (await this.#notes.last())?.before ?? 0)
        : before - Math.ceil(clock.now() - this.#readAt);
    await this.#notes.note(segment, { first: from, last: this.lastIndex, after, before });
    this.#newFrom = undefined;
  }
}

async function openIfExists(disk: Disk, path: string): Promise<DiskFile | undefined> {
  try {
    return await disk.open(path, "read");
  } catch (error) {
    if (error instanceof DiskError && error.code === "DISK_NOT_FOUND") return undefined; // deleted just now
    throw error;
  }
}

function otherLog(why: string): ArchiveError {
  return new ArchiveError(
    "ARCHIVE_OTHER_LOG",
    `the archive holds another log: ${why}. If the member was replaced or restored, archive it into a new folder (--to)`,
  );
}
