/**
 * An etcd for tests. It is a real member behind a real port, so any etcd client can use it, and it
 * behaves like the server in production. Four things are replaced or added for the test:
 *
 * - The member's files are on a `MemoryDisk`. An image of that disk makes `reset` and `clone` fast.
 * - Its clock can be moved forward (`time/`), so a test need not wait for a lease to expire.
 * - Its gRPC handlers are wrapped, to inject faults (`faults/`) and to tell a client when the test
 *   ends its lease (`leases/`).
 * - The port forwards to the current member (`current-member.ts`). So the port and its connections
 *   stay when `reset` or `restart` replaces the member.
 */
import { Etcd } from "../client/etcd.ts";
import { MemberResources } from "../host/member-resources.ts";
import { type OwnPlatform, platformWithLog } from "../host/platform-with-log.ts";
import type { SharedPort } from "../net/grpc/port.ts";
import { type DiskImage, MemoryDisk } from "../base/platform/memory/disk.ts";
import type { Platform } from "../base/platform/platform.ts";
import { DeleteRangeRequest, PutRequest } from "../base/proto/generated/etcdserverpb/kv.ts";
import {
  AlarmRequest_AlarmAction as AlarmAction,
  AlarmType,
} from "../base/proto/generated/etcdserverpb/maintenance.ts";
import type { Member } from "../server/member/member.ts";
import { OperationQueue } from "./operation-queue.ts";
import { expireLease, type LeaseTarget } from "./leases/end-leases.ts";
import { LeaseHolders } from "./leases/lease-holders.ts";
import { advanceTime, type TimedServers } from "./time/advance.ts";
import { MovableClock } from "./time/clock.ts";
import { FaultyCalls } from "./faults/faults.ts";
import { pinNextTick } from "./next-tick.ts";
import { DATA_DIR, withTestDefaults, type StartEtcdOptions } from "./options.ts";
import { readSeed, writeSeed } from "./seed.ts";
import { CurrentMember } from "./current-member.ts";

/** `compactUnderWatches` writes and deletes this key, to create revisions that it can compact. */
const SCRATCH_KEY = new TextEncoder().encode("\0walnut/testing");

/** A running member with its own clock and disk. */
interface MemberInMemory {
  readonly member: Member;
  readonly clock: MovableClock;
  readonly disk: MemoryDisk;
}

/** What `TestEtcd.start` has created for the constructor. */
interface TestEtcdParts {
  readonly options: StartEtcdOptions;
  readonly platform: OwnPlatform;
  readonly resources: MemberResources;
  readonly running: MemberInMemory;
  readonly initialImage: DiskImage;
  readonly releaseNextTick: () => void;
}

/** A running etcd in memory. Create it with `startEtcd`. */
export class TestEtcd extends FaultyCalls {
  /** The URL for any etcd client, for example `http://127.0.0.1:41273`. */
  readonly url: string;
  /** A client of this server, which connects with its first call. It is closed by `stop`. */
  readonly client: Etcd;
  readonly #options: StartEtcdOptions;
  readonly #platform: OwnPlatform;
  readonly #resources: MemberResources;
  readonly #ports: readonly SharedPort[];
  readonly #currentMember: CurrentMember;
  readonly #leaseHolders = new LeaseHolders();
  /** The data to which `reset` returns. */
  readonly #initialImage: DiskImage;
  readonly #releaseNextTick: () => void;
  readonly #operations: OperationQueue;
  #running: MemberInMemory;

