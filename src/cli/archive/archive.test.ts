import assert from "node:assert/strict";
import { test } from "node:test";
import { pathToFileURL } from "node:url";
import { serveMetrics } from "./serve-metrics.js";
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

test("a path for --to is rejected with the URL to give, before a flag of the older format is", async (t) => {
  const { mock } = t.mock.method(process.stderr, "write", () => true);
  for (const [to, flag, url] of [
    ["/backup/etcd", "--backup-recipient=none", "file:///backup/etcd"],
    ["/backup/100% etcd", "--archive-command=true", "file:///backup/100%25%20etcd"],
    ["folder", "--keep=1d", pathToFileURL("folder").href],
  ] as const) {
    mock.resetCalls();
    assert.equal(await runCommand(["archive", "data", flag, "--to", to]), 1);
    const printed = mock.calls.map((call) => String(call.arguments[0])).join("");
    assert.ok(printed.includes(`give --to ${url}.`), printed);
  }
});
