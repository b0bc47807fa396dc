import assert from "node:assert/strict";
import { test } from "node:test";
import { SimDisk } from "../../../sim/disk.ts";
import { diskErrorOf } from "../../base/platform/disk-error.ts";
import type { DiskSpace } from "../../base/platform/disk.ts";
import {
  machineOf,
  timePassesUntil,
  type Machine,
} from "../../server/member/test-support/fixture.ts";
import { FreeSpace } from "./free-space.ts";

const left = (freeBytes: number): Promise<DiskSpace> =>
  Promise.resolve({ freeBytes, canCreateFiles: true });

function fixture(space: (path: string) => Promise<DiskSpace>): {
  machine: Machine;
  freeSpace: FreeSpace;
} {
  const machine = machineOf(new SimDisk());
  machine.platform.disk.space = space;
  return {
    machine,
    freeSpace: new FreeSpace(machine.platform, {
      dataDir: "/data",
      walDir: "/wal",
      segmentBytes: 64e6,
    }),
  };
}

const STARTS: [
  title: string,
  space: (path: string) => Promise<DiskSpace>,
  quota: number,
  isWarned: boolean,
][] = [
  ["a disk below the quota", () => left(1e9), 2e9, true],
  ["a disk with space for the quota, but not for the log too", () => left(1.55e9), 2e9, true],
  [
    "a disk with space for the next segments of the log, but not for all that it keeps",
    () => left(1.7e9),
    2e9,
    true,
  ],
  ["a disk with space for the rest of the quota, and for the log", () => left(1.85e9), 2e9, false],
  ["a small disk that has only the log", (path) => left(path === "/wal" ? 1e9 : 9e9), 2e9, false],
  ["a member without a quota", () => left(1e9), Infinity, false],
  ["a disk that reports nothing", () => left(Infinity), 2e9, false],
  [
    "a disk that cannot be measured",
    (path) => Promise.reject(diskErrorOf("EIO", "statfs", path)),
    2e9,
    false,
  ],
];

for (const [title, space, quotaBytes, isWarned] of STARTS) {
  test(`the start ${isWarned ? "warns" : "does not warn"} of ${title}`, async () => {
    const { machine, freeSpace } = fixture(space);
    await freeSpace.warnIfBelowQuota({ quotaBytes, fileBytes: 0.5e9 });
    assert.equal(machine.log.lines.length, isWarned ? 1 : 0);
  });
}

test("a scrape shows the space of each part, and keeps those values while the disk hangs", async () => {
  const { machine, freeSpace } = fixture((path) => left(path === "/wal" ? 1e9 : 9e9));
  const shown = new Map<string | undefined, number>();
  const scrape = (): Promise<void> =>
    timePassesUntil(
      machine,
      freeSpace.updateMetric({ set: (_, value, labels) => shown.set(labels?.["part"], value) }),
    );
  await scrape();
  let calls = 0;
  machine.platform.disk.space = () => new Promise(() => calls++);
  await scrape();
  await scrape();
  assert.deepEqual([Object.fromEntries(shown), calls], [{ log: 1e9, db: 9e9 }, 1]);
});
