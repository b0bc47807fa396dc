import assert from "node:assert/strict";
import test from "node:test";
import { mebibytes } from "../../../units.ts";
import { availableBytes } from "./available-memory.ts";

const MACHINE_MIB = 8_000;
const OWN_MIB = 20;

/** Returns the MiB of a command in the group `/pod/member`, which has these files. */
function availableMib(
  version: 1 | 2,
  groupFiles: Readonly<Record<string, string | number>>,
  machineFreeMib = MACHINE_MIB - OWN_MIB,
): number {
  const fileSystem = version === 1 ? "cgroup cgroup rw,memory" : "cgroup2 cgroup2 rw";
  const files: Record<string, string> = {
    "/proc/self/cgroup": version === 1 ? "4:memory:/pod/member\n" : "0::/pod/member\n",
    "/proc/self/mountinfo": `30 24 0:26 / /groups rw - ${fileSystem}\n`,
    "/proc/self/status": `Name:\twalnut\nRssAnon:\t   ${OWN_MIB * 1024} kB\n`,
    "/proc/meminfo": `MemFree:  1 kB\nMemAvailable:  ${machineFreeMib * 1024} kB\n`,
  };
  for (const [name, text] of Object.entries(groupFiles)) files[`/groups/${name}`] = `${text}\n`;
  return availableBytes((path) => files[path], mebibytes(MACHINE_MIB)) / mebibytes(1);
}

/** Returns a `memory.stat` with these sizes in MiB. */
const statistics = (sizes: Readonly<Record<string, number>>): string =>
  Object.entries(sizes)
    .map(([name, size]) => `${name} ${mebibytes(size)}`)
    .join("\n");

test("a command has the whole limit if it is alone, and leaves a member space to grow", () => {
  const besideMember = (memberMib: number): number =>
    availableMib(2, {
      "pod/member/memory.max": mebibytes(512),
      "pod/member/memory.stat": statistics({ anon: memberMib + OWN_MIB, file: 99, anon_thp: 8 }),
    });
  assert.deepEqual([0, 100, 300, 600].map(besideMember), [512, 312, 106, 0]);
});

test("version 1: files in a tmpfs count once, and cached files do not count", () => {
  const sizes = { rss: 70, shmem: 50, total_cache: 300, total_rss: 70, total_shmem: 50 };
  const files = {
    "pod/member/memory.limit_in_bytes": mebibytes(512),
    "pod/member/memory.stat": statistics(sizes),
  };
  assert.equal(availableMib(1, files), 312);
});

test("a fuller parent decides, although its limit is higher, and so does a full machine", () => {
  const files = {
    "pod/member/memory.max": mebibytes(512),
    "pod/memory.max": mebibytes(1000),
    "pod/memory.stat": statistics({ anon: 800 + OWN_MIB }),
  };
  assert.equal(availableMib(2, files), 100);
  assert.equal(availableMib(2, files, 80), 50);
  assert.equal(availableMib(2, {}), MACHINE_MIB);
});
