/** A cluster of the last release, with autopilot and a backup, is upgraded member by member under writes. Then it loses all disks. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { VERSION } from "../../../src/host/version.js";
import { Build } from "../../released/build.js";
import { PROJECT, walnut } from "../../support/binaries.js";
import { Acknowledged } from "../autopilot/acknowledged.js";
import { startAll } from "../autopilot/scenario.js";
import { clusterFlags, untilBackedUp, type Scenario } from "./scenario.js";

export const upgrade: Scenario = async (site, options) => {
  const [, number, commit] = /^## ([\d.]+), .*\(`(\w+)`\)/m.exec(readFileSync(join(PROJECT, "CHANGELOG.md"), "utf8"))!;
  const release = await Build.ofCommit(commit!, site.testServers.folder);
  const fleet = site.fleet(true);
  const machines = await fleet.add("m1", "m2", "m3");
  for (const machine of machines) machine.binary = release.binary;
  startAll(machines, [...clusterFlags(options, machines), "--autopilot", ...site.flags("upgrade")]);
  const founders = await fleet.untilVoters(machines);
  await untilBackedUp(fleet);
  await Acknowledged.with(fleet, options, async (writes) => {
    for (const [at, machine] of machines.entries()) {
      const other = machines[(at + 1) % machines.length]!;
      await writes.during(other, async () => {
        await machine.end("SIGTERM");
        machine.binary = walnut();
        machine.start();
        assert.deepEqual(await fleet.untilVoters(machines), founders);
        // Each release continues what the other one has uploaded.
        for (const { name } of [machine, other]) {
          const leader = await fleet.leader();
          await fleet.client(leader).moveLeader(leader.url, founders.find((each) => each.name === name)!.ID);
          await untilBackedUp(fleet);
        }
      });
      const versions = await new Build(PROJECT).walnut("version", "--cluster", `--endpoints=${other.url}`);
      options.print(versions);
      assert.deepEqual(
        versions.match(/(?<=\(Walnut )[\d.]+/g),
        machines.map((_, each) => (each <= at ? VERSION : number)),
      );
    }
    await untilBackedUp(fleet);
    const verified = await site.command(["archive", "verify"], "upgrade");
    options.print(verified.stdout);
    assert.equal(verified.code, 0, verified.stderr);
    await Promise.all(machines.map((machine) => machine.wipe()));
    for (const machine of machines) machine.start();
    await fleet.untilVoters(machines);
    await writes.check(machines[0]!);
  });
};
