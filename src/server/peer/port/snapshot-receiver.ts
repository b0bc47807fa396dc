/**
 * Receives the body of `POST /raft/snapshot`: raft's message, followed by the database.
 *
 * The database is streamed to the member, and is read only as fast as the member saves it. A slow
 * disk therefore slows the sender down, and does not fill the memory. A snapshot counts only if its
 * whole body has arrived: all of its `Content-Length`, or the last chunk of a chunked body.
 */
import { describeError } from "../../../base/errors.ts";
import { MessageType } from "../../../base/proto/raft.ts";
import { BodyStalled } from "../../../net/http/body-errors.ts";
import type { HttpRequest } from "../../../net/http/messages.ts";
import { memberIdText } from "../../../storage/membership/member.ts";
import { PeerError } from "../errors.ts";
import { assertValidMessage } from "../wire/message-checks.ts";
import { RejectedRequest, type SenderChecks } from "./request-checks.ts";
import { type SnapshotHead, SnapshotHeadDecoder } from "../wire/snapshot-head.ts";
import type { TransportContext } from "../transport-context.ts";

/**
 * This many snapshots may be received at the same time. One comes from the leader, and the others
 * from previous leaders.
 */
const SNAPSHOTS_RECEIVED_MAX = 4;

export class SnapshotReceiver {
  readonly #context: TransportContext;
  readonly #checks: SenderChecks;

  /** The number of snapshot requests in progress. */
  #requestCount = 0;
  /** For each sender, the number of its snapshots that the member is saving. */
  readonly #inFlightBySender = new Map<string, number>();
  /** One promise for each database that the member is reading. None of them rejects. */
  readonly #reads = new Set<Promise<unknown>>();

  constructor(context: TransportContext, checks: SenderChecks) {
    this.#context = context;
    this.#checks = checks;
  }

  /**
   * Passes the snapshot of a request to the member. Resolves when the member has saved it.
   *
   * @throws RejectedRequest
   */
  async receive(request: HttpRequest): Promise<void> {
    if (this.#requestCount >= SNAPSHOTS_RECEIVED_MAX) {
      throw new RejectedRequest(429, "too many snapshots are being received");
    }
    this.#requestCount++;
    try {
      await this.#readAndSave(request);
    } finally {
      this.#requestCount--;
    }
  }

  /** Resolves when each database has been read to its end, or the member has given it up. */
  async whenReadsEnded(): Promise<void> {
    await Promise.all(this.#reads);
  }

  async #readAndSave(request: HttpRequest): Promise<void> {
    const { log, metrics, receiver, clock } = this.#context;
    const startedAt = clock.now();

    // 1. Read and check raft's message.
    const body = new SnapshotBody(request);
    const { message, rest } = await this.#readHead(body);
    const misaddressedReason = this.#checks.misaddressedReason(message);
    if (misaddressedReason !== undefined) {
      throw new RejectedRequest(500, `failed to process raft message (${misaddressedReason})`);
    }

    // 2. Let the member read and save the database.
    const senderIdText = memberIdText(message.from);
    const labels = { From: senderIdText };
    const fields = {
      "remote-snapshot-sender-id": senderIdText,
      "incoming-snapshot-index": message.snapshot?.metadata.index,
    };
    log.info("receiving database snapshot", fields);
    const saved = receiver.receiveSnapshot(message, body.remainingPieces(rest));
    this.#countInFlight(senderIdText, 1);
    this.#trackRead(saved, body);
    try {
      await saved;
      if (!body.hasEnded) throw new PeerError("PEER_CUT", "the database was not read to its end");
    } catch (cause) {
      const reason = describeError(cause);
      metrics.count("etcd_network_snapshot_receive_failures", 1, labels);
      log.warn("failed to save incoming database snapshot", { ...fields, error: reason });
      throw new RejectedRequest(500, `failed to save KV snapshot (${reason})`, { cause });
    } finally {
      this.#countInFlight(senderIdText, -1);
    }

    // 3. Report the success.
    log.info("received and saved database snapshot", {
      ...fields,
      "incoming-snapshot-size-bytes": body.receivedBytes,
    });
    metrics.count("etcd_network_peer_received_bytes_total", body.receivedBytes, labels);
    metrics.count("etcd_network_snapshot_receive_success", 1, labels);
    const tookSeconds = (clock.now() - startedAt) / 1000;
    metrics.observe("etcd_network_snapshot_receive_total_duration_seconds", tookSeconds, labels);
  }

