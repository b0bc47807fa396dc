/** The package of a running server is upgraded, and the backup's thread then loads its code again. */
import assert from "node:assert/strict";
import { cpSync, mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { PutRequest } from "../../src/base/proto/generated/etcdserverpb/kv.ts";
import { until } from "../../src/base/test-support/until.ts";
import { THREAD_FILES } from "../../src/main/launcher/thread-files.ts";
import type { Fleet, Machine } from "../campaigns/cluster/autopilot/fleet.ts";
import { withFleet } from "../campaigns/cluster/autopilot/scenario.ts";
import { untilBackedUp } from "../campaigns/cluster/backup/scenario.ts";
import { PROJECT, walnut } from "../support/binaries.ts";

/**
 * Loaded before the server. It ends the backup's thread at a signal, so that the server starts
 * another.
 */
const HOOK =
  'process.on("worker", (worker) => process.once("SIGWINCH", () => worker.terminate()));';
const RESTARTED = "the backup's thread is started again";
const PUT = PutRequest.create({ key: Buffer.from("key") });

/** Starts a member with a backup from a copy of the package, and returns the folder of that copy. */
async function startFromCopy(fleet: Fleet): Promise<{ machine: Machine; packageDir: string }> {
  const [machine] = (await fleet.add("m1")) as [Machine];
  const home = `${fleet.membersFile}.home`;
  const packageDir = join(home, "package");
  cpSync(join(PROJECT, "dist/package"), packageDir, {
    recursive: true,
    filter: (path) => !path.endsWith("/cache"),
  });
  symlinkSync(join(PROJECT, "node_modules"), join(home, "node_modules"));
  mkdirSync(join(home, "backup"));
  writeFileSync(join(home, "hook.cjs"), HOOK);

  const node = walnut(["--require", join(home, "hook.cjs")]).command.slice(0, -1);
  machine.binary = { ...machine.binary, command: [...node, join(packageDir, "walnut.cjs")] };
  machine.flags = [`--backup-url=file://${home}/backup`, "--backup-recipient=none"];
  machine.start();
  await untilBackedUp(fleet);
  return { machine, packageDir };
}

async function untilLogged(machine: Machine, text: string): Promise<void> {
  await until(
    () => machine.log.some((line) => line.includes(text)),
    () => `the log says "${text}"\n${machine.describe()}`,
  );
}

test("after its files were replaced, the thread still runs the code of the running release", () =>
  withFleet(false, async (fleet) => {
    const { machine, packageDir } = await startFromCopy(fleet);
    for (const file of [THREAD_FILES, "backup-thread.cjs"]) {
      rmSync(join(packageDir, file));
      writeFileSync(join(packageDir, file), 'throw new Error("another release");');
    }

    process.kill(machine.pid, "SIGWINCH");
    await untilLogged(machine, RESTARTED);
    await fleet.client(machine).put(PUT);
    await untilBackedUp(fleet);
    assert.equal(machine.log.filter((line) => line.includes(RESTARTED)).length, 1);
  }));

test("after its file was overwritten, the thread loads nothing from it, and the member goes on", () =>
  withFleet(false, async (fleet) => {
    const { machine, packageDir } = await startFromCopy(fleet);
    const path = join(packageDir, THREAD_FILES);
    // The other release has the same length, and would run just as well.
    writeFileSync(path, readFileSync(path, "utf8").replace("backup-lag.txt", "backup-gap.txt"));

    process.kill(machine.pid, "SIGWINCH");
    await untilLogged(machine, "the package was overwritten: restart this member");
    await fleet.client(machine).put(PUT);
  }));
