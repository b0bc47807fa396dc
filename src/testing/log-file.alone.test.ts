import assert from "node:assert/strict";
import { existsSync, mkdtempDisposableSync, readdirSync, readlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "node:test";
import { startCluster, startEtcd } from "./exports.ts";

test("a stopped server or cluster has closed its log's file", async () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), "walnut-log-"));
  const log = { outputs: [join(folder.path, "member.log")] };
  const isOpen = (): boolean =>
    readdirSync("/proc/self/fd")
      .map((fd) => `/proc/self/fd/${fd}`)
      .some((link) => existsSync(link) && readlinkSync(link) === log.outputs[0]);

  for (const start of [() => startEtcd({ log }), () => startCluster(3, { log })]) {
    const running = await start();
    assert.equal(isOpen(), true);
    await running.stop();
    assert.equal(isOpen(), false);
  }
});
