/**
 * Sends snapshots to a peer, like etcd's `snapshotSender`. Each snapshot is one `POST
 * /raft/snapshot`, whose body is raft's message followed by the database. It has its own
 * connection, so that it does not delay heartbeats.
 *
 * However a transfer ends, its result is reported exactly once, and its database is released.
 */
import type { ClientRequest, IncomingMessage } from "node:http";
import { describeError } from "../../../base/errors.ts";
import { kibibytes } from "../../../base/units.ts";
import { memberIdText } from "../../../storage/membership/member.ts";
import type { Clock } from "../../../base/platform/clock.ts";
import type { Message } from "../../../base/proto/raft.ts";
import type { DatabaseStream } from "../../../storage/membership/peer-transport.ts";
import { closedWithoutResponse, PeerError } from "../errors.ts";
import { identityHeaders } from "../wire/headers.ts";
import { assertAccepted } from "./post-response.ts";
import { encodeSnapshotHead } from "../wire/snapshot-head.ts";
import type { PeerStatus } from "../peer-status.ts";
import type { UrlPicker } from "../urls.ts";
import type { TransportContext } from "../transport-context.ts";

/**
 * The maximum time without progress while a snapshot is sent. The receiver syncs its data
 * meanwhile.
 */
const SNAPSHOT_STALL_TIMEOUT_MS = 30_000;

/** The maximum time for the response after a snapshot has been sent. */
const SNAPSHOT_RESPONSE_TIMEOUT_MS = 300_000;

/** This many bytes of a snapshot are processed in one event loop iteration. */
const SNAPSHOT_SLICE_BYTES = kibibytes(256);

/** A snapshot that is being sent. */
interface Transfer {
  readonly controller: AbortController;
  /** Resolves when the transfer has ended, and its result is queued for the member. */
  readonly ended: Promise<void>;
}

export class SnapshotSender {
  readonly #context: TransportContext;
  readonly #picker: UrlPicker;
  readonly #status: PeerStatus;
  readonly #transfers = new Set<Transfer>();
  /** The value of the gauge. `#transfers` cannot give it, because that set is updated later. */
  #inFlightCount = 0;

  constructor(context: TransportContext, picker: UrlPicker, status: PeerStatus) {
    this.#context = context;
    this.#picker = picker;
    this.#status = status;
  }

