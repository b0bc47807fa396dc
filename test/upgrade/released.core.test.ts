/** This build opens everything that a release has stored. */
import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import test, { type TestContext } from "node:test";
import { pathToFileURL } from "node:url";
import { figuresOf, serveInTurn, unpack } from "../storage/stored-directories.ts";
import { PROJECT, skipReason, walnut } from "../support/binaries.ts";
import { TestServers } from "../support/servers.ts";
import { skipWithout } from "../support/tools.ts";
import { Build } from "./build.ts";
import { recordedReleases, RECORDS } from "./records.ts";
import { stateOf, storeSample, type State } from "./sample.ts";

const skip = skipReason() || skipWithout("xz", "xz-utils");

test("each release in the changelog has a sample", () => {
  const named = readFileSync(join(PROJECT, "CHANGELOG.md"), "utf8").match(
    /(?<=^## .*\(`)[\da-f]{7}/gm,
  );
  assert.ok(named, "the changelog names no release");
  for (const start of named) {
    assert.ok(
      recordedReleases().some((commit) => commit.startsWith(start)),
      `run node test/upgrade/record.ts ${start}`,
    );
  }
});

for (const commit of recordedReleases()) {
  test(`what release ${commit} has stored is served whole`, { skip }, async (t) => {
    const testServers = TestServers.for(t);
    await checkSample(t, testServers, await unpack(testServers, RECORDS, commit));
  });
}

test("this build can store the sample for its own release", { skip }, async (t) => {
  const testServers = TestServers.for(t);
  const folder = join(testServers.folder, "next");
  await storeSample(new Build(PROJECT), testServers, folder);
  await checkSample(t, testServers, folder);
});

async function checkSample(
  t: TestContext,
  testServers: TestServers,
  folder: string,
): Promise<void> {
  const build = new Build(PROJECT);
  const expected = JSON.parse(readFileSync(join(folder, "state.json"), "utf8")) as State;
  const assertRestores = async (...source: string[]): Promise<void> => {
    const memberConfig = await testServers.memberConfig();
    await build.walnut("snapshot", "restore", ...source, "--data-dir", memberConfig.dataDir);
    assert.deepEqual(
      (await stateOf(await testServers.start(walnut(), memberConfig))).content,
      expected.content,
    );
  };

  await t.test("its data directory", async (subtest) => {
    const memberConfig = {
      ...(await testServers.memberConfig("sample")),
      dataDir: join(folder, "data"),
    };
    const server = await testServers.start(walnut(), memberConfig);
    assert.deepEqual(await stateOf(server), expected);
    const figures = await figuresOf(server);
    await server.stop();
    if (expected.version === "3.5.0") {
      await serveInTurn(subtest, testServers, memberConfig, figures);
    }
  });

  const archive = join(folder, "archive");
  if (existsSync(archive)) {
    await t.test("its archive", async () => {
      assert.match(
        await build.walnut("archive", "verify", archive),
        new RegExp(`hash ${expected.hash}\\b`),
      );
      await build.walnut("recover", archive, "--to=end", `--output=${archive}.db`);
      await assertRestores(`${archive}.db`);
    });
  }

  const backup = join(folder, "backup");
  if (existsSync(backup)) {
    await t.test("its encrypted backup", async () => {
      const source = [
        pathToFileURL(backup).href,
        `--backup-identity-file=${join(folder, "identity")}`,
      ];
      await build.walnut("archive", "verify", ...source);
      await assertRestores(...source);
    });
  }
}
