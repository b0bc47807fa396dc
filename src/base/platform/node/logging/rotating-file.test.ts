import assert from "node:assert/strict";
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { gunzipSync } from "node:zlib";
import { type LogRotation, RotatingFile } from "./rotating-file.ts";

const ROTATION: LogRotation = {
  bytesMax: 10,
  backupsMax: 0,
  ageMsMax: 0,
  localTime: false,
  compress: false,
};
const START = Date.UTC(2026, 0, 2, 3, 4, 5, 678);
const DAY = 86_400_000;

interface Fixture {
  readonly folder: string;
  readonly path: string;
  now: number;
  readonly open: (rotation?: Partial<LogRotation>) => RotatingFile;
  /** The contents of each file. */
  readonly files: () => Record<string, string>;
}

function rotationFixture(t: TestContext): Fixture {
  const folder = mkdtempSync(join(tmpdir(), "walnut-log-"));
  t.after(() => rmSync(folder, { recursive: true, force: true }));
  const path = join(folder, "etcd.log");
  const textOf = (name: string): string => {
    const bytes = readFileSync(join(folder, name));
    return (name.endsWith(".gz") ? gunzipSync(bytes) : bytes).toString();
  };
  const it: Fixture = {
    folder,
    path,
    now: START,
    open: (rotation = {}) => new RotatingFile(path, { ...ROTATION, ...rotation }, () => it.now),
    files: () =>
      Object.fromEntries(
        readdirSync(folder)
          .sort()
          .map((name) => [name, textOf(name)]),
      ),
  };
  return it;
}

test("a file without space for the next line is renamed with a timestamp; no line is split", (t) => {
  const p = rotationFixture(t);
  const file = p.open();
  for (const line of ["1234\n", "5678\n", "9\n"]) file.write(line);
  p.now += 1_000;
  file.write("123456789\n");
  assert.deepEqual(p.files(), {
    "etcd-2026-01-02T03-04-05.678.log": "1234\n5678\n",
    "etcd-2026-01-02T03-04-06.678.log": "9\n",
    "etcd.log": "123456789\n",
  });
});

test("a line larger than the limit is written to a file of its own", (t) => {
  const p = rotationFixture(t);
  const file = p.open();
  file.write("small\n");
  file.write(`${"x".repeat(50)}\n`);
  file.write("small\n");
  assert.deepEqual(
    Object.values(p.files()).map((text) => text.length),
    [6, 51, 6],
  );
});

test("files rotated in the same millisecond get different names", (t) => {
  const p = rotationFixture(t);
  const file = p.open();
  for (let i = 0; i < 4; i++) file.write(`line ${i}..\n`);
  assert.deepEqual(Object.keys(p.files()), [
    "etcd-2026-01-02T03-04-05.678.log",
    "etcd-2026-01-02T03-04-05.679.log",
    "etcd-2026-01-02T03-04-05.680.log",
    "etcd.log",
  ]);
});

test("an existing file is continued, and its size counts", (t) => {
  const p = rotationFixture(t);
  writeFileSync(p.path, "before\n");
  p.open().write("after\n");
  assert.deepEqual(p.files(), {
    "etcd-2026-01-02T03-04-05.678.log": "before\n",
    "etcd.log": "after\n",
  });
});

test("old files over the limits of number and age are removed; other files are kept", async (t) => {
  const p = rotationFixture(t);
  for (const name of [
    "etcd-notes.log",
    "etcd-2026-01-01.log",
    "other-2026-01-01T00-00-00.000.log",
  ]) {
    writeFileSync(join(p.folder, name), "mine");
  }
  const file = p.open({ backupsMax: 2, ageMsMax: 3 * DAY });
  for (let i = 0; i < 5; i++) {
    file.write(`line ${i}..\n`);
    p.now += DAY;
  }
  await file.settled();
  const old = (): string[] => Object.keys(p.files()).filter((name) => /^etcd-.*T/.test(name));
  assert.deepEqual(old(), ["etcd-2026-01-05T03-04-05.678.log", "etcd-2026-01-06T03-04-05.678.log"]);
  p.now += 2 * DAY;
  await p.open({ ageMsMax: 3 * DAY }).settled();
  assert.deepEqual(old(), ["etcd-2026-01-06T03-04-05.678.log"]);
  assert.equal(Object.values(p.files()).filter((text) => text === "mine").length, 3);
});

test("old files are compressed, and a file with its compressed copy counts as one", async (t) => {
  const p = rotationFixture(t);
  const file = p.open({ compress: true, backupsMax: 2 });
  file.write("12345678\n");
  file.write("abcdefgh\n");
  await file.settled();
  assert.deepEqual(p.files(), {
    "etcd-2026-01-02T03-04-05.678.log.gz": "12345678\n",
    "etcd.log": "abcdefgh\n",
  });
  writeFileSync(join(p.folder, "etcd-2026-01-02T03-04-05.678.log"), "12345678\n");
  p.now += 1_000;
  file.write("ABCDEFGH\n");
  await file.settled();
  assert.deepEqual(Object.keys(p.files()), [
    "etcd-2026-01-02T03-04-05.678.log.gz",
    "etcd-2026-01-02T03-04-06.678.log.gz",
    "etcd.log",
  ]);
});

test("when the folder is removed, lines are lost but nothing fails", async (t) => {
  const p = rotationFixture(t);
  const file = p.open();
  file.write("12345678\n");
  rmSync(p.folder, { recursive: true });
  assert.doesNotThrow(() => file.write("abcdefgh\n"));
  await file.settled();
});
