/**
 * Creates, opens, reads, verifies and repairs a log: the order of effects of each, with the reason on each line.
 *
 * A log is created atomically: in `FOLDER.tmp`, which is then renamed. Opening one for writing first locks its segments, reads
 * it strictly, and changes nothing before the whole log has been checked.
 */
import { checkBytes, EMPTY_BYTES } from "../../base/binary/bytes.js";
import { describeError } from "../../base/errors.js";
import { SECTOR_BYTES, SEGMENT_BYTES } from "../../base/limits.js";
import type { Clock } from "../../base/platform/clock.js";
import { DiskError, joinPath, parentPath, type Disk, type DiskFile } from "../../base/platform/disk.js";
import { claimFile } from "../../base/platform/publish.js";
import { EMPTY_HARD_STATE, type Entry, type EntryType, type HardState } from "../../base/proto/raft.js";
import type { WalSnapshot } from "../../base/proto/wal.js";
import { BEGINNING, checkLogPlace, exactPoint, type SnapshotPoint } from "./arguments.js";
import { RecordEncoder } from "./encoder.js";
import { IndexRanges, type IndexRange } from "./index-ranges.js";
import { WalError } from "./errors.js";
import { segmentName, segmentsAmong, segmentsFrom, segmentsWithoutGap, type SegmentName } from "./segment-names.js";
import { removeStalePipelineFiles, writeZeros } from "./segment-pipeline.js";
import { START_CHUNK_BYTES } from "./segment-stream.js";
import {
  closeAll,
  openSegments,
  readLog,
  type DamagedTail,
  type LogCounts,
  type LogEnd,
  type SegmentOffset,
  type OpenSegment,
  type ReadProgress,
  type RecordSink,
} from "./reader.js";
import { WalWriter, type WalDependencies, type WalOptions } from "./writer.js";
import { FiledEntry } from "./filed-entry.js";

export type { SnapshotPoint } from "./arguments.js";

/** What a member needs from its log to start: everything after the snapshot. */
export interface WalContents {
  readonly metadata: Uint8Array;
  /** The last one in the log; all zero when there was none. */
  readonly hardState: HardState;
  /** The entries after the snapshot, each index once. They are plain values, which can be copied and sent to other threads. */
  readonly entries: Entry[];
  readonly damagedTail: DamagedTail | undefined;
  /** Set when the end of the last segment was truncated. */
  readonly repaired: RepairReport | undefined;
}

/** What `repairWal`, or the opening of a log, found and removed at its end. Offsets and sizes are in bytes. */
export interface RepairReport {
  readonly segment: string;
  /** Whether anything was truncated. */
  readonly changed: boolean;
  /** The new end of the segment. */
  readonly offset: number;
  readonly bytesRemoved: number;
  /** Copy of the file before the repair. */
  readonly brokenCopy: string | undefined;
  readonly damagedTail: DamagedTail | undefined;
}

/** The contents of a valid log, as `verifyWal` returns them. */
export interface VerifyReport extends LogCounts {
  readonly hardState: HardState;
  readonly metadata: Uint8Array;
  readonly firstIndex: number | undefined;
  readonly lastIndex: number;
  /** The entries in the log, in order. The entries between two ranges are only in a snapshot. */
  readonly ranges: readonly IndexRange[];
  readonly damagedTail: DamagedTail | undefined;
}

/** What reading a log needs. */
export type ReadDependencies = Pick<WalDependencies, "disk" | "clock">;
/** Called regularly while a log is read. */
export type OnProgress = (progress: ReadProgress) => void;

