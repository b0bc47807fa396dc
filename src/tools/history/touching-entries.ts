/**
 * Collects for `walnut history` the entries of a log that touch one key, which means that their
 * requests may have changed it. Each entry gets its time, its member and its user. Only committed
 * entries are returned.
 */
import { textFromUtf8 } from "../../base/binary/text.ts";
import { intervalOfKey } from "../../base/key-ranges.ts";
import { mebibytes } from "../../base/units.ts";
import type { Log } from "../../base/platform/log.ts";
import type { ReplayDependencies } from "../../recovery/replay/replay.ts";
import { EntryParts, RequestField } from "../../base/proto/entry-parts.ts";
import type { InternalRaftRequest } from "../../base/proto/generated/etcdserverpb/raft_internal.ts";
import { AlarmRequest_AlarmAction as AlarmAction } from "../../base/proto/generated/etcdserverpb/maintenance.ts";
import { EntryType } from "../../base/proto/raft.ts";
import { decodeRaftRequest } from "../../base/proto/raft-request.ts";
import {
  IgnoringReceiver,
  LogReader,
  type ReadPosition,
} from "../../storage/wal/follow/log-reader.ts";
import type { SegmentName } from "../../storage/wal/segment-names.ts";
import type { EntryFields } from "../../storage/wal/format/entry-fields.ts";
import { ReplacedEntries } from "../../storage/wal/history/replaced-entries.ts";
import { EntryFilter } from "./entry-filter.ts";
import { EntryTimes } from "../../readers/log/times/entry-times.ts";
import { FileDates, type ReadFileTimes } from "../../readers/log/times/file-dates.ts";
import type { LogSource } from "../../readers/log/log-source.ts";
import type { MatchableEntry } from "./match-versions.ts";
import { MemberNames } from "../../readers/log/entries/member-names.ts";
import type { TimeBounds } from "../../readers/log/time-text.ts";

/** Only the newest entries are kept, up to this number and this total size. */
const ENTRIES_MAX = 50_000;
const BYTES_MAX = mebibytes(48);

/** An entry whose request may have changed the key. */
export interface TouchingEntry extends MatchableEntry {
  readonly index: number;
  readonly time: TimeBounds;
  /** The name of the member that received the request, or else its ID as far as that is known. */
  readonly member: string;
  /** That member's ID in hexadecimal, if it is known. */
  readonly memberId: string | undefined;
  /** The user that made the request. It is empty without authentication. */
  readonly user: string;
  /** The size of the entry's data, in bytes. */
  readonly size: number;
}

export interface TouchingEntries {
  /** The entries, oldest first. */
  readonly entries: readonly TouchingEntry[];
  /** The first and the last index of the whole log. Both are 0 if the log has no entries. */
  readonly firstIndex: number;
  readonly lastIndex: number;
  /** Whether older entries were left out to save memory. */
  readonly hasOmittedEntries: boolean;
  /** Whether a part of the log is damaged, so that entries may be missing. */
  readonly isDamaged: boolean;
  /** The first touching entry that was left out because a leader's snapshot has replaced it. */
  readonly firstReplaced: number | undefined;
}

export interface TouchingDependencies extends ReplayDependencies {
  readonly log: Log;
  readonly timesOf: ReadFileTimes;
}

/**
 * Reads the whole log, and returns the entries that touch a key.
 *
 * @param committedTo an index up to which entries are known to be committed
 */
export async function readTouching(
  dependencies: TouchingDependencies,
  source: LogSource,
  key: Uint8Array,
  committedTo: number,
  onProgress: (bytesRead: number, bytesTotal: number) => void,
): Promise<TouchingEntries> {
  const files = await FileDates.read(dependencies.disk, source, dependencies.timesOf);
  const times = await EntryTimes.read(dependencies, source, files, 0);
  const names = await MemberNames.read(dependencies, source);
  const collector = new TouchingCollector(key, times, names, committedTo, onProgress);
  await new LogReader(dependencies, source.walDir, collector).read();
  return collector.result();
}

