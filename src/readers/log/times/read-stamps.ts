/**
 * Collects the stamps of a log segment. A stamp is the newest time in the Kubernetes object that an
 * entry writes. `walnut log` and `walnut history` date etcd's entries with them
 * (`object-times.ts`).
 *
 * The upper bound of an entry's time comes from later entries. So each segment is read once in
 * advance, before its entries are dated.
 */
import { WireError, WireReader, WireType } from "../../../base/binary/wire.ts";
import type { Clock } from "../../../base/platform/clock.ts";
import type { Disk } from "../../../base/platform/disk.ts";
import { EntryParts, RequestField } from "../../../base/proto/entry-parts.ts";
import { decodeRaftRequest } from "../../../base/proto/raft-request.ts";
import { EntryType } from "../../../base/proto/raft.ts";
import { IgnoringReceiver, LogReader } from "../../../storage/wal/follow/log-reader.ts";
import type { EntryFields } from "../../../storage/wal/format/entry-fields.ts";
import { listSegments } from "../../../storage/wal/segment-files.ts";
import type { SegmentName } from "../../../storage/wal/segment-names.ts";
import { newestTime, readObjectFacts } from "../../kubernetes/object-facts.ts";
import type { RequestTimes } from "./request-times.ts";
import { apiWriteOf } from "../../kubernetes/api-write.ts";
import { ObjectTimes, type Stamp } from "./object-times.ts";

/**
 * A stamp is judged by its neighbours, and the stamps at the ends of a segment need neighbours,
 * too. So the previous segment contributes its stamps back to this many Lease objects, and the next
 * segment contributes this many chunks. A chunk is what `LogReader` reads between two calls of
 * `onPause`.
 */
const PREVIOUS_LEASE_STAMPS = 200;
const NEXT_SEGMENT_CHUNKS = 2;

/**
 * This many of the newest segments are always read to their end, which covers all that a server
 * keeps by default. An older segment is read to its end only if its first chunk or the segment
 * before it has stamps.
 */
const ALWAYS_READ_SEGMENTS = 6;

const PUT_VALUE_TAG = 2 * 8 + WireType.bytes;

interface StampDependencies {
  readonly disk: Disk;
  readonly clock: Clock;
}

export interface SegmentStamps {
  readonly times: ObjectTimes;
  /** The segment's last entry when it was read, or undefined if it was not read to its end. */
  readonly lastIndex: number | undefined;
}

/** A value that a plain `put` writes, or that an API server's transaction creates or updates. */
interface WrittenValue {
  readonly verb: "put" | "create" | "update";
  readonly value: Uint8Array;
}

/** Reads the stamps of one segment after the other. */
export class StampReader {
  readonly #dependencies: StampDependencies;
  readonly #walDir: string;
  #previousStamps: readonly Stamp[] = [];

  constructor(dependencies: StampDependencies, walDir: string) {
    this.#dependencies = dependencies;
    this.#walDir = walDir;
  }