/** Options of `openWal`, in addition to those of the writer. */
export interface OpenOptions extends WalOptions {
  readonly onProgress?: OnProgress | undefined;
  /** See `ReadOptions`. */
  readonly zerosFrom?: SegmentOffset | undefined;
  /** If the segments between the first and the last have more bytes, the data of entries is read on each access, until its segment is released. */
  readonly keptBytesMax?: number | undefined;
  /** Returns entries whose `data` is a getter of their class, which saves time and memory, but which no copy has. @internal */
  readonly lazyEntries?: boolean | undefined;
  /** Called after the log was read and before anything is changed; when it fails, the log stays unchanged. */
  readonly beforeChange?: ((contents: WalContents) => void | Promise<void>) | undefined;
}

/** Whether there is a log: the folder holds a file that ends in `.wal` (etcd's `haveWAL`). */
export async function walExists(disk: Disk, folder: string): Promise<boolean> {
  if ((await disk.stat(folder))?.kind !== "folder") return false;
  return (await disk.list(folder)).some(({ name }) => name.endsWith(".wal"));
}

/** The segments in a folder, oldest first; none when the folder does not exist. */
export async function listSegments(disk: Disk, folder: string): Promise<SegmentName[]> {
  try {
    return segmentsAmong((await disk.list(folder)).map(({ name }) => name));
  } catch (error) {
    if (error instanceof DiskError && error.code === "DISK_NOT_FOUND") return [];
    throw new WalError("WAL_READ_IO", `${folder} cannot be listed (${describeError(error)})`, {}, { cause: error });
  }
}

// ---- create -------------------------------------------------------------------------------------------------------

/**
 * Creates a log and opens it for writing. Its parent folder must exist.
 *
 * @param metadata written at the head of each segment; identifies the member and the cluster
 * @throws WalError `WAL_EXISTS`, `WAL_LOCKED` while another call creates it, `WAL_WRITE_FAILED`; DiskError `DISK_UNSUPPORTED` for a mount point
 */
export async function createWal(
  dependencies: WalDependencies,
  folder: string,
  metadata: Uint8Array,
  options: WalOptions = {},
): Promise<WalWriter> {
  checkLogPlace("createWal", dependencies, folder);
  const { disk } = dependencies;
  checkBytes(metadata, "the metadata");
  folder = withoutLastSlash(folder);
  await requireFree(disk, folder);
  const temporary = `${folder}.tmp`;
  const name = segmentName(0, 0);
  const segmentBytes = options.segmentBytes ?? SEGMENT_BYTES;
  const encoder = new RecordEncoder(0);
  encoder.crcRecord();
  encoder.metadata(metadata);
  encoder.snapshot({ index: 0, term: 0, confState: undefined });
  let file: DiskFile | undefined;
  let isNamed = false;
  try {
    if (!(await disk.makeFolder(temporary))) await requireOnlyLeftovers(disk, temporary);
    file = await claimFile(disk, joinPath(temporary, name), "segment");
    if (file === undefined)
      throw new WalError("WAL_LOCKED", `${folder} is being created by another call`, { segment: name });
    await requireFree(disk, folder);
    await file.truncate(0); //                                    a crash during an earlier attempt may have left files
    for (const left of await disk.list(temporary))
      if (left.name !== name) await disk.removeTree(joinPath(temporary, left.name));
    await writeZeros(file, encoder.length, segmentBytes); //      allocates the space: a full disk is detected here
    await file.write([encoder.view()], 0);
    await file.sync(); //                                         the head is durable before its name,
    await disk.syncFolder(temporary); //                          and its name before the name of the folder
    await disk.rename(temporary, folder);
    isNamed = true;
    await disk.syncFolder(parentPath(folder)); //                 from here on the log exists
  } catch (error) {
    encoder.release();
    // Only the holder of the lock may remove anything. The first failure is the one to report.
    if (isNamed) await setAside(disk, folder);
    else if (file !== undefined) await disk.removeTree(temporary).catch(() => undefined);
    await file?.close().catch(() => undefined);
    if (error instanceof DiskError && error.code === "DISK_NOT_FOUND") await requireFree(disk, folder); // a rival has won
    if (error instanceof WalError) throw error;
    throw new WalError(
      "WAL_WRITE_FAILED",
      `${folder} could not be created (${describeError(error)})`,
      { segment: name },
      { cause: error },
    );
  }
  const start = {
    segments: [{ name, sequence: 0, index: 0, file }],
    metadata,
    crc: encoder.crc,
    offset: encoder.length,
    fileSize: Math.max(segmentBytes, encoder.length),
    hardState: undefined,
    lastIndex: 0,
  };
  encoder.release();
  return new WalWriter(dependencies, folder, start, options);
}

