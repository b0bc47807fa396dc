/**
 * Checks that the backup keeps its history, and that a person can restore its newest state and an
 * earlier moment.
 */
import { equalBytes } from "../../../src/base/binary/bytes.ts";
import { silentLog } from "../../../src/base/platform/log.ts";
import type { SeededRandom } from "../../../src/base/test-support/seeded-random.ts";
import { BackupError } from "../../../src/backup/service/errors.ts";
import type { BackupDependencies } from "../../../src/backup/continuous/dependencies.ts";
import { Catalog } from "../../../src/backup/continuous/reading/catalog.ts";
import { rebuildFromBackup } from "../../../src/backup/continuous/reading/rebuild-from-backup.ts";
import type { BackupPoint } from "../../../src/backup/continuous/reading/backup-point.ts";
import { restoreBackup } from "../../../src/backup/continuous/restore.ts";
import { openBolt } from "../../../src/storage/bolt/open.ts";
import { SimDisk } from "../../disk.ts";
import type { Host } from "../autopilot/host.ts";
import type { Change } from "../backup/bucket.ts";
import { timelinesOf } from "../backup/objects.ts";
import { sha256 } from "../backup/site.ts";
import { kindOf } from "../backup/steps.ts";
import { MachineClock } from "../machine-clock.ts";
import type { Site, Stage } from "./site.ts";
import { codecFor } from "./store.ts";
import { writesFromFirstSnapshot, writesIn, writesInFiles } from "./traces.ts";

const DATABASE = "/data/db";
/** The leader compares the store with what it has written once in each pass of its upkeep. */
const PASSES_TO_HEAL = 4;

export class BackupChecks {
  hasLostObjects = false;
  readonly #stage: Stage;
  readonly #site: Site;
  readonly #random: SeededRandom;
  /** The clock of the person's own machine, which is always right. */
  readonly #clock: MachineClock;
  /** Times at which the backup was complete, with the keys that the cluster had. */
  #moments: { readonly time: number; readonly keys: ReadonlySet<string> }[] = [];

