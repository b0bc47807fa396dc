/**
 * The receiving end of one stream from a peer, like etcd's `streamReader`. It dials the peer,
 * requests the stream, and passes its messages to the member. When the request fails or the stream
 * ends, it pauses briefly and starts over, until it is stopped.
 *
 * The receiver is the side that connects. So a restarted member requests its streams again by
 * itself, and the sender replaces the older stream with the newer.
 */
import type { Socket } from "node:net";
import { plainBytes } from "../../../base/binary/bytes.ts";
import { describeError } from "../../../base/errors.ts";
import { ENTRIES_BYTES_MAX, PEER_RESPONSE_BYTES_MAX } from "../../../base/limits.ts";
import { memberIdText } from "../../../storage/membership/member.ts";
import type { Message } from "../../../base/proto/raft.ts";
import { AppendDecoder } from "../wire/append-stream.ts";
import { type PeerResponse, ResponseReader } from "../calls/response-reader.ts";
import { encodeRequest, hostHeaderOf } from "../calls/calls.ts";
import { closedWithoutResponse, PeerError } from "../errors.ts";
import {
  CLUSTER_ID_MISMATCH,
  identityHeaders,
  INCOMPATIBLE_VERSION,
  supportsStreams,
  SERVER_VERSION_HEADER,
} from "../wire/headers.ts";
import { isLinkHeartbeat, MessageDecoder, type StreamDecoder } from "../wire/message-stream.ts";
import { assertValidMessage, assertAllowedOnStream } from "../wire/message-checks.ts";
import type { PeerStatus } from "../peer-status.ts";
import { STREAM_NAMES, type StreamKind } from "./stream-writer.ts";
import { CONNECTION_AGE_MS_MAX } from "../timeouts.ts";
import type { UrlPicker } from "../urls.ts";
import type { TransportContext } from "../transport-context.ts";

/** Pause between two attempts to open the same stream, as in etcd. */
const PEER_DIAL_PAUSE_MS = 100;

interface Connection {
  readonly url: string;
  readonly socket: Socket;
  /** Until this time, a rejected request may be repeated on this connection. */
  readonly reusableUntil: number;
}

export class StreamReader {
  readonly #context: TransportContext;
  readonly #peerId: bigint;
  readonly #kind: StreamKind;
  readonly #picker: UrlPicker;
  readonly #status: PeerStatus;
  readonly #metricLabels: Readonly<Record<string, string>>;

  /**
   * The connection that was dialed last. It is reused for a short time after a rejected request, so
   * that a peer that is starting does not spend its time on TLS handshakes.
   */
  #connection: Connection | undefined;
  /** Aborts the last dial, and destroys the connection that it has opened. */
  #dialController: AbortController | undefined;
  #isOpen = false;
  /** The messages that were decoded from the current chunk, and are not delivered yet. */
  #decodedMessages: Message[] = [];
  /**
   * When data was last received, or the stream was requested. It is `Infinity` while no request is
   * in progress, so that `tick` sees no silence. The dialer has its own timeouts.
   */
  #lastReadAt = Infinity;

  #isStopped = false;
  /** Ends the pause between two attempts early. */
  #endPause: (() => void) | undefined;
  /** Resolves when `#run` has returned. */
  #running: Promise<void> = Promise.resolve();

  constructor(
    context: TransportContext,
    peerId: bigint,
    kind: StreamKind,
    picker: UrlPicker,
    status: PeerStatus,
  ) {
    this.#context = context;
    this.#peerId = peerId;
    this.#kind = kind;
    this.#picker = picker;
    this.#status = status;
    this.#metricLabels = { From: memberIdText(peerId) };
  }

  /** Whether the peer has accepted the request, and the stream has not ended since. */
  get isOpen(): boolean {
    return this.#isOpen;
  }

  start(): void {
    this.#running = this.#run();
  }

  /** Closes the stream for good. Resolves when it delivers no more messages. */
  stop(): Promise<void> {
    this.#isStopped = true;
    this.#dialController?.abort(new PeerError("PEER_CLOSED", "the stream was stopped"));
    this.#endPause?.();
    return this.#running;
  }

