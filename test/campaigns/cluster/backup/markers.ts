/**
 * A backup in MinIO has the delete markers of a busy week. Uploads go on after a restart and a
 * leader transfer, no task fails, and a restore succeeds.
 */
import assert from "node:assert/strict";
import { setTimeout as pause } from "node:timers/promises";
import { ListObjectsV2Command } from "@aws-sdk/client-s3";
import { prefixOf, logKey } from "../../../../src/backup/continuous/format/keys.ts";
import { ageBackup } from "./aged-backup.ts";
import { backupMetric, type Scenario } from "./scenario.ts";
import { StoreProcess } from "./stores/store-process.ts";
import { BUCKET } from "./stores/store.ts";
import {
  checkNoTaskFailed,
  checkRestoreAfterWipe,
  startLoad,
  startTrio,
  transferLeadership,
  untilUploadsGoOn,
} from "./trio.ts";

const PREFIX = "markers";
/** A frame each second. */
const WEEK_FRAMES = 604_800;
/**
 * How much longer a listing must take if it passes the markers. Otherwise the scenario proves
 * nothing.
 */
const SLOWDOWN_MIN = 5;

export const markers: Scenario = async (site, options) => {
  const { store } = site;
  assert.ok(store instanceof StoreProcess);
  const count = options.markers ?? WEEK_FRAMES;
  const timed = async (what: string, work: () => Promise<void>): Promise<number> => {
    const began = performance.now();
    await work();
    const seconds = (performance.now() - began) / 1000;
    options.print(`${what}: ${seconds.toFixed(2)} s`);
    return seconds;
  };
  const fleet = await startTrio(site, options, site.flags(PREFIX));
  const load = startLoad(fleet, options.perSecond);
  await untilUploadsGoOn(fleet, load);
  await checkNoTaskFailed(fleet);
  await Promise.all(fleet.machines.map((machine) => machine.end("SIGTERM")));

  await timed(`making ${count} delete markers`, () => ageBackup(store, PREFIX, count));
  const after = await timed("a listing that starts after them", () =>
    listLog(store, count + 1, count),
  );
  const through = await timed("a listing that passes them", () => listLog(store, count + 1));
  assert.ok(through >= SLOWDOWN_MIN * after, "the markers do not slow MinIO down: raise --markers");

  await timed("a restart, until uploads go on", async () => {
    for (const machine of fleet.machines) machine.start();
    await fleet.untilVoters(fleet.machines);
    await untilUploadsGoOn(fleet, load);
  });
  await timed("a leader transfer, until uploads go on", async () => {
    await transferLeadership(fleet);
    await untilUploadsGoOn(fleet, load);
  });
  // Audits and upkeep run beside the uploads, and a slow listing fails only after its time limit.
  await pause(1000 * options.seconds);
  assert.equal(
    await backupMetric(await fleet.leader(), "timeline"),
    1,
    "the timeline with the markers goes on",
  );
  await timed("a wipe, until the restored cluster uploads", () =>
    checkRestoreAfterWipe(fleet, load),
  );
  await pause(1000 * options.seconds); // upkeep now meets the markers in an old timeline
  await checkNoTaskFailed(fleet);
  options.print(`no task failed, and all ${load.acknowledged.length} puts were restored`);
};

/** Lists the single frames, of which only `live` must be left. */
async function listLog({ client }: StoreProcess, live: number, after?: number): Promise<void> {
  const keyOf = (sequence: number): string => `${PREFIX}/${logKey(1, sequence)}`;
  const Prefix = `${PREFIX}/${prefixOf("log", 1)}`;
  const StartAfter = after === undefined ? undefined : keyOf(after);
  const { Contents = [] } = await client.send(
    new ListObjectsV2Command({ Bucket: BUCKET, Prefix, StartAfter }),
  );
  assert.deepEqual(
    Contents.map(({ Key }) => Key),
    [keyOf(live)],
  );
}
