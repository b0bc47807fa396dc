import assert from "node:assert/strict";
import {
  chmodSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import {
  cacheDirectories,
  type CompiledFile,
  readCodeCache,
  writeCodeCache,
  writeCodeCacheAsync,
} from "./code-cache.ts";

const KEY = "build v20 x64";
const FILES = new Map<string, CompiledFile>([
  ["main.cjs", { stamp: "10 1.5", data: Uint8Array.of(1, 2, 3) }],
  ["chunk-ä.cjs", { stamp: "20 2.5", data: new Uint8Array(1000).fill(7) }],
]);

function directoryFor(t: TestContext): string {
  const directory = mkdtempSync(join(tmpdir(), "walnut-cache-"));
  t.after(() => rmSync(directory, { recursive: true, force: true }));
  return directory;
}

test("a cache is read as it was written, and only with the same key", async (t) => {
  const directories = [join(directoryFor(t), "a/cache")];
  assert.equal(readCodeCache(directories, "server", KEY).size, 0);
  assert.equal(writeCodeCache(directories, "server", KEY, FILES), true);
  const written = readFileSync(join(directories[0]!, "server"));
  assert.equal(await writeCodeCacheAsync(directories, "server", KEY, FILES), true);
  assert.deepEqual(readFileSync(join(directories[0]!, "server")), written);
  const read = readCodeCache(directories, "server", KEY);
  assert.deepEqual(
    [...read].map(([name, { stamp, data }]) => [name, stamp, [...data]]),
    [...FILES].map(([name, { stamp, data }]) => [name, stamp, [...data]]),
  );
  for (const { data } of read.values()) assert.equal(data.byteOffset % 8, 0, "V8 need not copy it");
  assert.equal(readCodeCache(directories, "server", "another build").size, 0);
  assert.equal(readCodeCache(directories, "commands", KEY).size, 0);
  assert.deepEqual(readdirSync(directories[0]!), ["server"]);
});

test("a cache that is cut off, or that others could change, is not used", (t) => {
  const directory = join(directoryFor(t), "cache");
  const path = join(directory, "server");
  writeCodeCache([directory], "server", KEY, FILES);
  const isUsed = (): boolean => readCodeCache([directory], "server", KEY).size > 0;
  const whole = readFileSync(path);
  for (const size of [0, 3, 60, whole.length - 1]) {
    writeFileSync(path, whole.subarray(0, size));
    assert.equal(isUsed(), false, `${size} bytes`);
  }
  writeFileSync(path, whole);
  assert.equal(isUsed(), true);
  chmodSync(path, 0o666);
  assert.equal(isUsed(), false, "a file that all can write");
  chmodSync(path, 0o644);
  chmodSync(directory, 0o777);
  assert.equal(isUsed(), false, "a directory that all can write");
  assert.equal(writeCodeCache([directory], "server", KEY, FILES), false);
  chmodSync(directory, 0o755);
  rmSync(path);
  writeFileSync(join(directory, "elsewhere"), whole);
  symlinkSync("elsewhere", path);
  assert.equal(isUsed(), false, "a link");
});

test("where the first directory cannot be used, the second one is, but never one in a data directory", (t) => {
  const directory = directoryFor(t);
  writeFileSync(join(directory, "file"), "");
  const [blocked, own] = [join(directory, "file/cache"), join(directory, "home/.cache/walnut")];
  assert.equal(writeCodeCache([blocked, own], "server", KEY, FILES), true);
  assert.equal(readCodeCache([blocked, own], "server", KEY).size, FILES.size);
  mkdirSync(join(directory, "data/member/snap"), { recursive: true });
  assert.equal(
    writeCodeCache([join(directory, "data/.cache/walnut")], "server", KEY, FILES),
    false,
  );
  assert.deepEqual(readdirSync(join(directory, "data")), ["member"]);
});

test("root uses no home directory, and others only an absolute one", (t) => {
  const asUser = (id: number, environment: NodeJS.ProcessEnv): string[] => {
    t.mock.method(process as { getuid: () => number }, "getuid", () => id);
    return cacheDirectories("/package", environment);
  };
  assert.deepEqual(asUser(0, { HOME: "/people/ada" }), ["/package/cache"]);
  assert.deepEqual(asUser(7, { HOME: "/people/ada" }), [
    "/package/cache",
    "/people/ada/.cache/walnut",
  ]);
  assert.deepEqual(asUser(7, { HOME: "/h", XDG_CACHE_HOME: "/caches" }), [
    "/package/cache",
    "/caches/walnut",
  ]);
  assert.deepEqual(asUser(7, { HOME: "", XDG_CACHE_HOME: "relative" }), ["/package/cache"]);
});
