/**
 * `walnut check switch` beside real etcd, and the same warnings of the start and of `doctor`. The
 * campaign `switch` has the units of systemd.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import {
  closeSync,
  openSync,
  readFileSync,
  statSync,
  symlinkSync,
  writeFileSync,
  writeSync,
} from "node:fs";
import { join } from "node:path";
import test, { type TestContext } from "node:test";
import { until } from "../../../src/base/test-support/until.ts";
import type { ClusterReport } from "../../../src/tools/doctor/cluster/judge-cluster.ts";
import { older, skipWithoutOlder } from "../../server/cluster/versions.ts";
import { AuthAdmin, CHEAP_PASSWORDS } from "../../support/auth.ts";
import { etcd, reference, type ServerBinary, skipReason, walnut } from "../../support/binaries.ts";
import { assertProblems, checkSwitch, inShell, underWrites } from "../../support/check-switch.ts";
import { Running } from "../../support/running.ts";
import {
  filesBelow,
  runToEnd,
  type Server,
  type StartOptions,
  TestServers,
} from "../../support/servers.ts";

const options = { skip: skipReason() || skipWithoutOlder() };

async function startOne(
  t: TestContext,
  binary: ServerBinary,
  start: StartOptions = {},
): Promise<[Server, TestServers]> {
  const servers = TestServers.for(t);
  return [await servers.start(binary, await servers.memberConfig(), start), servers];
}

async function succeeds(line: string, folder?: string): Promise<string> {
  const { code, stdout, stderr } = await inShell(line, folder);
  assert.equal(code, 0, `${line}\n${stdout}${stderr}`);
  return stdout;
}

/** The findings of doctor's check `versions`. */
async function doctorFinds({ address }: Server, flags = ""): Promise<string[]> {
  const { stdout } = await inShell(
    `walnut doctor --json --command-timeout=30s --endpoints=${address} ${flags}`,
  );
  const { findings } = JSON.parse(stdout) as ClusterReport;
  return findings
    .filter(({ check }) => check === "versions")
    .map(({ severity, code }) => `${severity} ${code}`);
}

const logs = ({ log }: Server, text: string): Promise<boolean> =>
  until(() => log.some((line) => line.includes(text)), text);

/** Overwrites a text in a file of a running server. */
async function overwrite(path: string, text: string, other: string): Promise<void> {
  await until(() => readFileSync(path).includes(text));
  const [bytes, fd] = [readFileSync(path), openSync(path, "r+")];
  for (let at = bytes.indexOf(text); at >= 0; at = bytes.indexOf(text, at + 1)) {
    writeSync(fd, other, at);
  }
  closeSync(fd);
}

