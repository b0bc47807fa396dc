/** Walnut keeps the keys of the v2 API that are only in etcd's log, exactly as etcd has them. */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import test from "node:test";
import { nodePlatform } from "../../src/base/platform/node/exports.ts";
import { SeededRandom } from "../../src/base/test-support/seeded-random.ts";
import { until } from "../../src/base/test-support/until.ts";
import { readV2Content } from "../../src/recovery/restore/v2-content.ts";
import { etcd, reference, skipReason, walnut } from "../support/binaries.ts";
import { chooseSeed } from "../support/random.ts";
import { type Server, TestServers } from "../support/servers.ts";
import { run } from "../support/tools.ts";
import { line, runInProcess } from "../cli/command-lines.ts";

interface V2Node {
  readonly key: string;
  readonly modifiedIndex: number;
  readonly nodes?: readonly V2Node[];
}

const skip = skipReason();
const WITH_V2 = { flags: ["--enable-v2"], env: { TZ: "Asia/Kolkata" } };
const EVERYTHING = "?recursive=true&sorted=true";

/** Leaves out the remaining TTLs, which change with time. */
async function call(
  { address }: Server,
  method: string,
  target: string,
): Promise<{ node?: V2Node }> {
  const text = await (await fetch(`http://${address}/v2/keys/${target}`, { method })).text();
  return JSON.parse(text, (name, value: unknown) => (name === "ttl" ? undefined : value)) as {
    node?: V2Node;
  };
}

async function writeAtRandom(server: Server, random: SeededRandom): Promise<void> {
  const pick = (...choices: string[]): string => random.pick(choices);
  for (let i = 0; i < 200; i++) {
    const key = pick("a", "b", "c") + pick("", "/a", "/b", "/a/é");
    const index = (await call(server, "GET", key)).node?.modifiedIndex ?? 1;
    const query = [
      pick("value=1", "value=<2>", "value=1", "dir=true", "recursive=true", "refresh=true"),
      pick(
        "",
        "",
        "",
        "prevExist=true",
        "prevExist=false",
        "prevValue=1",
        `prevIndex=${index}`,
        "prevIndex=3",
      ),
      pick("", "ttl=3600"),
    ];
    await call(
      server,
      pick("PUT", "PUT", "PUT", "PUT", "DELETE", "DELETE", "POST"),
      `${key}?${query.join("&")}`,
    );
  }
}

async function addUpdateAndRemoveLearner({ address }: Server): Promise<void> {
  const member = async (text: string): Promise<string> => {
    const { code, stdout, stderr } = await runInProcess(
      line(`member ${text} --endpoints=${address}`),
    );
    assert.equal(code, 0, stderr);
    return stdout;
  };
  const id = /Member +(\w+)/.exec(
    await member("add m2 --learner --peer-urls=http://127.0.0.1:1"),
  )![1]!;
  await member(`update ${id} --peer-urls=http://127.0.0.1:2`);
  await member(`remove ${id}`);
}

const pathsBelow = ({ nodes = [] }: V2Node): string[] =>
  nodes.flatMap((node) => (node.nodes === undefined ? [`/1${node.key}`] : pathsBelow(node)));

for (const name of ["3.5.16", "newest"] as const) {
  test(
    `after going back, etcd has the v2 keys and indexes that etcd ${name} had`,
    { skip },
    async (t) => {
      const seed = chooseSeed(process.env["WALNUT_SEED"]);
      t.diagnostic(`WALNUT_SEED=${seed}`);
      const random = new SeededRandom(seed);
      const testServers = TestServers.for(t);
      const memberConfig = await testServers.memberConfig();
      let server = await testServers.start(etcd(name), memberConfig, {
        ...WITH_V2,
        snapshotCount: 10,
      });
      await call(server, "PUT", "brief?dir=true&ttl=2"); // in a snapshot, and expires in the log
      await call(server, "PUT", "brief/later?value=1&ttl=2");
      await writeAtRandom(server, random);
      await server.stop();
      server = await testServers.start(etcd(name), memberConfig, {
        ...WITH_V2,
        flags: ["--enable-v2", "--strict-reconfig-check=false"],
      });
      await addUpdateAndRemoveLearner(server);
      await writeAtRandom(server, random);
      await until(
        async () => (await call(server, "GET", "brief")).node === undefined,
        "the folder expires",
      );
      await call(server, "PUT", "queue?dir=true");
      await call(server, "PUT", "queue?dir=true&prevExist=true&ttl=3600");
      await call(server, "POST", "queue?value=named-after-its-index");
      const expected = await call(server, "GET", EVERYTHING);
      const { paths } = await readV2Content(
        nodePlatform({ log: { level: "warn" } }),
        memberConfig.dataDir,
      );
      assert.deepEqual(paths, pathsBelow(expected.node!).sort());
      await server.stop();

      server = await testServers.start(walnut(), memberConfig, {
        snapshotCount: 1,
        flags: ["--emulate=3.5"],
      });
      for (let i = 0; i < 3; i++) await server.client.put("a", "1");
      await until(
        () => server.log.some((text) => text.includes("saved snapshot")),
        "Walnut takes a snapshot",
      );
      await server.stop();
      assert.equal(
        server.log.filter((text) => text.includes("has written with the v2 API")).length,
        1,
      );
      server = await testServers.start(reference(), memberConfig, WITH_V2);
      assert.deepEqual(await call(server, "GET", EVERYTHING), expected);
    },
  );
}

test(
  "check v2store names a key that is in no snapshot, and a repair of the log keeps it",
  { skip },
  async (t) => {
    const testServers = TestServers.for(t);
    const memberConfig = await testServers.memberConfig();
    const server = await testServers.start(reference(), memberConfig, WITH_V2);
    await call(server, "PUT", "service/config?value=1");
    for (const value of ["before", "to be damaged", "after", "last"]) {
      await server.client.put("a", value);
    }
    await server.stop();
    const assertFound = async (): Promise<void> => {
      const { code, stderr } = await runInProcess({
        args: ["check", "v2store", "--data-dir", memberConfig.dataDir],
      });
      assert.match(
        stderr,
        /keys of the v2 API: "\/service\/config"\nError: detected custom content/,
      );
      assert.equal(code, 1);
    };
    await assertFound();

    const segment = `${memberConfig.dataDir}/member/wal/0000000000000000-0000000000000000.wal`;
    const bytes = readFileSync(segment);
    bytes.write("x", bytes.indexOf("to be damaged"));
    writeFileSync(segment, bytes);
    const { stdout, stderr } = await run("env", [
      ...walnut().command,
      "doctor",
      memberConfig.dataDir,
      "--fix",
    ]);
    assert.match(stdout + stderr, /Wrote a snapshot/);
    await assertFound();
  },
);
