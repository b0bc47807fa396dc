/**
 * The channels to one other member, like etcd's `rafthttp.peer`.
 *
 * A stream is an HTTP response that never ends, and its receiver is the side that requests it. So
 * there are four streams with each peer: the local member writes to the two that the peer has
 * requested, and reads from the two that it has requested itself. In each direction, one stream
 * carries appends, and the other stream carries all other messages.
 *
 * While the peer has no stream open, messages go through the pipeline. Snapshots and probes have
 * their own requests.
 */
import type { ResponseStream } from "../../net/http/response-stream.ts";
import { memberIdText } from "../../storage/membership/member.ts";
import { type Message, MessageType } from "../../base/proto/raft.ts";
import type { DatabaseStream } from "../../storage/membership/peer-transport.ts";
import { createPeerSeries } from "./metrics.ts";
import { Prober } from "./prober.ts";
import { Pipeline } from "./channels/pipeline.ts";
import type { PeerClient } from "./calls/peer-client.ts";
import { SnapshotSender } from "./channels/snapshot-sender.ts";
import { PeerStatus } from "./peer-status.ts";
import { StreamReader } from "./channels/stream-reader.ts";
import { type StreamKind, StreamWriter } from "./channels/stream-writer.ts";
import { UrlPicker } from "./urls.ts";
import type { TransportContext } from "./transport-context.ts";

/** The two streams of one direction. */
type Streams<Stream> = Readonly<Record<StreamKind, Stream>>;

/** The channels that carry raft messages, under the names that the log shows. */
type Channel = "append stream" | "message stream" | "pipeline";

export class RemotePeer {
  readonly status: PeerStatus;

  readonly #context: TransportContext;
  readonly #id: bigint;
  readonly #picker: UrlPicker;
  readonly #writers: Streams<StreamWriter>;
  readonly #readers: Streams<StreamReader>;
  readonly #pipeline: Pipeline;
  readonly #snapshots: SnapshotSender;
  readonly #prober: Prober;

  /** Whether the peer has requested a stream since it was last reported as gone. */
  #hasConnected = false;

  /** Starts to request the peer's streams, and to probe the peer. */
  constructor(context: TransportContext, client: PeerClient, id: bigint, urls: readonly string[]) {
    const picker = new UrlPicker(urls);
    const status = new PeerStatus(context, id, () => this.#areAllStreamsOpen());
    this.#context = context;
    this.#id = id;
    this.#picker = picker;
    this.status = status;
    createPeerSeries(context.metrics, memberIdText(id));

    this.#writers = {
      append: new StreamWriter(context, id, "append", status),
      message: new StreamWriter(context, id, "message", status),
    };
    this.#readers = {
      append: new StreamReader(context, id, "append", picker, status),
      message: new StreamReader(context, id, "message", picker, status),
    };
    this.#pipeline = new Pipeline(context, id, picker, status);
    this.#snapshots = new SnapshotSender(context, picker, status);
    this.#prober = new Prober(context, client, id, picker);

    this.#readers.append.start();
    this.#readers.message.start();
  }

  /** The URL at which the peer is currently dialed. */
  get url(): string {
    return this.#picker.pick();
  }

  /** Sets the URLs for new connections. Open streams are kept. */
  updateUrls(urls: readonly string[]): void {
    this.#picker.update(urls);
  }

  /**
   * Queues a message on the best channel, in the order of etcd's `peer.pick`. A message on a stream
   * leaves with the next `flush`. If the channel's queue is full, the message is dropped.
   */
  send(message: Message): void {
    const writers = this.#writers;
    if (message.type === MessageType.append && writers.append.isOpen) {
      if (!writers.append.add(message)) this.#reportDropped(message, "append stream");
    } else if (writers.message.isOpen) {
      if (!writers.message.add(message)) this.#reportDropped(message, "message stream");
    } else if (!this.#pipeline.send(message)) {
      this.#reportDropped(message, "pipeline");
    }
  }

  /** Writes the messages that are queued on the streams. */
  flush(): void {
    this.#writers.append.flush();
    this.#writers.message.flush();
  }

  sendSnapshot(message: Message, database: DatabaseStream): void {
    this.#snapshots.send(message, database);
  }

  /** Sends further messages on a stream that the peer has just requested. */
  attach(kind: StreamKind, stream: ResponseStream): void {
    this.#writers[kind].attach(stream);
    this.#hasConnected = true;
  }

  /**
   * Call this when the peer's address has refused a connection. Returns true if the peer was
   * connected before and no stream is left. It does so only once, until the peer connects again.
   */
  maybeMarkGone(): boolean {
    const hasOpenStream = this.#allStreams().some((stream) => stream.isOpen);
    if (!this.#hasConnected || hasOpenStream) return false;
    this.#hasConnected = false;
    return true;
  }

  /** Sends link heartbeats, and closes dead streams. Call it three times per connection timeout. */
  tick(): void {
    const readers = Object.values(this.#readers);
    const isPeerHeard = readers.some((reader) => reader.isOpen);
    for (const writer of Object.values(this.#writers)) void writer.tick(isPeerHeard);
    for (const reader of readers) void reader.tick();
  }

  /** See `HttpPeers.describe`. */
  describe(): string {
    return `${describeOpenStreams(this.#writers)} out, ${describeOpenStreams(this.#readers)} in`;
  }

  /** Stops all channels. Resolves when the readers have ended, and so have the snapshots. */
  async stop(): Promise<void> {
    this.#writers.append.close();
    this.#writers.message.close();
    this.#pipeline.stop();
    this.#prober.stop();
    await Promise.all([
      this.#snapshots.stop(),
      this.#readers.append.stop(),
      this.#readers.message.stop(),
    ]);
  }

  #reportDropped(message: Message, channel: Channel): void {
    const { warnings, metrics, notify } = this.#context;
    const peerIdText = memberIdText(this.#id);
    warnings.warn(
      "dropped internal Raft message since sending buffer is full (overloaded network)",
      { "message-type": message.type, "remote-peer-id": peerIdText, "remote-peer-name": channel },
    );
    metrics.count("etcd_network_peer_sent_failures_total", 1, { To: peerIdText });
    notify.unreachable(this.#id);
  }

  #areAllStreamsOpen(): boolean {
    return this.#allStreams().every((stream) => stream.isOpen);
  }

  #allStreams(): (StreamWriter | StreamReader)[] {
    return [...Object.values(this.#writers), ...Object.values(this.#readers)];
  }
}

/** Returns the kinds of the open streams, such as `append+message`. */
function describeOpenStreams(streams: Streams<StreamWriter | StreamReader>): string {
  const kinds = ["append", "message"] as const;
  return kinds.filter((kind) => streams[kind].isOpen).join("+");
}