  constructor(stage: Stage, site: Site, random: SeededRandom) {
    this.#stage = stage;
    this.#site = site;
    this.#random = random;
    this.#clock = new MachineClock(stage.world.scheduler, random);
    stage.store.onChange.add((change) => this.#checkRemoval(change));
    stage.store.onChange.add((change) => this.#noteReplacement(change));
  }

  /** The dependencies for a person's command, with the encryption keys from `oldestKey` on. */
  workstation(oldestKey = this.#site.key): BackupDependencies & { readonly disk: SimDisk } {
    return {
      disk: new SimDisk({ keepsJournal: false }),
      clock: this.#clock.clockFor({ gone: false, heldUntil: 0 }),
      log: silentLog,
      random: this.#random,
      store: this.#stage.store.clientFor(),
      codec: codecFor(this.#random, this.#site.key, oldestKey),
      sha256,
    };
  }

  /**
   * Runs `snapshot restore` for a stopped host without data, as the only member. Returns whether
   * that has worked.
   */
  async restoreOn(host: Host): Promise<boolean> {
    const { world, note } = this.#stage;
    const { name, dataDir, walDir, segmentBytes, initialAdvertisePeerUrls } = host.options;
    const d = { ...this.workstation(), disk: host.machine.spawn(host.options).platform.disk };
    const cluster = {
      initialCluster: `${name}=${initialAdvertisePeerUrls[0]}`,
      initialClusterToken: "etcd-cluster",
    };
    const options = { ...cluster, name, dataDir, walDir, segmentBytes, initialAdvertisePeerUrls };
    world.counts.add("commands: snapshot restore");
    note(`command on ${name}: snapshot restore`);
    try {
      await world.ends(
        "the restore ends",
        Catalog.open(d).then((catalog) => restoreBackup(d, catalog, options)),
      );
      return true;
    } catch (error) {
      if (!(error instanceof BackupError)) throw error;
      note(error.message);
      return false;
    } finally {
      host.end();
    }
  }

  /** Call it when the store has lost objects: the earlier moments may no longer be restorable. */
  onObjectsLost(): void {
    this.#moments = [];
    this.hasLostObjects = true;
  }

  /** The key in the settings must restore exactly these keys. Call it while nothing is written. */
  async checkNewest(keys: ReadonlySet<string>): Promise<void> {
    const { world, plan, store } = this.#stage;
    const end = world.scheduler.now + PASSES_TO_HEAL * plan.timing.upkeepMs;
    for (;;) {
      const fault = await this.#faultOfRestore(keys, this.#site.key);
      if (fault === undefined) break;
      if (world.scheduler.now > end) world.violated("backup-restores", fault);
      await world.pass(plan.timing.upkeepMs / 2);
    }
    const logged = this.hasLostObjects ? keys : writesFromFirstSnapshot(store);
    const skipped = [...keys].filter((key) => !logged.has(key));
    if (skipped.length > 0) {
      world.violated("backup-skips-nothing", `the newest timeline skips ${skipped.join(", ")}`);
    }
    this.#moments.push({ time: Math.floor(this.#clock.wallNow()), keys });
    // The backup knows the time of an entry only this exactly.
    await world.pass(plan.timing.uploadMs / 4);
  }

  /** Checks that an earlier moment can be restored, with all old encryption keys. */
  async checkEarlierMoment(): Promise<void> {
    if (this.#moments.length < 2) return;
    const { world } = this.#stage;
    const { time, keys } = this.#random.pick(this.#moments.slice(0, -1));
    world.counts.add("restores to a time");
    const fault = await this.#faultOfRestore(keys, 1, { time });
    if (fault !== undefined) {
      world.violated("restores-to-time", `for ${new Date(time).toISOString()}, ${fault}`);
    }
  }

  async #faultOfRestore(
    keys: ReadonlySet<string>,
    oldestKey: number,
    point?: BackupPoint,
  ): Promise<string | undefined> {
    const d = this.workstation(oldestKey);
    try {
      const restore = Catalog.open(d).then((catalog) =>
        rebuildFromBackup(d, catalog, { database: DATABASE, point }),
      );
      await this.#stage.world.ends("the restore ends", restore);
    } catch (error) {
      if (error instanceof BackupError) return error.message;
      throw error;
    }
    let found = writesInFiles(d.disk, DATABASE);
    // A free page of a snapshot can have a later write, which no client sees.
    if (found.size > keys.size) {
      found = await this.#stage.world.ends("the database opens", writesInTree(d));
    }
    const [lacking, extra] = [
      [...keys].filter((key) => !found.has(key)),
      [...found].filter((key) => !keys.has(key)),
    ];
    if (lacking.length + extra.length === 0) return undefined;
    return `the restored database lacks [${lacking.join(", ")}], and should not have [${extra.join(", ")}]`;
  }

  /**
   * A store without conditional writes can lose a frame in this way. The newest state must still
   * become restorable.
   */
  #noteReplacement({ key, before, after }: Change): void {
    if (
      this.#stage.plan.isConditional ||
      kindOf(key) !== "frame" ||
      !before ||
      !after ||
      equalBytes(before, after)
    ) {
      return;
    }
    this.#stage.world.counts.add("frames that were replaced");
    this.onObjectsLost();
  }

  /** A run is far shorter than the retention, so only objects that add nothing to a timeline may go. */
  #checkRemoval({ request, key, before, after }: Change): void {
    if (after !== undefined) return;
    const { world, store } = this.#stage;
    if (partsOf(store.objects) < partsOf(new Map(store.objects).set(key, before!))) {
      world.violated(
        "retention",
        `${request.host?.name} removes ${key}, which is within the retention`,
      );
    }
  }
}

/** The number of different frames and of whole snapshots. */
function partsOf(objects: ReadonlyMap<string, Uint8Array>): number {
  return timelinesOf(objects).reduce(
    (sum, { snapshots, frames }) =>
      sum + frames.size + snapshots.filter(({ isWhole }) => isWhole).length,
    0,
  );
}

async function writesInTree(d: BackupDependencies): Promise<Set<string>> {
  const db = await openBolt(d, DATABASE, { readOnly: true });
  const [read, pairs] = [db.beginRead(), [] as Uint8Array[]];
  read
    .bucket(Buffer.from("key"))!
    .forEach(undefined, undefined, (_, pair) => void pairs.push(pair));
  read.end();
  await db.close();
  return writesIn(pairs);
}
