/**
 * The receiving end of a stream from another member: connects, reads messages until the connection ends, and
 * reconnects.
 *
 * The receiver connects, so that a restarted member requests its streams again; a newer request replaces an older
 * one.
 */
import type { ClientRequest, IncomingMessage } from "node:http";
import { plainBytes } from "../../base/bytes.js";
import { describeError } from "../../base/errors.js";
import { ENTRIES_BYTES_MAX, PEER_DIAL_PAUSE_MS } from "../../base/limits.js";
import { memberIdText } from "../../storage/membership/index.js";
import type { Message } from "../../base/proto/raft.js";
import { AppendDecoder } from "./append-stream.js";
import { readText } from "./read-body.js";
import { ConnectionPool } from "./dialer.js";
import { PeerError } from "./errors.js";
import {
  CLUSTER_ID_MISMATCH,
  identityHeaders,
  INCOMPATIBLE_VERSION,
  supportsStreams,
  SERVER_VERSION_HEADER,
} from "./headers.js";
import { isLinkHeartbeat, MessageDecoder, type StreamDecoder } from "./message-stream.js";
import { assertValidMessage, assertAllowedOnStream } from "./message-checks.js";
import type { PeerStatus } from "./peer-status.js";
import { STREAM_NAMES, type StreamKind } from "./stream-writer.js";
import type { UrlPicker } from "./urls.js";
import type { TransportContext } from "./transport-context.js";

export class StreamReader {
  readonly #context: TransportContext;
  readonly #peerId: bigint;
  readonly #kind: StreamKind;
  readonly #picker: UrlPicker;
  readonly #status: PeerStatus;
  readonly #labels: Readonly<Record<string, string>>;
  /** Keeps the connection after a refusal: a member that is starting should not spend its time on TLS handshakes. */
  readonly #pool: ConnectionPool;
  #request: ClientRequest | undefined;
  #response: IncomingMessage | undefined;
  /** When data was last received, or the connection was established. Before that, the dialer limits the time. */
  #readAt = Infinity;
  #stopped = false;
  #wake: (() => void) | undefined;
  #done: Promise<void> = Promise.resolve();

  constructor(context: TransportContext, peerId: bigint, kind: StreamKind, picker: UrlPicker, status: PeerStatus) {
    this.#context = context;
    this.#peerId = peerId;
    this.#kind = kind;
    this.#picker = picker;
    this.#status = status;
    this.#labels = { From: memberIdText(peerId) };
    this.#pool = ConnectionPool.keeping(context.timeouts.connectionMs);
  }

  get working(): boolean {
    return this.#response !== undefined;
  }

  start(): void {
    this.#done = this.#run();
  }

  /** Resolves when the stream delivers no more messages. */
  stop(): Promise<void> {
    this.#stopped = true;
    this.#request?.destroy();
    this.#pool.close();
    this.#wake?.();
    return this.#done;
  }

