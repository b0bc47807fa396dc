/** The commands that `walnut doctor` prints for a backup and the log, run as printed. Real etcd wrote the files, and opens the result. */
import assert from "node:assert/strict";
import { mkdirSync, rmSync, symlinkSync } from "node:fs";
import { dirname, join } from "node:path";
import test from "node:test";
import type { WayOut } from "../../src/tools/doctor/directory/ways-out.js";
import { etcd, skipReason, walnut } from "../support/binaries.js";
import { runWalnut } from "../support/recovered.js";
import { peerUrl, TestServers } from "../support/servers.js";
import { run, type Output } from "../support/tools.js";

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
      await run(etcd("newest").etcdctl, [`--endpoints=${server.address}`, "snapshot", "save", backup], {
        cwd: servers.folder,
      });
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
    const peers = [`--initial-cluster=default=${peerUrl(config)}`, `--initial-advertise-peer-urls=${peerUrl(config)}`];
    await run(etcd("newest").etcdutl, [
      "snapshot",
      "restore",
      join(servers.folder, "old.db"),
      `--data-dir=${dataDir}`,
      ...peers,
    ]);
    const revision = await writeAndSave(2, "new.db");
    rmSync(join(dataDir, "member", "snap", "db"));

    const [way] = (JSON.parse((await runWalnut("doctor", dataDir, "--json")).stdout) as { waysOut: WayOut[] }).waysOut;
    assert.equal(way!.action, "recover-base");
    const paste = (backup: string): Promise<Output> =>
      run("sh", ["-ec", way!.template!.join("\n").replaceAll("BACKUP", backup)], { env, cwd: servers.folder });
    assert.match((await paste("old.db")).stderr, /REPLAY_BASE_MISMATCH.*restored from a backup/);
    const pasted = await paste("new.db");
    assert.equal(pasted.code, 0, pasted.stderr);
    const { client, address } = await servers.start(etcd("newest"), config);
    assert.equal(await client.revision(), revision);
    const { stdout } = await run(etcd("newest").etcdctl, [
      `--endpoints=${address}`,
      "get",
      "after",
      "--print-value-only",
    ]);
    assert.equal(stdout, "new.db\n");
  },
);
