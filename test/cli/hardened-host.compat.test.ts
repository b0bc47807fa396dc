/**
 * Hosts that forbid or lack something: Walnut serves, or its error names the cause.
 * `test/packaging/system/executable.ts` has the cases of the executable.
 */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdirSync, readdirSync } from "node:fs";
import { join } from "node:path";
import test from "node:test";
import { walnut } from "../support/binaries.ts";
import { SecureSite } from "../support/secure-site.ts";
import { refusalIn, runToEnd, TestServers } from "../support/servers.ts";
import { run, skipWithout } from "../support/tools.ts";
import { WITHOUT_NETLINK } from "../support/seccomp.ts";

const UNSHARE = ["--map-root-user", "--mount"];
const canMount =
  (process.env["CI"] ?? "") !== "" || spawnSync("unshare", [...UNSHARE, "true"]).status === 0;
const mounting = { skip: canMount ? false : "mount namespaces cannot be created here" };
const tracing = { skip: skipWithout("strace", "strace") };

/** A prefix under which a new folder is a mount point, on the same device as its parent. */
function mountedAt(folder: string): string[] {
  mkdirSync(folder, { recursive: true });
  return ["unshare", ...UNSHARE, "sh", "-ec", 'mount --bind "$0" "$0"; exec "$@"', folder];
}

/** A prefix under which each of these calls fails; with a path, only those on it. */
function failing(calls: string, error: string, path?: string): string[] {
  const only = path === undefined ? [] : ["-P", path];
  return [
    "strace",
    "-Dfo",
    "/dev/null",
    "--seccomp-bpf",
    ...only,
    `-etrace=${calls}`,
    `-einject=${calls}:error=${error}`,
  ];
}

test(
  "a --wal-dir that is a mount point is named, and the folder that the error suggests works",
  mounting,
  async (t) => {
    const servers = TestServers.for(t);
    const [config, volume] = [await servers.memberConfig(), join(servers.folder, "volume")];
    const wrap = mountedAt(volume);
    mkdirSync(join(volume, "lost+found"));
    const refusal = refusalIn(
      (await runToEnd(walnut(), config, { wrap, flags: [`--wal-dir=${volume}`] })).log,
    );
    assert.match(refusal, /DISK_UNSUPPORTED: .* it is a mount point/);
    const { client } = await servers.start(walnut(), config, {
      wrap,
      flags: /--wal-dir \S+/.exec(refusal)![0].split(" "),
    });
    assert.equal(await client.put("a", "1"), 2);
  },
);

test(
  "a snapshot is restored into a data directory that is a mount point, and is served there",
  mounting,
  async (t) => {
    const servers = TestServers.for(t);
    const [first, config] = [await servers.memberConfig(), await servers.memberConfig("default")];
    const { client, address } = await servers.start(walnut(), first, {
      wrap: mountedAt(first.dataDir),
    });
    await client.put("a", "1");
    const wrap = mountedAt(config.dataDir);
    for (const words of [
      `save a.db --endpoints=${address}`,
      `restore a.db --bump-revision=0 --data-dir=${config.dataDir}`,
    ]) {
      const args = [...wrap.slice(1), ...walnut().command, "snapshot", ...words.split(" ")];
      const { code, stderr } = await run("unshare", args, { cwd: servers.folder });
      assert.equal(code, 0, stderr);
    }
    assert.deepEqual(readdirSync(config.dataDir), ["member"]);
    assert.equal(await (await servers.start(walnut(), config, { wrap })).client.put("a", "2"), 3);
  },
);

for (const [feature, calls, error, cause] of [
  ["locks", "flock", "ENOLCK", /has no file locks/],
  ["a sync of folders", "fsync", "EINVAL", /fsync .* does not support this operation/],
  ["renaming", "/^rename", "EOPNOTSUPP", /rename .* does not support this operation/],
] as const) {
  test(
    `a file system without ${feature} is named, and the disk is not blamed`,
    tracing,
    async (t) => {
      const config = await TestServers.for(t).memberConfig();
      const refusal = refusalIn(
        (await runToEnd(walnut(), config, { wrap: failing(calls, error) })).log,
      );
      assert.match(refusal, cause);
      assert.doesNotMatch(refusal, /the disk|disk space/);
    },
  );
}

test("a member serves on a file system without fallocate, links and statfs", tracing, async (t) => {
  const servers = TestServers.for(t);
  const wrap = failing("fallocate,statfs,/^(sym)?link", "ENOSYS");
  const { client } = await servers.start(walnut(), await servers.memberConfig(), {
    wrap,
    flags: ["--autopilot"],
  });
  assert.equal(await client.put("a", "1"), 2);
});

test(
  "a member with a cluster directory serves without AF_NETLINK",
  { skip: skipWithout("python3", "python3") },
  async (t) => {
    const site = new SecureSite(t);
    await site.init("", ["m1"]);
    await site.launch("m1", [
      ...WITHOUT_NETLINK,
      ...walnut().command,
      "--cluster-dir=prod",
      "--name=m1",
    ]);
  },
);
