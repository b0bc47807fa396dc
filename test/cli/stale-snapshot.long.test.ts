/** `snapshot save` must not exit with 0 for a file that may be stale or damaged. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { type AddressInfo, connect, createServer } from "node:net";
import { join } from "node:path";
import test from "node:test";
import { DAMAGED_DATABASE_ERROR } from "../../src/server/reports/status-errors.ts";
import { startCluster, startEtcd } from "../../src/testing/start.ts";
import { runInProcess } from "./command-lines.ts";
import { walnut } from "../support/binaries.ts";
import { all } from "../support/cluster.ts";
import { TestServers } from "../support/servers.ts";

test("snapshot save at a survivor keeps its file, and fails unless --allow-stale is given", async (t) => {
  const servers = TestServers.for(t);
  const memberConfigs = [await servers.memberConfig("m1"), await servers.memberConfig("m2")];
  const founding = { memberConfigs, state: "new" } as const;
  const [survivor, lost] = await all(
    memberConfigs.map((config) => servers.start(walnut(), config, { founding })),
  );
  const save = (name: string, ...flags: string[]): ReturnType<typeof runInProcess> =>
    runInProcess({
      args: [
        "snapshot",
        "save",
        join(servers.folder, name),
        `--endpoints=${survivor!.address}`,
        ...flags,
      ],
    });
  assert.equal((await save("current.db", "--command-timeout=60s")).code, 0);

  // The survivor may still name a leader at this point.
  await lost!.kill();
  const stale = await save("stale.db");
  assert.equal(stale.code, 1);
  assert.match(stale.stderr, /may lack acknowledged writes.*--allow-stale/);
  assert.ok(existsSync(join(servers.folder, "stale.db")));

  assert.equal((await save("survivor.db", "--allow-stale")).code, 0);
});

test("snapshot save makes all its calls on one connection, so that a balancer cannot part them", async (t) => {
  const { folder } = TestServers.for(t);
  const etcd = await startEtcd();
  t.after(() => etcd.stop());
  let connectionCount = 0;
  const balancer = createServer((socket) => {
    connectionCount++;
    const member = connect(Number(new URL(etcd.url).port), "127.0.0.1");
    socket.on("error", () => member.destroy());
    member.on("error", () => socket.destroy());
    socket.pipe(member).pipe(socket);
  }).listen(0, "127.0.0.1");
  t.after(() => balancer.close());
  await once(balancer, "listening");

  const endpoints = `--endpoints=127.0.0.1:${(balancer.address() as AddressInfo).port}`;
  const { code } = await runInProcess({
    args: ["snapshot", "save", join(folder, "db"), endpoints],
  });
  assert.deepEqual([code, connectionCount], [0, 1]);
});

test("snapshot save at a member that has met damage keeps its file, and fails", async (t) => {
  const path = join(TestServers.for(t).folder, "db");
  const cluster = await startCluster(1);
  t.after(() => cluster.stop());
  const { maintenance } = cluster.leader.running!.member;
  const status = { ...maintenance.status(), errors: [DAMAGED_DATABASE_ERROR] };
  t.mock.method(maintenance, "status", () => status);

  const { code, stderr } = await runInProcess({
    args: ["snapshot", "save", path, "--allow-stale", `--endpoints=${cluster.leader.url}`],
  });
  assert.deepEqual([code, existsSync(path)], [1, true]);
  assert.match(stderr, /has met damage in its db/);
});

test("snapshot save succeeds if a proxy lets another member answer for the status", async (t) => {
  const path = join(TestServers.for(t).folder, "db");
  const cluster = await startCluster(1);
  t.after(() => cluster.stop());
  const { maintenance } = cluster.leader.running!.member;
  const status = maintenance.status();
  t.mock.method(maintenance, "status", () => ({
    ...status,
    header: { ...status.header, memberId: 1n },
  }));

  const { code, stderr } = await runInProcess({
    args: ["snapshot", "save", path, `--endpoints=${cluster.leader.url}`],
  });
  assert.equal(code, 0, stderr);
});
