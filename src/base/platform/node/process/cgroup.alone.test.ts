import assert from "node:assert/strict";
import test from "node:test";
import { groupLimit } from "./cgroup.ts";

const MACHINE = 8_000;
const V2 = "30 24 0:26 / /sys/fs/cgroup rw,nosuid shared:4 - cgroup2 cgroup2 rw,nsdelegate";
const v1 = (root: string): string =>
  `35 30 0:31 ${root} /sys/fs/cgroup/memory rw - cgroup cgroup rw,memory`;

/** @param files below /sys/fs/cgroup */
function limitOf(
  groups: string,
  mounts: string,
  files: Readonly<Record<string, string>>,
): string | undefined {
  const all: Record<string, string> = {
    "/proc/self/cgroup": `${groups}\n`,
    "/proc/self/mountinfo": `${mounts}\n`,
  };
  for (const [name, text] of Object.entries(files)) all[`/sys/fs/cgroup/${name}`] = `${text}\n`;
  const found = groupLimit((path) => all[path], MACHINE);
  return found && `${found.bytes} ${found.file.replace("/sys/fs/cgroup/", "")}`;
}

test("version 2: a container sees its own group as the root", () => {
  assert.equal(
    limitOf("0::/", V2, { "memory.max": "512", "memory.high": "max" }),
    "512 memory.max",
  );
  assert.equal(
    limitOf("0::/", V2, { "memory.max": "512", "memory.high": "400" }),
    "400 memory.high",
  );
});

test("version 2: the lowest limit of a service and its slices counts", () => {
  const files = { "a.slice/memory.max": "700", "a.slice/b.slice/memory.max": "max" };
  const own = "a.slice/b.slice/etcd.service/memory.max";
  const group = "0::/a.slice/b.slice/etcd.service";
  assert.equal(limitOf(group, V2, { ...files, [own]: "900" }), "700 a.slice/memory.max");
  assert.equal(limitOf(group, V2, { ...files, [own]: "600" }), `600 ${own}`);
});

test("version 1: a container's mount begins at its group, and the limit of its pod is out of sight", () => {
  const groups = "5:cpu,cpuacct:/other\n4:memory:/pods/p/c\n0::/";
  const mounts = `${V2}\n${v1("/pods/p/c")}`;
  const own = { "memory/memory.limit_in_bytes": "900" };
  assert.equal(limitOf(groups, mounts, own), "900 memory/memory.limit_in_bytes");
  const stat = {
    "memory/memory.stat": "cache 1\nhierarchical_memory_limit 600\nhierarchical_memsw_limit 2",
  };
  assert.equal(limitOf(groups, mounts, { ...own, ...stat }), "600 memory/memory.stat");
});

test("a mount's path may have escaped characters", () => {
  const limit = limitOf("4:memory:/a\\x2db c", v1("/a\\134x2db\\040c"), {
    "memory/memory.limit_in_bytes": "900",
  });
  assert.equal(limit, "900 memory/memory.limit_in_bytes");
});

test("no limit: none is set, it is above the machine's memory, it is another group's, or there are no groups", () => {
  assert.equal(limitOf("0::/", V2, { "memory.max": "max" }), undefined);
  assert.equal(
    limitOf("4:memory:/", v1("/"), { "memory/memory.limit_in_bytes": "9223372036854771712" }),
    undefined,
  );
  assert.equal(
    limitOf("4:memory:/ab", v1("/a"), { "memory/memory.limit_in_bytes": "900" }),
    undefined,
  );
  assert.equal(limitOf("0::/../other", V2, { "memory.max": "512" }), undefined);
  assert.equal(
    groupLimit(() => undefined, MACHINE),
    undefined,
  );
});