  /** @param requestTimes the state before the segment. It is changed, so the caller passes a copy */
  async read(segment: SegmentName, requestTimes: RequestTimes): Promise<SegmentStamps> {
    const segments = await listSegments(this.#dependencies.disk, this.#walDir);
    const isRecent = segment.sequence > (segments.at(-1)?.sequence ?? 0) - ALWAYS_READ_SEGMENTS;
    const mustReadToEnd = isRecent || this.#previousStamps.length > 0;
    const collector = new StampCollector(segment, mustReadToEnd, requestTimes);
    const reader = new LogReader(this.#dependencies, this.#walDir, collector);
    await reader.read({ fromIndex: segment.index });

    // The previous stamps include the beginning of this segment, which must not count twice.
    const { stamps, lastIndex } = collector;
    const firstIndex = Math.min(segment.index, stamps[0]?.index ?? Infinity);
    const earlierStamps = this.#previousStamps.filter(({ index }) => index < firstIndex);
    this.#previousStamps = stamps;
    return { times: new ObjectTimes([...tailOf(earlierStamps), ...stamps]), lastIndex };
  }
}

/** Returns the newest stamps, back to the last `PREVIOUS_LEASE_STAMPS` stamps of Lease objects. */
function tailOf(stamps: readonly Stamp[]): readonly Stamp[] {
  const leaseStamps = stamps.filter(({ of }) => of === "lease");
  const firstIndex = leaseStamps.at(-PREVIOUS_LEASE_STAMPS)?.index ?? 0;
  return stamps.filter(({ index }) => index >= firstIndex);
}

/** Collects the stamps of one segment, and of the first chunks after it. */
class StampCollector extends IgnoringReceiver {
  readonly stamps: Stamp[] = [];
  /** The last entry of the segment itself, or undefined if the reading was given up. */
  lastIndex: number | undefined;

  readonly #sequence: number;
  readonly #mustReadToEnd: boolean;
  readonly #requestTimes: RequestTimes;
  readonly #parts = new EntryParts();
  #isInLaterSegment = false;
  #laterChunkCount = 0;

  constructor({ sequence }: SegmentName, mustReadToEnd: boolean, requestTimes: RequestTimes) {
    super();
    this.#sequence = sequence;
    this.#mustReadToEnd = mustReadToEnd;
    this.#requestTimes = requestTimes;
  }

  override onSegment({ sequence }: SegmentName): void {
    this.#isInLaterSegment = sequence > this.#sequence;
  }

  override onEntry({ type, index, dataStart, dataEnd }: EntryFields, bytes: Uint8Array): void {
    const { stamps } = this;
    if (!this.#isInLaterSegment) this.lastIndex = index;

    // Drop the stamps of entries that a new leader has replaced.
    while (stamps.length > 0 && stamps.at(-1)!.index >= index) stamps.pop();

    if (type !== EntryType.normal || !this.#parts.read(bytes, dataStart, dataEnd)) return;
    this.#requestTimes.read(this.#parts, bytes);
    // The source `clock` means that Walnut has put the exact time into the request's ID
    // (`request-times.ts`). Such an entry needs no stamp.
    if (this.#requestTimes.source === "clock") return;

    const written = maybeWrittenValue(this.#parts, bytes, dataStart, dataEnd);
    const stamp = written === undefined ? undefined : maybeStampOf(index, written);
    if (stamp !== undefined) stamps.push(stamp);
  }

  override onPause(): Promise<boolean> {
    const hasStamps = this.stamps.length > 0;
    if (this.#isInLaterSegment) {
      if (!hasStamps) return Promise.resolve(false);
      this.#laterChunkCount++;
      return Promise.resolve(this.#laterChunkCount < NEXT_SEGMENT_CHUNKS);
    }

    const readsOn = hasStamps || this.#mustReadToEnd;
    if (!readsOn) this.lastIndex = undefined;
    return Promise.resolve(readsOn);
  }
}

/** Returns the stamp of a value, or undefined unless it is a Kubernetes object with a time. */
function maybeStampOf(index: number, { verb, value }: WrittenValue): Stamp | undefined {
  const facts = readObjectFacts(value);
  if (facts === undefined) return undefined;
  const seconds = newestTime(facts);
  if (seconds === 0) return undefined;

  // Only a Lease object has a time of renewal. A plain put does not say whether it creates its
  // object, so it counts as a creation if the object has no later time than that of its creation.
  if (facts.renewedAt > 0) return { index, seconds, of: "lease" };
  const isCreation = verb === "create" || (verb === "put" && seconds === facts.createdAt);
  return { index, seconds, of: isCreation ? "creation" : "change" };
}

/** Returns the value of a put or of an API server's transaction, and undefined for other requests. */
function maybeWrittenValue(
  { kind, start, end }: EntryParts,
  bytes: Uint8Array,
  dataStart: number,
  dataEnd: number,
): WrittenValue | undefined {
  try {
    if (kind === RequestField.put) return maybeValueOfPut(new WireReader(bytes, start, end));
    if (kind === RequestField.txn) return maybeValueOfTxn(bytes.subarray(dataStart, dataEnd));
    return undefined;
  } catch (error) {
    // `walnut log` itself reports an entry that cannot be decoded.
    if (error instanceof WireError) return undefined;
    throw error;
  }
}

function maybeValueOfPut(reader: WireReader): WrittenValue | undefined {
  while (!reader.done) {
    const tag = reader.tag();
    if (tag === PUT_VALUE_TAG) return { verb: "put", value: reader.bytes() };
    reader.skip(tag);
  }
  return undefined;
}

function maybeValueOfTxn(data: Uint8Array): WrittenValue | undefined {
  const decoded = decodeRaftRequest(data);
  if (decoded.kind !== "v3" || decoded.request.txn === undefined) return undefined;
  const write = apiWriteOf(decoded.request.txn);
  if (write === undefined || write.verb === "delete") return undefined;
  return { verb: write.verb, value: write.put.value };
}