  private constructor(parts: TestEtcdParts) {
    super();
    this.#options = parts.options;
    this.#platform = parts.platform;
    this.#resources = parts.resources;
    this.#running = parts.running;
    this.#initialImage = parts.initialImage;
    this.#releaseNextTick = parts.releaseNextTick;
    this.#currentMember = new CurrentMember(parts.running.member);
    const { services } = this.#currentMember;
    this.#ports = parts.resources.serve(services, {
      wrapHandlers: (handlers) => this.#leaseHolders.wrap(this.faults.wrap(handlers), services),
    });
    this.url = parts.resources.ports.clientUrls[0]!;
    this.client = new Etcd(this.url);
    this.#operations = new OperationQueue(
      `${this.url} was stopped: start another with startEtcd()`,
    );
  }

  /**
   * Starts a server. Tests call `startEtcd` instead.
   *
   * @param image the data to begin with, which replaces the option `seed`
   */
  static async start(options: StartEtcdOptions, image?: DiskImage): Promise<TestEtcd> {
    const seed = image === undefined ? await readSeed(options.seed) : [];
    const releaseNextTick = pinNextTick();
    const platform = platformWithLog(options.log, false);

    let resources: MemberResources | undefined;
    let running: MemberInMemory | undefined;
    try {
      resources = await MemberResources.open(
        { ...withTestDefaults(options), dataDir: DATA_DIR },
        platform,
      );
      running = await startMember(resources, platform, image?.mount() ?? new MemoryDisk());
      await writeSeed(running.member, seed);
    } catch (error) {
      await running?.member.stop();
      running?.clock.close();
      await resources?.close();
      platform.closeLog?.();
      releaseNextTick();
      throw error;
    }

    const initialImage = image ?? running.disk.image();
    return new TestEtcd({ options, platform, resources, running, initialImage, releaseNextTick });
  }

  /**
   * Returns to the state in which this server began: its seed, or for a clone the state that was
   * copied. Revisions, leases, users, alarms and time begin again, too, and faults end. Clients
   * stay connected; open watches are canceled with the reason "walnut/testing: the server was
   * reset".
   */
  reset(): Promise<void> {
    return this.#operations.run(async () => {
      this.faults.endAll();
      // Let the clients' pending requests arrive. A `Registration` learns of the reset through its
      // watch, so that watch must exist by then.
      await this.#leaseHolders.awaitRenewals();

      // The new member takes over the open streams before the old member's stop could end them.
      const previous = this.#running;
      this.#running = await startMember(
        this.#resources,
        this.#platform,
        this.#initialImage.mount(),
      );
      this.#currentMember.replaceAfterReset(this.#running.member);
      await previous.member.stop();
      previous.clock.close();
    });
  }

  /**
   * Starts another server with a copy of the current state, on a port of its own. Both are
   * independent from then on. Leases have their full TTL again, as after a restart of etcd.
   */
  clone(): Promise<TestEtcd> {
    const { listenClientUrls: _ownAddress, ...options } = this.#options;
    return this.#operations.run(() => TestEtcd.start(options, this.#running.disk.image()));
  }

  /** The memory that the server's files take, in bytes. */
  get usedBytes(): number {
    return this.#running.disk.usedBytes;
  }

  /** Stops the server and closes its client. A second call waits for the first. */
  stop(): Promise<void> {
    return this.#operations.stop(async () => {
      await this.client.close();
      this.faults.endAll();
      const { member, clock } = this.#running;
      member.endStreams();
      await Promise.all(this.#ports.map((port) => port.stop(0)));
      await member.stop();
      clock.close();
      this.#platform.closeLog?.();
      this.#releaseNextTick();
    });
  }

  /** Calls `stop`, for `await using`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  /**
   * Moves the server's time forward by exactly `ms`: `await etcd.advance(60_000)`. When it
   * resolves, the leases that have expired by then are revoked with their keys, their holders have
   * been told, and automatic compactions are done.
   *
   * Clients cannot renew a lease meanwhile, so it expires as if its program had hung for that long.
   * Real time does not add to the moved time: a lease of 10 s is alive after 9,999 ms, in any
   * number of calls.
   *
   * @throws RangeError if `ms` is not a time in milliseconds
   */
  advance(ms: number): Promise<void> {
    return this.#operations.run(() => advanceTime(this.#timedServers, ms));
  }

  /**
   * Ends one lease as if it had expired, without moving time: `await etcd.expireLease(lock)`. Pass
   * `{ holderOf: "jobs" }` for a lock or a leadership that the test has no object of. The lease's
   * holder is told first. Then its keys are deleted, and the next client in line can take over.
   *
   * @throws RangeError if there is no such lease, TypeError for anything that does not name a lease
   */
  expireLease(lease: LeaseTarget): Promise<void> {
    return this.#operations.run(() => expireLease(this.#timedServers, lease));
  }

  get #timedServers(): TimedServers {
    const { clock, member } = this.#running;
    return {
      clock,
      delays: this.faults.delays,
      holders: this.#leaseHolders,
      majority: () => [member],
    };
  }

  /**
   * Breaks all watch streams, and compacts the revisions with which they would resume: clients
   * learn that they have missed changes. This writes two revisions, so it fails where a write
   * fails: without a user when authentication is enabled, and when the database is full.
   */
  compactUnderWatches(): Promise<void> {
    return this.#operations.run(async () => {
      const { member } = this.#running;
      // The watchers must not receive the new revisions, or they would resume after the compaction.
      this.#currentMember.muteWatches();
      try {
        await member.writes.put({ ...PutRequest.create(), key: SCRATCH_KEY });
        const { header } = await member.writes.deleteRange({
          ...DeleteRangeRequest.create(),
          key: SCRATCH_KEY,
        });
        await member.writes.compact({ revision: header!.revision, physical: true });
      } finally {
        this.cutWatches();
      }
    });
  }

  /**
   * Raises the alarm NOSPACE, as when the database has reached its quota: writes fail, reads and
   * deletes work.
   */
  async fillDatabase(): Promise<void> {
    await this.#setSpaceAlarm(AlarmAction.ACTIVATE);
  }

  /** Ends the alarm NOSPACE. */
  async freeDatabase(): Promise<void> {
    await this.#setSpaceAlarm(AlarmAction.DEACTIVATE);
  }

  /** Stops the member and starts it again with the same data. Calls fail meanwhile, and streams end. */
  restart(): Promise<void> {
    return this.#operations.run(async () => {
      this.faults.delays.abortAll();
      const { member, clock, disk } = this.#running;
      await member.stop();
      clock.close();
      this.#running = await startMember(this.#resources, this.#platform, disk);
      this.#currentMember.replaceAfterRestart(this.#running.member);
    });
  }

  async #setSpaceAlarm(action: AlarmAction): Promise<void> {
    const { member } = this.#running;
    await member.maintenance.alarm({ action, memberID: member.memberId, alarm: AlarmType.NOSPACE });
  }
}

/** Starts a member on `disk`, with a new clock that begins at the real time. */
async function startMember(
  resources: MemberResources,
  platform: Platform,
  disk: MemoryDisk,
): Promise<MemberInMemory> {
  const clock = new MovableClock();
  const member = await resources.startMember({ platform: { ...platform, disk, clock } });
  return { member, clock, disk };
}