  #countInFlight(senderIdText: string, change: 1 | -1): void {
    const count = (this.#inFlightBySender.get(senderIdText) ?? 0) + change;
    if (count === 0) this.#inFlightBySender.delete(senderIdText);
    else this.#inFlightBySender.set(senderIdText, count);

    const labels = { From: senderIdText };
    this.#context.metrics.set("etcd_network_snapshot_receive_inflights_total", count, labels);
  }

  /** Keeps a promise in `#reads` until the body has ended, or the member's saving has. */
  #trackRead(saved: Promise<void>, body: SnapshotBody): void {
    // `#readAndSave` reports a failure, so it can be ignored here.
    const read = Promise.race([saved, body.ended]).catch(() => undefined);
    this.#reads.add(read);
    void read.then(() => this.#reads.delete(read));
  }

  async #readHead(body: SnapshotBody): Promise<SnapshotHead> {
    const decoder = new SnapshotHeadDecoder(this.#context.messageBytesMax);
    try {
      for (let piece = await body.next(); piece !== undefined; piece = await body.next()) {
        const head = decoder.push(piece);
        if (head === undefined) continue;
        if (head.message.type !== MessageType.snapshot) {
          throw new RejectedRequest(400, "wrong raft message type");
        }
        assertValidMessage(head.message);
        return head;
      }
      throw new PeerError("PEER_CUT", "the body ended within the message");
    } catch (cause) {
      if (cause instanceof RejectedRequest) throw cause;
      const text = `failed to decode raft message (${describeError(cause)})`;
      throw new RejectedRequest(400, text, { cause });
    }
  }
}

/** The body of a snapshot request. It counts its bytes, and records whether its end was read. */
class SnapshotBody {
  receivedBytes = 0;
  hasEnded = false;

  readonly #request: HttpRequest;
  readonly #pieces: AsyncIterator<Uint8Array>;
  readonly #end = Promise.withResolvers<void>();

  constructor(request: HttpRequest) {
    this.#request = request;
    this.#pieces = request.pieces(() => true)[Symbol.asyncIterator]();
  }

  /** Resolves when the whole body has been read. It never settles if the body is incomplete. */
  get ended(): Promise<void> {
    return this.#end.promise;
  }

  /**
   * Returns the next piece, or undefined at the end.
   *
   * @throws PeerError PEER_CUT, PEER_TIMEOUT
   */
  async next(): Promise<Uint8Array | undefined> {
    const result = await this.#pieces.next().catch((cause: unknown) => {
      throw this.#toPeerError(cause);
    });
    if (result.done === true) {
      this.hasEnded = true;
      this.#end.resolve();
      return undefined;
    }
    this.receivedBytes += result.value.length;
    return result.value;
  }

  /** Yields `firstPiece`, which the caller has already read, and then the rest of the body. */
  async *remainingPieces(firstPiece: Uint8Array): AsyncGenerator<Uint8Array, void, void> {
    if (firstPiece.length > 0) yield firstPiece;
    for (let piece = await this.next(); piece !== undefined; piece = await this.next()) yield piece;
  }

  #toPeerError(cause: unknown): PeerError {
    if (cause instanceof BodyStalled) {
      return new PeerError("PEER_TIMEOUT", cause.message, { cause });
    }
    const announcedBytes = this.#request.header("content-length") ?? "an unknown number";
    const detail = `the connection ended after ${this.receivedBytes} bytes of ${announcedBytes}`;
    return new PeerError("PEER_CUT", detail, { cause });
  }
}
