/**
 * A cluster under 500 puts a second, with a watcher on every member. It checks that no put or event
 * is lost and that no member ends.
 */
import assert from "node:assert/strict";
import type { ServerBinary } from "../../support/binaries.ts";
import { asBytes, keyValue } from "../../support/client.ts";
import { Cluster, eventually, type ClusterMember } from "../../support/cluster.ts";
import { FIRST_REVISION, PutLedger } from "../../support/ledger.ts";
import { PutLoad } from "../../support/load.ts";
import type { Message } from "../../support/messages.ts";
import type { TestServers } from "../../support/servers.ts";
import { eventsOf, type WatchStream } from "../../support/watch-stream.ts";

const PUTS_PER_SECOND = 500;
/** Puts that were due during an election are sent after it. */
const CATCH_UP_MS = 5_000;
const CHECK_WITHIN_MS = 120_000;
const PREFIX = "load/";

/**
 * Repeats a check whose call ran into an election or a timeout, as happens on a busy machine. A
 * violation is thrown at once.
 */
async function retried(check: () => Promise<unknown>): Promise<void> {
  await eventually("an answer", CHECK_WITHIN_MS, async () => {
    await check();
    return true;
  });
}

/** Watches all puts on one member. After a restart of the member it continues at the next revision. */
class MemberWatcher {
  /** `REVISION KEY` for each event. */
  readonly #events: string[] = [];
  readonly #member: ClusterMember;
  #stream: WatchStream;

  constructor(member: ClusterMember) {
    this.#member = member;
    this.#stream = this.#open();
  }

  resume(): void {
    this.#collect();
    this.#stream.close();
    this.#stream = this.#open();
  }

  /** Waits for this number of events, and returns all. */
  async events(count: number): Promise<readonly string[]> {
    await this.#stream.events(count - this.#events.length);
    this.#collect();
    return this.#events;
  }

  close(): void {
    this.#stream.close();
  }

  #open(): WatchStream {
    const stream = this.#member.client.watch();
    const start = FIRST_REVISION + this.#events.length;
    stream.create({
      key: asBytes(PREFIX),
      range_end: asBytes(`${PREFIX.slice(0, -1)}0`),
      start_revision: start,
    });
    return stream;
  }

  #collect(): void {
    for (const event of this.#stream.answers.splice(0).flatMap(eventsOf)) {
      const { key, modRevision } = keyValue(event["kv"] as Message);
      this.#events.push(`${modRevision} ${Buffer.from(key).toString()}`);
    }
  }
}

export class LoadedCluster {
  readonly cluster: Cluster;
  readonly #ledger = new PutLedger(PREFIX);
  readonly #load: PutLoad;
  readonly #watchers: ReadonlyMap<ClusterMember, MemberWatcher>;
  readonly #began = performance.now();

  private constructor(cluster: Cluster) {
    this.cluster = cluster;
    this.#watchers = new Map(cluster.members.map((member) => [member, new MemberWatcher(member)]));
    const addresses = (): readonly string[] => cluster.addresses;
    this.#load = new PutLoad(this.#ledger, {
      addresses,
      clients: 2,
      inFlight: 64,
      perSecond: PUTS_PER_SECOND,
      catchUpMs: CATCH_UP_MS,
    });
  }

  /** Runs `steps` on a new cluster, then checks every member. Returns a summary. */
  static async run(
    testServers: TestServers,
    binaries: readonly ServerBinary[],
    steps: (loaded: LoadedCluster) => Promise<void>,
  ): Promise<string> {
    const loaded = new LoadedCluster(await Cluster.start(testServers, binaries));
    try {
      await steps(loaded);
      return await loaded.#finish();
    } finally {
      await loaded.#load.stop();
      for (const watcher of loaded.#watchers.values()) watcher.close();
    }
  }

  /** Waits for this number of further acknowledged puts. */
  async puts(count: number): Promise<void> {
    await this.#load.reach(this.#load.acknowledged + count);
  }

  /** Stops a member gracefully. etcd would wait several seconds for an open watch. */
  async stop(member: ClusterMember): Promise<void> {
    this.#watchers.get(member)!.close();
    await member.stop();
  }

  /** Starts a stopped member with this program, and checks the cluster when it has caught up. */
  async restart(member: ClusterMember, binary: ServerBinary = member.binary): Promise<void> {
    await this.cluster.restart(member, binary);
    this.#watchers.get(member)!.resume();
    await retried(() => this.cluster.caughtUp(member));
    await this.check(member);
  }

  /** Checks that all members run and have equal hashes, and that this one has the acknowledged puts. */
  async check(member: ClusterMember): Promise<void> {
    for (const { running, describe, server } of this.cluster.members) {
      assert.ok(running, `${describe} has ended:\n${server.log.slice(-15).join("\n")}`);
    }
    await retried(() => this.#ledger.check(member.client, member.describe));
    await retried(() => this.cluster.sameHash(`at ${member.describe}`));
  }

  async #finish(): Promise<string> {
    const seconds = (performance.now() - this.#began) / 1000;
    await this.#load.stop();
    const { members } = this.cluster;
    await this.check(members[0]!);
    await this.cluster.settled();
    const { hash } = await this.cluster.sameHash("at the end");
    await this.#ledger.checkAll(members[0]!.client, "at the end");
    const stored: (readonly [number, string])[] = [];
    for await (const { key, modRevision } of members[0]!.client.keys()) {
      stored.push([modRevision, Buffer.from(key).toString()]);
    }
    const expected = stored.sort(([a], [b]) => a - b).map((pair) => pair.join(" "));
    for (const [{ describe }, watcher] of this.#watchers) {
      const events = await watcher.events(expected.length);
      const wrong = events.findIndex((event, at) => event !== expected[at]);
      assert.equal(
        wrong,
        -1,
        `the watcher on ${describe} received ${events[wrong]}, expected ${expected[wrong]}`,
      );
    }
    const { acknowledged } = this.#ledger;
    return `${acknowledged} acknowledged puts, ${Math.round(acknowledged / seconds)} a second; ${expected.length} events on each member; hashKV ${hash}`;
  }
}
