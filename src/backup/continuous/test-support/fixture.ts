/** A member on a simulated disk with a backup in memory. */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { SimDisk } from "../../../../sim/disk.ts";
import type { BackupSource } from "../../service/contract.ts";
import { sourceOfMember } from "../../service/member-source.ts";
import type { MemberOptions } from "../../../server/member/options.ts";
import {
  DATA_DIR,
  machineOf,
  putRequest,
  startMember,
  timePassesUntil,
  type Machine,
  type RunningMember,
} from "../../../server/member/test-support/fixture.ts";
import { Backup } from "../backup.ts";
import type { Codec } from "../codec.ts";
import type { BackupDependencies } from "../dependencies.ts";
import { rebuildFromTimeline, type RebuiltState } from "../reading/rebuild-from-timeline.ts";
import { mustHaveTimeline } from "../reading/timeline.ts";
import { DEFAULT_TIMING, type BackupTiming } from "../writing/options.ts";
import { fakeCodec, MemoryStore } from "./memory-store.ts";

export interface FixtureOptions {
  /** A bucket that another fixture uses, too. */
  readonly objects?: Map<string, Uint8Array>;
  readonly machine?: Machine;
  readonly seed?: number;
  readonly codec?: Codec;
  readonly timing?: Partial<BackupTiming>;
  readonly member?: Partial<MemberOptions>;
  /** As release 0.5.0, which took the backup of a silent owner from any address. */
  readonly comparesNoAddresses?: boolean;
  readonly ownAddresses?: BackupDependencies["ownAddresses"];
  readonly addressesOfName?: BackupDependencies["addressesOfName"];
  readonly prepareStore?: (store: MemoryStore) => void;
}

export function dependenciesOf(
  { platform }: Machine,
  store: MemoryStore,
  codec = fakeCodec(),
): BackupDependencies {
  return { ...platform, store, codec, sha256: () => createHash("sha256") };
}

export class BackupFixture {
  readonly running: RunningMember;
  readonly store: MemoryStore;
  readonly d: BackupDependencies;
  readonly backup: Backup;
  readonly #options: FixtureOptions;
  #count = 0;
  #isFollower = false;

  private constructor(running: RunningMember, options: FixtureOptions) {
    const { objects, codec, timing, prepareStore, ownAddresses, addressesOfName } = options;
    this.#options = options;
    this.running = running;
    this.store = new MemoryStore(objects);
    prepareStore?.(this.store);
    this.d = { ...dependenciesOf(running, this.store, codec), ownAddresses, addressesOfName };
    this.backup = new Backup(this.d, {
      ...DEFAULT_TIMING,
      rehearsalMs: undefined,
      ...timing,
      scratch: "/data/scratch",
      lagFile: "/data/backup-lag.txt",
    });
    this.#follow();
  }

  #follow(startFacts?: Parameters<typeof sourceOfMember>[2]): void {
    const { member, comparesNoAddresses } = this.#options;
    const source = sourceOfMember(
      this.running.member,
      { dataDir: DATA_DIR, walDir: undefined, ...member },
      startFacts,
    );
    const status: BackupSource["status"] = async (handled) => ({
      ...(await source.status(handled)),
      ...(comparesNoAddresses === true && { presentUrls: [] }),
      ...(this.#isFollower && { role: "none" as const }),
    });
    this.backup.follow({ ...source, status });
  }

  static async start(options: FixtureOptions = {}): Promise<BackupFixture> {
    const machine = options.machine ?? machineOf(new SimDisk(), options.seed);
    // Few ticks, so that hours pass quickly.
    const running = await startMember(machine, {
      heartbeatMs: 1000,
      electionMs: 10_000,
      ...options.member,
    });
    const fixture = new BackupFixture(running, options);
    await fixture.pass(1);
    return fixture;
  }

  /** A new writer, which knows as little as that of a new process. */
  async followAgain(uncheckedAfter?: number): Promise<void> {
    await this.until(this.backup.unfollow());
    this.#follow(() => ({ uncheckedAfter }));
  }

  /** Makes the writer believe that another member leads for this time. */
  async stepDown(seconds: number): Promise<void> {
    this.#isFollower = true;
    await this.pass(seconds);
    this.#isFollower = false;
  }

  pass(seconds: number): Promise<void> {
    return this.running.clock.run(seconds * 1000);
  }

  until<Value>(promise: Promise<Value>): Promise<Value> {
    return timePassesUntil(this.running, promise);
  }

  async put(count = 1, valueBytesMin = 0): Promise<void> {
    for (let i = 0; i < count; i++) {
      const n = ++this.#count;
      await this.until(
        this.running.member.writes.put(
          putRequest(`key-${n % 7}`, `secret-${n}`.padEnd(valueBytesMin)),
        ),
      );
    }
  }

  /** One put in each second, so one frame. */
  async write(seconds: number): Promise<void> {
    for (let i = 0; i < seconds; i++) {
      await this.put();
      await this.pass(1);
    }
  }

  /** The newest state of the backup, or that at an entry. It is read through a client of its own. */
  async restore(
    index?: number,
    codec = this.d.codec,
  ): Promise<RebuiltState & { readonly hash: number }> {
    const d = dependenciesOf(this.running, new MemoryStore(this.store.objects), codec);
    const timeline = await mustHaveTimeline(d);
    let hash = 0;
    const end = await timeline.end();
    const onEnd: Parameters<typeof rebuildFromTimeline>[2]["onEnd"] = async ({ tables }) => {
      hash = (await tables.store.hashKv(0)).hash;
    };
    const rebuilt = await this.until(
      rebuildFromTimeline(d, timeline, { database: "/data/restored.db", end, index, onEnd }),
    );
    return { ...rebuilt, hash };
  }

  /** Checks that the backup gives the member's state. */
  async assertComplete(): Promise<void> {
    const { member } = this.running;
    const { index, hash } = await this.restore();
    const expected = await this.until(member.maintenance.hashKv({ revision: 0 }));
    assert.deepEqual(
      { index, hash },
      { index: member.observe().appliedIndex, hash: expected.hash },
    );
  }

  /** The codes of the tasks that fail. */
  problems(): string[] {
    return this.backup.state.problems.map(({ code }) => code);
  }

  async stop(): Promise<void> {
    await this.until(this.running.member.stop());
    await this.until(this.backup.close());
    await this.pass(1);
    assert.deepEqual(this.running.disk.openHandles(), []);
    assert.equal(this.running.clock.timers, 0, "timers are left");
  }
}
