/**
 * A cluster for tests. Its members are real: they elect a leader, and replicate over real ports. As
 * in `TestEtcd`, their files are in memory, and faults can be injected into their calls. A test can
 * also stop members and partition the network.
 *
 * All members share one `MovableClock`. Time moves only in steps, between which the members can
 * hear from each other, so that moving time never costs the cluster its leader.
 */
import { maybeMajority } from "../../base/majority.ts";
import { invariant } from "../../base/errors.ts";
import { Etcd } from "../../client/etcd.ts";
import { keepingProcessAlive } from "../../host/keep-process-alive.ts";
import { type OwnPlatform, platformWithLog } from "../../host/platform-with-log.ts";
import type { Member } from "../../server/member/member.ts";
import { OperationQueue } from "../operation-queue.ts";
import { expireLease, type LeaseTarget } from "../leases/end-leases.ts";
import { LeaseHolders } from "../leases/lease-holders.ts";
import { leaderOf, pause, untilCaughtUp } from "../time/settle.ts";
import { advanceTime, type TimedServers } from "../time/advance.ts";
import { MovableClock } from "../time/clock.ts";
import { type ClusterContext, TestMember } from "./cluster-member.ts";
import { FaultyCalls } from "../faults/faults.ts";
import { pinNextTick } from "../next-tick.ts";
import type { StartEtcdOptions } from "../options.ts";
import { readSeed, type Seed, writeSeed } from "../seed.ts";
import { Partitions } from "./partitions.ts";

/** During an election, time moves in steps of etcd's default heartbeat interval. */
const HEARTBEAT_MS = 100;
/** The real time that the members get to exchange messages after each of those steps. */
const MESSAGE_EXCHANGE_MS = 2;

