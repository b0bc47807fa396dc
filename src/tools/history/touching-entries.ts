/**
 * Collects from a log the requests that may have changed one key, with their dates and who made
 * them.
 */
import { textFromUtf8 } from "../../base/binary/text.ts";
import type { Log } from "../../base/platform/log.ts";
import type { ReplayDependencies } from "../../recovery/replay/replay.ts";
import { EntryParts, RequestField } from "../../base/proto/entry-parts.ts";
import type { InternalRaftRequest } from "../../base/proto/generated/etcdserverpb/raft_internal.ts";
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
import { EntryTimes } from "./entry-times.ts";
import { FileDates, type ReadFileTimes } from "./file-dates.ts";
import { spanOfKey } from "./key-span.ts";
import type { LogSource } from "./log-source.ts";
import { MemberNames } from "./member-names.ts";
import type { TimeBounds } from "./time-text.ts";

export interface TouchingEntry {
  readonly index: number;
  readonly time: TimeBounds;
  /** The member that received the request: its name or ID, and its ID if it is known. */
  readonly member: string;
  readonly memberId: string | undefined;
  /** Empty without authentication. */
  readonly user: string;
  readonly request: InternalRaftRequest;
  /** Size of the data, in bytes. */
  readonly size: number;
  /** Whether the server may have rejected it for missing permissions or an alarm. */
  readonly mayBeRejected: boolean;
  /** Set if the request is known not to have failed; `succeeded` tells the branch of a transaction. */
  readonly applied?: { readonly succeeded?: boolean };
}

export interface TouchingEntries {
  readonly entries: readonly TouchingEntry[];
  /** The first and the last entry of the log; 0 if it has none. */
  readonly firstIndex: number;
  readonly lastIndex: number;
  /** Older entries were left out, to save memory. */
  readonly isCut: boolean;
  readonly isDamaged: boolean;
  /** The first entry that was left out because a leader's snapshot replaced it. */
  readonly firstReplaced: number | undefined;
}

const BYTES_MAX = 48 * 1024 * 1024;
const ENTRIES_MAX = 50_000;
/** `AlarmRequest.action`: a member without space rejects puts. */
const ACTIVATE = 1;

export interface TouchingDependencies extends ReplayDependencies {
  readonly log: Log;
  readonly timesOf: ReadFileTimes;
}

/** @param committedTo an index up to which entries are known to be committed */
export async function readTouching(
  d: TouchingDependencies,
  source: LogSource,
  key: Uint8Array,
  committedTo: number,
  onProgress: (bytesRead: number, bytesTotal: number) => void,
): Promise<TouchingEntries> {
  const files = await FileDates.read(d.disk, source, d.timesOf);
  const times = await EntryTimes.read(d, source, files, 0);
  const collector = new Collector(
    key,
    times,
    await MemberNames.read(d, source),
    committedTo,
    onProgress,
  );
  await new LogReader(d, source.walDir, collector).read();
  return collector.result();
}

