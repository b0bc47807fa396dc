import assert from "node:assert/strict";
import {
  chownSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  rmSync,
  statSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import fs from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test, { after, type TestContext } from "node:test";
import { until } from "../../../src/base/test-support/until.ts";
import { Files } from "../../../src/backup/continuous/node/directory/files.ts";
import { DirectoryStore } from "../../../src/backup/continuous/node/directory/directory-store.ts";
import { create, fails, keysIn, operationsOf, testConformance, textOf } from "./conformance.ts";

const top = mkdtempSync(join(tmpdir(), "walnut-folder-store-"));
after(() => rmSync(top, { recursive: true }));

function open(t: TestContext, name: string, stallMs = 60_000): DirectoryStore {
  mkdirSync(join(top, name), { recursive: true });
  const store = new DirectoryStore({ url: `file:///${name}`, path: join(top, name) }, stallMs);
  t.after(() => store.close());
  return store;
}

const failing = (code: string) => () =>
  Promise.reject(
    Object.assign(new Error(`${code}: as the test wants, call '/x'`), { code, errno: -1 }),
  );

testConformance("folder", open);

test("a directory that is not there, or no longer, is not empty and is not made", async (t) => {
  const [early, late] = [open(t, "gone"), open(t, "gone")];
  await create(late, "a/1");
  rmSync(join(top, "gone"), { recursive: true });
  for (const operation of operationsOf(early)) {
    await fails(
      operation(),
      "BACKUP_DENIED",
      /no directory at file:\/\/\/gone: .*Create the directory only if/,
    );
  }
  for (const operation of operationsOf(late)) {
    await fails(operation(), "BACKUP_DENIED", /mount its share again/);
  }
  assert.ok(!existsSync(join(top, "gone")));
});

test("the mount point of a share that was unmounted is not empty; the share may come back as another device", async (t) => {
  const store = open(t, "mounted");
  assert.deepEqual(await keysIn(store, "a/"), []);
  t.mock.method(fs, "stat", (path: string) =>
    Promise.resolve(Object.assign(statSync(path), { dev: -1 })),
  );
  for (const operation of operationsOf(store)) {
    await fails(operation(), "BACKUP_UNREACHABLE", /another file system/);
  }
  writeFileSync(join(top, "mounted/1"), "");
  assert.deepEqual(await keysIn(store, ""), ["1"]);
});

test("only the owner can read the files, and a directory goes with its last file", async (t) => {
  const store = open(t, "modes");
  await create(store, "a/b/1");
  await store.write("a/2", []);
  const modes = ["a", "a/b", ".unfinished", "a/b/1", "a/2"].map(
    (name) => statSync(join(top, "modes", name)).mode & 0o777,
  );
  assert.deepEqual(modes, [0o700, 0o700, 0o700, 0o600, 0o600]);
  await store.remove(["a/b/1", "a/2"]);
  assert.deepEqual(readdirSync(join(top, "modes"), { recursive: true }), [".unfinished"]);
});

test("a file is synced before it gets its name, and each new name before the write ends", async (t) => {
  const store = open(t, "synced");
  await create(store, "1");
  const steps: string[] = [];
  const { open: openFile, link } = fs;
  t.mock.method(fs, "link", (from: string, to: string) => {
    steps.push("link");
    return link(from, to);
  });
  t.mock.method(fs, "open", async (path: string, flags: number, mode: number) => {
    const file = await openFile(path, flags, mode);
    t.mock.method(
      file,
      "sync",
      async () => void steps.push(path.slice(top.length).replace(/\d+-.*/, "")),
    );
    return file;
  });
  await create(store, "a/1");
  assert.deepEqual(steps, ["/synced/.unfinished/", "/synced", "link", "/synced/a"]);
});

test("what a crash has left is not listed, and is removed when it is old", async (t) => {
  const store = open(t, "crashed");
  await create(store, "1");
  const id = "3b241101-e2bb-4255-8caf-4136c566a962";
  const kept = ["1999-notes.txt", `3000-${id}`];
  for (const name of [`1000-${id}`, ...kept]) {
    writeFileSync(join(top, "crashed/.unfinished", name), "half");
  }
  assert.deepEqual(await keysIn(store, ""), ["1"]);
  await store.removeUnfinished(2000);
  assert.deepEqual(readdirSync(join(top, "crashed/.unfinished")), kept);
});

test("neither a key nor a link leads out of the directory", async (t) => {
  const [store, other] = [open(t, "inside"), open(t, "outside")];
  await create(other, "1", "secret");
  symlinkSync(join(top, "outside"), join(top, "inside/a"));
  symlinkSync(join(top, "outside/1"), join(top, "inside/file"));
  for (const key of ["../outside/1", "/1", "b/../../outside/1", "a/1"]) {
    await fails(store.read(key), "BACKUP_DENIED");
    await fails(store.write(key, []), "BACKUP_DENIED");
    await fails(store.remove([key]), "BACKUP_DENIED");
  }
  await fails(store.read("file"), "BACKUP_DENIED", /symbolic link/);
  for (const folder of ["", "a/", "../outside/"]) {
    await fails(keysIn(store, folder), "BACKUP_DENIED");
  }
  assert.equal(await textOf(other, "1"), "secret");
});

test("without hard links a key is still created once, also after a crash with its lock", async (t) => {
  t.mock.method(fs, "link", failing("ENOTSUP"));
  const store = open(t, "no-links");
  const results = await Promise.all(
    ["0", "1", "2"].map((text) => create(store, "a/1", text).catch(() => false)),
  );
  assert.equal(results.filter(Boolean).length, 1);
  assert.deepEqual(
    [await create(store, "a/1"), await textOf(store, "a/1")],
    [false, String(results.indexOf(true))],
  );

  const crash = [
    t.mock.method(fs, "rename", failing("EIO")),
    t.mock.method(fs, "unlink", failing("EIO")),
  ];
  await fails(create(store, "a/2"), "BACKUP_UNREACHABLE");
  for (const { mock } of crash) mock.restore();
  await fails(create(store, "a/2"), "BACKUP_UNREACHABLE", /another process is writing/);
  const unfinished = join(top, "no-links/.unfinished");
  for (const name of readdirSync(unfinished)) utimesSync(join(unfinished, name), 0, 0);
  assert.equal(await create(store, "a/2"), true);
});

test("a full disk and a lack of permission are told apart", async (t) => {
  const store = open(t, "errors");
  t.mock.method(fs, "link", failing("ENOSPC"));
  await fails(
    create(store, "1"),
    "BACKUP_FULL",
    /^cannot write file:\/\/\/errors\/1 \(ENOSPC: as the test wants\): free some space/,
  );
  assert.deepEqual(readdirSync(join(top, "errors"), { recursive: true }), [".unfinished"]);
  t.mock.method(fs, "open", failing("EACCES"));
  await fails(store.read("1"), "BACKUP_DENIED", /owner and mode/);
});

test("a share that hangs gets one call, from all stores, and is used again when it answers", async (t) => {
  const stores = [open(t, "hung", 200), open(t, "hung", 200)];
  let answer = (): void => {};
  const stat = t.mock.method(
    fs,
    "stat",
    (path: string) =>
      new Promise((resolve) => {
        answer = () => resolve(statSync(path));
      }),
  );
  for (const _ of [1, 2]) {
    await Promise.all(
      stores
        .flatMap(operationsOf)
        .map((run) => fails(run(), "BACKUP_UNREACHABLE", /has not responded/)),
    );
  }
  assert.equal(stat.mock.callCount(), 1);
  stat.mock.restore();
  answer();
  await until(() => keysIn(stores[0]!, "a/").catch(() => false));
});

test("what root writes belongs to the owner of the backup, or of a directory without one", async (t) => {
  // Only root can make a folder for another user. Any other user plays both parts, so the calls are
  // counted, too.
  const uid = process.getuid!() || 4242;
  t.mock.method(process as { geteuid(): number }, "geteuid", () => 0);
  const setOwner = t.mock.method(Files.prototype, "setOwner");
  for (const [name, owned] of [
    ["owned", ""],
    ["shared", "timelines"],
  ] as const) {
    const store = open(t, name);
    mkdirSync(join(top, name, owned), { recursive: true });
    chownSync(join(top, name, owned), uid, process.getgid!());
    await create(store, "log/000001/1");
    await store.write("note", [Buffer.from("x")]);
    for (const path of readdirSync(join(top, name), { recursive: true, encoding: "utf8" })) {
      assert.equal(statSync(join(top, name, path)).uid, uid, path);
    }
  }
  assert.equal(setOwner.mock.callCount(), 10);
});
