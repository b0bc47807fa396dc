/**
 * Summarizes what is left of a corrupted write-ahead log, which `readHistory` (`../history.ts`)
 * rejects.
 *
 * Besides bytes that cannot be read, the log's directory may have whole files that were copied
 * there by mistake. Two kinds of them count as damage:
 *
 * - A segment of another member or cluster. The directory is taken to be the log of the member to
 *   which most segments belong.
 * - A _misplaced_ segment, which has the content of an older segment under the name of a later one.
 */
import { equalBytes } from "../../../base/binary/bytes.ts";
import { EMPTY_HARD_STATE, type Entry, type HardState } from "../../../base/proto/raft.ts";
import { listSegments } from "../segment-files.ts";
import { DAMAGE_COUNT_MAX, HistorySink } from "./history-sink.ts";
import type { LogHistory } from "./log-history.ts";
import type { ReadDependencies, SegmentOffset } from "../reading/reader.ts";
import { scanWal, type ScannedRecord, type ScanOptions } from "../scan.ts";
import type { SegmentName } from "../segment-names.ts";

/** A part of a log that cannot be read or used. */
export interface LogDamage {
  readonly segment: string;
  /** The offset in the segment at which the damage begins. */
  readonly offset: number;
  readonly reason: string;
}

export interface SalvagedHistory {
  readonly history: LogHistory;
  readonly damage: readonly LogDamage[];
}

/** Whether another file of the data directory names the member of this metadata. */
type IsKnownMember = (metadata: Uint8Array) => boolean;

/**
 * Reads everything in a corrupted log that can still be read, and lists the damage.
 *
 * @param isKnownMember decides whose log this is, if the segments themselves do not
 */
export async function salvageHistory(
  dependencies: ReadDependencies,
  directory: string,
  onProgress?: ScanOptions["onProgress"],
  isKnownMember: IsKnownMember = () => false,
): Promise<SalvagedHistory> {
  const salvage = new Salvage(await listSegments(dependencies.disk, directory));
  for await (const record of scanWal(dependencies, directory, { onProgress })) salvage.add(record);
  return salvage.finish(isKnownMember);
}

/** The segments in the directory that have the same metadata, and so belong to one member. */
class MemberLog {
  /** Receives the records of this log, and builds its summary. */
  readonly sink: HistorySink;
  readonly segmentNames: string[] = [];
  /** Undefined until the metadata record of a segment could be read. */
  metadata: Uint8Array | undefined;
  /**
   * Whether the log's first entry is at or above the index in its segment's name. If it is not, the
   * file was probably copied under a wrong name. This decides between logs with equally many
   * segments.
   */
  firstEntryFitsName: boolean | undefined;
  /** The hard state from before the segment that is being read. */
  stateBeforeSegment: HardState = EMPTY_HARD_STATE;

  constructor(firstIndex: number) {
    this.sink = new HistorySink(firstIndex);
  }
}

/** Sorts the records of a scan by member, and at the end chooses one member's log. */
class Salvage {
  readonly #allSegments: readonly SegmentName[];
  /** The index in the name of the oldest segment. */
  readonly #firstIndex: number;
  /** For each segment's name, the index in that name. */
  readonly #indexByName: ReadonlyMap<string, number>;
  readonly #counts = { segments: 0, bytes: 0, records: 0, entries: 0, states: 0, snapshots: 0 };

  /** The logs whose metadata has been seen. */
  readonly #logs: MemberLog[] = [];
  /** The log to which the records belong that are being read. */
  #currentLog: MemberLog;
  readonly #damage: LogDamage[] = [];
  readonly #misplacedNames = new Set<string>();
  /** The name of the last segment in which metadata or an entry could be read. */
  #lastReadableName: string | undefined;

  constructor(allSegments: readonly SegmentName[]) {
    this.#allSegments = allSegments;
    this.#firstIndex = allSegments[0]?.index ?? 0;
    this.#indexByName = new Map(allSegments.map(({ name, index }) => [name, index]));
    this.#counts.segments = allSegments.length;
    this.#currentLog = new MemberLog(this.#firstIndex);
  }

