/**
 * `docs/reference/walnut.conf.yml` matches its comments: a server starts with it, and its values
 * are the defaults.
 */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "node:test";
import { parseConfigFile } from "../../src/config/server/file/config-file.ts";
import { flagDescription } from "../../src/config/server/flags.ts";
import { parseDuration } from "../../src/base/go/go-values.ts";
import { PROJECT, underTest } from "../support/binaries.ts";
import { TestServers } from "../support/servers.ts";

const PATH = "docs/reference/walnut.conf.yml";
const sample = readFileSync(join(PROJECT, PATH), "utf8");
const SETTING = /^( *)# ([a-z-]+: .*)$/gm;

test("every value of the sample configuration is the default", () => {
  const { given, warnings } = parseConfigFile(sample, PATH);
  assert.deepEqual(warnings, []);
  assert.ok(given.size > 30, `${given.size} settings`);
  for (const [name, value] of given) {
    const { kind, default: usual } = flagDescription(name);
    if (name === "data-dir") assert.equal(value, usual.replace("${name}", "default"));
    else if (name === "initial-cluster") {
      assert.equal(value, `default=${flagDescription("listen-peer-urls").default}`);
    } else if (kind === "duration") assert.equal(parseDuration(value), parseDuration(usual), name);
    else assert.equal(value, usual, name);
  }
});

test("the settings that are commented out in the sample configuration are valid, too", () => {
  const all = sample.replaceAll(SETTING, "$1$2");
  assert.notEqual(all, sample);
  assert.deepEqual(parseConfigFile(all, PATH).warnings, []);
});

test("a server starts with the sample configuration", async (t) => {
  const testServers = TestServers.for(t);
  const memberConfig = await testServers.memberConfig("default");
  const file = join(testServers.folder, "walnut.conf.yml");
  const here = sample
    .replace(
      /(?<=:)(?:2379|2380)/g,
      (port) => `${port === "2379" ? memberConfig.clientPort : memberConfig.peerPort}`,
    )
    .replace("default.etcd", memberConfig.dataDir);
  writeFileSync(file, here);
  const server = await testServers.start(underTest(), memberConfig, {
    flags: [`--config-file=${file}`],
  });
  assert.equal(await server.client.put("greeting", "hello"), 2);
});
