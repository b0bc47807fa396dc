/** Flags for the process and its start, tested with processes. */
import assert from "node:assert/strict";
import { readdirSync, readFileSync, readlinkSync } from "node:fs";
import { join } from "node:path";
import test from "node:test";
import { etcd, skipReason, underTest, walnut } from "../support/binaries.ts";
import { metricsOf } from "../support/metrics-page.ts";
import { type Server, TestServers, type StartOptions } from "../support/servers.ts";
import { skipWithout } from "../support/tools.ts";

function linesOf(server: Server, message: string): readonly Record<string, unknown>[] {
  return server.log
    .filter((line) => line.startsWith("{"))
    .map((line) => JSON.parse(line) as Record<string, unknown>)
    .filter(({ msg }) => msg === message);
}

test(
  "with --unsafe-no-fsync nothing is synced; without it every put is",
  { skip: skipWithout("strace", "strace") },
  async (t) => {
    const testServers = TestServers.for(t);
    const syncs = async (...flags: string[]): Promise<number> => {
      const trace = join(testServers.folder, `${flags.length}.trace`);
      const wrap = ["strace", "-D", "-f", "-qq", "-o", trace, "-e", "trace=fsync,fdatasync,openat"];
      const server = await testServers.start(walnut(), await testServers.memberConfig(), {
        wrap,
        flags,
      });
      for (let i = 0; i < 20; i++) await server.client.put("a", String(i));
      const warned = linesOf(
        server,
        "nothing is synced to the disk: acknowledged writes are lost when the power fails",
      );
      assert.equal(warned.length, flags.length);
      await server.stop();
      const calls = readFileSync(trace, "utf8");
      return [...calls.matchAll(/\b(fsync|fdatasync)\(|O_DSYNC/g)].length;
    };
    assert.ok((await syncs()) > 0);
    assert.equal(await syncs("--unsafe-no-fsync"), 0);
  },
);

// An emulator does not tell which of these pages the loader has changed, so a server that dropped
// them crashed under QEMU.
test(
  "a server keeps the pages of its program, and reports its anonymous memory",
  { skip: skipWithout("strace", "strace") },
  async (t) => {
    const testServers = TestServers.for(t);
    const trace = join(testServers.folder, "trace");
    const wrap = ["strace", "-D", "-f", "-qq", "-o", trace, "-e", "trace=madvise"];
    const server = await testServers.start(walnut(), await testServers.memberConfig(), { wrap });
    await server.client.put("a", "b");
    const { series } = await metricsOf(server.address);
    const anonymous = series.get("process_anonymous_memory_bytes")!;
    assert.ok(
      anonymous > 0 && anonymous < series.get("process_resident_memory_bytes")!,
      String(anonymous),
    );
    const owned = (owner: string): number => series.get(`walnut_memory_bytes{owner="${owner}"}`)!;
    assert.ok(owned("heap") > 0 && owned("buffers") > 0 && owned("native") > 0);
    assert.equal(owned("backup"), 0);
    assert.equal(owned("heap") + owned("buffers") + owned("native") + owned("other"), anonymous);

    const program = readlinkSync(`/proc/${server.pid}/exe`);
    const mappings = readFileSync(`/proc/${server.pid}/maps`, "utf8")
      .split("\n")
      .filter((line) => line.endsWith(program));
    const ranges = mappings.map((line) =>
      line.split(/[- ]/, 2).map((address) => Number.parseInt(address, 16)),
    );
    await server.stop();
    const dropped = [
      ...readFileSync(trace, "utf8").matchAll(/madvise\((\w+), \d+, MADV_DONTNEED/g),
    ].map(([, address]) => Number(address));
    assert.ok(ranges.length > 0);
    assert.deepEqual(
      dropped.filter((address) => ranges.some(([low, high]) => address >= low! && address < high!)),
      [],
    );
  },
);

test("a member that is above its memory limit says so, and serves", async (t) => {
  const testServers = TestServers.for(t);
  const env = { WALNUT_MEMORY_LIMIT: "64MiB" };
  const server = await testServers.start(walnut(), await testServers.memberConfig(), { env });
  assert.equal(
    linesOf(server, "sized the caches and the heap for the memory limit")[0]?.["db-cache"],
    "8MiB",
  );
  for (let i = 0; i < 10; i++) await server.client.put("a", "x".repeat(1_000_000));
  await server.stop();
  assert.match(server.log.join("\n"), /the memory limit is too small[^]*triggering snapshot/);
  assert.match(server.log.join("\n"), /memory use has reached 90% of the limit/);
});

test("--enable-pprof serves profiles, one at a time; without it there are none", async (t) => {
  const testServers = TestServers.for(t);
  const plain = await testServers.start(walnut(), await testServers.memberConfig());
  assert.equal((await fetch(`http://${plain.address}/debug/pprof/`)).status, 404);
  await plain.stop();

  const server = await testServers.start(walnut(), await testServers.memberConfig(), {
    flags: ["--enable-pprof"],
  });
  const get = async (path: string): Promise<Response> =>
    fetch(`http://${server.address}/debug/pprof${path}`);
  assert.match(await (await get("/")).text(), /\/debug\/pprof\/profile\?seconds=30/);
  for (const seconds of ["0", "301", "x", "1.5", ""]) {
    const { status } = await get(`/profile?seconds=${seconds}`);
    assert.equal(status, 400, seconds);
  }
  const taking = get("/profile?seconds=2");
  let second = await get("/heap?seconds=1");
  // The first request is served; the other one gets an error.
  const first = await taking;
  assert.deepEqual(new Set([first.status, second.status]), new Set([200, 503]));
  const profile = (await (first.status === 200 ? first : second).json()) as Record<string, unknown>;
  assert.ok(Array.isArray(profile["nodes"]) || "head" in profile, Object.keys(profile).join(" "));
  second = await get("/heap?seconds=1");
  assert.equal(second.status, 200);
  assert.match(second.headers.get("content-disposition") ?? "", /walnut\.heapprofile/);
  assert.ok("head" in ((await second.json()) as object));
  await server.client.put("a", "it serves on");
});

test(
  "the database file is defragmented at startup if enough of it is free, as in etcd",
  { skip: skipReason() },
  async (t) => {
    const testServers = TestServers.for(t);
    for (const binary of [etcd("newest"), underTest()]) {
      const memberConfig = await testServers.memberConfig();
      const first = await testServers.start(binary, memberConfig);
      for (let i = 0; i < 40; i++) await first.client.put(`k${i}`, "v".repeat(100_000));
      await first.client.call("DeleteRange", {
        key: Buffer.from("k"),
        range_end: Buffer.from("l"),
      });
      const revision = await first.client.revision();
      await first.client.call("Compact", { revision, physical: true });
      await first.stop();
      const startWith = async (megabytes: number): Promise<Server> => {
        const flags = [`--experimental-bootstrap-defrag-threshold-megabytes=${megabytes}`];
        return testServers.start(binary, memberConfig, { flags } satisfies StartOptions);
      };
      const sizeOf = async (server: Server): Promise<number> =>
        Number((await server.client.call("Status", {}))["dbSize"]);
      const high = await startWith(1_000);
      const before = await sizeOf(high);
      const skipped = linesOf(high, "Skipping defragmentation");
      assert.equal(
        skipped[0]?.["experimental-bootstrap-defrag-threshold-bytes"],
        1_048_576_000,
        binary.name,
      );
      await high.stop();
      const low = await startWith(1);
      assert.equal(linesOf(low, "finished defragmenting directory").length, 1, binary.name);
      const after = await sizeOf(low);
      assert.ok(after < before / 2, `${binary.name}: ${before}, then ${after}`);
      assert.equal(await low.client.revision(), revision);
      await low.stop();
    }
  },
);

test("a new log file is started when the current one is full", async (t) => {
  const testServers = TestServers.for(t);
  const path = join(testServers.folder, "member.log");
  const flags = [
    "--log-level=debug",
    `--log-outputs=stderr,${path}`,
    "--enable-log-rotation",
    '--log-rotation-config-json={"maxsize": 1, "maxbackups": 1, "compress": true}',
    "--experimental-warning-apply-duration=1ns",
  ];
  const server = await testServers.start(walnut(), await testServers.memberConfig(), { flags });
  // Every put counts as slow, so the first ones of each second are logged with their long keys.
  const key = "k".repeat(30_000);
  const old = (): string[] =>
    readdirSync(testServers.folder).filter((name) => /^member-.*\.log\.gz$/.test(name));
  const until = performance.now() + 60_000;
  while (old().length === 0) {
    assert.ok(
      performance.now() < until,
      `no file was put aside: ${readdirSync(testServers.folder).join(" ")}`,
    );
    await server.client.put(key, "v");
  }
  await server.stop();
  assert.match(readFileSync(path, "utf8"), /closed etcd server/);
});
