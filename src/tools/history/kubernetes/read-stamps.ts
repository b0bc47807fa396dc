/**
 * Reads the stamps of a segment ahead of its entries, because the upper bound of an entry comes
 * from later ones.
 */
import { WireError, WireReader, WireType } from "../../../base/binary/wire.ts";
import type { Clock } from "../../../base/platform/clock.ts";
import type { Disk } from "../../../base/platform/disk.ts";
import { EntryParts, RequestField } from "../../../base/proto/entry-parts.ts";
import { EntryType } from "../../../base/proto/raft.ts";
import { decodeRaftRequest } from "../../../base/proto/raft-request.ts";
import { IgnoringReceiver, LogReader } from "../../../storage/wal/follow/log-reader.ts";
import { listSegments } from "../../../storage/wal/segment-files.ts";
import type { SegmentName } from "../../../storage/wal/segment-names.ts";
import type { EntryFields } from "../../../storage/wal/format/entry-fields.ts";
import { newestTime, readObjectFacts } from "../../kubernetes/object-facts.ts";
import type { RequestTimes } from "../request-times.ts";
import { apiWriteOf } from "./api-write.ts";
import { ObjectTimes, type Stamp } from "./object-times.ts";

/**
 * Stamps of leases from the neighbouring segments, so that those at the ends can be judged as well
 * as the others.
 */
const NEIGHBOURS = 200;
/** Chunks of the next segment that are read for them. */
const CHUNKS_AHEAD = 2;
/**
 * These are always read to their end: all that a server keeps by default. Older ones only if their
 * first chunk has objects.
 */
const NEWEST_SEGMENTS = 6;
const TAG_PUT_VALUE = 2 * 8 + WireType.bytes;

/** What was read of a segment. */
export interface SegmentStamps {
  readonly times: ObjectTimes;
  /** The last entry that the segment had then; undefined if it was not read to its end. */
  readonly lastIndex: number | undefined;
}

/** Reads one segment after the other. */
export class StampReader {
  readonly #d: { readonly disk: Disk; readonly clock: Clock };
  readonly #folder: string;
  #previous: readonly Stamp[] = [];

  constructor(d: { readonly disk: Disk; readonly clock: Clock }, walDir: string) {
    this.#d = d;
    this.#folder = walDir;
  }

  /** @param requests as they are before the segment; they are changed */
  async read(segment: SegmentName, requests: RequestTimes): Promise<SegmentStamps> {
    const newest = (await listSegments(this.#d.disk, this.#folder)).at(-1)?.sequence ?? 0;
    const isExpected = this.#previous.length > 0 || segment.sequence > newest - NEWEST_SEGMENTS;
    const collector = new StampCollector(segment, isExpected, requests);
    await new LogReader(this.#d, this.#folder, collector).read({ fromIndex: segment.index });
    const { stamps } = collector;
    const first = Math.min(segment.index, stamps[0]?.index ?? Infinity);
    const earlier = this.#previous.filter(({ index }) => index < first);
    this.#previous = stamps;
    return {
      times: new ObjectTimes([...lastOf(earlier), ...stamps]),
      lastIndex: collector.lastIndex,
    };
  }
}

/** The stamps from one of the last leases on. */
function lastOf(stamps: readonly Stamp[]): readonly Stamp[] {
  const from = stamps.filter(({ of }) => of === "lease").at(-NEIGHBOURS)?.index ?? 0;
  return stamps.filter(({ index }) => index >= from);
}

class StampCollector extends IgnoringReceiver {
  readonly stamps: Stamp[] = [];
  lastIndex: number | undefined;
  readonly #sequence: number;
  readonly #isExpected: boolean;
  readonly #requests: RequestTimes;
  readonly #parts = new EntryParts();
  #isAhead = false;
  #chunksAhead = 0;

  constructor({ sequence }: SegmentName, isExpected: boolean, requests: RequestTimes) {
    super();
    this.#requests = requests;
    this.#sequence = sequence;
    this.#isExpected = isExpected;
  }

  override onSegment({ sequence }: SegmentName): void {
    this.#isAhead = sequence > this.#sequence;
  }

  override onEntry({ type, index, dataStart, dataEnd }: EntryFields, bytes: Uint8Array): void {
    const { stamps } = this;
    if (!this.#isAhead) this.lastIndex = index;
    // A new leader has replaced them.
    while (stamps.length > 0 && stamps.at(-1)!.index >= index) stamps.pop();
    if (type !== EntryType.normal || !this.#parts.read(bytes, dataStart, dataEnd)) return;
    this.#requests.read(this.#parts, bytes);
    if (this.#requests.source === "clock") return; // an entry of Walnut has its exact time
    const write = writeIn(this.#parts, bytes, dataStart, dataEnd);
    const facts = write === undefined ? undefined : readObjectFacts(write.value);
    const seconds = facts === undefined ? 0 : newestTime(facts);
    if (facts === undefined || seconds === 0) return;
    const isCreation =
      write?.verb === "create" || (write?.verb === "put" && seconds === facts.createdAt);
    const kindOfWrite = isCreation ? "creation" : "change";
    stamps.push({ index, seconds, of: facts.renewedAt > 0 ? "lease" : kindOfWrite });
  }

  override onPause(): Promise<boolean> {
    const hasStamps = this.stamps.length > 0;
    if (this.#isAhead) return Promise.resolve(hasStamps && ++this.#chunksAhead < CHUNKS_AHEAD);
    if (!hasStamps && !this.#isExpected) this.lastIndex = undefined;
    return Promise.resolve(hasStamps || this.#isExpected);
  }
}

/** The value of a put, or of a transaction of an API server. */
function writeIn(
  { kind, start, end }: EntryParts,
  bytes: Uint8Array,
  dataStart: number,
  dataEnd: number,
): { readonly verb: "put" | "create" | "update"; readonly value: Uint8Array } | undefined {
  try {
    if (kind === RequestField.put) {
      for (const reader = new WireReader(bytes, start, end); !reader.done;) {
        const tag = reader.tag();
        if (tag === TAG_PUT_VALUE) return { verb: "put", value: reader.bytes() };
        reader.skip(tag);
      }
    }
    if (kind !== RequestField.txn) return undefined;
    const decoded = decodeRaftRequest(bytes.subarray(dataStart, dataEnd));
    const txn = decoded.kind === "v3" ? decoded.request.txn : undefined;
    const write = txn === undefined ? undefined : apiWriteOf(txn);
    return write === undefined || write.verb === "delete"
      ? undefined
      : { verb: write.verb, value: write.put.value };
  } catch (error) {
    // `walnut log` shows entries that cannot be decoded.
    if (error instanceof WireError) return undefined;
    throw error;
  }
}
