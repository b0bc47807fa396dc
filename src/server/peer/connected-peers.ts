/**
 * The connections of a running member to all other members. It is the counterpart of etcd's
 * `rafthttp.Transport`, and like that it knows two kinds of destinations:
 *
 * - A peer is a member that the local member knows from its membership. It has a `RemotePeer`, with
 *   streams.
 * - A remote is a sender that the local member does not know as a member yet, such as the leader of
 *   a member that has just joined. Its URLs come from the headers of its requests, and it has only
 *   a pipeline. That lets the local member respond, and so catch up with the membership.
 */
import { RepeatedWarnings } from "../../base/platform/repeated-warnings.ts";
import { PEER_REMOTES_MAX } from "../../base/limits.ts";
import { memberIdText } from "../../storage/membership/member.ts";
import type { Timer } from "../../base/platform/clock.ts";
import { queueMicrotask } from "../../base/platform/node/real-time.ts";
import { type Message, MessageType } from "../../base/proto/raft.ts";
import type {
  DatabaseStream,
  LocalIdentity,
  PeerReceiver,
  Peers,
} from "../../storage/membership/peer-transport.ts";
import { identityHeaders } from "./wire/headers.ts";
import { Pipeline } from "./channels/pipeline.ts";
import type { PeerClient, WalnutResponse } from "./calls/peer-client.ts";
import { Routes } from "./port/routes.ts";
import { releaseDatabase } from "./channels/snapshot-sender.ts";
import { PeerStatus } from "./peer-status.ts";
import { isPeerUrl, UrlPicker } from "./urls.ts";
import type { PortContext, ReceiverNotices, TransportContext } from "./transport-context.ts";
import { RemotePeer } from "./remote-peer.ts";

/** The oldest version of a peer that is accepted. It is etcd's value. */
const MIN_CLUSTER_VERSION = "3.0.0";

/** How often the streams are checked within one connection timeout. */
const TICKS_PER_TIMEOUT = 3;

/** `Peers` documents the public methods. */
export class ConnectedPeers implements Peers {
  /** Handles the requests that arrive at the peer port. */
  readonly routes: Routes;

  readonly #context: TransportContext;
  readonly #client: PeerClient;
  readonly #closeSockets: () => Promise<void>;
  readonly #notices: NoticeQueue;
  readonly #ticker: Timer;

  readonly #peers = new Map<bigint, RemotePeer>();
  /** The pipelines to senders that are not known as members yet, oldest first. */
  readonly #remotes = new Map<bigint, Pipeline>();
  /** One promise for each removed peer whose connections are still closing. */
  readonly #closingPeers = new Set<Promise<void>>();
  /** The result of the first call of `stop`. Undefined while the transport runs. */
  #stopping: Promise<void> | undefined;

  /** @param closeSockets closes the peer port and the dialer; `stop` calls it */
  constructor(
    context: PortContext,
    client: PeerClient,
    local: LocalIdentity,
    receiver: PeerReceiver,
    closeSockets: () => Promise<void>,
  ) {
    this.#client = client;
    this.#closeSockets = closeSockets;
    this.#notices = new NoticeQueue(receiver, this.#peers);

    const log = context.log.with({ "local-member-id": memberIdText(local.memberId) });
    this.#context = {
      ...context,
      log,
      warnings: new RepeatedWarnings(log, context.clock),
      local,
      versions: {
        get server(): string {
          return receiver.versions().server;
        },
        minCluster: MIN_CLUSTER_VERSION,
      },
      receiver,
      notify: this.#notices,
    };

