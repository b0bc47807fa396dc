/**
 * A cluster in memory: real members, which elect a leader and replicate over real ports. Their time can be moved, and they can fail.
 *
 * Invariant: time moves only in steps that leave the members enough turns to hear from each other, so that no leader is lost by it.
 */
import { invariant } from "../base/errors.js";
import { Etcd } from "../client/index.js";
import { keepingAlive } from "../server/embed/surroundings.js";
import { setTimeout } from "../base/platform/node/real-time.js";
import { advanceAll, type Timed } from "./advance.js";
import { TestMember } from "./cluster-member.js";
import { CallFaults, FaultyCalls } from "./faults.js";
import { holdNextTick } from "./next-tick.js";
import type { StartEtcdOptions } from "./options.js";

/** etcd's heartbeat interval, by which time moves during an election. */
const HEARTBEAT_MS = 100;
/** Real time for messages between two heartbeats of an election. */
const EXCHANGE_MS = 2;

/** A running cluster in memory. Create it with `startCluster`. */
export class TestCluster extends FaultyCalls {
  /** @internal */
  protected override readonly faults: CallFaults = new CallFaults(() => this.#anyClock());
  readonly members: readonly TestMember[];
  readonly #releaseNextTick = holdNextTick();
  #client: Etcd | undefined;
  #stopping: Promise<void> | undefined;

  private constructor(size: number, options: StartEtcdOptions) {
    super();
    const context = { options, faults: this.faults, elect: (work: Promise<void>) => this.#elect(work) };
    this.members = Array.from({ length: size }, (_, i) => new TestMember(`m${i + 1}`, context));
  }

  /** Use `startCluster`. */
  static async start(size: number, options: StartEtcdOptions): Promise<TestCluster> {
    const cluster = new TestCluster(size, options);
    try {
      await keepingAlive(() => cluster.#start());
      return cluster;
    } catch (error) {
      await cluster.stop();
      throw error;
    }
  }

  async #start(): Promise<void> {
    const { members } = this;
    const bound = await Promise.all(members.map((member) => member.bind()));
    const initialCluster = new Map(members.map(({ name }, i) => [name, [bound[i]!.peerUrl]]));
    const running = members.map((member, i) => member.run(bound[i]!.surroundings, initialCluster));
    await this.#elect(Promise.all(running).then(() => undefined));
    this.#client = new Etcd(this.urls);
  }

  /** The URLs of all members, for any etcd client. */
  get urls(): string[] {
    return this.members.map(({ url }) => url);
  }

  /** A client that is connected to all members. It is closed by `stop`. */
  get client(): Etcd {
    invariant(this.#client !== undefined, "a cluster is handed out with its client");
    return this.#client;
  }

  /** The leader. @throws InvariantError if there is none, because too few members run */
  get leader(): TestMember {
    const leader = this.members.find(({ isLeader }) => isLeader);
    invariant(leader !== undefined, "the cluster has no leader: start a majority of its members");
    return leader;
  }

  /**
   * Stops the leader like a crash, and resolves when the others have elected a new one: `const lost = await cluster.loseLeader()`. Start it again
   * with `await lost.start()`.
   */
  async loseLeader(): Promise<TestMember> {
    const lost = this.leader;
    await lost.stop();
    return lost;
  }

  /**
   * Moves the time of all members forward: `await cluster.advance(60_000)`. See `TestEtcd.advance`.
   *
   * @throws RangeError if `ms` is not a time in milliseconds
   */
  advance(ms: number): Promise<void> {
    return keepingAlive(() => advanceAll(this.#running, ms));
  }

  /** Stops all members and closes the client: `await cluster.stop()`. A second call waits for the first. */
  stop(): Promise<void> {
    this.#stopping ??= keepingAlive(async () => {
      await this.#client?.close();
      await Promise.all(this.members.map((member) => member.halt()));
      this.#releaseNextTick();
    });
    return this.#stopping;
  }

  /** Like `stop`, for `await using`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  get #running(): Timed[] {
    return this.members.flatMap(({ running }) => running ?? []);
  }

  #anyClock(): Timed["clock"] {
    return (this.#running[0] ?? this.members[0]!).clock;
  }

  /** Elections take a second or two by the clock of the members, so it runs faster until there is a leader. */
  async #elect(work: Promise<void>): Promise<void> {
    const state = { isDone: false };
    const done = work.finally(() => (state.isDone = true));
    done.catch(() => undefined); // awaited below
    await keepingAlive(async () => {
      while (!state.isDone || !this.#isLed) {
        for (const { clock } of this.members) clock.move(HEARTBEAT_MS);
        await new Promise<void>((resolve) => void setTimeout(resolve, EXCHANGE_MS));
      }
      for (const { clock } of this.members) clock.settle();
      await done;
    });
  }

  /** Whether all running members know the same leader, one of them. Without a majority there is nothing to wait for. */
  get #isLed(): boolean {
    const running = this.#running;
    if (running.length <= this.members.length / 2) return true;
    const leader = running[0]!.member.leadership.leader;
    return (
      running.every(({ member }) => member.leadership.leader === leader) &&
      running.some(({ member }) => member.memberId === leader)
    );
  }
}
