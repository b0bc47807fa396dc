/**
 * A cluster of the last release, with a cluster directory and an encrypted backup, is upgraded
 * member by member under writes, and goes back. Each release restores the backup. Then the cluster
 * loses all disks. A cluster of an older release is upgraded with all members stopped.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { shellWord } from "../../../../src/base/display/shell-word.ts";
import { until } from "../../../../src/base/test-support/until.ts";
import { VERSION } from "../../../../src/host/version.ts";
import { PREVIOUS_RELEASE } from "../../../../src/tools/doctor/cluster/checks/versions.ts";
import { Build, mustRun } from "../../../upgrade/build.ts";
import { PROJECT } from "../../../support/binaries.ts";
import { NAMES, PATIENTLY, SecureSite, ShopWrites } from "../../../support/secure-site.ts";
import type { Scenario } from "./scenario.ts";

const DIR = "--cluster-dir=prod";
/** A release before the previous one. */
const OLDER_COMMIT = "ceab5efc";

const command = (site: SecureSite, { binary }: Build, line: string): Promise<string> =>
  mustRun(site.folder, ...binary.command, ...line.split(" "));
const start = (site: SecureSite, { binary }: Build, name: string): Promise<void> =>
  site.launch(name, [...binary.command, `--name=${name}`, "--data-dir=data", DIR]);

export const upgrade: Scenario = async ({ store, testServers }, { print, checkout }) => {
  const [, number, commit] = /^## ([\d.]+), .*\(`(\w+)`\)/m.exec(
    readFileSync(join(PROJECT, "CHANGELOG.md"), "utf8"),
  )!;
  const release =
    checkout === undefined
      ? await Build.ofCommit(commit!, testServers.folder)
      : new Build(checkout);
  const current = new Build(PROJECT);
  await SecureSite.with(release.binary.command, async (site) => {
    await site.init(`--backup-url=${store.url("upgrade")}`);
    await site.startAll();
    await site.must(`walnut certificate shop ${DIR} --readwrite /shop/`);
    const members = await site.must(`walnut member list ${DIR}`);
    const writes = new ShopWrites(
      { after: () => undefined, diagnostic: print },
      site.client("shop"),
    );
    try {
      await untilBackedUp(site, writes);
      for (const [build, from, to] of [
        [current, number, VERSION],
        [release, VERSION, number],
      ] as const) {
        for (const [at, name] of NAMES.entries()) {
          await site.stop(name);
          await start(site, build, name);
          assert.equal(await site.must(`walnut member list ${DIR}`), members);
          // Each release goes on from what the other one has uploaded, on the same timeline or on a
          // new one.
          for (const leader of [name, NAMES[(at + 1) % NAMES.length]!]) {
            await site.must(
              `walnut move-leader ${new RegExp(`(\\w+), started, ${leader},`).exec(members)![1]} ${DIR}`,
            );
            await untilBackedUp(site, writes);
          }
          const versions = await command(site, current, `version --cluster ${DIR}`);
          assert.deepEqual(
            versions.match(/(?<=\(Walnut )[\d.]+/g),
            NAMES.map((_, each) => (each <= at ? to : from)),
          );
        }
        const keys = await untilBackedUp(site, writes, { stops: build === release });
        print(await command(site, build, `archive verify ${DIR}`));
        const restore = `snapshot restore ${DIR} --name=m1 --bump-revision=1000000000`;
        await command(site, build, `${restore} --data-dir=restored-${to}`);
        const restored = await command(site, build, `export restored-${to}`);
        assert.deepEqual(
          keys.filter((key) => !restored.includes(`"${key}"`)),
          [],
        );
        print(`${to} restores all ${keys.length} acknowledged writes`);
      }
    } finally {
      await writes.stop();
    }
    await loseAllDisks(site, current, writes.keys);
  });
};

/** For the release of `--checkout`, which may be any with a cluster directory. */
export const upgradeStopped: Scenario = async ({ store, testServers }, { print, checkout }) => {
  const release =
    checkout === undefined
      ? await Build.ofCommit(OLDER_COMMIT, testServers.folder)
      : new Build(checkout);
  const current = new Build(PROJECT);
  await SecureSite.with(release.binary.command, async (site) => {
    await site.init(`--backup-url=${store.url("upgrade-stopped")}`);
    await site.startAll();
    await site.must(`walnut certificate shop ${DIR} --readwrite /shop/`);
    const members = await site.must(`walnut member list ${DIR}`);
    const writes = new ShopWrites(
      { after: () => undefined, diagnostic: print },
      site.client("shop"),
    );
    try {
      await writes.goOn();
    } finally {
      await writes.stop();
    }
    const report = await site.shell(
      `${current.binary.command.map(shellWord).join(" ")} doctor ${DIR} --json`,
    );
    const isPrevious = (await site.must("walnut version")).includes(PREVIOUS_RELEASE);
    assert.equal(
      report.stdout.includes("release-too-old"),
      !isPrevious,
      report.stdout + report.stderr,
    );

    await Promise.all(NAMES.map((name) => site.stop(name)));
    await startAndCheck(site, current, writes.keys);
    assert.equal(await site.must(`walnut member list ${DIR}`), members);
    print(`${VERSION} serves all ${writes.keys.length} acknowledged writes`);

    const last = "/shop/upgraded";
    await command(site, current, `put ${last} ${last} ${DIR}`);
    const exported = `${current.binary.command.map(shellWord).join(" ")} export backup: ${DIR}`;
    const hasLast = async (): Promise<boolean> =>
      (await site.shell(exported)).stdout.includes(`"${last}"`);
    await until(hasLast, () => `the backup has ${last}\n${site.describe()}`, PATIENTLY);
    print(await command(site, current, `archive verify ${DIR}`));
    await loseAllDisks(site, current, [...writes.keys, last]);
  });
};

async function loseAllDisks(
  site: SecureSite,
  build: Build,
  keys: readonly string[],
): Promise<void> {
  await Promise.all(NAMES.map((name) => site.wipe(name)));
  await startAndCheck(site, build, keys);
}

/** Starts all members. Each must serve the keys, whose values are their names. */
async function startAndCheck(
  site: SecureSite,
  build: Build,
  keys: readonly string[],
): Promise<void> {
  await Promise.all(NAMES.map((name) => start(site, build, name)));
  const isWhole = async (): Promise<boolean> =>
    (await site.shell(`walnut endpoint health ${DIR}`)).code === 0;
  await until(isWhole, () => `three healthy members\n${site.describe()}`, PATIENTLY);
  for (const url of site.urls) {
    const served = await site.must(`walnut get /shop/ --prefix ${DIR} --endpoints=${url}`);
    assert.deepEqual(
      keys.filter((key) => !served.includes(`${key}\n${key}\n`)),
      [],
    );
  }
}

/**
 * Waits for further writes, and until the backup has the last of them. Returns all keys that were
 * acknowledged up to that one.
 */
async function untilBackedUp(
  site: SecureSite,
  writes: ShopWrites,
  { stops = false } = {},
): Promise<string[]> {
  await writes.goOn();
  if (stops) await writes.stop();
  const { keys } = writes;
  const hasLast = async (): Promise<boolean> =>
    (await site.shell(`walnut export backup: ${DIR}`)).stdout.includes(`"${keys.at(-1)}"`);
  await until(hasLast, () => `the backup has ${keys.at(-1)}\n${site.describe()}`, PATIENTLY);
  return keys;
}