    this.routes = new Routes(this.#context, {
      isPeer: (id) => this.#peers.has(id),
      attachStream: (id, kind, stream) => {
        const peer = this.#peers.get(id);
        if (peer === undefined) stream.destroy();
        else peer.attach(kind, stream);
      },
      addRemote: (id, urls) => this.#addRemote(id, urls),
    });

    this.#ticker = context.clock.every(context.timeouts.connectionMs / TICKS_PER_TIMEOUT, () => {
      for (const peer of this.#peers.values()) peer.tick();
    });
  }

  send(messages: readonly Message[]): void {
    const peersToFlush = new Set<RemotePeer>();
    for (const message of messages) {
      if (message.to === 0n || message.type === MessageType.snapshot) continue;
      const peer = this.#peers.get(message.to);
      if (peer === undefined) {
        this.#remotes.get(message.to)?.send(message);
        continue;
      }
      peer.send(message);
      peersToFlush.add(peer);
    }

    // Flush only now, so that the messages for one stream leave in one write.
    for (const peer of peersToFlush) peer.flush();
  }

  sendSnapshot(message: Message, database: DatabaseStream): void {
    const peer = this.#peers.get(message.to);
    if (peer === undefined || this.#isStopped) {
      void releaseDatabase(database);
      this.#notices.snapshotSent(message.to, false);
      return;
    }
    peer.sendSnapshot(message, database);
  }

  add(id: bigint, urls: readonly string[]): void {
    if (this.#isStopped || id === this.#context.local.memberId) return;
    const { log } = this.#context;
    const fields = { "remote-peer-id": memberIdText(id), "remote-peer-urls": urls };

    const validUrls = urls.filter(isPeerUrl);
    if (validUrls.length === 0) {
      // The entry that has added the member cannot be rejected any more. So the member exists, but
      // cannot be reached.
      log.error("failed NewURLs: no peer URL of the member can be dialed", fields);
      return;
    }

    const knownPeer = this.#peers.get(id);
    if (knownPeer !== undefined) {
      knownPeer.updateUrls(validUrls);
      log.info("updated remote peer", fields);
      return;
    }

    this.#dropRemote(id);
    this.#peers.set(id, new RemotePeer(this.#context, this.#client, id, validUrls));
    log.info("added remote peer", fields);
  }

  remove(id: bigint): void {
    const peer = this.#peers.get(id);
    if (peer === undefined) return;
    this.#peers.delete(id);
    const closing = peer.stop().finally(() => this.#closingPeers.delete(closing));
    this.#closingPeers.add(closing);
    this.#context.log.info("removed remote peer", { "removed-remote-peer-id": memberIdText(id) });
  }

  activeSince(id: bigint): number | undefined {
    return this.#peers.get(id)?.status.activeSince;
  }

  failureOf(id: bigint): PeerStatus["dialFailure"] {
    return this.#peers.get(id)?.status.dialFailure;
  }

  async askTokens(id: bigint, question: string): Promise<WalnutResponse | undefined> {
    const peer = this.#peers.get(id);
    if (peer === undefined) return undefined;
    const { local, versions, advertiseUrls } = this.#context;
    const headers = identityHeaders(local, versions, advertiseUrls);
    return this.#client.askTokens(peer.url, question, headers);
  }

  /** See `HttpPeers.describe`. */
  describe(id: bigint): string {
    const peer = this.#peers.get(id);
    if (peer !== undefined) return peer.describe();
    return this.#remotes.has(id) ? "not a member yet" : "unknown";
  }

  stop(): Promise<void> {
    this.#stopping ??= this.#stop();
    return this.#stopping;
  }

  get #isStopped(): boolean {
    return this.#stopping !== undefined;
  }

  async #stop(): Promise<void> {
    // 1. Stop the channels to all peers and remotes.
    this.#ticker.cancel();
    for (const id of this.#peers.keys()) this.remove(id);
    for (const id of this.#remotes.keys()) this.#dropRemote(id);
    await Promise.all(this.#closingPeers);

    // 2. Close all sockets. That makes the snapshots fail that are being received.
    await this.#closeSockets();
    await this.routes.whenSnapshotReadsEnded();

    // 3. Deliver the last reports now, because no callback may run after the stop.
    this.#notices.deliver();
  }

  /** Opens a pipeline to a sender, unless it is known already. */
  #addRemote(id: bigint, urls: readonly string[]): void {
    const { local, log } = this.#context;
    if (this.#isStopped || id === local.memberId) return;
    if (this.#peers.has(id) || this.#remotes.has(id)) return;

    // A sender can claim any ID, so the number of remotes is limited.
    for (const oldestId of this.#remotes.keys()) {
      if (this.#remotes.size < PEER_REMOTES_MAX) break;
      this.#dropRemote(oldestId);
    }

    const status = new PeerStatus(this.#context, id);
    this.#remotes.set(id, new Pipeline(this.#context, id, new UrlPicker(urls), status));
    log.info("added new remote peer", {
      "remote-peer-id": memberIdText(id),
      "remote-peer-urls": urls,
    });
  }

  #dropRemote(id: bigint): void {
    this.#remotes.get(id)?.stop();
    this.#remotes.delete(id);
  }
}

/** Collects reports for the local member, and delivers them in order from one microtask. */
class NoticeQueue implements ReceiverNotices {
  readonly #receiver: PeerReceiver;
  readonly #peers: ReadonlyMap<bigint, RemotePeer>;
  #notices: (() => void)[] = [];
  /** The peers that a queued notice reports as unreachable. One such notice for each is enough. */
  readonly #unreachableIds = new Set<bigint>();

  constructor(receiver: PeerReceiver, peers: ReadonlyMap<bigint, RemotePeer>) {
    this.#receiver = receiver;
    this.#peers = peers;
  }

  unreachable(id: bigint): void {
    if (this.#unreachableIds.has(id)) return;
    this.#unreachableIds.add(id);
    this.#enqueue(() => this.#receiver.onUnreachable(id));
  }

  connectionRefused(id: bigint): void {
    const hasJustGone = this.#peers.get(id)?.maybeMarkGone() === true;
    if (hasJustGone) this.#enqueue(() => this.#receiver.onGone?.(id));
  }

  snapshotSent(id: bigint, delivered: boolean): void {
    this.#enqueue(() => this.#receiver.onSnapshotSent(id, delivered));
  }

  snapshotDamaged(): void {
    this.#enqueue(() => this.#receiver.onSnapshotDamaged?.());
  }

  removed(): void {
    this.#enqueue(() => this.#receiver.onRemoved());
  }

  /** Delivers all queued notices now. */
  deliver(): void {
    const notices = this.#notices;
    this.#notices = [];
    this.#unreachableIds.clear();
    for (const notice of notices) notice();
  }

  #enqueue(notice: () => void): void {
    this.#notices.push(notice);
    if (this.#notices.length === 1) queueMicrotask(() => this.deliver());
  }
}