const withoutLastSlash = (folder: string): string => folder.replace(/(?<=[^/])(\/\.?)+$/, "");

async function requireOnlyLeftovers(disk: Disk, temporary: string): Promise<void> {
  const foreign = (await disk.list(temporary)).find(({ name }) => !/\.(wal|tmp)$/.test(name));
  if (foreign === undefined) return;
  const finding = `a log is created in ${temporary}, which contains ${foreign.name}`;
  throw new WalError("WAL_EXISTS", { finding, advice: "move that folder away" });
}

/** The folder may exist without segments, as a crash leaves it; other files in it are not ours to remove. */
async function requireFree(disk: Disk, folder: string): Promise<void> {
  if ((await disk.stat(folder)) === undefined) return;
  if ((await disk.isMountPoint?.(folder)) === true) {
    const inside = joinPath(folder, "wal");
    const detail = `cannot create a log in ${folder}: it is a mount point, and a log is created and repaired by renaming its folder; use a folder inside the volume, such as --wal-dir ${inside}`;
    throw new DiskError("DISK_UNSUPPORTED", folder, detail);
  }
  if (!(await walExists(disk, folder))) await removeStalePipelineFiles(disk, folder);
  const [occupant] = await disk.list(folder);
  if (occupant === undefined) return;
  const finding = `cannot create a log in ${folder}: it contains ${occupant.name}`;
  const advice = "open that log, or move the folder away";
  throw new WalError("WAL_EXISTS", { finding, advice });
}

/** A log whose creation failed after the rename may not be durable: the next start must not find it. */
async function setAside(disk: Disk, folder: string): Promise<void> {
  for (let i = 0; await disk.stat(folder).catch(() => undefined); i++) {
    try {
      await disk.rename(folder, `${folder}.broken.${i}`);
    } catch (error) {
      if (!(error instanceof DiskError) || error.code !== "DISK_EXISTS") return; // the disk has failed: nothing more can be done
    }
  }
}

// ---- read ---------------------------------------------------------------------------------------------------------

/**
 * Reads the entries after a snapshot; changes nothing and takes no locks.
 *
 * @param from the snapshot; by default the beginning of the log
 * @throws WalError
 */
export async function readWal(
  dependencies: ReadDependencies,
  folder: string,
  from: SnapshotPoint = BEGINNING,
  options: Pick<OpenOptions, "onProgress" | "segmentBytes"> = {},
): Promise<WalContents> {
  checkLogPlace("readWal", dependencies, folder);
  const at = exactPoint("readWal", from);
  const segments = await openForReading(dependencies.disk, folder, at.index);
  try {
    const { contents } = await readContents(dependencies.clock, folder, segments, at, options);
    return { ...contents, repaired: undefined };
  } finally {
    await closeAll(segments);
  }
}

async function openForReading(disk: Disk, folder: string, index: number): Promise<OpenSegment[]> {
  const names = segmentsFrom(folder, await listSegments(disk, folder), index);
  return openSegments(names, ({ name }) => disk.open(joinPath(folder, name), "read"));
}

