/** What a backup has after SIGTERM. */
import assert from "node:assert/strict";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import test from "node:test";
import { pathToFileURL } from "node:url";
import { until } from "../../src/base/test-support/until.ts";
import { startMock } from "../backup/stores/mock-s3.ts";
import { walnut } from "../support/binaries.ts";
import { metricsOf } from "../support/metrics-page.ts";
import { s3Environment } from "../support/s3-environment.ts";
import { TestServers, type Server } from "../support/servers.ts";
import { run } from "../support/tools.ts";

const OFTEN = { everyMs: 100, withinMs: 120_000 };

async function hasBegun({ address }: Server): Promise<boolean> {
  return (await metricsOf(address)).series.get("walnut_backup_timeline") === 1;
}

for (const [size, flags] of [
  [1, []],
  [1, ["--autopilot"]],
  [3, ["--autopilot"]],
] as const) {
  test(`the backup has each acknowledged write after SIGTERM to all members: ${[size, ...flags].join(" ")}`, async (t) => {
    const servers = TestServers.for(t);
    const store = join(servers.folder, "store");
    mkdirSync(store);
    const url = pathToFileURL(store).href;
    const memberConfigs = [];
    for (let i = 1; i <= size; i++) memberConfigs.push(await servers.memberConfig(`m${i}`));
    const options = {
      flags: [...flags, `--backup-url=${url}`, "--backup-recipient=none"],
      founding: { memberConfigs, state: "new" },
    } as const;
    const members = await Promise.all(
      memberConfigs.map((config) => servers.start(walnut(), config, options)),
    );
    await until(
      async () => (await Promise.all(members.map(hasBegun))).includes(true),
      "the backup begins",
      OFTEN,
    );
    for (let i = 1; i <= 20; i++) await members[i % size]!.client.put(`key-${i}`, "value");
    await Promise.all(members.map((member) => member.stop()));

    const [command, ...words] = walnut().command;
    assert.match((await run(command!, [...words, "log", url])).stdout, /key-20\b/);
  });
}

test("a store that never answers does not hold up a stop", async (t) => {
  const servers = TestServers.for(t);
  const { endpoint, requests } = await startMock(t, () => undefined);
  const options = {
    flags: ["--backup-url=s3://bucket/prod", "--backup-recipient=none"],
    env: s3Environment(endpoint),
  };
  const config = await servers.memberConfig();
  await (await servers.start(walnut(), config)).stop(); // an empty member would wait for the store
  const server = await servers.start(walnut(), config, options);
  await server.client.put("key", "value");
  await until(() => requests.length > 0, "a request hangs", OFTEN);
  await server.stop();
  assert.match(
    server.log.join("\n"),
    /the last entries were not uploaded before the stop[^]*closed etcd server/,
  );
});
