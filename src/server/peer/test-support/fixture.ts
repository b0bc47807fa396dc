/**
 * Members without raft, each with its own peer port. The end of a test checks that no socket and no
 * timer is left.
 */
import assert from "node:assert/strict";
import { until } from "../../../base/test-support/until.ts";
import { NodeClock } from "../../../base/platform/node/clock.ts";
import type { Clock, Timer } from "../../../base/platform/clock.ts";
import type { Log } from "../../../base/platform/log.ts";
import { makeMessage, type Message, MessageType } from "../../../base/proto/raft.ts";
import type { LocalIdentity, Peers } from "../../../storage/membership/peer-transport.ts";
import { HttpPeers, type HttpPeersOptions } from "../http-peers.ts";
import type { PeerMetricName, PeerMetrics } from "../metrics.ts";
import { ScriptedMember } from "./scripted-member.ts";

export const CLUSTER_ID = 0xc1c1_c1c1_c1c1_c1c1n;

/** The part of `node:test`'s context that is needed here. */
interface Teardown {
  after(fn: () => unknown): void;
}

/** The real clock; tracks which timers are set. */
class CountingClock implements Clock {
  readonly timers = new Set<object>();
  readonly #clock = new NodeClock();

  now(): number {
    return this.#clock.now();
  }

  wallNow(): number {
    return this.#clock.wallNow();
  }

  after(delayMs: number, run: () => void, holds?: "process"): Timer {
    const mark = {};
    this.timers.add(mark);
    const timer = this.#clock.after(
      delayMs,
      () => {
        this.timers.delete(mark);
        run();
      },
      holds,
    );
    return this.#forget(timer, mark);
  }

  every(intervalMs: number, run: () => void): Timer {
    const mark = {};
    this.timers.add(mark);
    return this.#forget(this.#clock.every(intervalMs, run), mark);
  }

  #forget(timer: Timer, mark: object): Timer {
    return {
      cancel: () => {
        this.timers.delete(mark);
        timer.cancel();
      },
    };
  }

  yield(): Promise<void> {
    return this.#clock.yield();
  }
}

/** The same clock with a wrong wall-clock time. */
export function wrongWallClock(clock: Clock, aheadMs: number): Clock {
  return {
    now: () => clock.now(),
    wallNow: () => clock.wallNow() + aheadMs,
    after: (delayMs, run, holds) => clock.after(delayMs, run, holds),
    every: (intervalMs, run) => clock.every(intervalMs, run),
    yield: () => clock.yield(),
  };
}

/** Sums up counters under `name` and `name ID`, and keeps the value of a gauge under `name ID`. */
class CountingMetrics implements PeerMetrics {
  readonly counts = new Map<string, number>();

  count(name: PeerMetricName, by = 1, labels: Readonly<Record<string, string>> = {}): void {
    for (const key of [name, `${name} ${Object.values(labels).join(" ")}`]) {
      this.counts.set(key, (this.counts.get(key) ?? 0) + by);
    }
  }

  set(name: PeerMetricName, value: number, labels: Readonly<Record<string, string>> = {}): void {
    this.counts.set(`${name} ${Object.values(labels).join(" ")}`, value);
  }

  observe(
    name: PeerMetricName,
    _value: number,
    labels: Readonly<Record<string, string>> = {},
  ): void {
    this.count(name, 1, labels);
  }
}

export interface TestNode {
  readonly id: bigint;
  readonly local: LocalIdentity;
  readonly httpPeers: HttpPeers;
  readonly member: ScriptedMember;
  readonly peers: Peers;
  readonly url: string;
}

