/**
 * Reads a log into the table of changes behind the Timeline of `walnut open`. Each request that can
 * change keys gets a row with its time, its sender and an estimate of what it did. Damage does not
 * end the reading: it is recorded, and the reading continues after it.
 */
import { EMPTY_BYTES } from "../../../../base/binary/bytes.ts";
import { WireError } from "../../../../base/binary/wire.ts";
import { fileTimes } from "../../../../base/platform/node/file-times.ts";
import { EntryParts, RequestField } from "../../../../base/proto/entry-parts.ts";
import { decodePut } from "../../../../base/proto/fast/put.ts";
import { decodeTxn } from "../../../../base/proto/fast/txn.ts";
import { decodeRaftRequest } from "../../../../base/proto/raft-request.ts";
import { EntryType } from "../../../../base/proto/raft.ts";
import type { KeyRequest } from "../../../../base/proto/txn-walk.ts";
import {
  IgnoringReceiver,
  LogReader,
  type ReadPosition,
  type ScannedDamage,
} from "../../../../storage/wal/follow/log-reader.ts";
import type { EntryFields } from "../../../../storage/wal/format/entry-fields.ts";
import { ReplacedEntries } from "../../../../storage/wal/history/replaced-entries.ts";
import type { IndexRange } from "../../../../storage/wal/index-ranges.ts";
import type { SegmentName } from "../../../../storage/wal/segment-names.ts";
import { EntryTimes } from "../../../../readers/log/times/entry-times.ts";
import { FileDates } from "../../../../readers/log/times/file-dates.ts";
import type { LogSource } from "../../../../readers/log/log-source.ts";
import type { MemberNames } from "../../../../readers/log/entries/member-names.ts";
import { Admission } from "../../../../readers/log/inference/admission.ts";
import type { ExplorerDependencies } from "../../dependencies.ts";
import type { DamageView } from "../views.ts";
import type { ChangeTable } from "./change-table.ts";
import type { Change } from "./change.ts";
import { estimateChange } from "./estimate.ts";
import { LiveKeys } from "./live-keys.ts";
import type { SlicedRead } from "./sliced-read.ts";
import { TimeAccuracy } from "./time-accuracy.ts";

/**
 * Walnut puts the time of a request into its ID, but etcd does not. For etcd's entries, only a
 * lower and an upper bound of the time are known. The chart shows such a change midway between
 * them, but at most this long after the lower bound. The upper bound can be far too late, such as
 * the time at which the files were copied.
 */
const AXIS_DELAY_MS_MAX = 5_000;

/** What is known of a log besides its changes. The fields are updated while the log is read. */
export class LogFacts {
  /** The indexes of the first and the last entry. They are 0 before any entry has been read. */
  first = 0;
  last = 0;
  /** The highest commit index in the log. */
  commit = 0;

  readonly segments: SegmentName[] = [];
  readonly damage: DamageView[] = [];
  /** The ranges of entries that are missing in the middle of the log, both ends included. */
  readonly gaps: { readonly first: number; readonly last: number }[] = [];

  readonly timeAccuracy = new TimeAccuracy();
  readonly memberNames: MemberNames;
  /**
   * Knows which requests were applied or rejected, in its field `marks`. It is empty until
   * `Reading` has assigned the result of its first pass over the log.
   */
  admission: Admission = new Admission([]);

  constructor(memberNames: MemberNames) {
    this.memberNames = memberNames;
  }
}

export function damageLocationText(segment: string, offset: number): string {
  return `${segment}, byte ${offset}`;
}

/**
 * Reads the whole log into the table and the facts of `output`.
 *
 * @throws WalError `WAL_NOT_FOUND`
 */
export async function readLogChanges(
  dependencies: ExplorerDependencies,
  log: LogSource,
  output: { readonly table: ChangeTable; readonly facts: LogFacts },
  slices: SlicedRead,
): Promise<void> {
  const fileDates = await FileDates.read(dependencies.disk, log, fileTimes);
  // `times` dates each entry as it is read. The 0 says that the reading begins at the log's start.
  const times = await EntryTimes.read(dependencies, log, fileDates, 0);
  const receiver = new ChangeReceiver(output.table, output.facts, times, slices);
  await new LogReader(dependencies, log.walDir, receiver).read();
}

/** Receives the records of the log in the order of the files, and turns them into changes. */
class ChangeReceiver extends IgnoringReceiver {
  readonly #table: ChangeTable;
  readonly #facts: LogFacts;
  readonly #times: EntryTimes;
  readonly #slices: SlicedRead;

