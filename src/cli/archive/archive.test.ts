import assert from "node:assert/strict";
import { tmpdir } from "node:os";
import { test } from "node:test";
import { serveMetrics } from "./run.js";
import { ShellCommand } from "./shell-command.js";
import { parseClusterId } from "../command-line/flag-values.js";
import { runCommand } from "../command-line/dispatch.js";
import { archiveVerify } from "./verify.js";
import { offlinePlatform } from "../sources/source.js";
import type { OwnContext } from "../command-line/command.js";

test("a scratch folder or a metrics address that cannot be used is reported with its flag", async () => {
  const code = "ARCHIVE_FLAG_UNUSABLE";
  await assert.rejects(
    archiveVerify({ platform: offlinePlatform() } as OwnContext, ["archive"], { scratch: "no/such/folder" }),
    { code, message: /--scratch/ },
  );
  await assert.rejects(
    serveMetrics("no address", () => ""),
    { code, message: /--listen-metrics-url/ },
  );
});

test("a stop ends the running command and refuses further ones", async () => {
  const command = new ShellCommand("exec tail -f /dev/null", tmpdir());
  const running = command.run("path", "name");
  command.stop();
  await assert.rejects(running, /ended by SIGTERM/);
  await assert.rejects(command.run("path", "name"), /not run/);
});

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

test("archive rejects a flag that its kind of destination would ignore, and a plain folder that nobody asked for", async (t) => {
  const { mock } = t.mock.method(process.stderr, "write", () => true);
  for (const [to, flag, message] of [
    ["file:///none", "--archive-command=true", /--archive-command is for a folder/],
    ["file:///none", "--archive-timeout=1m", /--archive-timeout is for a folder/],
    ["none", "--backup-recipient=age1", /older format, and that cannot be encrypted/],
    ["none", "--keep=1d", /age-keygen -o FILE.*--backup-recipient=none/],
    ["none", "--scratch=tmp", /--scratch is for a URL/],
  ] as const) {
    assert.equal(await runCommand(["archive", "data", "--to", to, flag]), 1);
    assert.match(String(mock.calls.at(-1)?.arguments[0]), message);
  }
});
