/**
 * A cluster under a light load whose members record their events, with the counters that a kernel
 * would show them.
 */
import type { EventRecord } from "../../../src/server/reports/incidents/events.ts";
import { majorityOf } from "../../../src/base/majority.ts";
import { PutRequest } from "../../../src/base/proto/generated/etcdserverpb/kv.ts";
import type { SeededRandom } from "../../../src/base/test-support/seeded-random.ts";
import { EventLog } from "../../../src/server/member/incidents/event-log.ts";
import { Member } from "../../../src/server/member/member.ts";
import { defaultOptions } from "../../../src/server/member/options.ts";
import { Counts } from "../counts.ts";
import { Machine, type MachineEvents } from "../machine.ts";
import { SimPeerNetwork } from "../peer-network.ts";
import { peerUrlOf } from "../peer-transport.ts";
import { Scheduler } from "../scheduler.ts";
import { Trace } from "../trace.ts";

export const ignore = (): void => undefined;
const UNOBSERVED = new Proxy({}, { get: () => ignore }) as MachineEvents;
export const LOOK_MS = 100;

/**
 * A fault that the simulation has injected, with the cause that `doctor` should name. Times are
 * those of the scheduler.
 */
export interface Deed {
  readonly cause: string;
  readonly members: readonly string[];
  readonly from: number;
  until: number;
}

export class Host {
  readonly machine: Machine;
  readonly counted = { waitedMs: 0, throttledMs: 0 };
  /** Whether its container hides the parent's CPU limit. */
  readonly hidesLimits: boolean;
  /** A machine without power does not even refuse connections. */
  hasPower = true;
  isWiped = false;
  member: Member | undefined;
  events: EventLog | undefined;
  readonly #site: Site;

  constructor(site: Site, name: string) {
    this.#site = site;
    this.machine = new Machine(site, UNOBSERVED, name, site.random);
    this.hidesLimits = site.random.oneIn(4);
  }

  start(): void {
    const { machine, counted, hidesLimits } = this;
    const { hosts, network } = this.#site;
    const options = {
      ...defaultOptions(machine.dataDir),
      name: machine.name,
      segmentBytes: 1 << 14,
      initialAdvertisePeerUrls: [peerUrlOf(machine.name)],
      initialCluster: new Map(hosts.map(({ machine: { name } }) => [name, [peerUrlOf(name)]])),
    };
    const { process, platform, connect } = machine.spawn(options);
    const { peers, credentials } = connect();
    const open = peers.connect.bind(peers);
    const failureOf = (id: bigint): "refused" | undefined => {
      const { hasPower, machine: other } =
        hosts.find((each) => each.machine.memberId === id) ?? this;
      const isCut =
        network.isCut(machine.name, other.name) || network.isCut(other.name, machine.name);
      return hasPower && !isCut && network.receiverOn(other.name) === undefined
        ? "refused"
        : undefined;
    };
    peers.connect = (...all) => ({ ...open(...all), failureOf });
    const counters = {
      hidesLimits,
      idleMs: () => platform.clock.now(),
      times: () => ({
        ranMs: 1,
        waitedMs: counted.waitedMs,
        idleMs: platform.clock.now(),
        collectedMs: 0,
        continues: 0,
      }),
      pressure: () => ({
        throttledMs: hidesLimits ? 0 : counted.throttledMs,
        ioMs: 0,
        majorFaults: 0,
      }),
    };
    [this.events, this.hasPower] = [new EventLog(platform), true];
    const recording = {
      events: this.events,
      counters,
      ownsProcess: true,
      maybeBusiestClient: () => undefined,
    };
    // Only a full disk makes a member fail here. If the disk also hangs, nothing can tell that exit
    // from a crash.
    const onFailure = (): void => {
      if (!process.gone) {
        this.end(machine.heldLast >= this.#site.scheduler.now ? ["disk", "crash"] : ["disk"]);
      }
    };
    const onBooted = (member: Member): Promise<void> => {
      [this.member, machine.memberId] = [member, member.memberId];
      return Promise.resolve();
    };
    Member.start({ platform, peers, credentials, recording }, options, {
      onFailure,
      onBooted,
    }).then((member) => {
      process.member = member;
    }, onFailure);
  }

  /** Ends the process, and starts it again later. */
  end(causes: readonly string[]): void {
    const { random, scheduler } = this.#site;
    const downMs = random.pick([200, 1500, 4000]);
    if (this.hasPower) this.machine.kill();
    else this.machine.losePower(random.pick(["lost", "any"]));
    this.member = undefined;
    this.events = undefined;
    for (const cause of causes) this.#site.did(cause, [this], this.isWiped ? Infinity : downMs);
    scheduler.after(downMs, undefined, () => {
      this.machine.disk.capacityBytes = Infinity;
      if (!this.isWiped) this.start();
    });
  }
}

export class Site {
  readonly scheduler = new Scheduler();
  readonly trace = new Trace();
  readonly counts = new Counts();
  readonly network: SimPeerNetwork;
  readonly random: SeededRandom;
  readonly hosts: readonly Host[];
  readonly deeds: Deed[] = [];
  /** By term: when a majority was last seen to follow its leader. */
  readonly ledUntil = new Map<number, number>();

  constructor(random: SeededRandom) {
    const taps = { onSend: () => this.#noteMajority(), onSnapshotStream: ignore, onOpen: ignore };
    this.random = random;
    this.network = new SimPeerNetwork(
      this.scheduler,
      random.stream("network"),
      this.trace,
      this.counts,
      taps,
    );
    this.hosts = Array.from(
      { length: random.oneIn(6) ? 5 : 3 },
      (_, at) => new Host(this, `m${at + 1}`),
    );
    for (const host of this.hosts) host.start();
    this.#look(0);
  }

  did(cause: string, hosts: readonly Host[], ms: number, from = this.scheduler.now): Deed {
    this.deeds.push({
      cause,
      members: hosts.map(({ machine }) => machine.name),
      from,
      until: from + ms,
    });
    return this.deeds.at(-1)!;
  }

  put({ machine: { process } }: Host, bytes: number): void {
    const request = PutRequest.create({ key: new Uint8Array([1]), value: new Uint8Array(bytes) });
    this.scheduler.after(0, process, () => void process?.member?.writes.put(request).catch(ignore));
  }

  pass(ms: number): Promise<void> {
    let isOver = false;
    this.scheduler.after(ms, undefined, () => {
      isOver = true;
    });
    return this.scheduler.run(() => isOver);
  }

  /** What `doctor` gets from the members that respond. */
  records(): EventRecord[] {
    return this.hosts.flatMap(({ events, machine }) =>
      machine.heldUntil > this.scheduler.now ? [] : (events?.record() ?? []),
    );
  }

  /**
   * Also called for each message, because a leader may regain its majority for only a few
   * milliseconds.
   */
  #noteMajority(): void {
    const terms = this.hosts.flatMap(({ member }) =>
      member?.leadership.hasLeader ? member.observe().term : [],
    );
    for (const term of terms) {
      if (terms.filter((each) => each === term).length >= majorityOf(this.hosts.length)) {
        this.ledUntil.set(term, this.scheduler.now);
      }
    }
  }

  #look(count: number): void {
    this.#noteMajority();
    if (count % 3 === 0) this.put(this.random.pick(this.hosts), 100);
    this.scheduler.after(LOOK_MS, undefined, () => this.#look(count + 1));
  }
}