  /** The offsets of the fields in the current entry. The object is reused for each entry. */
  readonly #entryParts = new EntryParts();
  readonly #liveKeys = new LiveKeys();
  readonly #replacedEntries = new ReplacedEntries((range, lastIndex) =>
    this.#dropReplacedEntries(range, lastIndex),
  );
  /** The time at which the chart shows the last change. No later change is shown before it. */
  #lastAxisTime = 0;

  constructor(table: ChangeTable, facts: LogFacts, times: EntryTimes, slices: SlicedRead) {
    super();
    this.#table = table;
    this.#facts = facts;
    this.#times = times;
    this.#slices = slices;
  }

  beforeSegment(segment: SegmentName): Promise<void> {
    return this.#times.beforeSegment(segment);
  }

  override onSegment(segment: SegmentName): void {
    const { segments } = this.#facts;
    this.#times.onSegment(segment.sequence);
    if (segments.at(-1)?.name !== segment.name) segments.push(segment);
  }

  override onSnapshot(index: number, term: number): void {
    this.#replacedEntries.onSnapshot(index, term);
    this.#times.onSnapshot(index);

    // The member was restored from a backup, or joined later. It has keys that the log never wrote.
    const beginsWithSnapshot = index > 0 && this.#table.length === 0;
    if (beginsWithSnapshot) this.#liveKeys.isComplete = false;
  }

  override onCommit(index: number): void {
    const facts = this.#facts;
    this.#replacedEntries.onCommit(index);
    facts.admission.onCommit(Math.min(index, facts.last));
    facts.commit = Math.max(facts.commit, index);
  }

  override onDamage({ segment, offset, why }: ScannedDamage): void {
    this.#replacedEntries.onDamage();
    this.#facts.damage.push({
      index: this.#facts.last,
      place: damageLocationText(segment, offset),
      reason: why,
    });
  }

  override onEntry(entry: EntryFields, bytes: Uint8Array): void {
    const { type, index, dataStart, dataEnd } = entry;
    const facts = this.#facts;
    const parts = this.#entryParts;

    this.#replacedEntries.onEntry(index, entry.term);
    // etcd writes some entries a second time. A committed entry never changes, so skip the copy.
    if (index <= facts.last && index <= facts.commit) return;
    this.#moveToIndex(index);

    // An earlier pass over the log has found which requests were rejected. A running member may
    // have appended this entry since, so `admission` must see it.
    facts.admission.onEntry(entry, bytes);

    if (type !== EntryType.normal) {
      facts.memberNames.onConfChange(bytes.subarray(dataStart, dataEnd));
      return;
    }
    const isRequest = parts.read(bytes, dataStart, dataEnd);
    if (!isRequest) return;
    this.#times.onEntry(parts, bytes, index);
    facts.memberNames.onRequest(parts, bytes, dataStart, dataEnd);

    const request = decodeKeyRequest(parts, bytes, dataStart, dataEnd);
    if (request === undefined) return;
    const change = estimateChange(this.#liveKeys, index, request, facts.admission.marks.of(index));
    if (change !== undefined) this.#addChange(change, bytes);
  }

  override async onPause({ bytesRead, bytesTotal }: ReadPosition): Promise<boolean> {
    await this.#slices.pause("Reading the log", bytesRead, bytesTotal);
    return true;
  }

  /** Gives the change of the current entry its time and its sender, and appends it to the table. */
  #addChange(change: Change, bytes: Uint8Array): void {
    const { after, before } = this.#times.bounds();
    const delayMs = Math.min(Math.floor((before - after) / 2), AXIS_DELAY_MS_MAX);
    this.#lastAxisTime = Math.max(this.#lastAxisTime, after + delayMs);
    change.after = after;
    change.before = before;
    change.axisTime = this.#lastAxisTime;
    this.#facts.timeAccuracy.add(before - after);

    const { userStart, userEnd } = this.#entryParts;
    change.member = this.#times.member;
    change.user = userStart === userEnd ? EMPTY_BYTES : bytes.subarray(userStart, userEnd);

    this.#table.push(change);
  }

  /** Makes `index` the last entry of the log, whether or not it follows the previous entry. */
  #moveToIndex(index: number): void {
    const facts = this.#facts;
    if (index <= facts.last) {
      // A new leader has overwritten the uncommitted entries from this index on.
      this.#table.truncate(this.#table.countBelow("index", index));
    } else if (index > facts.last + 1) {
      // Entries are missing, and with them the keys that they wrote.
      this.#liveKeys.isComplete = false;
      if (facts.last > 0) facts.gaps.push({ first: facts.last + 1, last: index - 1 });
    }

    if (facts.first === 0 || index < facts.first) facts.first = index;
    facts.last = index;
  }

  /**
   * Removes the changes of entries that a leader's snapshot has replaced.
   *
   * etcd can save the entries that follow a snapshot before the snapshot's own record. So the table
   * may already have changes after the range, and these stay.
   *
   * @param lastIndex the last entry that has been read
   */
  #dropReplacedEntries({ low, high }: IndexRange, lastIndex: number): void {
    const table = this.#table;
    const facts = this.#facts;
    const hasLaterEntries = lastIndex > high;

    const laterStart = hasLaterEntries ? table.countBelow("index", high + 1) : table.length;
    const laterChanges = table.slice(laterStart, table.length);
    table.truncate(table.countBelow("index", low));
    for (const change of laterChanges) table.push(change);

    if (hasLaterEntries) {
      facts.gaps.push({ first: low, last: high });
    } else {
      // `#moveToIndex` records the gap when the next entry arrives.
      facts.last = Math.min(facts.last, low - 1);
    }
  }
}

/**
 * Decodes a put, a transaction, a deletion or the revocation of a lease. Returns undefined for a
 * request of another kind, and for malformed bytes, which no server can have applied.
 */
function decodeKeyRequest(
  { kind, start, end }: EntryParts,
  bytes: Uint8Array,
  dataStart: number,
  dataEnd: number,
): KeyRequest | undefined {
  // Puts and transactions have fast decoders. What these do not accept goes to the general decoder.
  if (kind === RequestField.put) {
    const put = decodePut(bytes, start, end);
    if (put !== undefined) return { put };
  } else if (kind === RequestField.txn) {
    const txn = decodeTxn(bytes, start, end);
    if (txn !== undefined) return { txn };
  } else if (kind !== RequestField.deleteRange && kind !== RequestField.leaseRevoke) {
    return undefined;
  }

  try {
    const decoded = decodeRaftRequest(bytes.subarray(dataStart, dataEnd));
    return decoded.kind === "v3" ? decoded.request : undefined;
  } catch (error) {
    if (error instanceof WireError) return undefined;
    throw error;
  }
}
