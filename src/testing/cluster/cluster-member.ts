/**
 * A member of a test cluster. Its data and its URLs stay when it stops, so it can be started again.
 *
 * Tests use `name`, `url`, `isRunning`, `isLeader`, `start` and `stop`. The other public members of
 * the class are for `TestCluster`.
 */
import { invariant } from "../../base/errors.ts";
import { MemberResources } from "../../host/member-resources.ts";
import type { HandlerTable } from "../../net/grpc/handler.ts";
import type { SharedPort } from "../../net/grpc/port.ts";
import { MemoryDisk } from "../../base/platform/memory/disk.ts";
import type { Platform } from "../../base/platform/platform.ts";
import { RequestError } from "../../server/member/errors.ts";
import type { Member } from "../../server/member/member.ts";
import type { MemberServices } from "../../server/member/services.ts";
import { CurrentMember } from "../current-member.ts";
import type { MovableClock } from "../time/clock.ts";
import { DATA_DIR, withTestDefaults, type StartEtcdOptions } from "../options.ts";
import type { Partitions } from "./partitions.ts";

const ANY_PORT = "http://127.0.0.1:0";

/** The parts that exist while the member serves. */
interface RunningParts {
  readonly member: Member;
  readonly currentMember: CurrentMember;
  readonly resources: MemberResources;
  readonly ports: readonly SharedPort[];
}

/** A call of `TestMember.start` that has not ended. It may be waiting for a majority. */
interface PendingStart {
  readonly cancellation: AbortController;
  /** Resolves when the start has succeeded or failed. */
  readonly ended: Promise<unknown>;
}

/** What a member needs of its cluster. */
export interface ClusterContext {
  readonly options: StartEtcdOptions;
  /** The platform whose log all members share. Each member replaces its disk and its clock. */
  readonly platform: Platform;
  readonly partitions: Partitions;
  /** Returns the clock of all members. A reset replaces that clock. */
  clock(): MovableClock;
  /** Adds the cluster's faults and its tracking of leases to the handlers of a member. */
  wrapHandlers(handlers: HandlerTable, member: MemberServices): HandlerTable;
  /** Moves time until `work` is done and, if a majority runs, there is a leader. */
  fastForwardElection(work: Promise<void>): Promise<void>;
}

/** A member of a `TestCluster`. */
export class TestMember {
  /** The members are named `m1`, `m2` and so on. */
  readonly name: string;
  readonly #context: ClusterContext;
  readonly #platform: Platform;
  #disk = new MemoryDisk();
  /** The first `bind` lets the system choose the ports, and later calls bind the same ports. */
  #urls: { readonly client: string; readonly peer: string } = { client: ANY_PORT, peer: ANY_PORT };
  #initialCluster: ReadonlyMap<string, readonly string[]> = new Map();
  #running: RunningParts | undefined;
  #pendingStart: PendingStart | undefined;

  constructor(name: string, context: ClusterContext) {
    this.name = name;
    this.#context = context;
    this.#platform = context.platform;
  }

  /** The URL for any etcd client. It stays the same when the member is started again. */
  get url(): string {
    return this.#urls.client;
  }

  get isRunning(): boolean {
    return this.#running !== undefined;
  }

  /** Whether this member leads the cluster, as far as it knows. */
  get isLeader(): boolean {
    const member = this.#running?.member;
    return member !== undefined && member.leadership.leader === member.memberId;
  }

  /** The running member, or undefined if it is stopped or still starting. */
  get running(): { readonly member: Member } | undefined {
    return this.#running;
  }

  get peerUrl(): string {
    return this.#urls.peer;
  }

