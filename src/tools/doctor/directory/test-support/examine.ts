/** Examines and repairs directories on a simulated disk, as `walnut doctor` does. */
import assert from "node:assert/strict";
import type { SimDisk } from "../../../../../sim/disk.ts";
import {
  DATA_DIR,
  machineOf,
  timePassesUntil,
  tinyOptions,
} from "../../../../server/member/test-support/fixture.ts";
import { layoutOf } from "../../../../storage/data-directory/layout.ts";
import { listSegments } from "../../../../storage/wal/segment-files.ts";
import type { ExaminedDirectory } from "../../../../recovery/verdict/clusters.ts";
import { readWithNearbyDirectories } from "../elsewhere/find.ts";
import { fixDirectory } from "../fix.ts";
import { judge } from "../../../../recovery/verdict/judge.ts";

const { segmentBytes } = tinyOptions;

export async function examine(disk: SimDisk, directory = DATA_DIR): Promise<ExaminedDirectory> {
  const facts = await readWithNearbyDirectories(machineOf(disk).platform, directory, {
    segmentBytes,
  });
  return { facts, verdict: judge(facts) };
}

/** Runs `--fix`. Returns the directory afterwards, and a sentence for each change. */
export async function fix(
  disk: SimDisk,
  before: ExaminedDirectory,
  acceptLoss = false,
): Promise<ExaminedDirectory & { readonly done: readonly string[] }> {
  const machine = machineOf(disk);
  const done: string[] = [];
  const fixing = fixDirectory(machine.platform, before, {
    segmentBytes,
    acceptLoss,
    examine: () => examine(disk, before.facts.directory),
    keepOwner: () => false,
    onDone: (sentence) => done.push(sentence),
  });
  const after = await timePassesUntil(machine, fixing);
  assert.deepEqual(disk.openHandles(), []);
  return { ...after, done };
}

/** The paths of the log's segments, oldest first. */
export async function segmentsOf(disk: SimDisk, directory = DATA_DIR): Promise<string[]> {
  const { walDir } = layoutOf(directory);
  return (await listSegments(disk, walDir)).map(({ name }) => `${walDir}/${name}`);
}

/** Removes the first segment, so that the log alone cannot replace `db`. */
export async function purge(disk: SimDisk, directory = DATA_DIR): Promise<void> {
  const [first, second] = await segmentsOf(disk, directory);
  assert.ok(second !== undefined, "the log has several segments");
  await disk.removeFile(first!);
}