class TouchingCollector extends IgnoringReceiver {
  readonly #times: EntryTimes;
  readonly #names: MemberNames;
  readonly #filter: EntryFilter;
  readonly #onProgress: (bytesRead: number, bytesTotal: number) => void;
  readonly #committedTo: number;
  readonly #parts = new EntryParts();
  readonly #replacedEntries = new ReplacedEntries(({ low, high }, lastIndex) =>
    this.#dropReplaced(low, high, lastIndex),
  );

  /** The touching entries so far, and their total size. */
  #entries: TouchingEntry[] = [];
  #entryBytes = 0;

  #firstIndex = 0;
  #lastIndex = 0;
  /**
   * The commit index that the log has shown so far. `#committedTo` does not count before the end,
   * because a later record may still replace an entry at an index that `db` has applied.
   */
  #commitIndex = 0;
  #firstReplaced: number | undefined;
  #hasOmittedEntries = false;
  #isDamaged = false;
  /** Whether an alarm was raised. From then on, any request may have been rejected. */
  #hadAlarm = false;

  constructor(
    key: Uint8Array,
    times: EntryTimes,
    names: MemberNames,
    committedTo: number,
    onProgress: (bytesRead: number, bytesTotal: number) => void,
  ) {
    super();
    this.#times = times;
    this.#names = names;
    this.#filter = new EntryFilter({ keys: intervalOfKey(key) });
    this.#committedTo = committedTo;
    this.#onProgress = onProgress;
  }

  result(): TouchingEntries {
    // In a cluster with a single member, every entry in the log counts as committed.
    const lastCommitted = this.#names.isSingle
      ? this.#lastIndex
      : Math.max(this.#commitIndex, this.#committedTo);
    return {
      entries: this.#entries.filter(({ index }) => index <= lastCommitted),
      firstIndex: this.#firstIndex,
      lastIndex: this.#lastIndex,
      hasOmittedEntries: this.#hasOmittedEntries,
      isDamaged: this.#isDamaged,
      firstReplaced: this.#firstReplaced,
    };
  }

  beforeSegment(segment: SegmentName): Promise<void> {
    return this.#times.beforeSegment(segment);
  }

  override onSegment({ sequence }: SegmentName): void {
    this.#times.onSegment(sequence);
  }

  override onSnapshot(index: number, term: number): void {
    this.#replacedEntries.onSnapshot(index, term);
    this.#times.onSnapshot(index);
  }

  override onCommit(index: number): void {
    this.#replacedEntries.onCommit(index);
    if (index > this.#commitIndex) this.#commitIndex = index;
  }

  override onDamage(): void {
    this.#replacedEntries.onDamage();
    this.#isDamaged = true;
  }

  /**
   * Forgets the entries before a purge. Versions can be matched only with a log without gaps, so
   * the log now begins after the purged segments, as it does on the disk.
   */
  override onPurged(): void {
    this.#entries = [];
    this.#entryBytes = 0;
    this.#firstIndex = 0;
  }

  override onPause({ bytesRead, bytesTotal }: ReadPosition): Promise<boolean> {
    this.#onProgress(bytesRead, bytesTotal);
    return Promise.resolve(true);
  }

  override onEntry(
    { type, term, index, dataStart, dataEnd }: EntryFields,
    bytes: Uint8Array,
  ): void {
    this.#replacedEntries.onEntry(index, term);
    if (index <= this.#lastIndex) {
      // etcd writes some entries a second time. A committed entry never changes.
      if (index <= this.#commitIndex) return;
      this.#dropFrom(index);
    }
    if (this.#firstIndex === 0) this.#firstIndex = index;
    this.#lastIndex = index;

    if (type !== EntryType.normal) {
      this.#names.onConfChange(bytes.subarray(dataStart, dataEnd));
      return;
    }
    if (!this.#parts.read(bytes, dataStart, dataEnd)) return;
    this.#names.onRequest(this.#parts, bytes, dataStart, dataEnd);
    this.#times.onEntry(this.#parts, bytes, index);

    if (this.#parts.kind === RequestField.alarm) {
      this.#onAlarm(bytes.subarray(dataStart, dataEnd));
    } else if (this.#filter.mayMatch(this.#parts, bytes)) {
      // The decoded request keeps views of its data, so the data is copied out of the read buffer.
      this.#addIfTouching(index, bytes.slice(dataStart, dataEnd), bytes);
    }
  }

  #onAlarm(data: Uint8Array): void {
    if (maybeDecode(data)?.alarm?.action === AlarmAction.ACTIVATE) this.#hadAlarm = true;
  }

  /** @param bytes the read buffer, to which the offsets in `#parts` refer */
  #addIfTouching(index: number, data: Uint8Array, bytes: Uint8Array): void {
    const request = maybeDecode(data);
    if (request === undefined || !this.#filter.matches(request)) return;

    const { userStart, userEnd } = this.#parts;
    const user = textFromUtf8(bytes.subarray(userStart, userEnd));
    const { member } = this.#times;
    this.#entries.push({
      index,
      time: this.#times.bounds(),
      member: this.#names.textOf(member),
      memberId: this.#names.idOf(member),
      user,
      request,
      size: data.length,
      // The user that a request names may have lacked the permission.
      mayBeRejected: user !== "" || this.#hadAlarm,
    });
    this.#entryBytes += data.length;

    const entryCount = this.#entries.length;
    const isOverLimit =
      entryCount > ENTRIES_MAX || (this.#entryBytes > BYTES_MAX && entryCount > 1);
    if (isOverLimit) this.#dropOldest();
  }

  /** Drops the entries from `index` on, which a new leader has overwritten. */
  #dropFrom(index: number): void {
    while (this.#entries.length > 0 && this.#entries.at(-1)!.index >= index) {
      const dropped = this.#entries.pop()!;
      this.#entryBytes -= dropped.size;
    }
  }

  /**
   * Drops the entries from `low` to `high`, which a leader's snapshot has replaced, and any after
   * `lastIndex`, where the log now ends.
   */
  #dropReplaced(low: number, high: number, lastIndex: number): void {
    const isReplaced = ({ index }: TouchingEntry): boolean => low <= index && index <= high;
    this.#firstReplaced ??= this.#entries.find(isReplaced)?.index;
    this.#entries = this.#entries.filter(
      ({ index }) => index < low || (index > high && index <= lastIndex),
    );
    this.#entryBytes = this.#entries.reduce((total, { size }) => total + size, 0);
    this.#lastIndex = lastIndex;
  }

  /** Drops a tenth of the entries at once, because each removal moves all remaining entries. */
  #dropOldest(): void {
    const dropped = this.#entries.splice(0, Math.ceil(this.#entries.length / 10));
    for (const { size } of dropped) this.#entryBytes -= size;
    this.#hasOmittedEntries = true;
  }
}

/** Returns the v3 request in the data of an entry, if it has one. */
function maybeDecode(data: Uint8Array): InternalRaftRequest | undefined {
  try {
    const decoded = decodeRaftRequest(data);
    return decoded.kind === "v3" ? decoded.request : undefined;
  } catch {
    // `walnut log` reports an entry that cannot be decoded.
    return undefined;
  }
}
