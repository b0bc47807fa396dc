/** This build has the whole interface of each recorded release, and opens everything that the release has stored. */
import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import test from "node:test";
import { pathToFileURL } from "node:url";
import { figuresOf, serveInTurn, unpack } from "../compat/stored-directories.js";
import { PROJECT, skipReason, walnut } from "../support/binaries.js";
import { TestServers } from "../support/servers.js";
import { skipWithout } from "../support/tools.js";
import { Build } from "./build.js";
import { examine } from "./examine.js";
import { Interface, recordedReleases, RECORDS } from "./interface.js";
import { stateOf, type State } from "./sample.js";

const skip = skipReason() || skipWithout("xz", "xz-utils");

test("each release in the changelog has a record", () => {
  const named = ["CHANGELOG.md", "docs/reference/earlier-releases.md"].flatMap((page) => {
    const commits = readFileSync(join(PROJECT, page), "utf8").match(/(?<=^## .*\(`)[\da-f]{7}/gm);
    assert.ok(commits, `${page} names no release`);
    return commits;
  });
  for (const start of named)
    assert.ok(
      recordedReleases().some((commit) => commit.startsWith(start)),
      `run node dist/test/released/record.js ${start}`,
    );
});

test("a comparison names the items and the parts that are missing, and not those that are new", () => {
  const [before, after] = [new Interface(), new Interface()];
  before.add("flag --gone");
  before.add("type Connection", ["kept", "gone"]);
  after.add("type Connection", ["kept", "new"]);
  assert.deepEqual(before.missingIn(after), ["flag --gone", "type Connection\tgone"]);
});

test("every released export, member, command, flag, route, metric and chart value still exists", async (t) => {
  const present = await examine(new Build(PROJECT), TestServers.for(t), "sample");
  const missing = recordedReleases().flatMap((commit) =>
    Interface.recorded([commit])
      .missingIn(present)
      .map((line) => `${commit}: ${line}`),
  );
  assert.equal(missing.length, 0, `Restore what was removed, or keep it as an alias:\n${missing.join("\n")}`);
});

for (const commit of recordedReleases()) {
  test(`what release ${commit} has stored is served whole`, { skip }, async (t) => {
    const build = new Build(PROJECT);
    const testServers = TestServers.for(t);
    const folder = await unpack(testServers, RECORDS, commit);
    const expected = JSON.parse(readFileSync(join(folder, "state.json"), "utf8")) as State;
    const assertRestores = async (...source: string[]): Promise<void> => {
      const memberConfig = await testServers.memberConfig();
      await build.walnut("snapshot", "restore", ...source, "--data-dir", memberConfig.dataDir);
      assert.deepEqual((await stateOf(await testServers.start(walnut(), memberConfig))).content, expected.content);
    };

    await t.test("its data directory", async (subtest) => {
      const memberConfig = { ...(await testServers.memberConfig("sample")), dataDir: join(folder, "data") };
      const server = await testServers.start(walnut(), memberConfig);
      assert.deepEqual(await stateOf(server), expected);
      const figures = await figuresOf(server);
      await server.stop();
      if (expected.version === "3.5.0") await serveInTurn(subtest, testServers, memberConfig, figures);
    });

    const archive = join(folder, "archive");
    if (existsSync(archive)) {
      await t.test("its archive", async () => {
        assert.match(await build.walnut("archive", "verify", archive), new RegExp(`hash ${expected.hash}\\b`));
        await build.walnut("recover", archive, "--to=end", `--output=${archive}.db`);
        await assertRestores(`${archive}.db`);
      });
    }

    const backup = join(folder, "backup");
    if (existsSync(backup)) {
      await t.test("its encrypted backup", async () => {
        const source = [pathToFileURL(backup).href, `--backup-identity-file=${join(folder, "identity")}`];
        await build.walnut("archive", "verify", ...source);
        await assertRestores(...source);
      });
    }
  });
}