  /** Starts to send a snapshot. The member gets the result through `onSnapshotSent`. */
  send(message: Message, database: DatabaseStream): void {
    const controller = new AbortController();
    const sending = this.#sendAndReport(message, database, controller.signal);
    const transfer: Transfer = {
      controller,
      ended: sending.finally(() => this.#transfers.delete(transfer)),
    };
    this.#transfers.add(transfer);
  }

  /** Aborts all transfers. Resolves when they have ended. */
  async stop(): Promise<void> {
    const transfers = [...this.#transfers];
    for (const { controller } of transfers) {
      controller.abort(
        new PeerError("PEER_CLOSED", "the peer was removed, or this member is stopping"),
      );
    }
    await Promise.all(transfers.map(({ ended }) => ended));
  }

  /** Sends a snapshot, and reports the result to the log, the metrics and raft. Never rejects. */
  async #sendAndReport(
    message: Message,
    database: DatabaseStream,
    signal: AbortSignal,
  ): Promise<void> {
    const { log, metrics, clock, notify } = this.#context;
    const peerIdText = memberIdText(message.to);
    const labels = { To: peerIdText };
    const fields = {
      "snapshot-index": message.snapshot?.metadata.index,
      "remote-peer-id": peerIdText,
      bytes: database.totalBytes,
    };
    const startedAt = clock.now();
    log.info("sending database snapshot", fields);
    this.#inFlightCount++;
    metrics.set("etcd_network_snapshot_send_inflights_total", this.#inFlightCount, labels);

    const url = this.#picker.pick();
    try {
      await this.#post(url, message, database, signal);
      this.#status.activate();
      log.info("sent database snapshot", fields);
      metrics.count("etcd_network_snapshot_send_success", 1, labels);
      const tookSeconds = (clock.now() - startedAt) / 1000;
      metrics.observe("etcd_network_snapshot_send_total_duration_seconds", tookSeconds, labels);
      notify.snapshotSent(message.to, true);
    } catch (error) {
      const reason = describeError(error);
      log.warn("failed to send database snapshot", { ...fields, error: reason });
      metrics.count("etcd_network_snapshot_send_failures", 1, labels);
      this.#picker.onUnreachable(url);
      this.#status.onFailedPost({ action: "post", source: "sendMsgSnap" }, reason);
      notify.unreachable(message.to);
      notify.snapshotSent(message.to, false);
    }
    this.#inFlightCount--;
    metrics.set("etcd_network_snapshot_send_inflights_total", this.#inFlightCount, labels);
  }

  /** Posts a snapshot. Resolves when the peer has saved it. */
  async #post(
    url: string,
    message: Message,
    database: DatabaseStream,
    signal: AbortSignal,
  ): Promise<void> {
    const reader = new DatabaseReader(database);
    try {
      const head = encodeSnapshotHead(message);
      const request = this.#startRequest(url, head.length + database.totalBytes);
      const upload = new Upload(request, url, this.#context.clock, signal);
      try {
        await upload.write(head);
        await this.#writeDatabase(reader, upload);
        const response = await upload.finish();
        await assertAccepted(this.#context, message.to, response, url, (body) =>
          this.#onRejected(body),
        );
      } finally {
        upload.close();
      }
    } finally {
      await reader.release();
    }
  }

  #startRequest(url: string, bodyBytes: number): ClientRequest {
    const { local, versions, advertiseUrls, dialer } = this.#context;
    return dialer.request(url, {
      method: "POST",
      path: "/raft/snapshot",
      headers: {
        ...identityHeaders(local, versions, advertiseUrls),
        "Content-Type": "application/octet-stream",
        // etcd omits the length. With it, an interrupted body can never look complete.
        "Content-Length": String(bodyBytes),
      },
    });
  }

  /** Writes the database, and yields to the event loop after each slice, so that heartbeats leave. */
  async #writeDatabase(reader: DatabaseReader, upload: Upload): Promise<void> {
    let bytesSinceYield = 0;
    for (let chunk = await reader.next(); chunk !== undefined; chunk = await reader.next()) {
      await upload.write(chunk);
      bytesSinceYield += chunk.length;
      if (bytesSinceYield >= SNAPSHOT_SLICE_BYTES) {
        bytesSinceYield = 0;
        await this.#context.clock.yield();
      }
    }
  }

  /**
   * Tells the member if the peer has found the database damaged. A Walnut peer names the code of
   * its error in the response. etcd does not check a snapshot.
   */
  #onRejected(body: string): void {
    if (body.includes("SNAPSHOT_DAMAGED")) this.#context.notify.snapshotDamaged();
  }
}

/** Releases a database that will not be sent. Never rejects. */
export function releaseDatabase(database: DatabaseStream): Promise<void> {
  return new DatabaseReader(database).release();
}

/**
 * Reads a database one chunk ahead. It returns the last chunk only if the database has the
 * announced size, so the receiver never gets a complete body from a database of another size.
 */
class DatabaseReader {
  readonly #chunks: AsyncIterator<Uint8Array>;
  readonly #totalBytes: number;
  #hasStarted = false;
  #readBytes = 0;
  /** The chunk that was read ahead. Undefined at the start and at the end. */
  #nextChunk: Uint8Array | undefined;

  constructor({ chunks, totalBytes }: DatabaseStream) {
    this.#chunks = chunks[Symbol.asyncIterator]();
    this.#totalBytes = totalBytes;
  }

