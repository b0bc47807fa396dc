/**
 * The routes that carry raft's messages: streams, single messages and snapshots. They are the
 * counterparts of etcd's `streamHandler`, `pipelineHandler` and `snapshotHandler`, and have the
 * same statuses and texts. Each method throws a `RejectedRequest` to reject its request.
 */
import { concatBytes } from "../../../base/binary/bytes.ts";
import { PEER_REQUESTS_BYTES_MAX } from "../../../base/limits.ts";
import { decodeMessage, type Message } from "../../../base/proto/raft.ts";
import {
  chargesNestedPutsDifferently,
  maybeUpgradeForAuth,
} from "../../../base/versions/patches.ts";
import type { HttpAnswer, HttpRequest, StreamedResponse } from "../../../net/http/messages.ts";
import type { ResponseStream } from "../../../net/http/response-stream.ts";
import { memberIdText } from "../../../storage/membership/member.ts";
import { PeerError } from "../errors.ts";
import {
  idFromText,
  peerUrlsOf,
  receiverOf,
  senderOf,
  SERVER_VERSION_HEADER,
} from "../wire/headers.ts";
import {
  assertAllowedOnStream,
  assertEntryCount,
  assertValidMessage,
} from "../wire/message-checks.ts";
import {
  checkMethod,
  NegativeResponse,
  RejectedRequest,
  type ResponseHeaders,
  type SenderChecks,
} from "./request-checks.ts";
import { SnapshotReceiver } from "./snapshot-receiver.ts";
import type { StreamKind } from "../channels/stream-writer.ts";
import type { TransportContext } from "../transport-context.ts";

const NO_CONTENT: HttpAnswer = { status: 204, body: "" };

/** The operations of `ConnectedPeers` that these routes need. */
export interface InboundPeers {
  /** Whether the local member knows this ID as a member of the cluster. */
  isPeer(id: bigint): boolean;
  /** Sends further messages for a peer on the stream that it has requested. */
  attachStream(peerId: bigint, kind: StreamKind, stream: ResponseStream): void;
  /** Remembers the URLs of a sender, unless it is known already, so that messages can reach it. */
  addRemote(id: bigint, urls: readonly string[]): void;
}

export class RaftRoutes {
  readonly snapshots: SnapshotReceiver;

  readonly #context: TransportContext;
  readonly #checks: SenderChecks;
  readonly #inbound: InboundPeers;

  /** The release with which each peer has last requested a stream. */
  readonly #releases = new Map<bigint, string>();
  /** The bytes received so far of all posted messages that are being read. */
  #pendingBytes = 0;

  constructor(context: TransportContext, checks: SenderChecks, inbound: InboundPeers) {
    this.#context = context;
    this.#checks = checks;
    this.#inbound = inbound;
    this.snapshots = new SnapshotReceiver(context, checks);
  }

  /** Accepts a peer's request for a stream, on which the local member then sends to that peer. */
  openStream(request: HttpRequest, headers: ResponseHeaders): StreamedResponse {
    const { versions, receiver, local } = this.#context;
    checkMethod(request, headers, "GET");
    headers["X-Server-Version"] = versions.server;
    this.#checks.checkCluster(request, headers);
    const { kind, peerId } = parseStreamPath(request.path);

    // The history is checked only after this, so that a member that was removed by force still
    // learns of its removal.
    if (receiver.isRemoved(peerId)) throw new RejectedRequest(410, "removed member");
    this.#checks.checkHistory(request);

    if (!this.#inbound.isPeer(peerId)) {
      // The sender may have joined after the last entry that the local member has applied.
      const urls = peerUrlsOf(request);
      if (urls.length > 0) this.#inbound.addRemote(peerId, urls);
      throw new NegativeResponse(404, "error sender not found");
    }
    if (receiverOf(request) !== memberIdText(local.memberId)) {
      throw new RejectedRequest(412, "to field mismatch");
    }

    // Walnut reports a release of etcd, too. But only etcd has the user agent of Go's client.
    const release = request.header(SERVER_VERSION_HEADER) ?? "";
    const isEtcd = request.header("user-agent")?.startsWith("Go-http-client/") === true;
    this.#warnOfRiskyRelease(peerId, release);
    receiver.onConnected?.(peerId, isEtcd ? release : undefined);

    return { status: 200, begin: (stream) => this.#inbound.attachStream(peerId, kind, stream) };
  }

  /** Passes a message from a peer's pipeline to the member. */
  async receiveMessage(request: HttpRequest, headers: ResponseHeaders): Promise<HttpAnswer> {
    const { receiver, metrics } = this.#context;
    this.#admitPost(request, headers);

    const bytes = await this.#readMessageBytes(request);
    const message = decodePostedMessage(bytes);
    metrics.count("etcd_network_peer_received_bytes_total", bytes.length, {
      From: memberIdText(message.from),
    });

    this.#checkPostedMessage(message);
    receiver.receive(message);
    return NO_CONTENT;
  }

  /** Passes a snapshot to the member, and responds when the member has saved it. */
  async receiveSnapshot(request: HttpRequest, headers: ResponseHeaders): Promise<HttpAnswer> {
    this.#admitPost(request, headers);
    await this.snapshots.receive(request);
    return NO_CONTENT;
  }

  /** Checks the headers of a post, and remembers its sender's URLs so that raft can respond. */
  #admitPost(request: HttpRequest, headers: ResponseHeaders): void {
    checkMethod(request, headers, "POST");
    this.#checks.checkCluster(request, headers);
    this.#checks.checkHistory(request);
    const sender = senderOf(request);
    if (sender !== undefined) this.#inbound.addRemote(sender.id, sender.urls);
  }