  /** Binds the ports, without starting the member. `url` and `peerUrl` are known from then on. */
  async bind(): Promise<MemberResources> {
    const options = withTestDefaults(this.#context.options);
    const member = { ...options.member, name: this.name };
    const urls = { listenClientUrls: [this.#urls.client], listenPeerUrls: [this.#urls.peer] };
    const resources = await MemberResources.open(
      { ...options, ...urls, member, dataDir: DATA_DIR },
      this.#platform,
    );
    this.#urls = { client: resources.ports.clientUrls[0]!, peer: resources.peerUrls[0]! };
    return resources;
  }

  /**
   * Starts the member on the resources from `bind`. Resolves when it serves, which needs a majority
   * of the cluster.
   */
  async run(
    resources: MemberResources,
    initialCluster: ReadonlyMap<string, readonly string[]>,
  ): Promise<void> {
    this.#initialCluster = initialCluster;
    try {
      const member = await this.#startMember(resources);
      const currentMember = new CurrentMember(member);
      const { services } = currentMember;
      const ports = resources.serve(services, {
        wrapHandlers: (handlers) => this.#context.wrapHandlers(handlers, services),
      });
      this.#running = { member, currentMember, resources, ports };
    } catch (error) {
      await resources.close();
      throw error;
    }
  }

  #startMember(resources: MemberResources): Promise<Member> {
    const context = this.#context;
    return resources.startMember({
      platform: { ...this.#platform, disk: this.#disk, clock: context.clock() },
      overrides: { initialCluster: this.#initialCluster },
      wrapPeers: (peers) => context.partitions.wrapTransport(this.#urls.peer, peers),
      hooks: { signal: this.#pendingStart?.cancellation.signal },
    });
  }

  /**
   * Cancels a pending start, and closes the connections to the other members. So no message of this
   * member reaches the cluster after a reset.
   */
  async disconnect(): Promise<void> {
    await this.#cancelStart();
    await this.#running?.resources.closePeerPort();
  }

  /**
   * Replaces the member with a member that has no data, and that takes over the connections of its
   * clients. Call `disconnect` first. Resolves when the new member serves.
   */
  async reset(): Promise<void> {
    const previous = this.#running;
    this.#disk = new MemoryDisk();
    if (previous === undefined) {
      const resources = await this.bind();
      return this.run(resources, this.#initialCluster);
    }

    await previous.resources.reopenPeerPort();
    const member = await this.#startMember(previous.resources);
    this.#running = { ...previous, member };
    previous.currentMember.replaceAfterReset(member);
    await previous.member.stop();
  }

  /**
   * Starts the member again, with its data and at its URL: `await lost.start()`. Resolves when it
   * serves and there is a leader: that needs a majority of the members, so start several at the
   * same time if fewer run.
   *
   * @throws PortError if another program has taken its port meanwhile, RequestError
   *   `SERVER_STOPPED` if it is stopped or reset while it waits
   */
  async start(): Promise<void> {
    invariant(
      this.#running === undefined && this.#pendingStart === undefined,
      `${this.name} is already running`,
    );
    const started = this.bind().then((resources) => this.run(resources, this.#initialCluster));
    // `fastForwardElection` reports a failure of the start, so `ended` can ignore it.
    const ended = started
      .catch(() => undefined)
      .then(() => {
        this.#pendingStart = undefined;
      });
    this.#pendingStart = { cancellation: new AbortController(), ended };
    await this.#context.fastForwardElection(started);
  }

  async #cancelStart(): Promise<void> {
    const pendingStart = this.#pendingStart;
    if (pendingStart === undefined) return;
    pendingStart.cancellation.abort(
      new RequestError("SERVER_STOPPED", `${this.name} was stopped while it waited for a majority`),
    );
    await pendingStart.ended;
  }

  /**
   * Stops the member like a crash, without handing over leadership: `await
   * cluster.members[0].stop()`. Resolves when the other members have a leader, if they are a
   * majority.
   */
  async stop(): Promise<void> {
    await this.#context.fastForwardElection(this.halt());
  }

  /** Stops the member like `stop`, but does not wait for the other members to elect a leader. */
  async halt(): Promise<void> {
    if (this.#pendingStart !== undefined) await this.#cancelStart();
    const running = this.#running;
    if (running === undefined) return;
    this.#running = undefined;
    running.member.endStreams();

    // Close the connections first, so that the member finds nobody to hand its leadership to.
    await Promise.all([
      running.resources.closePeerPort(),
      ...running.ports.map((port) => port.stop(0)),
    ]);
    await running.member.stop();
  }
}
