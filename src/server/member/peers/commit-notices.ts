/**
 * Saves half of the messages of a write. After each commit, raft sends every follower an append without entries, which the follower answers.
 *
 * - While writes follow each other closely, the leader holds such a notice back, because the next append has the commit index, too. It does not
 *   for a follower whose own clients wait.
 * - A follower does not repeat the acknowledgement that it has just sent. If that was lost, the leader asks again after its next heartbeat.
 *
 * To raft, both are what any network may do.
 */
import type { Clock, Timer } from "../../../base/platform/clock.js";
import { MessageType, type Message } from "../../../base/proto/raft.js";

/** A notice is held for one to two times this, and only if the last entries were no further apart. */
const HOLD_MS = 5;
/** A follower that has forwarded a request within this time has clients. */
const ASKED_MS = 1_000;
/** Half of etcd's heartbeat interval. */
const REPEAT_AFTER_MS = 50;

/** What was last sent to a member. */
interface Sent {
  term: number;
  lastIndex: number;
  commit: number;
  entriesAt: number;
  gapMs: number;
  askedAt: number;
  held: Message | undefined;
  /** Whether the timer has already seen `held`. */
  isOld: boolean;
}

export class CommitNotices {
  readonly #clock: Pick<Clock, "now" | "after">;
  readonly #send: (messages: readonly Message[]) => void;
  readonly #sent = new Map<bigint, Sent>();
  #timer: Timer | undefined;
  #acknowledged: Message | undefined;
  #acknowledgedAt = 0;

  /** @param send is given the notices that were held */
  constructor(clock: Pick<Clock, "now" | "after">, send: (messages: readonly Message[]) => void) {
    this.#clock = clock;
    this.#send = send;
  }

  /** Call it once for each outgoing message, in order. */
  maySend(message: Message): boolean {
    if (message.type === MessageType.append) return !this.#holds(message);
    return message.type !== MessageType.appendResponse || !this.#isRepeated(message);
  }

  /** A member has forwarded a proposal or a read. */
  onRequest(from: bigint): void {
    const sent = this.#sent.get(from);
    if (sent === undefined) return;
    const { held } = sent;
    sent.askedAt = this.#clock.now();
    sent.held = undefined;
    if (held !== undefined) this.#send([held]);
  }

  forget(id: bigint): void {
    this.#sent.delete(id);
  }

  stop(): void {
    this.#timer?.cancel();
    this.#sent.clear();
  }

  #holds(message: Message): boolean {
    const { to, term, index, commit, entries } = message;
    const sent = this.#sent.get(to) ?? this.#add(to);
    const now = this.#clock.now();
    const isNotice = entries.length === 0 && term === sent.term && index === sent.lastIndex && commit > sent.commit;
    if (entries.length > 0) {
      sent.gapMs = now - sent.entriesAt;
      sent.entriesAt = now;
    }
    sent.term = term;
    sent.lastIndex = index + entries.length;
    sent.commit = commit;
    const isHeld = isNotice && sent.gapMs <= HOLD_MS && now - sent.askedAt >= ASKED_MS;
    if (sent.held === undefined) sent.isOld = false;
    sent.held = isHeld ? message : undefined;
    if (isHeld) this.#timer ??= this.#clock.after(HOLD_MS, () => this.#sendOld());
    return isHeld;
  }

  #add(id: bigint): Sent {
    const times = { entriesAt: -Infinity, gapMs: Infinity, askedAt: -Infinity };
    const sent = { term: 0, lastIndex: 0, commit: 0, ...times, held: undefined, isOld: false };
    this.#sent.set(id, sent);
    return sent;
  }

  #sendOld(): void {
    this.#timer = undefined;
    const now = this.#clock.now();
    const due: Message[] = [];
    for (const sent of this.#sent.values()) {
      if (sent.held === undefined) continue;
      if (sent.isOld || now - sent.entriesAt >= HOLD_MS) {
        due.push(sent.held);
        sent.held = undefined;
      } else {
        sent.isOld = true;
        this.#timer ??= this.#clock.after(HOLD_MS, () => this.#sendOld());
      }
    }
    if (due.length > 0) this.#send(due);
  }

  #isRepeated(message: Message): boolean {
    const last = this.#acknowledged;
    const now = this.#clock.now();
    const isSame = last?.index === message.index && last.term === message.term && last.to === message.to;
    if (isSame && !message.reject && now - this.#acknowledgedAt < REPEAT_AFTER_MS) return true;
    this.#acknowledged = message.reject ? undefined : message;
    this.#acknowledgedAt = now;
    return false;
  }
}
