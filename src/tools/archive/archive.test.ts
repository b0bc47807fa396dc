import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { pathToFileURL } from "node:url";
import { DirectoryStore } from "../../backup/continuous/node/directory/directory-store.ts";
import { serveMetrics } from "./serve-metrics.ts";
import { checkNoPath, parseClusterId } from "../../cli/command/flag-values.ts";
import { runCommand } from "../../main/dispatch/dispatch.ts";
import { archiveVerify } from "./verify.ts";
import { offlinePlatform } from "../../cli/sources/offline-platform.ts";
import type { OwnContext } from "../../cli/command/command.ts";

test("a scratch directory or a metrics address that cannot be used is reported with its flag", async () => {
  const code = "ARCHIVE_FLAG_UNUSABLE";
  await assert.rejects(
    archiveVerify({ platform: offlinePlatform() } as OwnContext, ["archive"], {
      scratch: "no/such/folder",
    }),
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
  ]) {
    assert.equal(parseClusterId(text), "df818194e3a8c32");
  }
  for (const text of ["", "0", "m1", "-1", "18446744073709551616"]) {
    assert.throws(() => parseClusterId(text), /ID of a cluster/);
  }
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

test("no new backup begins in the directory of an older archive, but an existing backup there continues", async (t) => {
  const path = mkdtempSync(join(tmpdir(), "walnut-older-"));
  t.after(() => rmSync(path, { recursive: true }));
  writeFileSync(join(path, "archive.json"), "{}");
  assert.throws(() => checkNoPath(path), {
    message: /^Make a new, empty directory, and give --to file:\/\/\/NEW/,
  });

  const store = new DirectoryStore({ url: pathToFileURL(path).href, path });
  t.after(() => store.close());
  const write = (): Promise<boolean> =>
    store.create("log/000001/000000000000001", Uint8Array.of(1));
  await assert.rejects(write(), {
    code: "BACKUP_SETTING_INVALID",
    message: /a new, empty directory/,
  });
  assert.deepEqual(readdirSync(path), ["archive.json"]);
  mkdirSync(join(path, "timelines"));
  assert.equal(await write(), true);
});
