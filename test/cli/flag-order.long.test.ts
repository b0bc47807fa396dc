/** Flags before the command, and the program under the names etcdctl and etcdutl. */
import assert from "node:assert/strict";
import { readdirSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import test from "node:test";
import { PROJECT, walnut } from "../support/binaries.ts";
import { TestServers } from "../support/servers.ts";
import { run, type Output } from "../support/tools.ts";

/** Runs the npm package's command through a link with this name. */
function linked(folder: string, name: string): (line: string) => Promise<Output> {
  symlinkSync(join(PROJECT, "dist", "package", "walnut.cjs"), join(folder, name));
  // A server would fail with this variable, instead of listening on etcd's ports.
  const env = { ETCD_LOGGER: "none" };
  return (line) => run(join(folder, name), line.split(" ").filter(Boolean), { cwd: folder, env });
}

test("the restore command of Kubernetes' manual works, and so do other flags before a command", async (t) => {
  const servers = TestServers.for(t);
  const { address } = await servers.start(walnut(), await servers.memberConfig());
  const etcdutl = linked(servers.folder, "etcdutl");
  for (const line of [
    `snapshot --endpoints ${address} save s.db`,
    "--data-dir restored snapshot restore s.db",
    "--data-dir=restored defrag",
  ]) {
    const { code, stderr } = await etcdutl(line);
    assert.equal(code, 0, `${line}: ${stderr}`);
  }
  const { code, stdout } = await etcdutl("--json doctor restored");
  assert.equal(code, 0);
  assert.equal(typeof JSON.parse(stdout), "object");
});

test("under the names etcdctl and etcdutl no server is started", async (t) => {
  const { folder } = TestServers.for(t);
  const [etcdctl, etcdutl] = [linked(folder, "etcdctl"), linked(folder, "etcdutl")];
  const outcome = ({ code, stdout, stderr }: Output): string =>
    `${code} ${(stdout + stderr).split("\n")[0]!}`;
  assert.equal(outcome(await etcdctl("")), "0 Usage:");
  assert.equal(outcome(await etcdctl("--emulate 3.6")), "0 Usage:");
  assert.equal(outcome(await etcdutl("--data-dir d")), "1 Error: unknown flag: --data-dir");
  assert.equal(
    outcome(await etcdutl("--force-new-cluster")),
    "1 Error: unknown flag: --force-new-cluster",
  );
  assert.equal(
    outcome(await etcdutl("--data-dir d snapshto")),
    '1 Error: unknown command "snapshto" for "walnut"',
  );
  assert.deepEqual(readdirSync(folder).sort(), ["etcdctl", "etcdutl"]);
});