  /** Reads the body of a post. Both one message and all messages together have a size limit. */
  async #readMessageBytes(request: HttpRequest): Promise<Uint8Array> {
    const bytesMax = this.#context.messageBytesMax;
    const pendingBytesMax = Math.max(bytesMax, PEER_REQUESTS_BYTES_MAX);
    const announcedBytes = Number(request.header("content-length") ?? 0);
    if (announcedBytes > bytesMax) throw new RejectedRequest(413, "raft message too large");

    const pieces: Uint8Array[] = [];
    let receivedBytes = 0;
    try {
      for await (const piece of request.pieces(() => true)) {
        receivedBytes += piece.length;
        this.#pendingBytes += piece.length;
        if (receivedBytes > bytesMax) throw new RejectedRequest(413, "raft message too large");
        if (this.#pendingBytes > pendingBytesMax) {
          const cause = new PeerError("PEER_TOO_LARGE", "too many messages are being read at once");
          throw new RejectedRequest(413, "raft message too large", { cause });
        }
        pieces.push(piece);
      }
    } catch (cause) {
      if (cause instanceof RejectedRequest) throw cause;
      throw new RejectedRequest(400, "error reading raft message", { cause });
    } finally {
      this.#pendingBytes -= receivedBytes;
    }
    return pieces.length === 1 ? pieces[0]! : concatBytes(pieces);
  }

  /** Rejects a posted message that raft must not get. Each kind of fault has its own text. */
  #checkPostedMessage(message: Message): void {
    const reason = this.#checks.misaddressedReason(message);
    if (reason !== undefined) {
      throw new RejectedRequest(500, "error processing raft message", { cause: new Error(reason) });
    }
    try {
      assertValidMessage(message);
    } catch (cause) {
      throw new RejectedRequest(400, "error unmarshalling raft message", { cause });
    }
    try {
      assertAllowedOnStream(message, this.#context.local.memberId);
    } catch (cause) {
      throw new RejectedRequest(400, "wrong raft message type", { cause });
    }
  }

  /**
   * Warns if a peer runs a release of etcd that applies some entries differently. It warns once,
   * and again when the peer's release changes. It does so even without authentication and without
   * an alarm, because either can begin at any time.
   */
  #warnOfRiskyRelease(peerId: bigint, release: string): void {
    if (this.#releases.get(peerId) === release) return;
    this.#releases.set(peerId, release);
    const { log } = this.#context;
    const fields = { "remote-peer-id": memberIdText(peerId), "remote-version": release };

    const upgrade = maybeUpgradeForAuth(release);
    if (upgrade !== undefined) {
      const advice = `upgrade that member to etcd ${upgrade} or a later patch, or switch it to Walnut`;
      log.warn(
        "a member runs an older etcd; if authentication is enabled, the members' data can diverge",
        { ...fields, advice },
      );
    }
    if (chargesNestedPutsDifferently(release)) {
      const advice = "keep the database below its quota until every member runs Walnut";
      log.warn(
        "a member's etcd counts nested transactions differently for the quota; during the alarm NOSPACE, the members' data can diverge",
        { ...fields, advice },
      );
    }
  }
}

/** Parses `/raft/stream/TYPE/ID`, in which ID is the peer that requests the stream. */
function parseStreamPath(path: string): { readonly kind: StreamKind; readonly peerId: bigint } {
  const [streamType, idText = "", ...rest] = path.slice("/raft/stream/".length).split("/");
  const isKnownType = streamType === "msgapp" || streamType === "message";
  if (!isKnownType || rest.length > 0) throw new RejectedRequest(404, "invalid path");

  const peerId = idFromText(idText);
  if (peerId === undefined) throw new RejectedRequest(404, "invalid from");
  return { kind: streamType === "msgapp" ? "append" : "message", peerId };
}

function decodePostedMessage(bytes: Uint8Array): Message {
  try {
    assertEntryCount(bytes);
    return decodeMessage(bytes);
  } catch (cause) {
    throw new RejectedRequest(400, "error unmarshalling raft message", { cause });
  }
}
