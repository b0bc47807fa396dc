/**
 * Reads the time and the member from the request IDs in a log, for `walnut log` and `walnut
 * history`. An ID has 64 bits:
 *
 * ```text
 * bits 48-63  the short ID of the member that received the request: the lowest 16 bits of its ID
 * bits  8-47  milliseconds since 1970
 * bits  0-7   a counter
 * ```
 *
 * etcd sets the time once, when the process starts, and then adds 1 to the ID for each request. Its
 * time is therefore only a lower bound. Walnut sets the time for each request.
 *
 * etcd and Walnut are told apart by the entry with which a process publishes its member's
 * attributes, before it serves clients. etcd begins to count at 1, and has counted only a few
 * requests by then. Walnut gives this entry a counter of 0 (`server/member/log/request-ids.ts`).
 *
 * If that entry was purged, the IDs themselves decide. Walnut's IDs jump whenever a few
 * milliseconds have passed, and their counter then begins again near 0. etcd's IDs grow by 1 for
 * each request.
 */
import { type EntryParts, RequestField } from "../../../base/proto/entry-parts.ts";

/**
 * How a process makes its IDs: Walnut reads the `clock`, and etcd increments a `counter`. An
 * `unknown` process is treated like etcd.
 */
export type TimeSource = "clock" | "counter" | "unknown";

const TWO_TO_THE_32 = 2 ** 32;
const COUNTER_VALUES = 256;

/** The 40 bits of the time wrap around every 35 years. They last did so in 2004. */
const CYCLE_MS = 2 ** 40;

/**
 * An ID has jumped if it has grown by this much since the member's previous entry. etcd's IDs jump
 * only if there were that many linearizable reads between two writes.
 */
const JUMP_MIN = 1024;

/**
 * A jump looks like Walnut's if the counter after it is no higher than this. Walnut's counter is
 * the number of earlier requests in the same millisecond.
 */
const COUNTER_AFTER_JUMP_MAX = 63;

/** One in four of etcd's jumps looks like Walnut's by chance, so a verdict needs many jumps. */
const JUMP_COUNT_MIN = 16;
const CLOCK_LIKE_SHARE_MIN = 0.9;

/** The path of a v2 request is within this many bytes, since only the ID and the method precede it. */
const V2_PATH_END_MAX = 80;

/** What the IDs of one member have shown about the process that runs it. */
interface MemberProcess {
  source: TimeSource;
  /** The lower 48 bits of the member's previous ID. */
  lastId: number;
  /** The jumps that were seen while the source was unknown, and how many looked like Walnut's. */
  jumpCount: number;
  clockLikeJumpCount: number;
}

/** Follows the IDs of all members through a log. The public fields describe the last `read`. */
export class RequestTimes {
  /** The member's short ID. It is -1 without a request ID, and the other fields are then stale. */
  member = -1;
  /** The time in the ID, in ms since 1970. Unless the source is `clock`, it is only a lower bound. */
  ms = 0;
  source: TimeSource = "unknown";

  readonly #processesByMember = new Map<number, MemberProcess>();
  readonly #cycleStartMs: number;

  /** @param now a time in the same cycle of 35 years as the log, such as the present */
  constructor(now: number) {
    this.#cycleStartMs = Math.floor(now / CYCLE_MS) * CYCLE_MS;
  }

  /** Whether some process sets the time for each request. */
  get hasClock(): boolean {
    return this.#processesByMember
      .values()
      .some((known) => known.source === "clock" || sourceByJumps(known) === "clock");
  }

  /** Whether each member's latest process sets the time for each request. */
  get hasOnlyClocks(): boolean {
    const processes = this.#processesByMember;
    return processes.size > 0 && processes.values().every(({ source }) => source === "clock");
  }

  /**
   * Follows the ID of the next entry.
   *
   * @param parts the fields of the entry's request, which are offsets into `bytes`
   */
  read(parts: EntryParts, bytes: Uint8Array): void {
    const { idHigh, idLow } = parts;
    if (idHigh === 0 && idLow === 0) {
      this.member = -1;
      return;
    }

    // The ID is split into two numbers, so that no `bigint` is needed for each entry.
    const member = idHigh >>> 16;
    const id = (idHigh & 0xffff) * TWO_TO_THE_32 + (idLow >>> 0);
    let known = this.#processesByMember.get(member);
    if (known === undefined) {
      known = { source: "unknown", lastId: id, jumpCount: 0, clockLikeJumpCount: 0 };
      this.#processesByMember.set(member, known);
    }

    if (publishesAttributes(parts, bytes)) {
      known.source = id % COUNTER_VALUES === 0 ? "clock" : "counter";
    } else if (known.source === "unknown") {
      countJump(known, id);
    }
    known.lastId = id;

    this.member = member;
    this.ms = this.#cycleStartMs + Math.floor(id / COUNTER_VALUES);
    this.source = known.source;
  }

  /**
   * Returns what the jumps have shown about each member's first process, which was already running
   * where the reading began. Pass the result to `assume` before the log is read again.
   */
  sources(): ReadonlyMap<number, TimeSource> {
    const sources = new Map<number, TimeSource>();
    for (const [member, known] of this.#processesByMember) {
      sources.set(member, sourceByJumps(known));
    }
    return sources;
  }

  /** Sets the source of each member's first process, as an earlier reading has found it. */
  assume(sources: ReadonlyMap<number, TimeSource>): void {
    for (const [member, source] of sources) {
      const known = { source, lastId: 0, jumpCount: 0, clockLikeJumpCount: 0 };
      this.#processesByMember.set(member, known);
    }
  }

  /** Returns an independent copy, with which a caller can read ahead. */
  copy(): RequestTimes {
    const copy = new RequestTimes(this.#cycleStartMs);
    for (const [member, known] of this.#processesByMember) {
      copy.#processesByMember.set(member, { ...known });
    }
    return copy;
  }
}

function countJump(known: MemberProcess, id: number): void {
  if (id - known.lastId < JUMP_MIN) return;
  known.jumpCount++;
  if (id % COUNTER_VALUES <= COUNTER_AFTER_JUMP_MAX) known.clockLikeJumpCount++;
}

function sourceByJumps({ jumpCount, clockLikeJumpCount }: MemberProcess): TimeSource {
  if (jumpCount < JUMP_COUNT_MIN) return "unknown";
  return clockLikeJumpCount >= jumpCount * CLOCK_LIKE_SHARE_MIN ? "clock" : "unknown";
}

/** Whether an entry publishes the attributes of its member, as a v3 or as a v2 request. */
function publishesAttributes({ kind, start, end }: EntryParts, bytes: Uint8Array): boolean {
  if (kind === RequestField.clusterMemberAttrSet) return true;
  if (kind !== RequestField.v2) return false;

  const headEnd = Math.min(end, start + V2_PATH_END_MAX);
  let head = "";
  for (let offset = start; offset < headEnd; offset++) head += String.fromCharCode(bytes[offset]!);
  return head.includes("/attributes");
}
