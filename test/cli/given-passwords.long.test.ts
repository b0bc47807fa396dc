/** Each way by which the command prints a message keeps passwords out of it. */
import assert from "node:assert/strict";
import test from "node:test";
import { walnut } from "../support/binaries.ts";
import { freePort } from "../support/ports.ts";
import { TestServers } from "../support/servers.ts";
import { run } from "../support/tools.ts";

test("neither a command nor the server repeats a password", async (t) => {
  const { folder } = TestServers.for(t);
  const url = `http://root:hunter2@127.0.0.1:${await freePort()}`;
  const [program, ...first] = walnut().command;
  for (const [line, expected] of [
    [
      `get a --debug --user=root:hunter2 --password hunter2 --endpoints=${url} --cert=`,
      /PASSWORD=\*\*\*\n/,
    ],
    ["get a --dial-timeout --password=hunter2", /invalid argument "--password=\*\*\*"/],
    ["wal verify d --user=root:hunter2", /unknown option '--user=root:\*\*\*'/],
    ["help gett --password hunter2", /Unknown help topic/],
    [`--advertise-client-urls=${url}`, /root:\*\*\*@/],
    [`--data-dir=${folder} --initial-cluster=default=${url}`, /root:\*\*\*@/],
    [`--data-dir=${folder} --initial-root-password-file=hunter2`, /not the password itself/],
  ] as const) {
    const { stdout, stderr } = await run(program!, [...first, ...line.split(" ")]);
    assert.match(stderr, expected);
    assert.doesNotMatch(stdout + stderr, /hunter2/);
  }
});
