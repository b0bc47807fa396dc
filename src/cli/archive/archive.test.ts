import assert from "node:assert/strict";
import { tmpdir } from "node:os";
import { test } from "node:test";
import { serveMetrics } from "./run.js";
import { ShellCommand } from "./shell-command.js";
import { printVerification } from "./verify.js";

test("a scratch folder or a metrics address that cannot be used is reported with its flag", async () => {
  const code = "ARCHIVE_FLAG_UNUSABLE";
  await assert.rejects(printVerification("archive", { scratch: "no/such/folder" }), { code, message: /--scratch/ });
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
