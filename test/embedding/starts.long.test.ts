/** Without autopilot, too, a start neither drops nor hides data. */
import assert from "node:assert/strict";
import { mkdirSync, rmSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import test from "node:test";
import { pathToFileURL } from "node:url";
import { until } from "../../src/base/test-support/until.ts";
import type * as source from "../../src/embedding/exports.ts";
import { metricsOf } from "../support/metrics-page.ts";
import { freePort } from "../support/ports.ts";
import { TestServers } from "../support/servers.ts";

const { Walnut } = createRequire(import.meta.url)("walnut") as typeof source;

const LOOPBACK = ["http://127.0.0.1:0"];

for (const [title, more] of [
  ["without autopilot", {}],
  ["with an autopilot that leaves the members alone", { autopilot: { parts: ["space"] } }],
] as const) {
  test(`${title}, a left-over forceNewCluster removes no member, and can be given again`, async (t) => {
    const dataDir = join(TestServers.for(t).folder, "data");
    const options = {
      ...more,
      dataDir,
      unsafeNoFsync: true,
      listenPeerUrls: [`http://127.0.0.1:${await freePort()}`],
    };
    /** Leaves a cluster with a learner, which a forced start removes. */
    const isForced = async (forceNewCluster: boolean): Promise<boolean> => {
      await using walnut = await Walnut.start({ ...options, member: { forceNewCluster } });
      const isAlone = (await walnut.client.client.memberList(true)).members.length === 1;
      const learner = { peerURLs: [`http://127.0.0.1:${await freePort()}`], isLearner: true };
      if (isAlone) await walnut.client.client.memberAdd(learner);
      return isAlone;
    };
    await isForced(false);
    assert.equal(await isForced(true), true);
    assert.equal(await isForced(true), false, "left over");
    assert.equal(await isForced(true), false, "still left over");
    await isForced(false);
    assert.equal(await isForced(true), true, "after a start without it");
    rmSync(join(dataDir, "member/autopilot.json"));
    assert.equal(await isForced(true), true, "after the step that the warning names");
  });

  test(`${title}, a member does not start empty beside its files or a killed restore`, async (t) => {
    const { folder } = TestServers.for(t);
    const startAndStop = async (path: string): Promise<void> => {
      const options = { ...more, dataDir: join(folder, path), unsafeNoFsync: true };
      await (await Walnut.start(options)).stop();
    };
    await startAndStop("lib/m1");
    await startAndStop("lib/m2");
    mkdirSync(join(folder, "m3.restoring"));
    for (const path of ["lib", "lib/m1/member", "lib/m1/data", "m3"]) {
      await assert.rejects(startAndStop(path), { code: "DATA_DIR_EMPTY" }, path);
    }
    rmSync(join(folder, "m3.restoring"), { recursive: true });
    await startAndStop("m3");
  });

  test(`${title}, a wiped member does not start empty beside its backup`, async (t) => {
    const { folder } = TestServers.for(t);
    const [dataDir, store] = [join(folder, "data"), join(folder, "store")];
    const backup = { url: pathToFileURL(store), recipients: ["none"] };
    const options = { ...more, dataDir, backup, unsafeNoFsync: true, listenClientUrls: LOOPBACK };
    await assert.rejects(Walnut.start(options), {
      code: "DATA_DIR_EMPTY",
      message: /cannot be read/,
    });
    mkdirSync(store);
    const walnut = await Walnut.start(options);
    try {
      const address = new URL(walnut.clientUrls[0]!).host;
      const hasBegun = async (): Promise<boolean> =>
        (await metricsOf(address)).series.get("walnut_backup_timeline") === 1;
      await until(hasBegun, "the backup begins", { everyMs: 100, withinMs: 120_000 });
    } finally {
      await walnut.stop();
    }
    rmSync(dataDir, { recursive: true });
    await assert.rejects(Walnut.start(options), {
      code: "DATA_DIR_EMPTY",
      message: /walnut snapshot restore file:/,
    });
  });
}
