import assert from "node:assert/strict";
import test from "node:test";
import { poolThreads, type ThreadLimit, threadLimitOf } from "./thread-limit.ts";

const status = (uid: number, threads: number, capabilities = "0000000000000000"): string =>
  `Uid:\t${uid}\t${uid}\t${uid}\t${uid}\nThreads:\t${threads}\nCapEff:\t${capabilities}\n`;

function limitWith(changed: Readonly<Record<string, string>>): ThreadLimit | undefined {
  const files: Readonly<Record<string, string>> = {
    "/proc/loadavg": "0.1 0.1 0.1 1/300 9\n",
    "/proc/self/mountinfo": "30 1 0:26 / /groups rw - cgroup2 cgroup2 rw\n",
    "/proc/7/cgroup": "0::/slice/unit\n",
    "/proc/7/limits":
      "Max processes             unlimited            unlimited            processes\n",
    "/proc/7/status": status(100, 6),
    "/proc/8/status": status(100, 3),
    "/proc/9/status": status(101, 50),
    "/groups/slice/unit/pids.max": "max\n",
    "/groups/slice/unit/pids.current": "6\n",
    ...changed,
  };
  return threadLimitOf(
    7,
    (path) => files[path],
    () => ["7", "8", "9", "self"],
  );
}

const SIXTEEN = {
  "/proc/7/limits":
    "Max processes             16                   32                   processes\n",
};

test("the limit of a user counts the threads of all its processes", () => {
  assert.equal(limitWith({}), undefined);
  assert.deepEqual(limitWith(SIXTEEN), {
    setting: "LimitNPROC=16 (ulimit -u)",
    max: 16,
    availableThreads: 7,
  });
});

test("root and privileged processes are exempt from it, except in a user namespace", () => {
  assert.equal(limitWith({ ...SIXTEEN, "/proc/7/status": status(0, 6) }), undefined);
  assert.equal(
    limitWith({ ...SIXTEEN, "/proc/7/status": status(100, 6, "0000000001000000") }),
    undefined,
  );
  assert.equal(
    limitWith({ ...SIXTEEN, "/proc/7/status": status(0, 6), "/proc/7/uid_map": " 0 1000 1\n" })
      ?.availableThreads,
    10,
  );
});

test("the tightest limit counts, also that of a parent group, in both versions of control groups", () => {
  const slice = { "/groups/slice/pids.max": "40\n", "/groups/slice/pids.current": "37\n" };
  const version1 = {
    "/proc/self/mountinfo": "30 1 0:26 / /groups rw - cgroup cgroup rw,pids\n",
    "/proc/7/cgroup": "8:pids:/slice/unit\n0::/\n",
  };
  for (const version of [{}, version1]) {
    const limit = limitWith({ ...SIXTEEN, ...slice, ...version });
    assert.equal(limit?.availableThreads, 3);
    assert.match(limit.setting, /^TasksMax=40.*\/groups\/slice\/pids\.max/);
  }
});

test("the pool leaves two threads, but takes the last one", () => {
  const sizes = [-1, 0, 1, 3, 4, 13, 14, Infinity].map((availableThreads) =>
    poolThreads(12, availableThreads),
  );
  assert.deepEqual(sizes, [0, 0, 1, 1, 2, 11, 12, 12]);
});