  /** Called three times per connection timeout: closes a stream without heartbeats. */
  async tick(): Promise<void> {
    if (!this.#isSilent()) return;
    // If only the event loop was blocked, data may be pending: let it be read first.
    await this.#context.clock.yield();
    if (!this.#isSilent()) return;
    const detail = `nothing read from member ${this.#labels["From"]} for ${this.#context.timeouts.connectionMs} ms`;
    this.#request?.destroy(new PeerError("PEER_TIMEOUT", detail));
  }

  #isSilent(): boolean {
    return (
      this.#request !== undefined && this.#context.clock.now() - this.#readAt > this.#context.timeouts.connectionMs
    );
  }

  async #run(): Promise<void> {
    while (!this.#stopped) {
      const dialedAt = this.#context.clock.now();
      const url = this.#picker.pick();
      try {
        const response = await this.#dial(url);
        this.#status.activate();
        this.#context.log.info("established TCP streaming connection with remote peer", this.#fields());
        await this.#readToEnd(response);
      } catch (error) {
        this.#failed(error, url);
      }
      this.#request = undefined;
      this.#response = undefined;
      if (!this.#stopped) await this.#pause(dialedAt + PEER_DIAL_PAUSE_MS - this.#context.clock.now());
    }
  }

  #failed(error: unknown, url: string): void {
    if (this.#stopped) return;
    const wasOpen = this.#response !== undefined;
    const reason = describeError(error);
    this.#status.deactivate({ action: wasOpen ? "read" : "dial", source: STREAM_NAMES[this.#kind] }, reason);
    const isUnresolved = !wasOpen && this.#context.dialer.isUnresolved(url);
    this.#status.failure = isRefusal(error) ? "refused" : isUnresolved ? "dns" : undefined;
    if (isRefusal(error)) this.#context.notify.refused(this.#peerId);
    if (!wasOpen) return;
    // A disconnection is already a warning of the member's status.
    const level = isDisconnection(error) ? "info" : "warn";
    if (level === "warn") this.#context.metrics.count("etcd_network_peer_received_failures_total", 1, this.#labels);
    this.#context.log[level]("lost TCP streaming connection with remote peer", { ...this.#fields(), error: reason });
  }

  #pause(delayMs: number): Promise<void> {
    return new Promise((resolve) => {
      const timer = this.#context.clock.after(delayMs, resolve);
      this.#wake = () => {
        timer.cancel();
        resolve();
      };
    });
  }

  // ---- dialing ----------------------------------------------------------------------------------------------------

  async #dial(url: string): Promise<IncomingMessage> {
    try {
      const response = await this.#sendRequest(url);
      if (response.statusCode === 200) return response;
      await this.#refused(response);
    } catch (error) {
      this.#picker.unreachable(url);
      throw error;
    }
    throw new PeerError("PEER_REFUSED", `${url} did not accept the stream`);
  }

  #sendRequest(url: string): Promise<IncomingMessage> {
    const { local, versions, advertiseUrls } = this.#context;
    const request = this.#context.dialer.request(url, {
      method: "GET",
      path: `/raft/stream/${this.#kind === "append" ? "msgapp" : "message"}/${memberIdText(local.memberId)}`,
      headers: {
        ...identityHeaders(local, versions, advertiseUrls),
        "X-Raft-To": memberIdText(this.#peerId),
      },
      pool: this.#pool,
      onConnected: () => (this.#readAt = this.#context.clock.now()),
    });
    this.#request = request;
    this.#readAt = Infinity;
    return new Promise((resolve, reject) => {
      request.on("error", reject);
      request.once("close", () => reject(new PeerError("PEER_CUT", `${url} closed the connection without an answer`)));
      request.once("response", resolve);
      request.end();
    });
  }

  /** Always throws an error with the other member's reason. */
  async #refused(response: IncomingMessage): Promise<never> {
    const version = response.headers[SERVER_VERSION_HEADER];
    const text = (await readText(response)).trimEnd();
    const peer = memberIdText(this.#peerId);
    if (response.statusCode === 410) {
      this.#context.notify.removed();
      throw new PeerError("PEER_REFUSED", `member ${peer} reports that this member was removed from the cluster`);
    }
    if (response.statusCode === 412 && (text === INCOMPATIBLE_VERSION || text === CLUSTER_ID_MISMATCH)) {
      this.#context.warnings.warn(`request sent was ignored by remote peer due to ${text}`, this.#fields());
    } else if (!supportsStreams(typeof version === "string" ? version : undefined)) {
      throw new PeerError("PEER_REFUSED", `member ${peer} of version ${String(version)} does not support this stream`);
    }
    throw new PeerError("PEER_REFUSED", `member ${peer} answers ${response.statusCode}: ${text}`);
  }

  // ---- reading ----------------------------------------------------------------------------------------------------

  #readToEnd(response: IncomingMessage): Promise<void> {
    this.#response = response;
    const decoder = this.#decoder();
    return new Promise((resolve, reject) => {
      response.on("data", (chunk: Uint8Array) => {
        if (this.#stopped) return;
        this.#readAt = this.#context.clock.now();
        this.#context.metrics.count("etcd_network_peer_received_bytes_total", chunk.length, this.#labels);
        const malformed = this.#decode(decoder, plainBytes(chunk));
        if (malformed !== undefined) this.#request?.destroy(malformed);
      });
      response.once("end", resolve);
      response.on("error", reject);
      this.#request?.on("error", reject);
      response.once("close", () => reject(new PeerError("PEER_CUT", "the connection ended")));
    });
  }

  #decoder(): StreamDecoder {
    const { local } = this.#context;
    if (this.#kind === "message") return new MessageDecoder(ENTRIES_BYTES_MAX);
    return new AppendDecoder({ local: local.memberId, remote: this.#peerId }, ENTRIES_BYTES_MAX);
  }

  /** Decodes a chunk and returns the error if it is invalid. Errors thrown by raft are not caught. */
  #decode(decoder: StreamDecoder, chunk: Uint8Array): Error | undefined {
    const messages: Message[] = [];
    try {
      decoder.push(chunk, (message) => {
        if (isLinkHeartbeat(message)) return;
        assertValidMessage(message);
        assertAllowedOnStream(message, this.#context.local.memberId);
        messages.push(message);
      });
    } catch (error) {
      return error instanceof Error ? error : new PeerError("PEER_MALFORMED", describeError(error));
    } finally {
      for (const message of messages) this.#context.receiver.receive(message);
    }
    return undefined;
  }

  #fields(): Record<string, unknown> {
    return { "stream-reader-type": STREAM_NAMES[this.#kind], "remote-peer-id": this.#labels["From"] };
  }
}

/** Whether nothing listens at a port or a unix socket. */
function isRefusal(error: unknown): boolean {
  const { code } = error as { readonly code?: unknown };
  return code === "ECONNREFUSED" || code === "ENOENT";
}

/** Whether the connection was closed by the other side or by the network, which is not counted as a failure. */
function isDisconnection(error: unknown): boolean {
  const { code } = error as { readonly code?: unknown };
  return code === "PEER_CUT" || (typeof code === "string" && /^E[A-Z]+$/.test(code));
}