export class PeerFixture {
  readonly clock = new CountingClock();
  readonly #metrics = new CountingMetrics();
  readonly #lines: string[] = [];
  readonly #log: Log = {
    debug: (message) => this.#lines.push(message),
    info: (message) => this.#lines.push(message),
    warn: (message) => this.#lines.push(message),
    error: (message) => this.#lines.push(message),
    with: () => this.#log,
  };
  readonly #nodes: TestNode[] = [];
  readonly #ports: HttpPeers[] = [];
  readonly #closers: (() => unknown)[] = [];

  static for(test: Teardown): PeerFixture {
    const fixture = new PeerFixture();
    test.after(async () => fixture.clear());
    return fixture;
  }

  /** Registers a function to run at the end of the test. */
  onCleanup(close: () => unknown): void {
    this.#closers.push(close);
  }

  /** @param clock for a member whose wall clock is wrong */
  async openPort(
    options: Partial<HttpPeersOptions> = {},
    clock: Clock = this.clock,
  ): Promise<HttpPeers> {
    const httpPeers = await HttpPeers.open(
      { listenUrls: ["http://127.0.0.1:0"], ...options },
      { clock, log: this.#log, metrics: this.#metrics },
    );
    this.#ports.push(httpPeers);
    return httpPeers;
  }

  async startNode(
    id: bigint,
    options: Partial<HttpPeersOptions> = {},
    clock: Clock = this.clock,
  ): Promise<TestNode> {
    const httpPeers = await this.openPort(options, clock);
    const member = new ScriptedMember({ memberId: id, clusterId: CLUSTER_ID });
    const local = { memberId: id, clusterId: CLUSTER_ID };
    const peers = httpPeers.connect(local, member);
    member.peers = peers;
    const node: TestNode = { id, local, httpPeers, member, peers, url: httpPeers.listenUrls[0]! };
    this.#nodes.push(node);
    return node;
  }

  /** Starts two members that know each other. */
  async startPair(options: Partial<HttpPeersOptions> = {}): Promise<readonly [TestNode, TestNode]> {
    const a = await this.startNode(0xan, options);
    const b = await this.startNode(0xbn, options);
    a.peers.add(b.id, [b.url]);
    b.peers.add(a.id, [a.url]);
    return [a, b];
  }

  /** Waits until both have all four streams. */
  async connected(a: TestNode, b: TestNode): Promise<void> {
    await until(() => open(a, b.id) && open(b, a.id), "all streams are open");
  }

  /** The current sum of a metric; with an ID, for that member only. */
  counted(name: PeerMetricName, id?: string): number {
    return this.#metrics.counts.get(id === undefined ? name : `${name} ${id}`) ?? 0;
  }

  /** The messages of the log, in order. */
  get logged(): readonly string[] {
    return this.#lines;
  }

  /** How often a message was logged. */
  logCount(message: string): number {
    return this.#lines.filter((line) => line === message).length;
  }

  snapshotMessage(from: TestNode, to: TestNode, index: number): Message {
    const confState = {
      voters: [from.id, to.id],
      learners: [],
      votersOutgoing: [],
      learnersNext: [],
      autoLeave: false,
    };
    return makeMessage({
      type: MessageType.snapshot,
      from: from.id,
      to: to.id,
      term: 7,
      snapshot: { data: new TextEncoder().encode("{}"), metadata: { index, term: 7, confState } },
    });
  }

  /** Stops everything and checks that nothing is left. */
  async clear(): Promise<void> {
    for (const { peers } of this.#nodes) await peers.stop();
    for (const httpPeers of this.#ports) await httpPeers.close();
    for (const close of this.#closers) await close();
    const notificationCount = this.#nodes.map(({ member }) => member.notificationCount);
    assert.equal(this.clock.timers.size, 0, "no timer is left");
    // A handle may remain for some turns after its last event.
    for (let turn = 0; turn < 10 && openSockets().length > 0; turn++) {
      await new Promise(setImmediate);
    }
    assert.deepEqual(openSockets(), [], "no socket is left");
    assert.deepEqual(
      this.#nodes.map(({ member }) => member.notificationCount),
      notificationCount,
      "no notification after the end",
    );
  }
}

function open({ httpPeers }: TestNode, id: bigint): boolean {
  return httpPeers.describe(id) === "append+message out, append+message in";
}

function openSockets(): string[] {
  return process.getActiveResourcesInfo().filter((kind) => /^(TCP|TLS)/.test(kind));
}
