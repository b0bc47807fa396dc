/** An embedded member without a listen URL is reachable only by its own user. */
import assert from "node:assert/strict";
import { existsSync, readdirSync, readFileSync, readlinkSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import test from "node:test";
import { Etcd } from "../../src/client/exports.ts";
import { Walnut } from "../../src/embedding/exports.ts";
import { TestServers } from "../support/servers.ts";
import { run } from "../support/tools.ts";

const STATE_LISTEN = "0A";
const folderOf = (url: string): string => dirname(url.replace(/^unix:\/\//, ""));

/** The local addresses of the TCP sockets on which this process listens. */
function listeningPorts(): string[] {
  const links = readdirSync("/proc/self/fd").map((fd) => `/proc/self/fd/${fd}`);
  const own = links.filter((link) => existsSync(link)).map((link) => readlinkSync(link));
  return ["/proc/self/net/tcp", "/proc/self/net/tcp6"]
    .filter((table) => existsSync(table))
    .flatMap((table) => readFileSync(table, "utf8").split("\n"))
    .map((row) => row.trim().split(/\s+/))
    .filter((fields) => fields[3] === STATE_LISTEN && own.includes(`socket:[${fields[9]}]`))
    .map((fields) => fields[1]!);
}

for (const options of [{}, { worker: true, autopilot: true }]) {
  test(`a member has no port, and serves on a private socket, also with a long path: ${JSON.stringify(options)}`, async (t) => {
    const dataDir = join(TestServers.for(t).folder, "long ".repeat(40));
    const walnut = await Walnut.start({ dataDir, unsafeNoFsync: true, ...options });
    const folder = folderOf(walnut.clientUrls[0]!);
    const other = new Etcd(walnut.clientUrls);
    try {
      assert.deepEqual(listeningPorts(), []);
      assert.deepEqual([walnut.clientUrls.length, statSync(folder).mode & 0o777], [1, 0o700]);
      await walnut.client.put("a", "1");
      assert.equal(await other.get("a"), "1");
    } finally {
      await other.close();
      await walnut.stop();
    }
    assert.equal(existsSync(folder), false);
  });
}

test("a listen URL opens a port, and its data directory then serves without one", async (t) => {
  const options = { dataDir: TestServers.for(t).folder, unsafeNoFsync: true };
  for (const [listenClientUrls, ports, revision] of [
    ["http://127.0.0.1:0", 1, 2],
    [undefined, 0, 3],
  ] as const) {
    await using walnut = await Walnut.start({ ...options, listenClientUrls });
    assert.deepEqual(
      [listeningPorts().length, (await walnut.client.put("a", "1")).revision],
      [ports, revision],
    );
  }
});

test("a start removes the folder of a killed process, and a rejected start removes only its own", async (t) => {
  const dataDir = TestServers.for(t).folder;
  const program = `
    import { writeSync } from "node:fs";
    import { Walnut } from ${JSON.stringify(new URL("../../src/embedding/exports.ts", import.meta.url).href)};
    const walnut = await Walnut.start({ dataDir: ${JSON.stringify(dataDir)} });
    await walnut.client.put("a", "1");
    writeSync(1, walnut.clientUrls[0]);
    process.kill(process.pid, "SIGKILL");`;
  const left = folderOf(
    (await run(process.execPath, ["--input-type=module", "--eval", program])).stdout,
  );
  assert.deepEqual(readdirSync(left), ["client"]);
  await using walnut = await Walnut.start({ dataDir });
  await assert.rejects(Walnut.start({ dataDir }), { code: "DATA_DIR_LOCKED" });
  const all = readdirSync(dirname(left)).map((name) => join(dirname(left), name));
  const ofDataDir = all.filter((path) => path.startsWith(left.replace(/\w+$/, "")));
  assert.deepEqual(ofDataDir, [folderOf(walnut.clientUrls[0]!)]);
  assert.equal(await walnut.client.get("a"), "1");
});
