/**
 * `walnut watch` and `etcdctl watch` print the same and have the same exit codes on the same etcd
 * server.
 */
import assert from "node:assert/strict";
import test, { before } from "node:test";
import { reference, skipReason, walnut } from "../support/binaries.ts";
import { TestServers } from "../support/servers.ts";
import { runCommand } from "./running-commands.ts";
import { END, normalized, WATCH_LINES, writeWatchedKeys } from "./watch-command-lines.ts";

const skip = skipReason();

let command: readonly string[] = [];
before(() => {
  if (skip === false) command = walnut().command;
});

test(
  "each watch command prints the same as etcdctl's, with the same exit code",
  { skip },
  async (t) => {
    const testServers = TestServers.for(t);
    const server = await testServers.start(reference(), await testServers.memberConfig());
    await writeWatchedKeys(server);
    for (const line of WATCH_LINES) {
      const title = [
        ...Object.entries(line.env ?? {}).map((pair) => pair.join("=")),
        ...line.args,
        ...(line.input ?? []),
      ];
      await t.test(title.join(" "), async () => {
        const expected = await runCommand([reference().etcdctl], server.address, line);
        assert.equal(
          normalized(await runCommand(command, server.address, line)),
          normalized(expected),
        );
      });
    }
    await t.test("a compacted revision", async () => {
      await server.client.call("Compact", { revision: 4, physical: true });
      const line = { args: ["watch", "a", "--rev=2"] };
      assert.equal(
        normalized(await runCommand(command, server.address, line)),
        normalized(await runCommand([reference().etcdctl], server.address, line)),
      );
    });
  },
);

test("a watch resumes without a gap after its server has restarted", { skip }, async (t) => {
  const testServers = TestServers.for(t);
  const memberConfig = await testServers.memberConfig();
  const first = await testServers.start(reference(), memberConfig);
  await first.client.put("a", "1");
  const watching = runCommand(command, first.address, {
    args: ["watch", "a", "--rev=1"],
    until: END,
  });
  await first.client.put("a", "2");
  await first.stop();
  const second = await testServers.start(reference(), memberConfig);
  await second.client.put("a", "3");
  await second.client.put("a", "end");
  assert.equal(
    (await watching).stdout,
    ["1", "2", "3", "end"].map((value) => `PUT\na\n${value}\n`).join(""),
  );
});
