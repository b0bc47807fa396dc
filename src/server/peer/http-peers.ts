/**
 * A member's peer port and its connections to the other members: etcd 3.5's protocol (docs/internals/formats/peer.md) over
 * HTTP/1.1.
 *
 * Everything here runs on the member's event loop, and heartbeats must not be delayed. A raft heartbeat is a few
 * bytes on an open stream, so only a blocked event loop can delay it. Long work is therefore split:
 * - A stream is encoded in parts of 256 KiB, and decoded in the system's chunks of 64 KiB: each takes less than 1 ms.
 * - A snapshot has its own connection, waits for the receiver, and yields to the event loop after each 256 KiB. It is
 *   never queued before a heartbeat.
 * - Small requests have small bodies.
 * The longest turn measured was 7 ms (200 MB with both ends in one process, including garbage collection); the
 * election timeout is 1 s. When a timeout fires after the event loop was blocked, it is checked again after pending
 * input was handled.
 *
 * Invariants: no call blocks its caller; failures are reported to the receiver at the end of the turn, never during a
 * call; after `stop()` no socket, timer or promise is left.
 */
import { RepeatedWarnings } from "../../base/platform/repeated-warnings.js";
import { invariant } from "../../base/errors.js";
import { PEER_CONNECTIONS_MAX, PEER_REQUESTS_BYTES_MAX, PEER_REMOTES_MAX } from "../../base/limits.js";
import type { ResponseStream } from "../../net/http/index.js";
import { memberIdText, type Member } from "../../storage/membership/index.js";
import type { Clock, Log, Timer } from "../../base/platform/index.js";
import { queueMicrotask } from "../../base/platform/node/real-time.js";
import type { HashKVResponse, LeaseTimeToLiveRequest, LeaseTimeToLiveResponse } from "../../base/proto/index.js";
import { type Message, MessageType } from "../../base/proto/raft.js";
import type {
  AutopilotTransport,
  DatabaseStream,
  LocalIdentity,
  PeerTransport,
  PeerReceiver,
  Peers,
  PeerVersions,
  RemoteCluster,
} from "../../storage/membership/peer-transport.js";
import { autopilotRoute, AUTOPILOT_PATH } from "./autopilot-route.js";
import { Dialer } from "./dialer.js";
import { identityHeaders } from "./headers.js";
import { listPeer, noPeerMetrics, type PeerMetrics } from "./metrics.js";
import { Prober } from "./prober.js";
import { PeerPort } from "./peer-port.js";
import { Pipeline } from "./pipeline.js";
import { PeerClient } from "./peer-client.js";
import type { RejectedPeer } from "../../base/reports/host-page.js";
import { Routes } from "./routes.js";
import { channelOf } from "./message-checks.js";
import { release, SnapshotSender } from "./snapshot-sender.js";
import { PeerStatus } from "./peer-status.js";
import { StreamReader } from "./stream-reader.js";
import { type StreamKind, StreamWriter } from "./stream-writer.js";
import { type ClientTls, loadClientTls, type ServerTls } from "../../net/tls/index.js";
import { isPeerUrl, peerAddress, UrlPicker } from "./urls.js";
import { type PeerTimeouts, peerTimeouts } from "./timeouts.js";
import type { TransportContext } from "./transport-context.js";

export interface HttpPeersOptions {
  /** `http://HOST:PORT` or `https://HOST:PORT`; port 0 lets the system choose. */
  readonly listenUrls: readonly string[];
  /** URLs to advertise to other members; by default those of `listenUrls`. */
  readonly advertiseUrls?: readonly string[];
  /** Without `client`, the certificates of other members are verified with the system's authorities. */
  readonly tls?: { readonly server?: ServerTls; readonly client?: ClientTls };
  /** Source IP address of the connections to other members; by default the system chooses it. */
  readonly localAddress?: string | undefined;
  /** The election timeout of the member in milliseconds, on which the default timeouts depend; 1000 by default. */
  readonly electionMs?: number | undefined;
  readonly timeouts?: Partial<PeerTimeouts>;
  /** Largest raft message in a request; must be larger than the largest entry. The streams that this member opens take any entry. */
  readonly messageBytesMax?: number;
  /** Maximum number of connections to the peer port; `PEER_CONNECTIONS_MAX` by default. */
  readonly connectionsMax?: number;
}

