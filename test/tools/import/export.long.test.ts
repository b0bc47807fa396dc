/** `walnut export` as a real process, on a running member and on its directory. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "node:test";
import { parseAllDocuments } from "yaml";
import { Walnut } from "../../../src/embedding/exports.ts";
import { readSamples } from "../../../src/readers/kubernetes/test-support/samples.ts";
import { walnut } from "../../support/binaries.ts";
import { run, type Output } from "../../support/tools.ts";

const command = (...args: string[]): Promise<Output> =>
  run(process.execPath, [...walnut().command.slice(1), "export", ...args]);
const utf8 = (text: string): Uint8Array => new TextEncoder().encode(text);
const SECRET = Buffer.from("correct horse battery staple").toString("base64");

test("export prints the objects of Kubernetes and other keys in order, without secrets, also of an older revision", async (t) => {
  const samples = readSamples();
  const folder = mkdtempSync(join(tmpdir(), "walnut-export-"));
  const member = await Walnut.start({ dataDir: folder });
  t.after(async () => {
    await member.stop();
    rmSync(folder, { recursive: true });
  });
  const put = async (key: string, value: Uint8Array): Promise<void> => {
    const plain = { lease: 0n, prevKv: false, ignoreValue: false, ignoreLease: false };
    await member.client.client.put({ ...plain, key: utf8(key), value });
  };
  await put("a key\n", utf8("two\nlines"));
  await put("binary", Uint8Array.of(0, 255));
  for (const { key, value } of samples) await put(key, value);
  await put("binary", utf8("changed"));

  const running = await command(
    `--endpoints=${member.clientUrls[0]}`,
    "--format=yaml",
    "--prefix=/registry/",
  );
  const beyond = await command(`--endpoints=${member.clientUrls[0]}`, "--revision=1000");
  await member.stop();
  assert.equal(running.code, 0, running.stderr);
  assert.match(
    running.stdout,
    /^---\n# \/registry\/configmaps\/shop\/settings revision \d+\napiVersion: v1\n/,
  );
  const documents = parseAllDocuments(running.stdout);
  const kinds = documents.map((document) =>
    (document as { get(name: string): unknown }).get("kind"),
  );
  const inOrder = [...samples].sort((a, b) => (a.key < b.key ? -1 : 1));
  assert.deepEqual(
    kinds,
    inOrder.map(({ object }) => object["kind"]),
  );
  assert.equal(beyond.code, 1);
  assert.match(beyond.stderr, /required revision is a future revision/);

  const lines = (output: Output): Record<string, unknown>[] => {
    assert.equal(output.code, 0, output.stderr);
    return output.stdout
      .trim()
      .split("\n")
      .map((line) => JSON.parse(line) as Record<string, unknown>);
  };
  const hidden = await command(folder);
  const shown = await command(folder, "--show-secrets", "--revision=3");
  assert.equal(lines(hidden).length, samples.length + 2);
  assert.deepEqual(lines(hidden).at(-1), {
    key: "binary",
    revision: samples.length + 4,
    createRevision: 3,
    version: 2,
    value: "changed",
  });
  assert.deepEqual(lines(shown), [
    { key: "a key\n", revision: 2, createRevision: 2, version: 1, value: "two\nlines" },
    { key: "binary", revision: 3, createRevision: 3, version: 1, valueBase64: "AP8=" },
  ]);
  const all = await command(folder, "--show-secrets", "--prefix=/registry/");
  assert.deepEqual(
    lines(all).map(({ key, object }) => ({ key, object })),
    inOrder.map(({ key, object }) => ({ key, object })),
  );
  for (const { stdout } of [running, hidden]) assert.ok(!stdout.includes(SECRET));
  assert.ok(all.stdout.includes(SECRET));
  for (const { stderr } of [running, hidden]) {
    assert.match(
      stderr,
      /replaced by \*\*\*[^]*^  \/registry\/secrets\/shop\/login: data\.password[^]*--show-secrets/m,
    );
  }
  assert.equal(all.stderr, "");

  const future = await command(folder, "--revision=1000");
  assert.equal(future.code, 1);
  assert.match(
    future.stderr,
    /^walnut: MVCC_FUTURE_REVISION: revision 1000 was requested, but the newest one is \d+\n$/,
  );
});