async function readContents(
  clock: Clock,
  folder: string,
  segments: readonly OpenSegment[],
  at: SnapshotPoint,
  options: Pick<OpenOptions, "onProgress" | "segmentBytes" | "zerosFrom" | "keptBytesMax" | "lazyEntries">,
): Promise<{ contents: Omit<WalContents, "repaired">; end: LogEnd }> {
  const { onProgress, segmentBytes, zerosFrom, keptBytesMax = Infinity } = options;
  const keepsBytes = segments.slice(1, -1).reduce((sum, { size }) => sum + size, 0) <= keptBytesMax;
  const reading = { openAt: at.index, onProgress, segmentBytes, zerosFrom, chunkBytesMax: START_CHUNK_BYTES };
  const { sink, end } = await readLog(clock, segments, () => new ContentsSink(at, keepsBytes), reading);
  sink.match.require(folder, segments[0]!.name);
  const { metadata, hardState, damagedTail } = end;
  const entries = options.lazyEntries === true ? sink.entries : sink.entries.map(plainEntry);
  return { contents: { metadata, hardState: hardState ?? EMPTY_HARD_STATE, entries, damagedTail }, end };
}

/** An entry whose fields are all its own, so that a spread or `structuredClone` copies them. */
function plainEntry(entry: Entry): Entry {
  const { type, term, index } = entry;
  // A view would be cloned with the whole chunk around it.
  if (!(entry instanceof FiledEntry)) return { type, term, index, data: new Uint8Array(entry.data) };
  // With `keptBytesMax`, the caller has asked for data that stays on the disk.
  return {
    type,
    term,
    index,
    get data() {
      return entry.data;
    },
  };
}

/** Checks that the snapshot at which the log is opened is in the log. */
class SnapshotMatch {
  readonly #at: SnapshotPoint;
  #found = false;

  constructor(at: SnapshotPoint) {
    this.#at = at;
  }

