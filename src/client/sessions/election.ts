/**
 * Elects one leader at a time among the sessions that campaign under a name. A session is a lease
 * that its client keeps renewing (`session.ts`). The leader publishes a value that all clients can
 * read.
 *
 * This is the counterpart of `concurrency.Election` in etcd's Go client, which can take part in the
 * same elections. An election is a lock whose keys have values (`session-queue.ts`).
 *
 * A leader can therefore lose its leadership as a holder loses its lock, which `mutex.ts` explains.
 * It must stop when `session.signal` is aborted, and should add `isLeading` to its transactions.
 */
import { utf8FromText } from "../../base/binary/text.ts";
import { prefixEnd } from "../../base/key-ranges.ts";
import type { Compare, RangeResponse } from "../../base/proto/generated/etcdserverpb/kv.ts";
import { Event_EventType, type KeyValue } from "../../base/proto/generated/mvccpb/kv.ts";
import { SessionError } from "../errors.ts";
import { changesOf } from "./key-changes.ts";
import { readHeadRequest, queuePrefixOf } from "./queue-requests.ts";
import { retryDuringOutage, throwIfUnreachable } from "../retries.ts";
import { QueueParticipant, type WaitOptions } from "./session-queue.ts";
import type { Session } from "./session.ts";

export class Election {
  readonly session: Session;
  /** The key of this session's candidacy. The oldest key is the leader's. */
  readonly key: Uint8Array;
  /** This object's part in the queue of candidates, which carries out its calls. */
  readonly place: QueueParticipant;

  constructor(session: Session, name: string | Uint8Array) {
    this.session = session;
    this.place = new QueueParticipant("election", session, queuePrefixOf(name));
    this.key = this.place.key;
  }

  /**
   * A store revision at which this session was the leader, or 0 if it never was. Later leaders have
   * larger revisions.
   */
  get revision(): number {
    return this.place.revision;
  }

  /**
   * A condition for transactions, which is true while this session's candidacy exists. It is also
   * true for a candidate that still waits, so use it only after `campaign` has returned.
   */
  get isLeading(): Compare {
    return this.place.exists;
  }

  /**
   * Becomes a candidate with a value, and waits until elected. If the session is a candidate
   * already, its value is changed.
   *
   * @throws SessionError `SESSION_OVER`, or `QUEUE_LEFT` after `resign`; the signal's reason, after
   *   withdrawing the candidacy; RpcError
   */
  async campaign(value: string | Uint8Array, options: WaitOptions = {}): Promise<void> {
    await this.place.takeOrLeave(bytesOf(value), true, options);
  }

  /**
   * Changes the leader's value without a new election.
   *
   * @throws SessionError `ELECTION_NOT_LEADER`; RpcError
   */
  async proclaim(value: string | Uint8Array): Promise<void> {
    const wasChanged = await this.place.put(bytesOf(value));
    if (!wasChanged) throw new SessionError("ELECTION_NOT_LEADER", "election: not leader");
  }

  /**
   * Gives up the leadership or the candidacy. Does nothing if this session is not a candidate.
   *
   * @throws RpcError
   */
  async resign(): Promise<void> {
    if (this.place.hasKey) await this.place.leave();
  }

  /**
   * Returns the leader's key and value, or undefined if there is no leader.
   *
   * @throws RpcError
   */
  async leader(options: WaitOptions = {}): Promise<KeyValue | undefined> {
    const { kvs } = await this.#readLeader(options.signal, throwIfUnreachable);
    return kvs[0];
  }

  /**
   * Yields each leader and each of its values, starting with the current value. Values in between
   * may be skipped, but the newest value never is. The signal ends the loop without an error.
   *
   * Each result has the form of a response to a read of the leader's key, with the header of the
   * value's revision. As in etcd's Go client, the later values of a leader have the `more` and
   * `count` of the first read.
   *
   * @throws SessionError `WATCH_LOST`; RpcError
   */
  async *observe({ signal }: WaitOptions = {}): AsyncGenerator<RangeResponse> {
    try {
      for (;;) yield* this.#observeOneLeader(signal);
    } catch (error) {
      if (signal?.aborted !== true) throw error;
    }
  }

  /** Reads the head of the queue, and repeats the read during an outage. */
  #readLeader(
    signal: AbortSignal | undefined,
    onOutage?: (error: Error) => void,
  ): Promise<RangeResponse> {
    const request = readHeadRequest(this.place.prefix);
    const read = (): Promise<RangeResponse> =>
      this.session.client.range(request, { timeoutMs: Infinity, signal });
    return retryDuringOutage(read, signal, onOutage);
  }

  /**
   * Yields the values of the current or the next leader. Returns when that leader's key is deleted,
   * or when a compaction ends the watch. The caller then starts again with a new read.
   */
  async *#observeOneLeader(signal: AbortSignal | undefined): AsyncGenerator<RangeResponse> {
    const firstRead = await this.#readLeader(signal);
    const hasLeader = firstRead.kvs.length > 0;
    const leader = hasLeader ? firstRead : await this.#waitForLeader(firstRead, signal);
    if (leader === undefined) return;
    yield { ...leader, more: false, count: 0 };

    const { key } = leader.kvs[0]!;
    const startRevision = leader.header?.revision ?? 0;
    for await (const update of changesOf(this.session.client, { key, startRevision }, signal)) {
      // An error reports a lost connection, after which the watch reconnects by itself.
      if (update instanceof Error) continue;

      const { header, events } = update;
      for (const { type, kv } of events) {
        if (type === Event_EventType.DELETE) return;
        yield { ...firstRead, header, kvs: [kv!] };
      }
    }
  }

  /**
   * Waits for the first key that is put after a read has found no leader.
   *
   * @returns that key in the form of a read's response; undefined if a compaction ended the watch
   */
  async #waitForLeader(
    emptyRead: RangeResponse,
    signal: AbortSignal | undefined,
  ): Promise<RangeResponse | undefined> {
    const { prefix } = this.place;
    const request = {
      key: prefix,
      rangeEnd: prefixEnd(prefix),
      startRevision: emptyRead.header?.revision ?? 0,
    };
    for await (const update of changesOf(this.session.client, request, signal)) {
      // An error reports a lost connection, after which the watch reconnects by itself.
      if (update instanceof Error) continue;

      const { header, events } = update;
      const kv = events.find(({ type }) => type === Event_EventType.PUT)?.kv;
      if (kv !== undefined && header !== undefined) {
        return { ...emptyRead, header: { ...header, revision: kv.modRevision }, kvs: [kv] };
      }
    }
    return undefined;
  }
}

function bytesOf(value: string | Uint8Array): Uint8Array {
  return typeof value === "string" ? utf8FromText(value) : value;
}