export interface HttpPeersDependencies {
  readonly clock: Clock;
  readonly log: Log;
  readonly metrics?: PeerMetrics;
}

/** The oldest version of another member that is accepted (etcd's value). */
const MIN_CLUSTER_VERSION = "3.0.0";

export class HttpPeers implements PeerTransport {
  /** The bound URLs, with the actual ports. */
  readonly listenUrls: readonly string[];
  readonly autopilot: AutopilotTransport = {
    serve: (answer) => this.#port.serveAlways(AUTOPILOT_PATH, autopilotRoute(answer)),
    ask: (...request) => this.#client.askAutopilot(...request),
    maybeTlsFailure: (urls) => urls.filter(isPeerUrl).flatMap((url) => this.#dialer.maybeTlsFailure(url) ?? [])[0],
    isSought: () => this.#port.isSought,
  };
  readonly #port: PeerPort;
  readonly #dialer: Dialer;
  readonly #client: PeerClient;
  readonly #context: Omit<TransportContext, "local" | "versions" | "receiver" | "notify" | "warnings">;
  #transport: ConnectedPeers | undefined;

  private constructor(port: PeerPort, options: HttpPeersOptions, dependencies: HttpPeersDependencies) {
    const { clock, log, metrics = noPeerMetrics } = dependencies;
    const timeouts = timeoutsOf(options);
    this.#port = port;
    this.listenUrls = port.urls;
    const tls = options.tls?.client ?? loadClientTls({}, log);
    this.#dialer = new Dialer({
      clock,
      timeouts,
      tls,
      hasCertificate: options.tls?.server !== undefined,
      localAddress: options.localAddress,
    });
    this.#client = new PeerClient({ dialer: this.#dialer, clock, log, timeouts });
    this.#context = {
      advertiseUrls: options.advertiseUrls ?? port.urls,
      timeouts,
      messageBytesMax: options.messageBytesMax ?? PEER_REQUESTS_BYTES_MAX,
      clock,
      log,
      metrics,
      dialer: this.#dialer,
    };
  }

  /** Binds the peer port. Before `connect`, it answers that the member is not serving yet. @throws PeerError */
  static async open(options: HttpPeersOptions, dependencies: HttpPeersDependencies): Promise<HttpPeers> {
    for (const url of options.advertiseUrls ?? []) peerAddress(url);
    const port = await PeerPort.listen({
      listenUrls: options.listenUrls,
      tls: options.tls?.server,
      timeouts: timeoutsOf(options),
      connectionsMax: options.connectionsMax ?? PEER_CONNECTIONS_MAX,
      clock: dependencies.clock,
      log: dependencies.log,
      metrics: dependencies.metrics ?? noPeerMetrics,
    });
    return new HttpPeers(port, options, dependencies);
  }

  connect(local: LocalIdentity, receiver: PeerReceiver): Peers {
    invariant(this.#transport === undefined, "a peer port is connected once");
    const transport = new ConnectedPeers(this.#context, this.#client, local, receiver, () => this.#closePorts());
    this.#transport = transport;
    this.#port.serve((request) => transport.routes.handle(request));
    return transport;
  }

  fetchCluster(urls: readonly string[], _local?: LocalIdentity, checkMs?: number): Promise<RemoteCluster | undefined> {
    return this.#client.fetchCluster(urls, checkMs);
  }

  fetchVersions(urls: readonly string[]): Promise<PeerVersions | undefined> {
    return this.#client.fetchVersions(urls);
  }

  fetchHashKv(
    urls: readonly string[],
    revision: number,
    local: LocalIdentity,
    timeoutMs?: number,
  ): Promise<HashKVResponse | undefined> {
    return this.#client.fetchHashKv(urls, revision, local, timeoutMs);
  }

  promote(
    urls: readonly string[],
    memberId: bigint,
    _local?: LocalIdentity,
    token?: string,
  ): Promise<readonly Member[] | undefined> {
    return this.#client.promote(urls, memberId, token);
  }

  renewLease(urls: readonly string[], id: bigint): Promise<number | undefined> {
    return this.#client.renewLease(urls, id);
  }

  leaseTimeToLive(
    urls: readonly string[],
    request: LeaseTimeToLiveRequest,
  ): Promise<LeaseTimeToLiveResponse | undefined> {
    return this.#client.leaseTimeToLive(urls, request);
  }

  /** The members of other clusters that keep calling this one. */
  rejectedPeers(): RejectedPeer[] {
    return this.#transport?.routes.rejectedPeers.recent() ?? [];
  }

  /** Lists the open streams to and from a member, for logs and tests, such as `append+message out, append in`. */
  describe(id: bigint): string {
    return this.#transport?.describe(id) ?? "not connected";
  }

  async close(): Promise<void> {
    if (this.#transport === undefined) await this.#closePorts();
    else await this.#transport.stop();
  }

  async #closePorts(): Promise<void> {
    await Promise.all([this.#port.close(), this.#dialer.close()]);
  }
}

function timeoutsOf({ electionMs, timeouts }: HttpPeersOptions): PeerTimeouts {
  return { ...peerTimeouts(electionMs, timeouts?.connectionMs), ...timeouts };
}

/** A member of the cluster with all its connections. */
class RemotePeer {
  readonly status: PeerStatus;
  readonly #context: TransportContext;
  readonly #id: bigint;
  readonly #picker: UrlPicker;
  readonly #writers: Readonly<Record<StreamKind, StreamWriter>>;
  readonly #readers: Readonly<Record<StreamKind, StreamReader>>;
  readonly #pipeline: Pipeline;
  readonly #snapshots: SnapshotSender;
  readonly #prober: Prober;
  /** Whether the member has opened a stream since it was last reported as gone. */
  #wasThere = false;

  constructor(context: TransportContext, client: PeerClient, id: bigint, urls: readonly string[]) {
    this.#context = context;
    this.#id = id;
    this.#picker = new UrlPicker(urls);
    this.status = new PeerStatus({ local: context.local.memberId, remote: id }, context);
    listPeer(context.metrics, memberIdText(id));
    const picker = this.#picker;
    const status = this.status;
    status.areStreamsWorking = () =>
      [...Object.values(this.#writers), ...Object.values(this.#readers)].every(({ working }) => working);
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

  /** The URL that its streams use. */
  get url(): string {
    return this.#picker.pick();
  }

  update(urls: readonly string[]): void {
    this.#picker.update(urls);
  }

  send(message: Message): void {
    const { append, message: general } = this.#writers;
    const channel = channelOf(message.type, { append: append.working, message: general.working });
    const sent =
      channel === "pipeline"
        ? this.#pipeline.send(message)
        : (channel === "append stream" ? append : general).add(message);
    if (sent) return;
    const to = memberIdText(this.#id);
    this.#context.warnings.warn("dropped internal Raft message since sending buffer is full (overloaded network)", {
      "message-type": message.type,
      "remote-peer-id": to,
      "remote-peer-name": channel,
    });
    this.#context.metrics.count("etcd_network_peer_sent_failures_total", 1, { To: to });
    this.#context.notify.unreachable(this.#id);
  }

  describe(): string {
    const open = (parts: Readonly<Record<StreamKind, { readonly working: boolean }>>): string =>
      (["append", "message"] as const).filter((kind) => parts[kind].working).join("+");
    return `${open(this.#writers)} out, ${open(this.#readers)} in`;
  }

  flush(): void {
    this.#writers.append.flush();
    this.#writers.message.flush();
  }

  sendSnapshot(message: Message, database: DatabaseStream): void {
    this.#snapshots.send(message, database);
  }

  attach(kind: StreamKind, stream: ResponseStream): void {
    this.#writers[kind].attach(stream);
    this.#wasThere = true;
  }

  /** Called when a connection was refused. @returns true once, if no stream is left */
  hasJustGone(): boolean {
    const streams = [...Object.values(this.#writers), ...Object.values(this.#readers)];
    if (!this.#wasThere || streams.some(({ working }) => working)) return false;
    this.#wasThere = false;
    return true;
  }

  tick(): void {
    const readers = Object.values(this.#readers);
    const isHeard = readers.some(({ working }) => working);
    for (const writer of Object.values(this.#writers)) void writer.tick(isHeard);
    for (const reader of readers) void reader.tick();
  }

  async stop(): Promise<void> {
    this.#writers.append.close();
    this.#writers.message.close();
    this.#pipeline.stop();
    this.#prober.stop();
    await Promise.all([this.#snapshots.stop(), this.#readers.append.stop(), this.#readers.message.stop()]);
  }
}

/** A report to the receiver at the end of the turn. */
interface Notice {
  run(receiver: PeerReceiver): void;
}

class ConnectedPeers implements Peers {
  readonly routes: Routes;
  readonly #context: TransportContext;
  readonly #client: PeerClient;
  readonly #peers = new Map<bigint, RemotePeer>();
  /** Senders that are not members yet, the oldest first. */
  readonly #remotes = new Map<bigint, Pipeline>();
  readonly #closePorts: () => Promise<void>;
  readonly #ticker: Timer;
  /** Removed peers that are still closing. */
  readonly #leaving = new Set<Promise<void>>();
  #notices: Notice[] = [];
  readonly #unreachable = new Set<bigint>();
  #stopped: Promise<void> | undefined;

  constructor(
    context: Omit<TransportContext, "local" | "versions" | "receiver" | "notify" | "warnings">,
    client: PeerClient,
    local: LocalIdentity,
    receiver: PeerReceiver,
    closePorts: () => Promise<void>,
  ) {
    this.#client = client;
    this.#closePorts = closePorts;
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
      notify: {
        unreachable: (id) => this.#reportUnreachable(id),
        refused: (id) => {
          if (this.#peers.get(id)?.hasJustGone() === true)
            this.#enqueueNotice({ run: (receiver) => receiver.onGone?.(id) });
        },
        snapshotSent: (id, delivered) =>
          this.#enqueueNotice({ run: (receiver) => receiver.onSnapshotSent(id, delivered) }),
        snapshotDamaged: () => this.#enqueueNotice({ run: (receiver) => receiver.onSnapshotDamaged?.() }),
        removed: () => this.#enqueueNotice({ run: (receiver) => receiver.onRemoved() }),
      },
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
    this.#ticker = context.clock.every(context.timeouts.connectionMs / 3, () => {
      for (const peer of this.#peers.values()) peer.tick();
    });
  }

  send(messages: readonly Message[]): void {
    const touched = new Set<RemotePeer>();
    for (const message of messages) {
      if (message.to === 0n || message.type === MessageType.snapshot) continue;
      const peer = this.#peers.get(message.to);
      if (peer === undefined) {
        this.#remotes.get(message.to)?.send(message);
        continue;
      }
      peer.send(message);
      touched.add(peer);
    }
    for (const peer of touched) peer.flush();
  }

  sendSnapshot(message: Message, database: DatabaseStream): void {
    const peer = this.#peers.get(message.to);
    if (peer !== undefined && this.#stopped === undefined) {
      peer.sendSnapshot(message, database);
      return;
    }
    void release(database);
    this.#context.notify.snapshotSent(message.to, false);
  }

  add(id: bigint, urls: readonly string[]): void {
    if (this.#stopped !== undefined || id === this.#context.local.memberId) return;
    const usable = urls.filter(isPeerUrl);
    const fields = { "remote-peer-id": memberIdText(id), "remote-peer-urls": urls };
    if (usable.length === 0) {
      // The log entry cannot be rejected: the member exists, but is unreachable.
      this.#context.log.error("failed NewURLs: no peer URL of the member can be dialed", fields);
      return;
    }
    const present = this.#peers.get(id);
    if (present !== undefined) {
      present.update(usable);
      this.#context.log.info("updated remote peer", fields);
      return;
    }
    this.#dropRemote(id);
    this.#peers.set(id, new RemotePeer(this.#context, this.#client, id, usable));
    this.#context.log.info("added remote peer", fields);
  }

  remove(id: bigint): void {
    const peer = this.#peers.get(id);
    if (peer === undefined) return;
    this.#peers.delete(id);
    const leaving = peer.stop().finally(() => this.#leaving.delete(leaving));
    this.#leaving.add(leaving);
    this.#context.log.info("removed remote peer", { "removed-remote-peer-id": memberIdText(id) });
  }

  activeSince(id: bigint): number | undefined {
    return this.#peers.get(id)?.status.since;
  }

  failureOf(id: bigint): PeerStatus["failure"] {
    return this.#peers.get(id)?.status.failure;
  }

  async askTokens(id: bigint, question: string): ReturnType<AutopilotTransport["ask"]> {
    const { local, versions, advertiseUrls } = this.#context;
    const peer = this.#peers.get(id);
    return peer && this.#client.askTokens(peer.url, question, identityHeaders(local, versions, advertiseUrls));
  }

  describe(id: bigint): string {
    return this.#peers.get(id)?.describe() ?? (this.#remotes.has(id) ? "not a member yet" : "unknown");
  }

  stop(): Promise<void> {
    this.#stopped ??= this.#stop();
    return this.#stopped;
  }

  async #stop(): Promise<void> {
    this.#ticker.cancel();
    for (const id of this.#peers.keys()) this.remove(id);
    for (const id of this.#remotes.keys()) this.#dropRemote(id);
    await Promise.all(this.#leaving);
    await this.#closePorts();
    await this.routes.settled();
    this.#deliverNotices();
  }

  // ---- senders that are not members yet ---------------------------------------------------------------------------

  #addRemote(id: bigint, urls: readonly string[]): void {
    if (this.#stopped !== undefined || id === this.#context.local.memberId) return;
    if (this.#peers.has(id) || this.#remotes.has(id)) return;
    for (const oldest of this.#remotes.keys()) {
      if (this.#remotes.size < PEER_REMOTES_MAX) break;
      this.#dropRemote(oldest);
    }
    const status = new PeerStatus({ local: this.#context.local.memberId, remote: id }, this.#context);
    this.#remotes.set(id, new Pipeline(this.#context, id, new UrlPicker(urls), status));
    this.#context.log.info("added new remote peer", { "remote-peer-id": memberIdText(id), "remote-peer-urls": urls });
  }

  #dropRemote(id: bigint): void {
    this.#remotes.get(id)?.stop();
    this.#remotes.delete(id);
  }

  // ---- reports to the receiver ------------------------------------------------------------------------------------

  #reportUnreachable(id: bigint): void {
    if (this.#unreachable.has(id)) return; // at most once per turn
    this.#unreachable.add(id);
    this.#enqueueNotice({ run: (receiver) => receiver.onUnreachable(id) });
  }

  #enqueueNotice(notice: Notice): void {
    this.#notices.push(notice);
    if (this.#notices.length === 1) queueMicrotask(() => this.#deliverNotices());
  }

  #deliverNotices(): void {
    const notices = this.#notices;
    this.#notices = [];
    this.#unreachable.clear();
    for (const notice of notices) notice.run(this.#context.receiver);
  }
}
