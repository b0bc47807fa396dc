/**
 * The sending end of one stream to a peer, like etcd's `streamWriter`. The peer requests the
 * stream, and the writer sends messages in order as the body of a response that never ends.
 *
 * A message goes through three stages: `add` queues it without copying its entries, `flush` encodes
 * it into a batch, and the batch is written to the connection. Nothing ever blocks on the
 * connection. While the connection is full, the queue grows up to a limit on messages and on bytes.
 * Further messages are dropped, and raft is told that the peer is unreachable.
 *
 * Entries that are not committed yet are paced: they leave in parts, one part in each event loop
 * iteration. In one iteration, a member reads no more than a receive window from a connection, and
 * applies about 1 MiB. A leader that committed faster than that would starve its own clients, or
 * the clients of a follower. No other message is paced, so a member that is behind catches up
 * quickly even on a busy leader.
 */
import { WireWriter } from "../../../base/binary/wire.ts";
import { describeError } from "../../../base/errors.ts";
import { kibibytes } from "../../../base/units.ts";
import { STREAM_BYTES_MAX, STREAM_MESSAGES_MAX, STREAM_WRITE_BYTES } from "../../../base/limits.ts";
import type { ResponseStream } from "../../../net/http/response-stream.ts";
import { memberIdText } from "../../../storage/membership/member.ts";
import { type Message, MessageType } from "../../../base/proto/raft.ts";
import { AppendEncoder } from "../wire/append-stream.ts";
import { LINK_HEARTBEAT, MessageEncoder, type StreamEncoder } from "../wire/message-stream.ts";
import type { PeerStatus } from "../peer-status.ts";
import type { TransportContext } from "../transport-context.ts";

/**
 * At most this many bytes of uncommitted entries are sent to a follower in one event loop
 * iteration. It is the initial size of Linux's receive buffer, which does not always grow.
 */
export const STREAM_PART_BYTES = kibibytes(128);

/** The append stream carries only appends. The message stream can carry any message. */
export type StreamKind = "append" | "message";

/** etcd's names of the two streams in log messages. */
export const STREAM_NAMES = { append: "stream MsgApp v2", message: "stream Message" } as const;

/** A buffer that has grown beyond this size is not reused. */
const SPARE_BUFFER_BYTES_MAX = 2 * STREAM_WRITE_BYTES;
const SPARE_BUFFERS_MAX = 2;

/**
 * How many connection timeouts a write may take while a stream from the peer is open (see `tick`).
 * By default that is two minutes, in which the largest entry passes a link of 128 kbit/s.
 */
const SLOW_LINK_TIMEOUTS = 24;

/** An open stream, with the encoder that holds its state. */
interface Connection {
  readonly stream: ResponseStream;
  readonly encoder: StreamEncoder;
}

/** Messages that were encoded into one buffer. */
interface Batch {
  readonly buffer: WireWriter;
  /** The most bytes to write in one event loop iteration. It is `Infinity` if nothing is paced. */
  readonly partBytes: number;
  writtenBytes: number;
}

export class StreamWriter {
  readonly #context: TransportContext;
  readonly #status: PeerStatus;
  readonly #peerId: bigint;
  readonly #kind: StreamKind;
  readonly #metricLabels: Readonly<Record<string, string>>;

  /** Undefined while the peer has no stream open. */
  #connection: Connection | undefined;
  /** Empty buffers for later batches. Allocating a buffer costs more than encoding into it. */
  readonly #spareBuffers: WireWriter[] = [];

  /** The messages that are not encoded yet, oldest first. */
  #queue: Message[] = [];
  /** The total size of the entries in the queue. */
  #queuedBytes = 0;
  /** The time at which each forwarded proposal in the queue was added, oldest first. */
  #proposalTimes: number[] = [];
  /** The batch that has left the queue, and is not completely written yet. */
  #batch: Batch | undefined;

  /** Whether the connection's buffer is full. The connection calls `onDrain` when it has space. */
  #isConnectionFull = false;
  /** Whether a full part of a paced batch was written in this event loop iteration. */
  #awaitsNextIteration = false;
  #writesInFlight = 0;
  /** When a write last completed, or began while no other write was in flight. */
  #lastProgressAt = 0;

