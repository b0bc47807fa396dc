/** `snapshot save -`, with the real standard output of a process. */
import assert from "node:assert/strict";
import { lstatSync, readdirSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "node:test";
import { walnut } from "../support/binaries.ts";
import { TestServers } from "../support/servers.ts";
import { run, type Output } from "../support/tools.ts";

test("snapshot save - writes only the snapshot to a pipe or a file, and fails if that is full", async (t) => {
  const testServers = TestServers.for(t);
  const { folder } = testServers;
  const server = await testServers.start(walnut(), await testServers.memberConfig());
  for (const key of ["a", "b", "c"]) await server.client.put(key, "x".repeat(1_000_000));
  const shell = (words: string): Promise<Output> =>
    run("sh", ["-c", `"$@" ${words}`, "sh", ...walnut().command], {
      cwd: folder,
      env: { ETCDCTL_ENDPOINTS: server.address },
    });
  writeFileSync(join(folder, "password"), "sesame\n");
  for (const [name, redirection] of [
    ["piped", "| cat >"],
    ["direct", ">"],
    ["prompted", "--user root < password >"],
  ] as const) {
    const saved = await shell(`snapshot save - ${redirection} ${name}.db`);
    assert.match(
      `${saved.code} ${saved.stderr}`,
      /^0 (Password: \n)?Snapshot written to standard output\n/,
    );
    assert.ok(statSync(join(folder, `${name}.db`)).size > 3_000_000);
    // Verifies the SHA-256.
    const restored = await shell(`snapshot restore ${name}.db --data-dir ${name}`);
    assert.equal(restored.code, 0, restored.stderr);
  }
  assert.ok(!readdirSync(folder).includes("-"));
  const full = await shell("snapshot save - > /dev/full");
  assert.match(`${full.code} ${full.stderr}`, /^5 .*ENOSPC/s);
});

test("snapshot save replaces a file or a link to one, and nothing else", async (t) => {
  const testServers = TestServers.for(t);
  const { folder } = testServers;
  const server = await testServers.start(walnut(), await testServers.memberConfig());
  const shell = (script: string): Promise<Output> =>
    run("sh", ["-c", script, "sh", ...walnut().command], {
      cwd: folder,
      env: { ETCDCTL_ENDPOINTS: server.address },
    });
  await shell(
    "touch file; mkdir folder; mkfifo pipe; ln -s file to-file; ln -s missing to-nothing",
  );
  await shell("ln -s pipe to-pipe; ln -s /dev/null to-device; ln -s /proc/self/fd/1 to-output");
  for (const name of ["to-file", "to-nothing", "file"]) {
    assert.equal((await shell(`"$@" snapshot save ${name} >printed`)).code, 0, name);
    assert.ok(lstatSync(join(folder, name)).size > 4096, name);
  }
  for (const name of ["folder", "pipe", "to-pipe", "to-device", "to-output"]) {
    const { code, stderr } = await shell(`"$@" snapshot save ${name} >printed`);
    const error = `Error: "${name}" exists, and is not a regular file: give the path of a file, or - for standard output\n`;
    assert.deepEqual([code, stderr, lstatSync(join(folder, name)).isFile()], [5, error, false]);
  }
});