/** A running cluster in memory. Create it with `startCluster`. */
export class TestCluster extends FaultyCalls {
  readonly members: readonly TestMember[];
  readonly #releaseNextTick = pinNextTick();
  readonly #platform: OwnPlatform;
  readonly #operations = new OperationQueue(
    "the cluster was stopped: start another with startCluster()",
  );
  readonly #partitions = new Partitions();
  readonly #leaseHolders = new LeaseHolders();
  readonly #seed: Seed;
  #clock = new MovableClock();
  #client: Etcd | undefined;

  private constructor(size: number, options: StartEtcdOptions, seed: Seed) {
    super();
    this.#seed = seed;
    this.#platform = platformWithLog(options.log, false);
    const context: ClusterContext = {
      platform: this.#platform,
      options,
      wrapHandlers: (handlers, member) =>
        this.#leaseHolders.wrap(this.faults.wrap(handlers), member),
      partitions: this.#partitions,
      clock: () => this.#clock,
      fastForwardElection: (work) => this.#fastForwardElection(work),
    };
    this.members = Array.from({ length: size }, (_, i) => new TestMember(`m${i + 1}`, context));
  }

  /** Starts a cluster. Tests call `startCluster` instead. */
  static async start(size: number, options: StartEtcdOptions): Promise<TestCluster> {
    const cluster = new TestCluster(size, options, await readSeed(options.seed));
    try {
      await keepingProcessAlive(() => cluster.#start());
      return cluster;
    } catch (error) {
      await cluster.stop();
      throw error;
    }
  }

  async #start(): Promise<void> {
    const { members } = this;
    // Bind all ports first, because each member must know the other members' peer URLs.
    const resources = await Promise.all(members.map((member) => member.bind()));
    const initialCluster = new Map(members.map(({ name, peerUrl }) => [name, [peerUrl]]));

    const starts = members.map((member, i) => member.run(resources[i]!, initialCluster));
    await this.#fastForwardElection(Promise.all(starts));
    await this.#writeSeed();
    this.#client = new Etcd(this.urls);
  }

  async #writeSeed(): Promise<void> {
    if (this.#seed.length === 0) return;
    await writeSeed(this.leader.running!.member, this.#seed);
    await untilCaughtUp(this.#runningMembers);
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

  /**
   * The member that leads the cluster.
   *
   * @throws InvariantError if there is no leader, because too few members run or reach each other
   */
  get leader(): TestMember {
    const leader = this.members.find(({ isLeader }) => isLeader);
    invariant(
      leader !== undefined,
      "the cluster has no leader: start a majority of its members, or heal it",
    );
    return leader;
  }

  /**
   * Stops the leader like a crash: `const lost = await cluster.loseLeader()`. Resolves when the
   * other members have elected a new leader. Start the stopped member again with `await
   * lost.start()`.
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
    return this.#operations.run(() => advanceTime(this.#timedServers, ms));
  }

  /**
   * Ends one lease as if it had expired: `await cluster.expireLease(lock)`. See
   * `TestEtcd.expireLease`.
   *
   * @throws RangeError if there is no such lease, TypeError for anything that does not name a
   *   lease, RequestError `SERVER_NO_LEADER`
   */
  expireLease(lease: LeaseTarget): Promise<void> {
    return this.#operations.run(() => expireLease(this.#timedServers, lease));
  }

  /**
   * Cuts members off from the others: `await cluster.partition(cluster.leader)`. Each argument is a
   * member or a group of members that still reach each other; the remaining members are one more
   * group. Clients reach all members. It replaces an earlier partition.
   *
   * Resolves when a group with a majority has a leader, and the other members know that they have
   * no leader.
   *
   * @throws TypeError without a member, for a member that is named twice, and for anything that is
   *   not a member of this cluster
   */
  async partition(...groups: readonly (TestMember | readonly TestMember[])[]): Promise<void> {
    const named = groups.flat();
    if (named.length === 0 || !named.every((member) => this.members.includes(member))) {
      throw new TypeError(
        "partition: give members of this cluster, such as cluster.leader or cluster.members[0]",
      );
    }
    const repeated = named.find((member, i) => named.indexOf(member) !== i);
    if (repeated !== undefined) {
      throw new TypeError(`partition: ${repeated.name} is named twice; put it in one group`);
    }

    const peerUrlGroups = groups.map((group) => [group].flat().map(({ peerUrl }) => peerUrl));
    await this.#setPartition(peerUrlGroups);
  }

  /**
   * Ends the partition: `await cluster.heal()`. Resolves when all running members follow one leader
   * and have its data, if they are a majority.
   */
  heal(): Promise<void> {
    return this.#setPartition([]);
  }

  /**
   * Returns to the beginning, as `TestEtcd.reset` does: `await cluster.reset()`. It also ends a
   * partition and starts the members that were stopped. The URLs stay, and clients stay connected;
   * the leader may be another member.
   */
  reset(): Promise<void> {
    return this.#operations.run(async () => {
      // 1. End all faults, and let the clients' pending requests arrive. A `Registration` learns of
      //    the reset through its watch, so that watch must exist by then.
      this.faults.endAll();
      this.#partitions.setGroups([]);
      await this.#leaseHolders.awaitRenewals();

      // 2. Cut the old members off, so that none of their messages reaches the new members.
      await Promise.all(this.members.map((member) => member.disconnect()));

      // 3. Start the new members on a new clock. The old clock is not moved any more, so that the
      //    old members do not end their clients' streams for lack of a leader.
      const previousClock = this.#clock;
      this.#clock = new MovableClock();
      await this.#fastForwardElection(Promise.all(this.members.map((member) => member.reset())));
      previousClock.close();

      // 4. The new members have no data, so write the seed again.
      await this.#writeSeed();
    });
  }

  /**
   * Stops all members and closes the client: `await cluster.stop()`. A second call waits for the
   * first.
   */
  stop(): Promise<void> {
    return this.#operations.stop(async () => {
      await this.#client?.close();
      this.faults.endAll();
      await Promise.all(this.members.map((member) => member.halt()));
      this.#clock.close();
      this.#platform.closeLog?.();
      this.#releaseNextTick();
    });
  }

  /** Calls `stop`, for `await using`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  get #timedServers(): TimedServers {
    return {
      clock: this.#clock,
      delays: this.faults.delays,
      holders: this.#leaseHolders,
      majority: () => this.#majority,
    };
  }

  get #runningMembers(): Member[] {
    return this.members.flatMap(({ running }) => running?.member ?? []);
  }

  /**
   * The running members that reach each other, if they are a majority of the cluster. Otherwise the
   * list is empty.
   */
  get #majority(): Member[] {
    const groups = this.members.map((member) =>
      this.members
        .filter((peer) => this.#partitions.areConnected(member.peerUrl, peer.peerUrl))
        .flatMap(({ running }) => running?.member ?? []),
    );
    return maybeMajority(groups, this.members.length) ?? [];
  }

  /**
   * Whether all members of the majority follow the same leader, which is a member of the majority.
   * It is also true without a majority, because then there is no election to wait for.
   */
  get #isElectionSettled(): boolean {
    const majority = this.#majority;
    const leaderId = leaderOf(majority)?.memberId;
    return majority.every(({ leadership }) => leadership.leader === leaderId);
  }

  /** Whether all running members outside the majority have noticed that they have no leader. */
  get #isMinorityLeaderless(): boolean {
    const majority = this.#majority;
    return this.#runningMembers.every(
      (member) => majority.includes(member) || !member.leadership.hasLeader,
    );
  }

  /** Divides the network into groups of peer URLs, and waits until all members have adapted to it. */
  #setPartition(groups: readonly (readonly string[])[]): Promise<void> {
    return this.#operations.run(async () => {
      this.#partitions.setGroups(groups);
      await this.#fastForwardElection(Promise.resolve(), () => this.#isMinorityLeaderless);
      await this.#fastForwardElection(untilCaughtUp(this.#majority));
    });
  }

  /**
   * Moves the clock forward until `work` has resolved, the majority has a leader, and
   * `isGoalReached` returns true. An election takes a second or two by the members' clock, which a
   * test should not have to wait for. Leases do not age meanwhile.
   *
   * @throws the error of `work`, as soon as it has failed
   */
  async #fastForwardElection(
    work: Promise<unknown>,
    isGoalReached = (): boolean => true,
  ): Promise<void> {
    let workState: "pending" | "done" | "failed" = "pending";
    work.then(
      () => {
        workState = "done";
      },
      () => {
        // The `await` at the end of this method throws the error.
        workState = "failed";
      },
    );
    const isOver = (): boolean => {
      if (workState === "failed") return true;
      return workState === "done" && this.#isElectionSettled && isGoalReached();
    };

    const leaseClockReleases = this.#runningMembers.map(({ leases }) => leases.control.holdClock());
    while (!isOver()) {
      this.#clock.move(HEARTBEAT_MS);
      await pause(MESSAGE_EXCHANGE_MS);
    }
    for (const release of leaseClockReleases) release();
    this.#clock.rescheduleRealTimers();
    await work;
  }
}
