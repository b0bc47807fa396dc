import assert from "node:assert/strict";
import test from "node:test";
import { offlineProgram } from "../command-line/program.js";
import { parseClusterId } from "./writer-flags.js";

test("the ID of a cluster is accepted as logs and JSON print it", () => {
  for (const text of [
    "df818194e3a8c32",
    "0DF818194E3A8C32",
    "0xdf818194e3a8c32",
    BigInt("0xdf818194e3a8c32").toString(),
  ])
    assert.equal(parseClusterId(text), "df818194e3a8c32");
  for (const text of ["", "0", "m1", "-1", "18446744073709551616"])
    assert.throws(() => parseClusterId(text), /ID of a cluster/);
});

test("archive rejects a flag that its kind of destination would ignore", async (t) => {
  t.mock.method(process.stderr, "write", () => true);
  for (const [to, flag, message] of [
    ["file:///none", "--archive-command=true", /--archive-command is for a folder/],
    ["file:///none", "--archive-timeout=1m", /--archive-timeout is for a folder/],
    ["none", "--backup-recipient=age1", /--backup-recipient is for a URL/],
    ["none", "--scratch=tmp", /--scratch is for a URL/],
  ] as const) {
    const program = offlineProgram(() => undefined);
    await assert.rejects(program.parseAsync(["archive", "data", "--to", to, flag], { from: "user" }), message);
  }
});