class Collector extends IgnoringReceiver {
  readonly #times: EntryTimes;
  readonly #names: MemberNames;
  readonly #filter: EntryFilter;
  readonly #onProgress: (bytesRead: number, bytesTotal: number) => void;
  readonly #parts = new EntryParts();
  #entries: TouchingEntry[] = [];
  #bytes = 0;
  readonly #committedTo: number;
  /**
   * As far as the log has shown it: an entry at an index that `db` has applied may still be
   * replaced by a later record.
   */
  #commit = 0;
  readonly #replaced = new ReplacedEntries(({ low, high }, lastIndex) => {
    this.#firstReplaced ??= this.#entries.find(({ index }) => low <= index && index <= high)?.index;
    this.#entries = this.#entries.filter(
      ({ index }) => index < low || (index > high && index <= lastIndex),
    );
    this.#bytes = this.#entries.reduce((sum, { size }) => sum + size, 0);
    this.#last = lastIndex;
  });
  #firstReplaced: number | undefined;
  #first = 0;
  #last = 0;
  #isCut = false;
  #isDamaged = false;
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
    this.#filter = new EntryFilter({ keys: spanOfKey(key) });
    this.#committedTo = committedTo;
    this.#onProgress = onProgress;
  }

  result(): TouchingEntries {
    const limit = this.#names.isSingle ? this.#last : Math.max(this.#commit, this.#committedTo);
    return {
      entries: this.#entries.filter(({ index }) => index <= limit),
      firstIndex: this.#first,
      lastIndex: this.#last,
      isCut: this.#isCut,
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
    this.#replaced.onSnapshot(index, term);
    this.#times.onSnapshot(index);
  }

  override onCommit(index: number): void {
    this.#replaced.onCommit(index);
    if (index > this.#commit) this.#commit = index;
  }

  override onDamage(): void {
    this.#replaced.onDamage();
    this.#isDamaged = true;
  }

  /**
   * Versions are matched to a log without gaps, so the log now begins after this one, as it does on
   * the disk.
   */
  override onPurged(): void {
    this.#entries = [];
    this.#bytes = 0;
    this.#first = 0;
  }

  override onPause({ bytesRead, bytesTotal }: ReadPosition): Promise<boolean> {
    this.#onProgress(bytesRead, bytesTotal);
    return Promise.resolve(true);
  }

  override onEntry(
    { type, term, index, dataStart, dataEnd }: EntryFields,
    bytes: Uint8Array,
  ): void {
    this.#replaced.onEntry(index, term);
    if (index <= this.#last) {
      if (index <= this.#commit) return;
      while (this.#entries.length > 0 && this.#entries.at(-1)!.index >= index) {
        this.#bytes -= this.#entries.pop()!.size;
      }
    }
    if (this.#first === 0) this.#first = index;
    this.#last = index;
    if (type !== EntryType.normal) this.#names.onConfChange(bytes.subarray(dataStart, dataEnd));
    if (type !== EntryType.normal || !this.#parts.read(bytes, dataStart, dataEnd)) return;
    this.#names.onRequest(this.#parts, bytes, dataStart, dataEnd);
    this.#times.onEntry(this.#parts, bytes, index);
    if (this.#parts.kind === RequestField.alarm) this.#onAlarm(bytes.subarray(dataStart, dataEnd));
    else if (this.#filter.mayMatch(this.#parts, bytes)) {
      this.#addMatching(index, bytes.slice(dataStart, dataEnd), bytes);
    }
  }

  #onAlarm(data: Uint8Array): void {
    const decoded = decode(data);
    if (decoded?.kind === "v3" && decoded.request.alarm?.action === ACTIVATE) this.#hadAlarm = true;
  }

  #addMatching(index: number, data: Uint8Array, bytes: Uint8Array): void {
    const decoded = decode(data);
    if (decoded?.kind !== "v3" || !this.#filter.matches(decoded.request)) return;
    const { userStart, userEnd } = this.#parts;
    const user = textFromUtf8(bytes.subarray(userStart, userEnd));
    const { member } = this.#times;
    this.#entries.push({
      index,
      time: this.#times.bounds(),
      member: this.#names.textOf(member),
      memberId: this.#names.idOf(member),
      user,
      request: decoded.request,
      size: data.length,
      mayBeRejected: user !== "" || this.#hadAlarm,
    });
    this.#bytes += data.length;
    if (
      this.#entries.length > ENTRIES_MAX ||
      (this.#bytes > BYTES_MAX && this.#entries.length > 1)
    ) {
      this.#dropOldest();
    }
  }

  /** Drops a tenth at a time: dropping one by one would move all others each time. */
  #dropOldest(): void {
    const dropped = this.#entries.splice(0, Math.ceil(this.#entries.length / 10));
    for (const { size } of dropped) this.#bytes -= size;
    this.#isCut = true;
  }
}

function decode(data: Uint8Array): ReturnType<typeof decodeRaftRequest> | undefined {
  try {
    return decodeRaftRequest(data);
  } catch {
    return undefined; // `walnut log` shows entries that cannot be decoded
  }
}