for (const [name, binary] of Object.entries({
  "3.4": older,
  "3.5.16": () => etcd("3.5.16"),
  "3.5.30": reference,
})) {
  test(`etcd ${name} is ready under writes, compactions and snapshots`, options, async (t) => {
    const [{ client, pid }] = await startOne(t, binary(), { snapshotCount: 20 });
    const write = async (count: number): Promise<void> => {
      const revision = await client.put(`key-${count % 7}`, String(count));
      if (count % 10 === 0) await client.call("Compact", { revision });
    };
    const report = await underWrites(write, () => checkSwitch(`--pid=${pid}`));
    assertProblems(report, []);
    assert.match(report.checks.at(-1)!.seen, /^etcd's hash at revision \d+, after \d\d+ entries/);
  });
}

test(
  "NODE_OPTIONS of etcd keeps the npm command from being ready, although the shell has none",
  options,
  async (t) => {
    const [{ pid }] = await startOne(t, reference(), {
      env: { NODE_OPTIONS: "--require ./tracing.js" },
    });
    assertProblems(await checkSwitch(`--pid=${pid}`), ["node-options"]);
  },
);

test("the printed commands switch a process and go back", options, async (t) => {
  const [{ pid, address }, { folder }] = await startOne(t, reference());
  const report = await checkSwitch(`--pid=${pid}`);
  const [save, stop, ...forth] = report.switch.flatMap(({ commands }) => commands);
  await succeeds(`${save}; ${stop}`, folder);
  for (const commands of [forth, report.goBack.flatMap((step) => step.commands)]) {
    const running = new Running(["setsid", "sh", "-c", commands[0]!]);
    try {
      await running.mustStart();
      assert.equal((await succeeds(commands[1]!)).includes("(Walnut"), commands === forth);
      assert.equal(
        await succeeds(`walnut put a b --prev-kv --endpoints=${address}`),
        commands === forth ? "OK\n" : "OK\na\nb\n",
      );
    } finally {
      process.kill(-running.pid, "SIGINT");
      await running.exited;
    }
  }
});

test(
  "a changed value in db and a damaged log are found, and no file is changed",
  options,
  async (t) => {
    const [{ client, pid, memberConfig }] = await startOne(t, reference());
    const path = (name: string): string => join(memberConfig.dataDir, name);
    await client.put("a", "as written");
    await client.put("b", "the last write");
    await until(() => readFileSync(path("member/snap/db")).includes("the last write"));
    await overwrite(path("member/snap/db"), "as written", "as planted");
    assertProblems(await checkSwitch(`--pid=${pid}`), ["replay-differs"]);

    const times = (): unknown =>
      filesBelow(path(".")).map((name) => [name, statSync(path(name)).ctimeMs]);
    const before = times();
    assert.match(
      (await inShell(`walnut check switch --pid=${pid}`)).stdout,
      /At revision 3, etcd has the hash \d+, and the replay has \d+/,
    );
    assert.deepEqual(times(), before);

    await overwrite(
      path("member/wal/0000000000000000-0000000000000000.wal"),
      "as written",
      "as planted",
    );
    const damaged = await checkSwitch(`--pid=${pid}`);
    assert.deepEqual([damaged.findings[0]?.code, damaged.switch], ["directory-rejected", []]);
  },
);

test("a log without the first writes is replayed from db, or from --base", options, async (t) => {
  const [first, servers] = await startOne(t, reference());
  await first.client.put("a", "1");
  const config = await servers.memberConfig("default");
  await succeeds(
    `walnut snapshot save a.db --endpoints=${first.address}; walnut snapshot restore a.db --data-dir=${config.dataDir}`,
    servers.folder,
  );
  const { pid, client, address } = await servers.start(reference(), config);
  await client.put("a", "2");
  await succeeds(`walnut snapshot save b.db --endpoints=${address}`, servers.folder);
  await client.put("a", "3");
  for (const base of ["", `--base=${servers.folder}/b.db`]) {
    const report = await checkSwitch(`--pid=${pid} ${base}`);
    assertProblems(report, []);
    assert.equal(
      report.findings.some(({ code }) => code === "replay-short"),
      base === "",
    );
  }
});

test(
  "v2 keys, v2 clients, an ignored setting and little memory are named before and after the switch",
  options,
  async (t) => {
    const start = {
      flags: ["--enable-v2", "--socket-reuse-port"],
      env: { WALNUT_MEMORY_LIMIT: "300MiB" },
    };
    const [before, servers] = await startOne(t, etcd("3.5.16"), start);
    const putV2 = async (): Promise<number> =>
      (await fetch(`http://${before.address}/v2/keys/a?value=1`, { method: "PUT" })).status;
    assert.equal(await putV2(), 201);
    const codes = ["setting-ignored", "memory-too-small", "v2-clients", "v2-keys"];
    assertProblems(await checkSwitch(`--pid=${before.pid}`), codes);
    await before.stop();
    const after = await servers.start(walnut(), before.memberConfig, start);
    assert.equal(await putV2(), 404);
    await logs(after, "has keys of the v2 API");
    await logs(after, "has asked for the v2 API");
    assert.deepEqual(
      new Set(await doctorFinds(after)),
      new Set(codes.map((code) => `note ${code}`)),
    );
  },
);

test(
  "etcd 3.5.16 with authentication is named before and after the switch of one member",
  options,
  async (t) => {
    const servers = TestServers.for(t);
    const memberConfigs = await servers.threeMemberConfigs();
    const start = { founding: { memberConfigs, state: "new" }, flags: CHEAP_PASSWORDS } as const;
    const before = (
      await Promise.all(memberConfigs.map((config) => servers.start(etcd("3.5.16"), config, start)))
    )[0]!;
    const check = `--pid=${before.pid} --user=root:r`;
    await before.client.call("LeaseGrant", { ID: 7, TTL: 600 });
    await succeeds(`walnut put other 1 --lease=7 --endpoints=${before.address}`);
    assertProblems(await checkSwitch(check), []);

    const admin = new AuthAdmin(before.client);
    await admin.addRole("app", "readwrite", "app");
    await admin.addUser("app", "a", ["app"]);
    await admin.enable("r");
    const codes = [
      "etcd-applies-differently",
      "alarm-skips-permissions",
      "member-list-needs-login",
      "tokens-end",
    ];
    assertProblems(await checkSwitch(check), codes);
    const anonymous = await checkSwitch(`--pid=${before.pid}`);
    assert.deepEqual(
      [anonymous.findings.map(({ code }) => code), anonymous.checks.at(-1)!.result],
      [codes, "incomplete"],
    );
    assert.match(anonymous.switch[0]!.commands[0]!, /\$\(date .* --user=root/);

    await succeeds(
      `printf '\\nput app 1 --lease=7\\n\\n\\n' | walnut txn --user=app:a --endpoints=${before.address}`,
    );
    assert.match(
      JSON.stringify((await checkSwitch(check)).findings),
      /-differs.*Entry \d+ is the first that Walnut rejects/,
    );

    await before.stop();
    assert.match(anonymous.switch[1]!.title, /WALNUT_ALLOW_ETCD_DIFFERENCES=true/);
    for (const attempt of ["first", "second"]) {
      const { log } = await runToEnd(walnut(), before.memberConfig, start);
      assert.ok(
        log.join("\n").includes(`CLUSTER_INCOMPATIBLE: ${anonymous.findings[0]!.summary}`),
        `${attempt}: ${log.join("\n")}`,
      );
      assert.doesNotMatch(
        log.join("\n"),
        /added remote peer/,
        "it is refused before it takes part",
      );
    }
    const flags = [...start.flags, "--allow-etcd-differences"];
    await (await servers.start(walnut(), before.memberConfig, { ...start, flags })).stop();
    const after = await servers.start(walnut(), before.memberConfig, start);
    await logs(after, "upgrade that member to etcd 3.5.30");
    await fetch(`http://${after.address}/v3/cluster/member/list`, { method: "POST", body: "{}" });
    await logs(after, "use_proxies");
    assert.deepEqual(await doctorFinds(after, "--user=root:r"), [
      `critical ${codes[0]}`,
      `warning ${codes[1]}`,
      `warning ${codes[2]}`,
      `note ${codes[2]}`,
      "note versions-differ",
    ]);
  },
);

test(
  "a single etcd 3.4 with passwords gets only the warnings about its clients",
  options,
  async (t) => {
    const [{ pid, client, memberConfig }] = await startOne(t, older(), { flags: CHEAP_PASSWORDS });
    await new AuthAdmin(client).enable("r");
    await until(() =>
      readFileSync(join(memberConfig.dataDir, "member/snap/db")).includes("authEnabled"),
    );
    assertProblems(await checkSwitch(`--pid=${pid} --user=root:r`), [
      "member-list-needs-login",
      "tokens-end",
    ]);
  },
);

test("the end of the tokens is not reported if they are signed", options, async (t) => {
  const servers = TestServers.for(t);
  const keyFile = join(servers.folder, "jwt.key");
  writeFileSync(keyFile, "a secret of more than thirty-two bytes");
  const flags = [...CHEAP_PASSWORDS, `--auth-token=jwt,priv-key=${keyFile},sign-method=HS256`];
  const { pid, client } = await servers.start(reference(), await servers.memberConfig(), { flags });
  await new AuthAdmin(client).enable("r");
  assertProblems(await checkSwitch(`--pid=${pid} --user=root:r`), []);
});

test("a flag that Walnut rejects is named, and no commands are printed", options, async (t) => {
  const [{ pid }] = await startOne(t, older(), { flags: ["--log-package-levels=etcdmain=INFO"] });
  const report = await checkSwitch(`--pid=${pid}`);
  assert.match(report.findings[0]!.summary, /would not start.*--log-package-levels/);
  assert.deepEqual([report.verdict, report.switch], ["critical", []]);
});

test("a configuration file is read in etcd's folder, as it is now", options, async (t) => {
  const servers = TestServers.for(t);
  const config = await servers.memberConfig();
  const [client, peer] = [config.clientPort, config.peerPort].map(
    (port) => `http://127.0.0.1:${port}`,
  );
  const urls = {
    "listen-client-urls": client,
    "advertise-client-urls": client,
    "listen-peer-urls": peer,
    "initial-advertise-peer-urls": peer,
    "initial-cluster": `default=${peer}`,
  };
  const write = (dataDir: string, walDir = "log"): void =>
    writeFileSync(
      join(servers.folder, "etcd.yml"),
      JSON.stringify({ ...urls, "data-dir": dataDir, "wal-dir": walDir }),
    );
  write("data");
  const { pid } = await servers.start(reference(), config, {
    wrap: ["env", "-C", servers.folder],
    flags: ["--config-file=etcd.yml"],
  });
  assertProblems(await checkSwitch(`--pid=${pid}`), []);
  write("data");
  assertProblems(await checkSwitch(`--pid=${pid}`), ["configuration-changed"]);
  write("data", "other");
  assert.match((await checkSwitch(`--pid=${pid}`)).findings[0]!.summary, /check --wal-dir/);
  write("other");
  assert.match(
    (await checkSwitch(`--pid=${pid}`)).findings[0]!.summary,
    /etcd runs on another directory/,
  );
});

test(
  "the start command keeps etcd's TMPDIR, and a limit of data that Node cannot meet is found",
  options,
  async (t) => {
    const [{ pid }] = await startOne(t, reference(), { wrap: ["env", "TMPDIR=/var/tmp"] });
    assert.match(
      JSON.stringify((await checkSwitch(`--pid=${pid}`)).switch),
      /env .*TMPDIR=\/var\/tmp /,
    );
    execFileSync("prlimit", [`--pid=${pid}`, "--data=900000000"]);
    assertProblems(await checkSwitch(`--pid=${pid}`), ["data-limit"]);
  },
);

test("the search by name finds etcd, but no Walnut that has its name", options, async (t) => {
  const [{ pid }, servers] = await startOne(t, reference());
  // So that the error lists them.
  await servers.start(reference(), await servers.memberConfig("second"));
  const link = join(servers.folder, "etcd");
  symlinkSync(walnut().command.at(-1)!, link);
  const command = [...walnut().command.slice(0, -1), link];
  const switched = await servers.start(
    { ...walnut(), command },
    await servers.memberConfig("switched"),
  );
  assert.equal(readFileSync(`/proc/${switched.pid}/comm`, "utf8"), "etcd\n");
  const { stderr } = await inShell("walnut check switch", "/", command);
  const found =
    /several processes are named etcd \((.*)\)/.exec(stderr)?.[1]?.split(", ").map(Number) ?? [];
  assert.deepEqual([found.includes(pid), found.includes(switched.pid)], [true, false], stderr);
});

test("what is not a running etcd is rejected with exit code 1", options, async () => {
  for (const [flags, error] of [
    ["--pid=999999999", /there is no process/],
    [`--pid=${process.pid}`, /has no data directory open/],
    ["--unit=walnut-test", /no process named etcd runs in walnut-test.service/],
    ["default.etcd", /takes no arguments/],
  ] as const) {
    const { code, stderr } = await inShell(`walnut check switch ${flags}`);
    assert.match(stderr, error);
    assert.equal(code, 1);
  }
});
