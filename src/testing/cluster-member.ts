/** A member of a cluster in memory. Its data and its URLs stay when it stops. */
import { invariant } from "../base/errors.js";
import { platformOf, Surroundings } from "../server/embed/surroundings.js";
import type { SharedPort } from "../net/grpc/index.js";
import { MemoryDisk } from "../base/platform/memory/index.js";
import type { Platform } from "../base/platform/index.js";
import type { Timed } from "./advance.js";
import { MovableClock } from "./clock.js";
import type { CallFaults } from "./faults.js";
import { DATA_DIR, withTestDefaults, type StartEtcdOptions } from "./options.js";

const ANY_PORT = "http://127.0.0.1:0";

interface Running extends Timed {
  readonly surroundings: Surroundings;
  readonly ports: readonly SharedPort[];
}

/** What a member needs of its cluster. */
export interface ClusterContext {
  readonly options: StartEtcdOptions;
  readonly faults: CallFaults;
  /** Moves time until `work` is done and there is a leader, if a majority runs. */
  elect(work: Promise<void>): Promise<void>;
}

/** A member of a `TestCluster`. */
export class TestMember {
  /** `m1`, `m2` and so on. */
  readonly name: string;
  /** @internal */
  readonly clock: MovableClock = new MovableClock();
  readonly #context: ClusterContext;
  readonly #platform: Platform;
  readonly #disk = new MemoryDisk();
  #urls: { readonly client: string; readonly peer: string } = { client: ANY_PORT, peer: ANY_PORT };
  #initialCluster: ReadonlyMap<string, readonly string[]> = new Map();
  #running: Running | undefined;

  /** @internal */
  constructor(name: string, context: ClusterContext) {
    this.name = name;
    this.#context = context;
    this.#platform = platformOf(context.options.log, false);
  }

  /** For any etcd client. It stays the same when the member is started again. */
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

  /** @internal */
  get running(): Timed | undefined {
    return this.#running;
  }

  /** @internal Binds the ports, whose URL the other members need. */
  async bind(): Promise<{ readonly surroundings: Surroundings; readonly peerUrl: string }> {
    const options = withTestDefaults(this.#context.options);
    const member = { ...options.member, name: this.name };
    const urls = { listenClientUrls: [this.#urls.client], listenPeerUrls: [this.#urls.peer] };
    const surroundings = await Surroundings.open({ ...options, ...urls, member, dataDir: DATA_DIR }, this.#platform);
    this.#urls = { client: surroundings.ports.clientUrls[0]!, peer: surroundings.peerUrls[0]! };
    return { surroundings, peerUrl: this.#urls.peer };
  }

  /** @internal Resolves when the member serves, which needs a majority of the cluster. */
  async run(surroundings: Surroundings, initialCluster: ReadonlyMap<string, readonly string[]>): Promise<void> {
    const { clock } = this;
    this.#initialCluster = initialCluster;
    try {
      const member = await surroundings.startMember({ ...this.#platform, disk: this.#disk, clock }, { initialCluster });
      const ports = surroundings.serve(member, (handlers) => this.#context.faults.wrap(handlers));
      this.#running = { member, clock, surroundings, ports };
    } catch (error) {
      await surroundings.close();
      throw error;
    }
  }

  /**
   * Starts the member again, with its data and at its URL: `await lost.start()`. Resolves when it serves and there is a leader: that needs a
   * majority of the members, so start several at the same time if fewer run.
   *
   * @throws PortError if another program has taken its port meanwhile
   */
  async start(): Promise<void> {
    invariant(this.#running === undefined, `${this.name} runs already`);
    await this.#context.elect(this.bind().then(({ surroundings }) => this.run(surroundings, this.#initialCluster)));
  }

  /**
   * Stops the member like a crash, without handing over leadership: `await cluster.members[0].stop()`. Resolves when the others have a leader, if
   * they are a majority.
   */
  async stop(): Promise<void> {
    await this.#context.elect(this.halt());
  }

  /** @internal Stops it without waiting for the others. */
  async halt(): Promise<void> {
    const running = this.#running;
    if (running === undefined) return;
    this.#running = undefined;
    running.member.endStreams();
    // First its connections, so that it finds nobody to hand its leadership to.
    await Promise.all([running.surroundings.disconnect(), ...running.ports.map((port) => port.stop(0))]);
    await running.member.stop();
  }
}
