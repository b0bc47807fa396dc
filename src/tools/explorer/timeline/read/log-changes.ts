/** Reads the requests of a log into a table of changes, with their times and estimated results. */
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
import type { IndexRange } from "../../../../storage/wal/index-ranges.ts";
import type { EntryFields } from "../../../../storage/wal/format/entry-fields.ts";
import type { SegmentName } from "../../../../storage/wal/segment-names.ts";
import { ReplacedEntries } from "../../../../storage/wal/history/replaced-entries.ts";
import { EntryTimes } from "../../../history/entry-times.ts";
import { FileDates } from "../../../history/file-dates.ts";
import type { LogSource } from "../../../history/log-source.ts";
import type { MemberNames } from "../../../history/member-names.ts";
import { Admission } from "../../../history/outcomes/admission.ts";
import type { ExplorerDependencies } from "../../dependencies.ts";
import type { DamageView } from "../views.ts";
import type { ChangeTable } from "./change-table.ts";
import { estimate } from "./estimate.ts";
import { LiveKeys } from "./live-keys.ts";
import type { Pace } from "./pace.ts";
import { TimeAccuracy } from "./time-accuracy.ts";

/**
 * A change with wide bounds is placed at most this long after the lower one: the upper one can be
 * the time at which the files were copied.
 */
const PLACED_WITHIN_MS = 5_000;

/** What is known of a log besides its changes. It grows while the log is read. */
export class LogFacts {
  first = 0;
  last = 0;
  /** The newest entry that the log shows to be committed. */
  commit = 0;
  readonly segments: SegmentName[] = [];
  readonly damage: DamageView[] = [];
  /** Entries that are missing between others. */
  readonly gaps: { readonly first: number; readonly last: number }[] = [];
  readonly accuracy = new TimeAccuracy();
  readonly names: MemberNames;
  /** Has the outcomes of the requests, once they are read. */
  admission: Admission = new Admission([]);

  constructor(names: MemberNames) {
    this.names = names;
  }
}

/** Where damage is, in words. */
export const placeOf = (segment: string, offset: number): string => `${segment}, byte ${offset}`;

/** @throws WalError `WAL_NOT_FOUND` */
export async function readLogChanges(
  d: ExplorerDependencies,
  log: LogSource,
  into: { readonly table: ChangeTable; readonly facts: LogFacts },
  pace: Pace,
): Promise<void> {
  const times = await EntryTimes.read(d, log, await FileDates.read(d.disk, log, fileTimes), 0);
  await new LogReader(d, log.walDir, new Receiver(into.table, into.facts, times, pace)).read();
}

class Receiver extends IgnoringReceiver {
  readonly #table: ChangeTable;
  readonly #facts: LogFacts;
  readonly #times: EntryTimes;
  readonly #pace: Pace;
  readonly #parts = new EntryParts();
  readonly #keys = new LiveKeys();
  readonly #replaced = new ReplacedEntries((range, lastIndex) =>
    this.#onReplaced(range, lastIndex),
  );
  #at = 0;

  constructor(table: ChangeTable, facts: LogFacts, times: EntryTimes, pace: Pace) {
    super();
    this.#table = table;
    this.#facts = facts;
    this.#times = times;
    this.#pace = pace;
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
    this.#replaced.onSnapshot(index, term);
    this.#times.onSnapshot(index);
    // Restored from a backup, or joined later.
    if (index > 0 && this.#table.length === 0) this.#keys.isComplete = false;
  }

  override onCommit(index: number): void {
    this.#replaced.onCommit(index);
    this.#facts.admission.onCommit(Math.min(index, this.#facts.last));
    this.#facts.commit = Math.max(this.#facts.commit, index);
  }

  override onDamage({ segment, offset, why }: ScannedDamage): void {
    this.#replaced.onDamage();
    this.#facts.damage.push({
      index: this.#facts.last,
      place: placeOf(segment, offset),
      reason: why,
    });
  }

  override onEntry(entry: EntryFields, bytes: Uint8Array): void {
    const { type, index, dataStart, dataEnd } = entry;
    this.#replaced.onEntry(index, entry.term);
    if (!this.#moveTo(index)) return;
    this.#facts.admission.onEntry(entry, bytes); // a running member may have appended it since
    const [parts, facts] = [this.#parts, this.#facts];
    const isRequest = type === EntryType.normal && parts.read(bytes, dataStart, dataEnd);
    if (isRequest) this.#times.onEntry(parts, bytes, index);
    if (type !== EntryType.normal) facts.names.onConfChange(bytes.subarray(dataStart, dataEnd));
    if (!isRequest) return;
    facts.names.onRequest(parts, bytes, dataStart, dataEnd);
    const request = keyRequestOf(parts, bytes, dataStart, dataEnd);
    const change =
      request === undefined
        ? undefined
        : estimate(this.#keys, index, request, facts.admission.marks.of(index));
    if (change === undefined) return;
    const { after, before } = this.#times.bounds();
    this.#at = Math.max(
      this.#at,
      after + Math.min(Math.floor((before - after) / 2), PLACED_WITHIN_MS),
    );
    change.after = after;
    change.before = before;
    change.at = this.#at;
    change.member = this.#times.member;
    change.user =
      parts.userStart === parts.userEnd
        ? EMPTY_BYTES
        : bytes.subarray(parts.userStart, parts.userEnd);
    facts.accuracy.add(before - after);
    this.#table.push(change);
  }

  override async onPause({ bytesRead, bytesTotal }: ReadPosition): Promise<boolean> {
    await this.#pace.pause("Reading the log", bytesRead, bytesTotal);
    return true;
  }

  /**
   * The entries after the range stay, if etcd has saved them before the record of the snapshot that
   * they continue.
   */
  #onReplaced({ low, high }: IndexRange, lastIndex: number): void {
    const [table, facts] = [this.#table, this.#facts];
    const start = lastIndex > high ? table.countBelow("index", high + 1) : table.length;
    const kept = Array.from({ length: table.length - start }, (_, at) => table.get(start + at));
    table.truncate(table.countBelow("index", low));
    for (const change of kept) table.push(change);
    if (lastIndex > high) facts.gaps.push({ first: low, last: high });
    else facts.last = Math.min(facts.last, low - 1); // the next entry then follows a gap
  }

  /**
   * Returns false for an entry that was read before: etcd writes some again, and committed ones
   * never change.
   */
  #moveTo(index: number): boolean {
    const facts = this.#facts;
    if (index <= facts.last) {
      if (index <= facts.commit) return false;
      // A new leader has replaced them.
      this.#table.truncate(this.#table.countBelow("index", index));
    } else if (index > facts.last + 1) {
      this.#keys.isComplete = false;
      if (facts.last > 0) facts.gaps.push({ first: facts.last + 1, last: index - 1 });
    }
    if (facts.first === 0 || index < facts.first) facts.first = index;
    facts.last = index;
    return true;
  }
}

/** Undefined for a request of another kind, and for bytes that no server can have applied. */
function keyRequestOf(
  { kind, start, end }: EntryParts,
  bytes: Uint8Array,
  dataStart: number,
  dataEnd: number,
): KeyRequest | undefined {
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