  /**
   * Returns the next chunk, or undefined at the end.
   *
   * @throws PeerError PEER_CUT if the database does not have the announced size
   */
  async next(): Promise<Uint8Array | undefined> {
    this.#nextChunk ??= await this.#readChunk();
    const chunk = this.#nextChunk;
    if (chunk !== undefined) this.#nextChunk = await this.#readChunk();

    const isTooLong = this.#readBytes > this.#totalBytes;
    const isTooShort = this.#nextChunk === undefined && this.#readBytes < this.#totalBytes;
    if (isTooLong || isTooShort) {
      const detail = `read ${this.#readBytes} bytes of the database, expected ${this.#totalBytes}`;
      throw new PeerError("PEER_CUT", detail);
    }
    return chunk;
  }

  /** Releases the pages that the database stream has pinned. Never rejects. */
  async release(): Promise<void> {
    try {
      // A generator that was never started does not run its cleanup, so start it first.
      if (!this.#hasStarted) await this.#chunks.next();
      await this.#chunks.return?.();
    } catch {
      // A generator that has failed has already released everything.
    }
  }

  /** Returns the next chunk that is not empty, or undefined at the end. */
  async #readChunk(): Promise<Uint8Array | undefined> {
    this.#hasStarted = true;
    for (;;) {
      const result = await this.#chunks.next();
      if (result.done === true) return undefined;
      this.#readBytes += result.value.length;
      if (result.value.length > 0) return result.value;
    }
  }
}

/**
 * The request of one snapshot, with its timeouts. A timeout or an abort destroys the request, which
 * makes the pending `write` or `finish` fail.
 */
class Upload {
  readonly #request: ClientRequest;
  readonly #url: string;
  readonly #clock: Clock;
  readonly #signal: AbortSignal;
  readonly #response: Promise<IncomingMessage>;

  constructor(request: ClientRequest, url: string, clock: Clock, signal: AbortSignal) {
    this.#request = request;
    this.#url = url;
    this.#clock = clock;
    this.#signal = signal;

    this.#response = new Promise((resolve, reject) => {
      request.once("response", (response) => {
        // The connection may end before the response is read. That must not be an unhandled error.
        response.on("error", () => undefined);
        resolve(response);
      });
      request.on("error", reject);
      request.once("close", () => reject(closedWithoutResponse(url)));
    });
    // `write` and `finish` report the error, but neither may be waiting when it occurs.
    this.#response.catch(() => undefined);

    if (signal.aborted) this.#onAbort();
    else signal.addEventListener("abort", this.#onAbort);
  }

  /** Writes a part of the body. Resolves when the connection can take more. */
  async write(bytes: Uint8Array): Promise<void> {
    const hasSpace = this.#request.write(bytes);
    if (hasSpace) return;

    const drained = new Promise<undefined>((resolve) => {
      this.#request.once("drain", () => resolve(undefined));
    });
    const earlyResponse = await this.#withTimeout(
      SNAPSHOT_STALL_TIMEOUT_MS,
      Promise.race([drained, this.#response]),
    );
    // A peer responds before the end of the body only to reject it.
    if (earlyResponse !== undefined) {
      throw new PeerError(
        "PEER_REFUSED",
        `${this.#url} responds with ${earlyResponse.statusCode} in the middle of a snapshot`,
      );
    }
  }

  /** Ends the body, and waits for the response. */
  finish(): Promise<IncomingMessage> {
    this.#request.end();
    return this.#withTimeout(SNAPSHOT_RESPONSE_TIMEOUT_MS, this.#response);
  }

  /** Closes the connection. Call it however the upload has ended. */
  close(): void {
    this.#signal.removeEventListener("abort", this.#onAbort);
    this.#request.destroy();
  }

  readonly #onAbort = (): void => {
    this.#request.destroy(this.#signal.reason as Error);
  };

  async #withTimeout<Value>(limitMs: number, work: Promise<Value>): Promise<Value> {
    const timer = this.#clock.after(limitMs, () => {
      const detail = `${this.#url} made no progress with a snapshot for ${limitMs} ms`;
      this.#request.destroy(new PeerError("PEER_TIMEOUT", detail));
    });
    try {
      return await work;
    } finally {
      timer.cancel();
    }
  }
}