  /**
   * Closes the connection if nothing has arrived for a connection timeout, not even a link
   * heartbeat. Call it three times per connection timeout.
   */
  async tick(): Promise<void> {
    if (!this.#isSilent()) return;
    const { clock, timeouts } = this.#context;

    // If only the event loop was blocked, data is pending. Let it be read first.
    await clock.yield();
    if (!this.#isSilent()) return;

    const peerIdText = memberIdText(this.#peerId);
    const detail = `nothing read from member ${peerIdText} for ${timeouts.connectionMs} ms`;
    this.#connection?.socket.destroy(new PeerError("PEER_TIMEOUT", detail));
  }

  #isSilent(): boolean {
    return this.#context.clock.now() - this.#lastReadAt > this.#context.timeouts.connectionMs;
  }

  /** Requests and reads the stream again and again, at most once per `PEER_DIAL_PAUSE_MS`. */
  async #run(): Promise<void> {
    const { clock } = this.#context;
    while (!this.#isStopped) {
      const dialedAt = clock.now();
      const url = this.#picker.pick();
      try {
        const socket = await this.#connect(url);
        const response = await this.#readStream(url, socket);
        if (response.status !== 200) this.#throwRejection(response);
      } catch (error) {
        // A URL that has delivered a stream gets another try.
        if (!this.#isOpen) this.#picker.onUnreachable(url);
        this.#reportFailure(error, url);
      }

      this.#isOpen = false;
      this.#lastReadAt = Infinity;
      if (!this.#isStopped) await this.#pause(dialedAt + PEER_DIAL_PAUSE_MS - clock.now());
    }
  }

  /** Records that the stream could not be opened, or that the open stream has broken. */
  #reportFailure(error: unknown, url: string): void {
    if (this.#isStopped) return;
    const { dialer, notify, metrics, log } = this.#context;
    const wasOpen = this.#isOpen;
    const reason = describeError(error);
    const action = wasOpen ? "read" : "dial";
    this.#status.deactivate({ action, source: STREAM_NAMES[this.#kind] }, reason);

    if (isConnectionRefused(error)) {
      this.#status.dialFailure = "refused";
      notify.connectionRefused(this.#peerId);
    } else if (!wasOpen && dialer.isUnresolved(url)) {
      this.#status.dialFailure = "dns";
    } else {
      this.#status.dialFailure = undefined;
    }
    if (!wasOpen) return;

    const line = "lost TCP streaming connection with remote peer";
    const fields = { ...this.#logFields(), error: reason };
    if (isDisconnection(error)) {
      // The peer's status has already logged a warning, and a disconnection needs no second one.
      log.info(line, fields);
    } else {
      metrics.count("etcd_network_peer_received_failures_total", 1, this.#metricLabels);
      log.warn(line, fields);
    }
  }

  /** Resolves after the delay, or when the reader is stopped. */
  #pause(delayMs: number): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    const timer = this.#context.clock.after(delayMs, resolve);
    this.#endPause = () => {
      timer.cancel();
      resolve();
    };
    return promise;
  }

  /** Returns the previous connection if it can be reused, and otherwise dials. */
  async #connect(url: string): Promise<Socket> {
    const { clock, dialer } = this.#context;
    const previous = this.#connection;
    const isReusable =
      previous?.url === url && previous.socket.writable && clock.now() <= previous.reusableUntil;
    if (isReusable) return previous.socket;

    previous?.socket.destroy();
    this.#dialController = new AbortController();
    const socket = await dialer.connect(url, this.#dialController.signal);
    this.#connection = { url, socket, reusableUntil: clock.now() + CONNECTION_AGE_MS_MAX.rejected };
    return socket;
  }

  #encodeRequest(url: string): string {
    const { local, versions, advertiseUrls } = this.#context;
    const streamType = this.#kind === "append" ? "msgapp" : "message";
    return encodeRequest(hostHeaderOf(url), {
      method: "GET",
      path: `/raft/stream/${streamType}/${memberIdText(local.memberId)}`,
      headers: {
        ...identityHeaders(local, versions, advertiseUrls),
        "X-Raft-To": memberIdText(this.#peerId),
      },
    });
  }

  /**
   * Throws an error with the reason for which the peer has rejected the request. If the reason is
   * that the local member was removed, the member is notified first.
   */
  #throwRejection(response: PeerResponse): never {
    const { notify, warnings } = this.#context;
    const { status } = response;
    const text = response.text.trimEnd();
    const peerIdText = memberIdText(this.#peerId);

    if (status === 410) {
      notify.removed();
      throw new PeerError(
        "PEER_REFUSED",
        `member ${peerIdText} reports that this member was removed from the cluster`,
      );
    }

    const version = response.header(SERVER_VERSION_HEADER);
    const isIncompatible =
      status === 412 && (text === INCOMPATIBLE_VERSION || text === CLUSTER_ID_MISMATCH);
    if (isIncompatible) {
      warnings.warn(`request sent was ignored by remote peer due to ${text}`, this.#logFields());
    } else if (!supportsStreams(version)) {
      throw new PeerError(
        "PEER_REFUSED",
        `member ${peerIdText} of version ${String(version)} does not support this stream`,
      );
    }
    throw new PeerError("PEER_REFUSED", `member ${peerIdText} responds with ${status}: ${text}`);
  }

  /**
   * Requests the stream, and delivers its messages. Resolves with the response when that is
   * complete, which usually means that the peer has rejected the request. Rejects if the connection
   * ends before that, which is how an open stream usually ends.
   */
  async #readStream(url: string, socket: Socket): Promise<PeerResponse> {
    const ended = Promise.withResolvers<PeerResponse>();
    const reader = new ResponseReader({
      responseBytesMax: PEER_RESPONSE_BYTES_MAX,
      maybeStream: ({ status }) => (status === 200 ? this.#onEstablished() : undefined),
      onResponse: ended.resolve,
    });
    const onData = (chunk: Uint8Array): void => this.#onData(socket, reader, chunk);
    const onClose = (): void => {
      // This completes a response without a length. The rejection below then has no effect.
      if (socket.errored === null) reader.end();
      ended.reject(socket.errored ?? this.#closedError(url));
    };

    try {
      if (socket.destroyed) {
        onClose();
      } else {
        this.#lastReadAt = this.#context.clock.now();
        socket.on("data", onData).on("close", onClose);
        socket.write(this.#encodeRequest(url), "latin1");
      }

      const response = await ended.promise;
      if (response.closesConnection) socket.destroy();
      return response;
    } finally {
      socket.off("data", onData).off("close", onClose);
    }
  }

  /** Returns the error for a connection that was closed without an error of its own. */
  #closedError(url: string): PeerError {
    if (this.#isOpen) return new PeerError("PEER_CUT", "the connection ended");
    return closedWithoutResponse(url);
  }

  /** Marks the stream as open, and returns the function that decodes the parts of its body. */
  #onEstablished(): (part: Uint8Array) => void {
    const { log, metrics, local } = this.#context;
    this.#isOpen = true;
    this.#status.activate();
    log.info("established TCP streaming connection with remote peer", this.#logFields());

    const decoder = this.#createDecoder();
    const onMessage = (message: Message): void => {
      if (isLinkHeartbeat(message)) return;
      assertValidMessage(message);
      assertAllowedOnStream(message, local.memberId);
      this.#decodedMessages.push(message);
    };
    return (part) => {
      metrics.count("etcd_network_peer_received_bytes_total", part.length, this.#metricLabels);
      decoder.push(part, onMessage);
    };
  }

  #createDecoder(): StreamDecoder {
    const { local } = this.#context;
    if (this.#kind === "message") return new MessageDecoder(ENTRIES_BYTES_MAX);
    return new AppendDecoder({ local: local.memberId, remote: this.#peerId }, ENTRIES_BYTES_MAX);
  }

  /** Decodes a chunk from the connection, and delivers its messages. */
  #onData(socket: Socket, reader: ResponseReader, chunk: Uint8Array): void {
    if (socket.destroyed) return;
    this.#lastReadAt = this.#context.clock.now();

    // Invalid input ends the connection. The valid messages before it are still delivered.
    try {
      reader.push(plainBytes(chunk));
    } catch (error) {
      socket.destroy(error as Error);
    }

    // Deliver outside of the `try`, so that an error of raft is not mistaken for invalid input.
    const messages = this.#decodedMessages;
    this.#decodedMessages = [];
    for (const message of messages) this.#context.receiver.receive(message);
  }

  #logFields(): Record<string, unknown> {
    return {
      "stream-reader-type": STREAM_NAMES[this.#kind],
      "remote-peer-id": memberIdText(this.#peerId),
    };
  }
}

/** Whether an error means that nothing listens at a port or a unix socket. */
function isConnectionRefused(error: unknown): boolean {
  const { code } = error as { readonly code?: unknown };
  return code === "ECONNREFUSED" || code === "ENOENT";
}

/**
 * Whether an error means that the peer or the network has closed the connection. The metrics do not
 * count that as a failure to receive.
 */
function isDisconnection(error: unknown): boolean {
  const { code } = error as { readonly code?: unknown };
  const isSystemError = typeof code === "string" && /^E[A-Z]+$/.test(code);
  return code === "PEER_CUT" || isSystemError;
}
