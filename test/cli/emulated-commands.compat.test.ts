/**
 * The commands and flags of etcdctl and etcdutl 3.6 and 3.7, on one member.
 * `commands*.peers.test.ts` compare them with the real ones.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import test from "node:test";
import { until } from "../../src/base/test-support/until.ts";
import { line, runInProcess, type CommandOutput } from "./command-lines.ts";
import { CHEAP_PASSWORDS } from "../support/auth.ts";
import { reference, skipReason, walnut } from "../support/binaries.ts";
import { TestServers } from "../support/servers.ts";
import { run } from "../support/tools.ts";

/** {} stands for the folder, whose name may contain the characters that `line` replaces. */
function commandIn(folder: string, endpoints: string): (text: string) => Promise<CommandOutput> {
  return (text) => {
    const args = line(text).args.map((word) => word.replace("{}", folder));
    return runInProcess({ args, env: { ETCDCTL_ENDPOINTS: endpoints } });
  };
}

test("the commands of 3.6 and 3.7 work on a member and on its files", async (t) => {
  const testServers = TestServers.for(t);
  const memberConfig = await testServers.memberConfig();
  const server = await testServers.start(walnut(), memberConfig, {
    flags: ["--emulate=3.6", ...CHEAP_PASSWORDS],
  });
  const command = commandIn(memberConfig.dataDir, server.address);
  const printed = async (text: string): Promise<string> => {
    const { code, stdout, stderr } = await command(text);
    return code === 0 ? stdout : `exit ${code}: ${stderr.split("\n", 1)[0]!}`;
  };
  for (const key of ["a", "b", "c", "a"]) await server.client.put(key, "1");
  await printed("del c");
  await until(async () => (await printed("downgrade validate 3.5")).includes("success"));

  await t.test("filters and limits", async () => {
    assert.equal(await printed("get ~ --prefix --min-mod-rev=4 --max-create-rev=2"), "a\n1\n");
    assert.equal(
      await printed("get a --min-mod-rev=4 --max-mod-rev=3"),
      "exit 4: Error: getMinModRev(=4) > getMaxModRev(=3)",
    );
    assert.match(
      await printed("get a --max-request-bytes=2"),
      /^exit 1: .* send message larger than max \(3 vs. 2\)$/,
    );
    assert.match(
      await printed("get a --max-recv-bytes=5"),
      /^exit 1: .*Exhausted .* received message larger than max/,
    );
    assert.match(await printed("member list --consistency=s"), /, started, m1, /);
  });

  await t.test("a snapshot has the hash of its member, and hashkv does not change it", async () => {
    const [, hash] = (await printed("endpoint hashkv")).trim().split(", ");
    await printed("snapshot save {}.db");
    const bytes = readFileSync(`${memberConfig.dataDir}.db`);
    assert.equal(await printed("hashkv {}.db"), `${hash}, 6, -1\n`);
    assert.equal(
      await printed("hashkv {}.db --rev=7"),
      "exit 1: Error: mvcc: required revision is a future revision",
    );
    assert.deepEqual(readFileSync(`${memberConfig.dataDir}.db`), bytes);
    assert.match(
      await printed("snapshot status {}.db --emulate=3.6"),
      /^\w+, 6, 2, \d+ kB, 3.6.0\n$/,
    );
  });

  await t.test("a directory in use is refused", async () => {
    for (const text of [
      "migrate --data-dir={} --target-version=3.5",
      "--timeout 1ms defrag --data-dir={}",
    ]) {
      assert.match(await printed(text), /^exit 2: Error: BOLT_LOCKED/);
    }
  });

  await t.test("a token replaces the user", async () => {
    for (const text of ["user add root:secret", "auth enable"]) await printed(text);
    const body = JSON.stringify({ name: "root", password: "secret" });
    const response = await fetch(`http://${server.address}/v3/auth/authenticate`, {
      method: "POST",
      body,
    });
    const { token } = (await response.json()) as { readonly token: string };
    assert.equal(
      await printed("get a --auth-jwt-token=nuts"),
      "exit 1: Error: etcdserver: invalid auth token",
    );
    assert.equal(
      await printed(`auth disable --auth-jwt-token=${token} --user=nobody`),
      "Authentication Disabled\n",
    );
  });

  await t.test("a downgrade is enabled and canceled", async () => {
    assert.equal(await printed("downgrade enable"), "exit 128: Error: TARGET_VERSION not provided");
    assert.equal(
      await printed("downgrade enable 3.5"),
      "Downgrade enable success, cluster version 3.6\n",
    );
    assert.match(
      await printed("downgrade cancel"),
      /^Downgrade cancel success, cluster version 3\.[56]\n$/,
    );
  });

  await t.test("a stopped member is migrated", async () => {
    await server.stop();
    assert.match(
      await printed("migrate --data-dir={} --target-version=3.4"),
      /^exit 128: .* Minimal "3.5"$/,
    );
    assert.match(
      await printed("migrate --data-dir={} --target-version=3.7 --emulate=3.6"),
      /^exit 1: .* not supported$/,
    );
    assert.equal(await printed("migrate --data-dir={} --target-version=3.7"), "");
    assert.match(await printed("snapshot status {}/member/snap/db --emulate=3.7"), /, 3.7.0\n$/);
  });
});

test(
  "check v2store finds a key of the v2 API, as etcdutl 3.5 does",
  { skip: skipReason() },
  async (t) => {
    const testServers = TestServers.for(t);
    const memberConfig = await testServers.memberConfig();
    const server = await testServers.start(reference(), memberConfig, {
      flags: ["--enable-v2"],
      snapshotCount: 1,
    });
    const args = ["check", "v2store", "--data-dir", memberConfig.dataDir];
    for (const [method, exitCode] of [
      ["PUT", 1],
      ["DELETE", 0],
    ] as const) {
      await (await fetch(`http://${server.address}/v2/keys/a?value=1`, { method })).text();
      // The command sees the change when a later entry has caused a snapshot.
      for (let i = 0; i < 3; i++) await server.client.put("a", "1");
      let expected = await run(reference().etcdutl, args);
      for (let i = 0; i < 50 && expected.code !== exitCode; i++) {
        expected = await run(reference().etcdutl, args);
      }
      assert.equal(expected.code, exitCode, expected.stderr);
      const found = await runInProcess({ args });
      const shown = ({ code, stdout, stderr }: CommandOutput): unknown => [
        code,
        stdout,
        /^Error: .*/m.exec(stderr)?.[0],
      ];
      assert.deepEqual(shown(found), shown(expected));
    }
  },
);
