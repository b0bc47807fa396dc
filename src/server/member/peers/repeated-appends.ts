/**
 * Drops large appends that were just sent to the same member.
 *
 * While a leader probes a member, raft repeats its append for each answer to a heartbeat, and each linearizable read causes a heartbeat. A member
 * that returns to a busy cluster would get the same 512 KiB hundreds of times a second, and read them all before the entries that it needs. If the
 * first one was lost, a later heartbeat repeats it.
 */
import { kibibytes } from "../../../base/units.js";
import { MessageType, type Message } from "../../../base/proto/raft.js";

/** Smaller appends cost little, and are repeated as raft wants. */
const LARGE_BYTES = kibibytes(32);
/** etcd's default heartbeat interval: a cluster without reads repeats an append that often. */
const REPEAT_AFTER_MS = 100;

export class RepeatedAppends {
  readonly #now: () => number;
  /** By receiver: the position of the last append with entries, and when it was last repeated. */
  readonly #last = new Map<bigint, { term: number; index: number; repeatedAt: number }>();

  /** @param now monotonic milliseconds */
  constructor(now: () => number) {
    this.#now = now;
  }

  /** Call it once for each outgoing message, in order. */
  maySend({ type, to, term, index, entries }: Message): boolean {
    if (type !== MessageType.append || entries.length === 0) return true;
    const last = this.#last.get(to);
    if (last?.index !== index || last.term !== term) {
      this.#last.set(to, { term, index, repeatedAt: -Infinity });
      return true;
    }
    if (entries.reduce((bytes, { data }) => bytes + data.length, 0) < LARGE_BYTES) return true;
    const now = this.#now();
    if (now - last.repeatedAt < REPEAT_AFTER_MS) return false;
    last.repeatedAt = now;
    return true;
  }
}