  see(snapshot: WalSnapshot, place: { readonly segment: string; readonly offset: number }): void {
    if (snapshot.index !== this.#at.index) return;
    if (snapshot.term !== this.#at.term) {
      const finding = `${place.segment}, byte ${place.offset}: the snapshot of index ${snapshot.index} has term ${snapshot.term} in the log and term ${this.#at.term} in the snapshot file`;
      const advice = "the file belongs to another log: move it away and start again";
      throw new WalError("WAL_SNAPSHOT_MISMATCH", { finding, advice }, place);
    }
    this.#found = true;
  }

  require(folder: string, segment: string): void {
    if (this.#found) return;
    const finding = `${folder}: the log, read from ${segment} on, has no record of the snapshot of index ${this.#at.index} and term ${this.#at.term}`;
    const advice =
      "the log and the snapshot belong to different histories: restore the matching files, or restore this member from a snapshot";
    throw new WalError("WAL_SNAPSHOT_NOT_FOUND", { finding, advice }, { segment, offset: 0 });
  }
}

/**
 * An entry inside a chunk of a segment. A view costs a hundred bytes and a considerable part of the read time, so it is created on
 * first access and kept: much of a log is never accessed again.
 */
class ReadEntry implements Entry {
  readonly type: EntryType;
  readonly term: number;
  readonly index: number;
  /** The chunk; after the first access only the entry's data. */
  #bytes: Uint8Array;
  /** Where the data begins in the chunk; -1 after the first access. */
  #start: number;
  readonly #size: number;

  constructor(type: EntryType, term: number, index: number, bytes: Uint8Array, start: number, size: number) {
    this.type = type;
    this.term = term;
    this.index = index;
    this.#bytes = bytes;
    this.#start = start;
    this.#size = size;
  }

  get data(): Uint8Array {
    if (this.#start >= 0) {
      this.#bytes = this.#bytes.subarray(this.#start, this.#start + this.#size);
      this.#start = -1;
    }
    return this.#bytes;
  }
}

/** Collects the entries after a snapshot. An entry replaces all those from its index on, even when its index is below the snapshot. */
class ContentsSink implements RecordSink {
  readonly keepsBytes: boolean;
  readonly entries: Entry[] = [];
  readonly match: SnapshotMatch;
  readonly #base: number;

  constructor(at: SnapshotPoint, keepsBytes: boolean) {
    this.keepsBytes = keepsBytes;
    this.match = new SnapshotMatch(at);
    this.#base = at.index + 1;
  }

  entry(
    type: EntryType,
    term: number,
    index: number,
    bytes: Uint8Array,
    dataStart: number,
    dataEnd: number,
    segment: OpenSegment,
    bytesOffset: number,
  ): string | undefined {
    const entries = this.entries;
    const position = index - this.#base;
    if (position !== entries.length) {
      if (position > entries.length) return `entries ${this.#base + entries.length} to ${index - 1} are missing`;
      entries.length = Math.max(0, position);
      if (position < 0) return undefined;
    }
    const entry =
      dataStart === dataEnd
        ? new ReadEntry(type, term, index, EMPTY_BYTES, 0, 0)
        : this.keepsBytes
          ? new ReadEntry(type, term, index, bytes, dataStart, dataEnd - dataStart)
          : new FiledEntry(
              { type, term, index, data: bytes.subarray(dataStart, dataEnd) },
              segment,
              bytesOffset + dataStart,
            );
    entries.push(entry);
    return undefined;
  }

  state(): void {
    // The reader keeps the last one.
  }

  dropAfter(index: number): void {
    this.entries.length = Math.min(this.entries.length, Math.max(0, index + 1 - this.#base));
  }

  snapshot(snapshot: WalSnapshot, place: { readonly segment: string; readonly offset: number }): void {
    this.match.see(snapshot, place);
  }
}

/** Counts entries and collects only snapshots: memory use does not grow with the log. */
class SummarySink implements RecordSink {
  readonly keepsBytes = false;
  readonly snapshots: WalSnapshot[] = [];
  readonly match: SnapshotMatch | undefined;
  readonly indexes = new IndexRanges();
  firstIndex: number | undefined;

  constructor(at: SnapshotPoint | undefined) {
    this.match = at === undefined ? undefined : new SnapshotMatch(at);
  }

  entry(_type: EntryType, _term: number, index: number): string | undefined {
    this.firstIndex ??= index;
    this.indexes.add(index);
    return undefined;
  }

  state(): void {
    // The reader keeps the last one.
  }

  dropAfter(index: number): void {
    this.indexes.dropAfter(index);
  }

  snapshot(snapshot: WalSnapshot, place: { readonly segment: string; readonly offset: number }): void {
    this.snapshots.push(snapshot);
    this.match?.see(snapshot, place);
  }
}

/**
 * Reads a log from a snapshot on without keeping its entries, as strictly as opening does.
 *
 * @throws WalError for any corruption; a torn end is in the report instead
 */
export async function verifyWal(
  dependencies: ReadDependencies,
  folder: string,
  from: SnapshotPoint = BEGINNING,
  onProgress?: OnProgress,
): Promise<VerifyReport> {
  checkLogPlace("verifyWal", dependencies, folder);
  const at = exactPoint("verifyWal", from);
  const segments = await openForReading(dependencies.disk, folder, at.index);
  try {
    const options = { openAt: at.index, onProgress };
    const { sink, end } = await readLog(dependencies.clock, segments, () => new SummarySink(at), options);
    sink.match!.require(folder, segments[0]!.name);
    const { metadata, hardState, lastIndex, damagedTail } = end;
    const { firstIndex, indexes } = sink;
    return {
      ...end.counts,
      metadata,
      hardState: hardState ?? EMPTY_HARD_STATE,
      firstIndex,
      lastIndex,
      ranges: indexes.ranges,
      damagedTail,
    };
  } finally {
    await closeAll(segments);
  }
}

/**
 * The snapshots that are in the log up to its commit index, in log order: only these may be loaded. Reads all segments except
 * those before a gap, which a power failure during a purge may leave.
 */
export async function validSnapshotEntries(dependencies: ReadDependencies, folder: string): Promise<WalSnapshot[]> {
  checkLogPlace("validSnapshotEntries", dependencies, folder);
  const { disk, clock } = dependencies;
  const names = segmentsWithoutGap(await listSegments(disk, folder));
  if (names.length === 0) throw new WalError("WAL_NOT_FOUND", `there is no log in ${folder}`);
  const segments = await openSegments(names, ({ name }) => disk.open(joinPath(folder, name), "read"));
  try {
    const openAt = Number.MAX_SAFE_INTEGER; // gaps matter only when the log is opened at a snapshot
    const { sink, end } = await readLog(clock, segments, () => new SummarySink(undefined), { openAt });
    const commit = end.hardState?.commit ?? 0;
    return sink.snapshots.filter(({ index }) => index <= commit);
  } finally {
    await closeAll(segments);
  }
}

/**
 * How the last segment ends, as the next start would judge it.
 *
 * @throws WalError when the log is corrupted, not merely torn at its end
 */
export async function findDamagedTail(
  dependencies: ReadDependencies,
  folder: string,
): Promise<DamagedTail | undefined> {
  const names = segmentsWithoutGap(await listSegments(dependencies.disk, folder));
  const segments = await openSegments(names, ({ name }) => dependencies.disk.open(joinPath(folder, name), "read"));
  try {
    const openAt = Number.MAX_SAFE_INTEGER; // gaps do not matter here
    const { end } = await readLog(dependencies.clock, segments, () => new SummarySink(undefined), { openAt });
    return end.damagedTail;
  } finally {
    await closeAll(segments);
  }
}

// ---- open for writing ---------------------------------------------------------------------------------------------

/**
 * Opens a log for writing: locks its segments, reads it, truncates a torn end (once, as etcd's boot does), writes the valid bytes
 * of the last segment again and syncs them. When it resolves, everything that was read is durable.
 *
 * @param from the snapshot after which entries are returned; by default the beginning of the log
 * @throws WalError; nothing was changed when it reports missing acknowledged entries
 */
export async function openWal(
  dependencies: WalDependencies,
  folder: string,
  from: SnapshotPoint = BEGINNING,
  options: OpenOptions = {},
): Promise<{ writer: WalWriter; contents: WalContents }> {
  checkLogPlace("openWal", dependencies, folder);
  const at = exactPoint("openWal", from);
  const { disk, clock, log } = dependencies;
  const names = segmentsFrom(folder, await listSegments(disk, folder), at.index);
  const segments = await openSegments(names, ({ name }) => openLocked(disk, folder, name));
  try {
    const { contents, end } = await readContents(clock, folder, segments, at, options);
    await options.beforeChange?.({ ...contents, repaired: undefined });
    if (end.damagedTail !== undefined) log.warn("the WAL has a damaged end", { ...end.damagedTail });
    const repaired = await cutDamagedEnd(disk, folder, segments.at(-1)!, end);
    const fileSize = await rewriteSegment(segments.at(-1)!, end, options.segmentBytes ?? SEGMENT_BYTES);
    await removeStalePipelineFiles(disk, folder);
    await disk.syncFolder(folder);
    await disk.syncFolder(parentPath(withoutLastSlash(folder))); // the process that created the log may have died before the folder's name was durable
    const { metadata, crc, offset, hardState, lastIndex, rules } = end;
    const start = {
      segments,
      metadata,
      crc,
      offset,
      fileSize,
      hardState,
      rules,
      lastIndex: Math.max(lastIndex, at.index),
    };
    const writer = new WalWriter(dependencies, folder, start, options);
    return { writer, contents: { ...contents, repaired: repaired.changed ? repaired : undefined } };
  } catch (error) {
    await closeAll(segments);
    throw error instanceof DiskError ? openFailure(folder, error) : error;
  }
}

function openFailure(folder: string, error: DiskError): WalError {
  return new WalError(
    "WAL_WRITE_FAILED",
    `${folder} cannot be opened for writing (${error.message}); check the disk and start again`,
    {},
    { cause: error },
  );
}

async function openLocked(disk: Disk, folder: string, name: string): Promise<DiskFile> {
  const file = await disk.open(joinPath(folder, name), "write");
  if (file.tryLock("segment")) return file;
  await file.close();
  throw new WalError(
    "WAL_LOCKED",
    `${joinPath(folder, name)} is locked by another process (Walnut or etcd); stop that process first: only one may use a data directory`,
    { segment: name },
  );
}

/** Copies the segment to `NAME.broken` and truncates it after its last valid record. Does nothing when the end is intact. */
async function cutDamagedEnd(disk: Disk, folder: string, segment: OpenSegment, end: LogEnd): Promise<RepairReport> {
  const { name, file } = segment;
  const { offset, dirtyEnd, damagedTail } = end;
  const bytesRemoved = dirtyEnd - offset;
  const report = { segment: name, offset, bytesRemoved, damagedTail };
  if (bytesRemoved === 0) return { ...report, changed: false, brokenCopy: undefined };
  const brokenCopy = `${name}.broken`;
  const copy = await disk.open(joinPath(folder, brokenCopy), "replace");
  try {
    await copyBytes(file, copy, dirtyEnd);
    await copy.sync(); //            the copy is durable
  } finally {
    await copy.close();
  }
  await disk.syncFolder(folder); //  with its name before the original is truncated
  await file.truncate(offset);
  await file.sync(); //              the torn end must not reappear after new records
  return { ...report, changed: true, brokenCopy };
}

/**
 * Writes the valid bytes of the last segment again, zeros after them, and syncs: after a failed sync the operating system may
 * treat pages as clean that never reached the disk.
 */
async function rewriteSegment(segment: OpenSegment, end: LogEnd, segmentBytes: number): Promise<number> {
  const { file } = segment;
  // At least some zeros, so that the file does not end with a record.
  const fileSize = Math.max(segmentBytes, Math.ceil((end.offset + 1) / SECTOR_BYTES) * SECTOR_BYTES);
  await copyBytes(file, file, end.offset);
  await writeZeros(file, end.offset, fileSize);
  await file.sync();
  return fileSize;
}

async function copyBytes(from: DiskFile, to: DiskFile, size: number): Promise<void> {
  const buffer = new Uint8Array(Math.min(size, START_CHUNK_BYTES));
  for (let at = 0; at < size; at += buffer.length) {
    const piece = buffer.subarray(0, Math.min(buffer.length, size - at));
    const read = await from.read(piece, at);
    if (read !== piece.length) {
      throw new WalError(
        "WAL_READ_IO",
        `${from.path}: only ${read} of ${piece.length} bytes could be read at byte ${at}`,
        {
          offset: at,
        },
      );
    }
    await to.write([piece], at);
  }
}

/**
 * Truncates a torn end and does nothing else; for the command line. A copy of the file stays as `NAME.broken`.
 *
 * @throws WalError when the log is damaged in any other way: that cannot be repaired
 */
export async function repairWal(dependencies: WalDependencies, folder: string): Promise<RepairReport> {
  checkLogPlace("repairWal", dependencies, folder);
  const { disk, clock, log } = dependencies;
  const names = segmentsWithoutGap(await listSegments(disk, folder));
  if (names.length === 0) throw new WalError("WAL_NOT_FOUND", `there is no log in ${folder}`);
  const segments = await openSegments(names, ({ name }) => openLocked(disk, folder, name));
  try {
    const openAt = Number.MAX_SAFE_INTEGER;
    const { end } = await readLog(clock, segments, () => new SummarySink(undefined), { openAt });
    const report = await cutDamagedEnd(disk, folder, segments.at(-1)!, end);
    log.info("repaired", { ...report });
    return report;
  } catch (error) {
    throw error instanceof DiskError ? openFailure(folder, error) : error;
  } finally {
    await closeAll(segments);
  }
}
