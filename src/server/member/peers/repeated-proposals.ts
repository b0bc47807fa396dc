/**
 * Recognizes a forwarded proposal that arrives twice in its term, for example through a proxy that repeats a request. raft would append it again.
 * A member sends a request at most once in a term, so the ID of the first request identifies the message.
 */
import { requestIdInEntry } from "../../../base/proto/entry-parts.js";
import { type Message, MessageType } from "../../../base/proto/raft.js";

/** At least this many messages are remembered: as many as a member queues for another. */
const MESSAGES_MIN = 4_096;

export class RepeatedProposals {
  #newer = new Set<string>();
  #older = new Set<string>();

  /** Call it once for each incoming message. */
  isRepeated({ type, term, from, entries }: Message): boolean {
    if (type !== MessageType.propose || term === 0 || entries.length === 0) return false;
    const id = requestIdInEntry(entries[0]!.data);
    if (id === undefined) return false;
    const key = [from, term, id.high, id.low].join();
    if (this.#newer.has(key) || this.#older.has(key)) return true;
    if (this.#newer.size === MESSAGES_MIN) [this.#older, this.#newer] = [this.#newer, new Set()];
    this.#newer.add(key);
    return false;
  }
}