  add(record: ScannedRecord): void {
    this.#count(record);
    if (this.#misplacedNames.has(record.segment)) return;

    const { sink } = this.#currentLog;
    switch (record.kind) {
      case "entry":
        this.#onEntry(record.entry, record);
        return;
      case "state":
        sink.state(record.hardState);
        return;
      case "snapshot":
        sink.snapshot(record.snapshot);
        return;
      case "metadata":
        this.#onMetadata(record.metadata, record.segment);
        return;
      case "damage":
        sink.damage(record.size);
        if (this.#damage.length < DAMAGE_COUNT_MAX) {
          this.#damage.push({ segment: record.segment, offset: record.offset, reason: record.why });
        }
        return;
      case "crc":
        return;
    }
  }

  /** Chooses the directory's own log, and reports the segments of all other logs as damage. */
  finish(isKnownMember: IsKnownMember): SalvagedHistory {
    const rankedLogs = this.#logs.toSorted((a, b) => compareLogs(a, b, isKnownMember));
    const ownLog = rankedLogs[0] ?? this.#currentLog;

    // A segment gets its name only after its head (CRC record, metadata and hard state) is
    // synced, so a last segment without a head has lost its content.
    if (this.#lastReadableName !== this.#allSegments.at(-1)?.name) ownLog.sink.damage();

    const reason = "the segment belongs to another member or cluster";
    for (const log of this.#logs) {
      if (log === ownLog) continue;
      for (const segment of log.segmentNames) this.#damage.push({ segment, offset: 0, reason });
    }

    const history = {
      ...ownLog.sink.summary(),
      metadata: ownLog.metadata ?? new Uint8Array(0),
      damagedTail: undefined,
      counts: this.#counts,
      allSegments: this.#allSegments,
      segments: this.#allSegments.filter(({ name }) => !this.#misplacedNames.has(name)),
    };
    return { history, damage: this.#damage };
  }

  #count({ kind, size }: ScannedRecord): void {
    const counts = this.#counts;
    counts.bytes += size;
    counts.records++;
    if (kind === "entry") counts.entries++;
    if (kind === "state") counts.states++;
    if (kind === "snapshot") counts.snapshots++;
  }

  #onEntry({ type, term, index, data }: Entry, { segment, offset }: SegmentOffset): void {
    const log = this.#currentLog;
    this.#lastReadableName = segment;
    const fitsName = index >= this.#indexByName.get(segment)!;
    log.firstEntryFitsName ??= fitsName;

    // An entry below the index in the name may overwrite an uncommitted entry of an earlier
    // segment. If its index was committed already, the segment is misplaced. Taken as an overwrite,
    // the entry would hide all entries after it.
    const isMisplaced = !fitsName && index <= log.stateBeforeSegment.commit;
    if (!isMisplaced) {
      log.sink.entry(type, term, index, data, 0, data.length);
      return;
    }

    // Take back the hard state from the segment's head, and skip the rest of the segment.
    this.#misplacedNames.add(segment);
    log.sink.state(log.stateBeforeSegment);
    log.sink.damage();
    this.#damage.push({ segment, offset, reason: "the file has the entries of an older segment" });
  }

  /** Begins a segment, and switches to the log of the member that its metadata names. */
  #onMetadata(metadata: Uint8Array, segment: string): void {
    this.#lastReadableName = segment;
    const previousLog = this.#currentLog;
    let log = this.#logs.find((each) => equalBytes(each.metadata!, metadata));

    // If another member's segment stands here, the previous log is missing a segment.
    const hasPreviousMetadata = previousLog.metadata !== undefined;
    if (hasPreviousMetadata && log !== previousLog) previousLog.sink.damage();

    // The first readable metadata also claims the records that came before it.
    if (log === undefined) {
      log = hasPreviousMetadata ? new MemberLog(this.#firstIndex) : previousLog;
      log.metadata = metadata.slice();
      this.#logs.push(log);
    }
    log.segmentNames.push(segment);
    log.stateBeforeSegment = log.sink.hardState;
    this.#currentLog = log;
  }
}

/**
 * Orders logs so that the directory's own log comes first. That is the log with most segments. A
 * tie goes to the log whose first entry fits its segment's name, and then to that of a known
 * member.
 */
function compareLogs(a: MemberLog, b: MemberLog, isKnownMember: IsKnownMember): number {
  const bySegmentCount = b.segmentNames.length - a.segmentNames.length;
  if (bySegmentCount !== 0) return bySegmentCount;
  const byNameFit = Number(a.firstEntryFitsName === false) - Number(b.firstEntryFitsName === false);
  if (byNameFit !== 0) return byNameFit;
  return Number(isKnownMember(b.metadata!)) - Number(isKnownMember(a.metadata!));
}
