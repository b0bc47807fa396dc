/**
 * No directory that etcd and its tools leave intact has a sign of damage, before or after Walnut
 * has run on it.
 */
import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { join } from "node:path";
import test from "node:test";
import { etcd, skipReason, walnut } from "../../support/binaries.ts";
import { runWalnut } from "../../support/recovered.ts";
import { restoreFlags, TestServers } from "../../support/servers.ts";
import { run } from "../../support/tools.ts";

test(
  "a forced start and a restore that raises the revision leave no sign",
  { skip: skipReason() },
  async (t) => {
    const servers = TestServers.for(t);
    const config = await servers.memberConfig();
    const reference = etcd("newest");
    const snapshot = join(servers.folder, "snapshot.db");
    const assertHealthy = async (): Promise<void> => {
      const { code, stdout } = await runWalnut("doctor", config.dataDir);
      assert.equal(code, 0, stdout);
      assert.match(stdout, /\nHealthy: no repair is needed\.\nNot checked: .*\n$/);
    };
    const write = async (binary = walnut(), flags: string[] = []): Promise<void> => {
      const server = await servers.start(binary, config, { flags });
      for (let i = 0; i < 10; i++) await server.client.put(`key-${i % 7}`, "v");
      await run(reference.etcdctl, [`--endpoints=${server.address}`, "snapshot", "save", snapshot]);
      await server.stop();
      await assertHealthy();
    };

    await write(reference);
    await write(reference, ["--force-new-cluster"]);
    rmSync(config.dataDir, { recursive: true });
    const bump = ["--bump-revision=1000", "--mark-compacted"];
    const restored = await run(reference.etcdutl, [
      "snapshot",
      "restore",
      snapshot,
      ...restoreFlags(config),
      ...bump,
    ]);
    assert.equal(restored.code, 0, restored.stderr);
    await assertHealthy();
    await write(reference);
    await write();
  },
);
