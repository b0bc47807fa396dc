/** `walnut check` reports the same as `etcdctl check`, and deletes its keys. */
import assert from "node:assert/strict";
import test, { before, type TestContext } from "node:test";
import { until } from "../../src/base/test-support/until.ts";
import { reference, skipReason, underTest, walnut } from "../support/binaries.ts";
import { TestServers, type Server } from "../support/servers.ts";
import { type CommandResult, runCommand, RunningCommand } from "./running-commands.ts";

const skip = skipReason();

let walnutCommand: readonly string[] = [];
let etcdctlCommand: readonly string[] = [];
before(() => {
  if (skip !== false) return;
  walnutCommand = walnut().command;
  etcdctlCommand = [reference().etcdctl];
});

async function started(t: TestContext): Promise<Server> {
  const testServers = TestServers.for(t);
  return testServers.start(underTest(), await testServers.memberConfig());
}

/**
 * Output without etcdctl's progress bar, and with figures and verdicts masked, which depend on the
 * speed of the machine.
 */
function normalized({ stdout, stderr }: CommandResult): string[] {
  const lines = stdout.split("\n").map((line) => line.slice(line.lastIndexOf("\r") + 1));
  const results = lines
    .filter((line) => /^(PASS|FAIL|Slowest|Stddev|Compacted|Defrag|Start)/.test(line))
    .map((line) =>
      line
        .replace(/^(PASS|FAIL): Throughput (is|too low:) \d+/, "Throughput N")
        .replace(/^(PASS: )?Slowest request took (too long: )?[\d.]+s/, "Slowest N")
        .replace(/^(PASS: Stddev is|Stddev too high:) [\d.]+s/, "Stddev N")
        .replace(/^(PASS|FAIL)$/, "VERDICT")
        .replace(/ : -?[\d.]+ MB/, " : N MB")
        .replace(/revision \d+/, "revision N"),
    );
  return [...results, ...stderr.split("\n").filter((line) => line.startsWith("Error"))];
}

async function count({ client }: Server): Promise<number> {
  const all = Buffer.from([0]);
  const { count: keys = 0 } = await client.call("Range", {
    key: all,
    range_end: all,
    count_only: true,
  });
  return Number(keys);
}

test(
  "an interrupted check perf reports its results so far and deletes its keys",
  { skip },
  async (t) => {
    const server = await started(t);
    const args = ["check", "perf", "--load=small", "--auto-compact", "--auto-defrag"];
    const outputs: string[][] = [];
    for (const command of [etcdctlCommand, walnutCommand]) {
      const running = new RunningCommand(command, server.address, { args });
      t.after(() => running.end());
      await until(async () => (await count(server)) >= 100);
      const ended = await running.end("SIGINT");
      assert.equal(ended.code, ended.stdout.trimEnd().endsWith("PASS") ? 0 : 1);
      outputs.push(normalized(ended));
      assert.equal(await count(server), 0);
    }
    // An interrupted etcdctl may end before it reports its compaction and defragmentation.
    const [expected, found] = outputs.map((lines) =>
      lines.filter((line) => !/^(Compacted|Defragmented)/.test(line)),
    );
    assert.deepEqual(found, expected);
  },
);

test("check datascale reports the memory that 10,000 keys use", { skip }, async (t) => {
  const server = await started(t);
  const args = ["check", "datascale", "--auto-compact", "--prefix=/mine/"];
  const [expected, found] = [
    await runCommand(etcdctlCommand, server.address, { args }),
    await runCommand(walnutCommand, server.address, { args }),
  ];
  assert.deepEqual([found.code, normalized(found)], [expected.code, normalized(expected)]);
  assert.equal(await count(server), 0);
});

test("invalid checks are rejected with etcdctl's messages and exit codes", { skip }, async (t) => {
  const server = await started(t);
  await server.client.put("/etcdctl-check-perf/x", "");
  await server.client.put("/etcdctl-check-datascale/x", "");
  await server.client.put("own/é", "");
  for (const words of [
    ["perf"],
    ["datascale"],
    ["perf", "--prefix=own/"],
    ["perf", "--load=nuts"],
    ["datascale", "--load=S"],
  ]) {
    const line = { args: ["check", ...words] };
    const [expected, found] = [
      await runCommand(etcdctlCommand, server.address, line),
      await runCommand(walnutCommand, server.address, line),
    ];
    const [message] = expected.stderr.split("\n").filter((text) => text.startsWith("Error"));
    assert.equal(found.code, expected.code, words.join(" "));
    assert.equal(
      found.stderr.split("\n")[0],
      message?.replace("etcdctl del", "walnut del"),
      words.join(" "),
    );
  }
  assert.equal(await count(server), 3);
});
