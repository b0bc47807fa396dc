/**
 * Sends raft messages to a peer that has no stream open, like etcd's `pipeline`. Each message is a
 * separate `POST /raft`. A few requests run at a time, so messages may overtake each other.
 *
 * A pipeline also reaches a sender that is not known as a member yet, at the URLs in its header
 * `X-PeerURLs`. That is how a joining member responds to its leader.
 */
import type { ClientRequest, IncomingMessage } from "node:http";
import { describeError } from "../../../base/errors.ts";
import { PIPELINE_MESSAGES_MAX, PIPELINE_REQUESTS_MAX } from "../../../base/limits.ts";
import { mebibytes } from "../../../base/units.ts";
import { memberIdText } from "../../../storage/membership/member.ts";
import { encodeMessage, type Message, MessageType } from "../../../base/proto/raft.ts";
import { ConnectionPool } from "../dialing/agents.ts";
import { closedWithoutResponse, PeerError } from "../errors.ts";
import { identityHeaders } from "../wire/headers.ts";
import type { PeerStatus } from "../peer-status.ts";
import { assertAccepted } from "./post-response.ts";
import { afterSilence } from "../timeouts.ts";
import type { UrlPicker } from "../urls.ts";
import type { TransportContext } from "../transport-context.ts";

/**
 * How many connection timeouts a request may take. It gets one more for each MiB of its body.
 *
 * etcd has no limit, so that a large message gets through a slow network. But without any limit,
 * four lost connections would block the pipeline.
 */
const TIMEOUTS_PER_REQUEST = 6;

/** A request that was sent, and the promise of its response. */
interface SentRequest {
  readonly request: ClientRequest;
  readonly response: Promise<IncomingMessage>;
}

export class Pipeline {
  readonly #context: TransportContext;
  readonly #peerId: bigint;
  readonly #picker: UrlPicker;
  readonly #status: PeerStatus;
  readonly #metricLabels: Readonly<Record<string, string>>;
  readonly #pool: ConnectionPool;

  /** The messages that wait for a worker, oldest first. */
  readonly #queue: Message[] = [];
  /** The number of running workers. Each has one request in flight. */
  #workerCount = 0;
  #isStopped = false;

  constructor(context: TransportContext, peerId: bigint, picker: UrlPicker, status: PeerStatus) {
    this.#context = context;
    this.#peerId = peerId;
    this.#picker = picker;
    this.#status = status;
    this.#metricLabels = { To: memberIdText(peerId) };
    this.#pool = ConnectionPool.withKeepAlive(context.timeouts.connectionMs);
  }

  /** Sends a message as soon as a worker is free. Returns false if the queue is full. */
  send(message: Message): boolean {
    if (this.#queue.length >= PIPELINE_MESSAGES_MAX) return false;
    this.#queue.push(message);
    if (this.#workerCount < PIPELINE_REQUESTS_MAX) void this.#runWorker();
    return true;
  }

  /** Drops the queued messages, and closes the pool. No further result is reported. */
  stop(): void {
    this.#isStopped = true;
    this.#queue.length = 0;
    this.#pool.close();
  }

  /** Sends one message after another until the queue is empty. Never rejects. */
  async #runWorker(): Promise<void> {
    const { metrics, notify } = this.#context;
    this.#workerCount++;
    while (this.#queue.length > 0) {
      const message = this.#queue.shift()!;
      try {
        const bytes = encodeMessage(message);
        await this.#post(bytes, message.type);
        if (this.#isStopped) break;
        this.#status.activate();
        metrics.count("etcd_network_peer_sent_bytes_total", bytes.length, this.#metricLabels);
      } catch (error) {
        if (this.#isStopped) break;
        this.#status.onFailedPost({ action: "write", source: "pipeline" }, describeError(error));
        metrics.count("etcd_network_peer_sent_failures_total", 1, this.#metricLabels);
        notify.unreachable(this.#peerId);
      }
    }
    this.#workerCount--;
  }

  /** Posts an encoded message. Resolves when the peer has accepted it. */
  async #post(bytes: Uint8Array, type: MessageType): Promise<void> {
    const url = this.#picker.pick();
    try {
      // A proposal must not be repeated, because etcd would append it twice. So it gets a new
      // connection, which needs no second attempt.
      const response =
        type === MessageType.propose
          ? await this.#sendRequest(url, bytes).response
          : await this.#sendThroughPool(url, bytes);
      await assertAccepted(this.#context, this.#peerId, response, url);
    } catch (error) {
      this.#picker.onUnreachable(url);
      throw error;
    }
  }

  /**
   * Sends a request on a pooled connection. If a reused connection is reset, the peer has most
   * likely just closed it for being idle, so the request is repeated once on a new connection.
   */
  async #sendThroughPool(url: string, bytes: Uint8Array): Promise<IncomingMessage> {
    const { request, response } = this.#sendRequest(url, bytes, this.#pool);
    try {
      return await response;
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      const wasStale = request.reusedSocket && (code === "ECONNRESET" || code === "EPIPE");
      if (!wasStale || this.#isStopped) throw error;
      return this.#sendRequest(url, bytes).response;
    }
  }

  /** Sends one request with a timeout. Without a pool, the request gets a new connection. */
  #sendRequest(url: string, bytes: Uint8Array, pool?: ConnectionPool): SentRequest {
    const { local, versions, advertiseUrls, timeouts, clock, dialer } = this.#context;
    const request = dialer.request(url, {
      method: "POST",
      path: "/raft",
      pool,
      headers: {
        ...identityHeaders(local, versions, advertiseUrls),
        "Content-Type": "application/protobuf",
        "Content-Length": String(bytes.length),
      },
    });

    const timeoutCount = TIMEOUTS_PER_REQUEST + Math.floor(bytes.length / mebibytes(1));
    const limitMs = timeoutCount * timeouts.connectionMs;
    const timer = afterSilence(clock, limitMs, () => {
      request.destroy(new PeerError("PEER_TIMEOUT", `${url} did not respond within ${limitMs} ms`));
    });

    const response = new Promise<IncomingMessage>((resolve, reject) => {
      request.on("error", reject);
      request.once("response", resolve);
      request.once("close", () => {
        timer.cancel();
        reject(closedWithoutResponse(url));
      });
      request.end(bytes);
    });
    return { request, response };
  }
}
