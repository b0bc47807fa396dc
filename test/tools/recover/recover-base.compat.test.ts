/**
 * The commands that `walnut doctor` prints for a backup and the log, run as printed. Real etcd
 * wrote the files, and opens the result.
 */
import assert from "node:assert/strict";
import { mkdirSync, rmSync, symlinkSync } from "node:fs";
import { dirname, join } from "node:path";
import test from "node:test";
import type { WayOut } from "../../../src/tools/doctor/directory/ways-out.ts";
import { etcd, skipReason, walnut } from "../../support/binaries.ts";
import { runWalnut } from "../../support/recovered.ts";
import { peerUrl, restoreFlags, TestServers } from "../../support/servers.ts";
import { run, type Output } from "../../support/tools.ts";

test(
  "a backup and the log give etcd all keys back; a backup from before a restore is refused",
  { skip: skipReason() },
  async (t) => {
    const servers = TestServers.for(t);
    const config = await servers.memberConfig("default");
    const { dataDir } = config;
    const writeAndSave = async (puts: number, backup: string): Promise<number> => {
      const server = await servers.start(etcd("newest"), config);
      for (let i = 0; i < puts; i++) await server.client.put(`key-${i}`, backup);
      await run(
        etcd("newest").etcdctl,
        [`--endpoints=${server.address}`, "snapshot", "save", backup],
        {
          cwd: servers.folder,
        },
      );
      await server.client.put("after", backup);
      const revision = await server.client.revision();
      await server.stop();
      return revision;
    };
    const [node, ...first] = walnut().command as [string, ...string[]];
    const bin = join(servers.folder, "bin");
    mkdirSync(bin);
    symlinkSync(first.at(-1)!, join(bin, "walnut"));
    const env = { PATH: `${bin}:${dirname(node)}:${process.env["PATH"]}` };

    await writeAndSave(20, "old.db");
    rmSync(dataDir, { recursive: true });
    const peers = [
      `--initial-cluster=default=${peerUrl(config)}`,
      `--initial-advertise-peer-urls=${peerUrl(config)}`,
    ];
    await run(etcd("newest").etcdutl, [
      "snapshot",
      "restore",
      join(servers.folder, "old.db"),
      `--data-dir=${dataDir}`,
      ...peers,
    ]);
    const revision = await writeAndSave(2, "new.db");
    rmSync(join(dataDir, "member", "snap", "db"));

    const [way] = (
      JSON.parse((await runWalnut("doctor", dataDir, "--json")).stdout) as { waysOut: WayOut[] }
    ).waysOut;
    assert.equal(way!.action, "recover-base");
    const paste = (backup: string): Promise<Output> =>
      run("sh", ["-ec", way!.template!.join("\n").replaceAll("BACKUP", backup)], {
        env,
        cwd: servers.folder,
      });
    assert.match((await paste("old.db")).stderr, /REPLAY_BASE_MISMATCH.*restored from a backup/);
    const pasted = await paste("new.db");
    assert.equal(pasted.code, 0, pasted.stderr);
    const { client, address } = await servers.start(etcd("newest"), config);
    assert.match(pasted.stdout, new RegExp(`the database at revision ${revision}$`, "m"));
    assert.ok((await client.revision()) >= revision + 1e9);
    const { stdout } = await run(etcd("newest").etcdctl, [
      `--endpoints=${address}`,
      "get",
      "after",
      "--print-value-only",
    ]);
    assert.equal(stdout, "new.db\n");
  },
);

/**
 * With each of these, the newest revision of a backup does not prove that it lacks the log's last
 * write.
 */
const LAST_STEPS = {
  "has a user": [["user", "add", "alice", "--no-password"]],
  "is compacted at a revision with two keys": [["txn"], ["compact", "--physical", "7"]],
};

for (const [what, steps] of Object.entries(LAST_STEPS)) {
  test(
    `recover warns of a base that ${what} only if it is from before the restore`,
    { skip: skipReason() },
    async (t) => {
      const servers = TestServers.for(t);
      const { etcdctl, etcdutl } = etcd("newest");
      const config = await servers.memberConfig("default");
      const path = (name: string): string => join(servers.folder, name);
      const command = async (address: string, args: readonly string[]): Promise<void> => {
        const input = args[0] === "txn" ? "\nput a 1\nput b 2\n\n\n" : "";
        const { code, stderr } = await run(etcdctl, [`--endpoints=${address}`, ...args], { input });
        assert.equal(code, 0, stderr);
      };
      const first = await servers.start(etcd("newest"), config);
      for (let i = 0; i < 5; i++) await first.client.put(`old-${i}`, "1");
      for (const args of [...steps, ["snapshot", "save", path("old.db")]]) {
        await command(first.address, args);
      }
      await first.stop();
      rmSync(config.dataDir, { recursive: true });
      await run(etcdutl, ["snapshot", "restore", path("old.db"), ...restoreFlags(config)]);
      const second = await servers.start(etcd("newest"), config);
      for (let i = 0; i < 20; i++) await second.client.put(`new-${i}`, "1");
      await command(second.address, ["snapshot", "save", path("new.db")]);
      const revision = await second.client.put("after", "1");
      await second.stop();

      const recover = (base: string): Promise<Output> =>
        runWalnut(
          "recover",
          config.dataDir,
          "--base",
          path(base),
          "--to",
          "end",
          "-o",
          path(`from-${base}`),
        );
      assert.match(
        (await recover("old.db")).stdout,
        /Warning: this cluster was restored.*old.db has none of the writes/,
      );
      assert.match(
        (await recover("new.db")).stdout,
        new RegExp(`revision ${revision}\\nMade from \\S+/new\\.db and the log .*\\n\\n`),
      );
    },
  );
}
