/** The areas that a server process loads, in all its threads, and what it says of its version. */
import assert from "node:assert/strict";
import { mkdirSync, readFileSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "node:test";
import { pathToFileURL } from "node:url";
import { nodePlatform } from "../../src/base/platform/node/node-platform.ts";
import { VERSION } from "../../src/host/version.ts";
import { layoutOf } from "../../src/storage/data-directory/layout.ts";
import { noteLoss } from "../../src/storage/data-directory/revision-bumps.ts";
import type { Fleet, Machine } from "../campaigns/cluster/autopilot/fleet.ts";
import { withFleet } from "../campaigns/cluster/autopilot/scenario.ts";
import { untilBackedUp } from "../campaigns/cluster/backup/scenario.ts";
import { Build } from "../upgrade/build.ts";
import { PROJECT } from "../support/binaries.ts";

const SOURCE_URL = pathToFileURL(join(PROJECT, "src")).href;
const OPTIONAL = ["autopilot", "backup", "recovery/replay", "recovery/verdict", "tools"];

/** The member runs from source, because the names of the bundle's files do not show their areas. */
async function observed(fleet: Fleet): Promise<{ machine: Machine; loaded: () => string[] }> {
  const [machine] = (await fleet.add("m1")) as [Machine];
  const [hook, list] = [`${fleet.membersFile}.cjs`, `${fleet.membersFile}.loaded`];
  const note = `fs.appendFileSync(${JSON.stringify(list)}, url + "\\n")`;
  writeFileSync(
    hook,
    `const fs = require("node:fs");
    require("node:module").registerHooks({ load: (url, context, next) => (${note}, next(url, context)) });`,
  );
  const command = [
    "env",
    `NODE_OPTIONS=--require ${JSON.stringify(hook)}`,
    process.execPath,
    join(PROJECT, "src/main/main.ts"),
  ];
  machine.binary = { ...machine.binary, command };
  return {
    machine,
    loaded: () =>
      OPTIONAL.filter((area) => readFileSync(list, "utf8").includes(`${SOURCE_URL}/${area}/`)),
  };
}

test("a plain member loads neither autopilot nor the backup, and tells its version", () =>
  withFleet(false, async (fleet) => {
    const { machine, loaded } = await observed(fleet);
    machine.start();
    await fleet.untilVoters([machine]);
    const version = new RegExp(String.raw`m1.* 3\.\d+\.\d+ \(Walnut ${VERSION}\)`);
    assert.match((await fleet.doctor([machine])).stdout, version);
    assert.match(
      await new Build(PROJECT).walnut("version", "--cluster", `--endpoints=${machine.url}`),
      version,
    );
    assert.deepEqual(loaded(), []);
  }));

test("a plain member loads nothing of autopilot in a forced start, with a left-over flag, or for its metrics", () =>
  withFleet(false, async (fleet) => {
    const { machine, loaded } = await observed(fleet);
    const run = async (...flags: string[]): Promise<string> => {
      machine.start(...flags);
      await fleet.untilVoters([machine]);
      const metrics = await fetch(`${machine.url}/metrics`);
      assert.match(await metrics.text(), /^etcd_server_has_leader 1$/m);
      await machine.end("SIGTERM");
      return machine.log.join("\n");
    };
    await run();
    // A forced start that removes other voters leaves this note.
    await noteLoss(nodePlatform().disk, layoutOf(machine.config.dataDir));
    assert.match(await run("--force-new-cluster"), /bumped the revision/);
    assert.match(await run("--force-new-cluster"), /--force-new-cluster is ignored/);
    await run();
    assert.deepEqual(loaded(), ["recovery/replay", "recovery/verdict"]);
  }));

test("a member that backs up and repairs itself loads nothing of the tools, and the verdict only for damage", () =>
  withFleet(false, async (fleet) => {
    const { machine, loaded } = await observed(fleet);
    const folder = `${fleet.membersFile}.backup`;
    mkdirSync(folder);
    machine.flags = ["--autopilot", `--backup-url=file://${folder}`, "--backup-recipient=none"];
    machine.start();
    await untilBackedUp(fleet);
    await machine.end("SIGTERM");
    assert.deepEqual(loaded(), ["autopilot", "backup", "recovery/replay"]);
    truncateSync(join(machine.config.dataDir, "member/snap/db"), 100);
    machine.start();
    await fleet.untilVoters([machine]);
    assert.deepEqual(loaded(), ["autopilot", "backup", "recovery/replay", "recovery/verdict"]);
  }));