  constructor(context: TransportContext, peerId: bigint, kind: StreamKind, status: PeerStatus) {
    this.#context = context;
    this.#peerId = peerId;
    this.#kind = kind;
    this.#status = status;
    this.#metricLabels = { To: memberIdText(peerId) };
  }

  get isOpen(): boolean {
    return this.#connection !== undefined;
  }

  /**
   * Writes to this stream from now on. An older stream is closed, and its unsent messages are
   * dropped: the peer requests a new stream only when it has given up the old stream.
   */
  attach(stream: ResponseStream): void {
    this.#detach("replaced by a newer stream");

    const encoder = this.#kind === "append" ? new AppendEncoder() : new MessageEncoder();
    const connection: Connection = { stream, encoder };
    this.#connection = connection;
    this.#lastProgressAt = this.#context.clock.now();
    stream.listen({
      onDrain: () => {
        if (this.#connection !== connection) return;
        this.#isConnectionFull = false;
        this.flush();
      },
      onClose: (error) => {
        const reason = error === undefined ? "the other side closed it" : describeError(error);
        this.#onLost(connection, reason);
      },
    });

    this.#status.activate();
    this.#context.log.info(
      "established TCP streaming connection with remote peer",
      this.#logFields(),
    );
  }

  /** Queues a message for the next `flush`. Returns false if the queue is full or no stream is open. */
  add(message: Message): boolean {
    if (this.#connection === undefined) return false;
    if (this.#queue.length >= STREAM_MESSAGES_MAX || this.#exceedsByteLimit) return false;

    if (message.type === MessageType.propose) this.#proposalTimes.push(this.#context.clock.now());
    this.#queue.push(message);
    this.#queuedBytes += entryBytes(message);
    return true;
  }

  /**
   * Writes the queued messages as far as the connection and the pacing allow. The writer sends the
   * rest by itself as soon as it may.
   */
  flush(): void {
    while (this.#connection !== undefined && this.#mayWrite) {
      if (this.#batch === undefined && this.#queue.length === 0) return;
      this.#batch ??= this.#encodeBatch(this.#connection.encoder);
      this.#writePart(this.#connection, this.#batch);
    }
  }

  /**
   * Sends a link heartbeat, or closes the stream if its writes make no progress. Call it three
   * times per connection timeout.
   *
   * @param isPeerHeard whether a stream from the peer is open. The peer then replaces this stream
   *   by itself if nothing arrives, so the writer waits much longer. Only the peer can tell a slow
   *   link from a dead link, because the system may report a write's progress only after many
   *   seconds.
   */
  async tick(isPeerHeard = false): Promise<void> {
    const limitMs = this.#context.timeouts.connectionMs * (isPeerHeard ? SLOW_LINK_TIMEOUTS : 1);
    if (!this.#isStalled(limitMs)) {
      if (!this.#mayWrite) return;
      const isQueued = this.add(LINK_HEARTBEAT);
      if (isQueued) this.flush();
      return;
    }

    // If only the event loop was blocked, the connection has pending events. Handle them first.
    await this.#context.clock.yield();
    if (this.#isStalled(limitMs)) {
      this.#onLost(this.#connection!, `nothing written for ${limitMs} ms`);
    }
  }

  /** Closes the open stream, if there is one, without counting that as a failure. */
  close(): void {
    this.#detach("stopped");
  }

  /**
   * Whether the queue is too large to accept a message. Forwarded proposals share their memory with
   * the calls that wait for them, so they cost nothing extra. The limit is therefore suspended
   * while the queue has proposals, until the call of the oldest has timed out.
   */
  get #exceedsByteLimit(): boolean {
    if (this.#queuedBytes < STREAM_BYTES_MAX) return false;
    const oldestProposalAt = this.#proposalTimes[0];
    if (oldestProposalAt === undefined) return true;
    const { clock, timeouts } = this.#context;
    return clock.now() - oldestProposalAt > timeouts.consensusMs;
  }

  get #mayWrite(): boolean {
    return !this.#isConnectionFull && !this.#awaitsNextIteration;
  }

  /** Takes at least one message from the queue, and more until the batch has `STREAM_WRITE_BYTES`. */
  #encodeBatch(encoder: StreamEncoder): Batch {
    const buffer = this.#spareBuffers.pop() ?? new WireWriter(kibibytes(16));
    let partBytes = Infinity;
    let messageCount = 0;
    do {
      const message = this.#queue[messageCount]!;
      messageCount++;
      this.#queuedBytes -= entryBytes(message);
      if (message.type === MessageType.propose) this.#proposalTimes.shift();
      encoder.encode(buffer, message);
      if (hasOnlyUncommittedEntries(message)) partBytes = STREAM_PART_BYTES;
    } while (messageCount < this.#queue.length && buffer.length < STREAM_WRITE_BYTES);

    this.#queue.splice(0, messageCount);
    return { buffer, partBytes, writtenBytes: 0 };
  }

  /** Writes the next part of a paced batch, or all of a batch that is not paced. */
  #writePart(connection: Connection, batch: Batch): void {
    const { clock, metrics } = this.#context;
    const { buffer, partBytes, writtenBytes } = batch;
    const part = buffer.view().subarray(writtenBytes, writtenBytes + partBytes);
    batch.writtenBytes += part.length;
    const isLastPart = batch.writtenBytes === buffer.length;
    if (isLastPart) this.#batch = undefined;

    if (this.#writesInFlight === 0) this.#lastProgressAt = clock.now();
    this.#writesInFlight++;
    const hasSpace = connection.stream.write(part, () => {
      if (this.#connection !== connection) return;
      // The connection reads from the buffer until the write has completed.
      if (isLastPart) this.#keepAsSpare(buffer);
      this.#writesInFlight--;
      this.#lastProgressAt = this.#context.clock.now();
    });
    this.#isConnectionFull = !hasSpace;

    metrics.count("etcd_network_peer_sent_bytes_total", part.length, this.#metricLabels);
    if (part.length === partBytes) void this.#continueInNextIteration();
  }

  #keepAsSpare(buffer: WireWriter): void {
    if (buffer.length > SPARE_BUFFER_BYTES_MAX) return;
    if (this.#spareBuffers.length === SPARE_BUFFERS_MAX) return;
    buffer.reset();
    this.#spareBuffers.push(buffer);
  }

  async #continueInNextIteration(): Promise<void> {
    this.#awaitsNextIteration = true;
    await this.#context.clock.yield();
    this.#awaitsNextIteration = false;
    this.flush();
  }

  /** Whether writes are in flight, and have made no progress for longer than `limitMs`. */
  #isStalled(limitMs: number): boolean {
    const waitedMs = this.#context.clock.now() - this.#lastProgressAt;
    return this.#connection !== undefined && this.#writesInFlight > 0 && waitedMs > limitMs;
  }

  /** Handles the failure of a stream. A stream that was already replaced or closed is ignored. */
  #onLost(connection: Connection, reason: string): void {
    if (this.#connection !== connection) return;
    this.#status.deactivate({ action: "write", source: STREAM_NAMES[this.#kind] }, reason);
    this.#context.metrics.count("etcd_network_peer_sent_failures_total", 1, this.#metricLabels);
    this.#detach(reason);
  }

  /** Closes the open stream and drops its messages. Raft is told if any message may be lost. */
  #detach(reason: string): void {
    const connection = this.#connection;
    if (connection === undefined) return;
    const hasUnsentMessages =
      this.#writesInFlight > 0 || this.#batch !== undefined || this.#queue.length > 0;

    this.#connection = undefined;
    this.#queue = [];
    this.#proposalTimes = [];
    this.#queuedBytes = 0;
    this.#batch = undefined;
    this.#writesInFlight = 0;
    this.#isConnectionFull = false;
    connection.stream.destroy();

    // This line is no warning, because the peer's status already warns of a failure.
    this.#context.log.info("lost TCP streaming connection with remote peer", {
      ...this.#logFields(),
      error: reason,
    });
    if (hasUnsentMessages) this.#context.notify.unreachable(this.#peerId);
  }

  #logFields(): Record<string, unknown> {
    return {
      "stream-writer-type": STREAM_NAMES[this.#kind],
      "remote-peer-id": memberIdText(this.#peerId),
    };
  }
}

/** Whether a message is an append whose first entry is not committed yet. Such appends are paced. */
function hasOnlyUncommittedEntries({ type, entries, index, commit }: Message): boolean {
  return type === MessageType.append && entries.length > 0 && index >= commit;
}

/** Returns the total size of the data of a message's entries. */
function entryBytes(message: Message): number {
  let bytes = 0;
  for (const entry of message.entries) bytes += entry.data.length;
  return bytes;
}
