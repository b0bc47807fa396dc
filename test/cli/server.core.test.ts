/** The `walnut` command as a server, in a process: its output, signals and errors. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, writeFileSync, symlinkSync } from "node:fs";
import { createServer, connect, type AddressInfo } from "node:net";
import { once } from "node:events";
import { join } from "node:path";
import test from "node:test";
import { HANG_MS, until } from "../../src/base/test-support/until.ts";
import { asReference, etcd, skipReason, walnut } from "../support/binaries.ts";
import { Running } from "../support/running.ts";
import { refusalIn, runToEnd, seatFlags, Server, TestServers } from "../support/servers.ts";
import { run, skipWithout, type Output } from "../support/tools.ts";
import { fingerprint } from "../support/tree.ts";

const command = (args: readonly string[], env: Record<string, string> = {}): Promise<Output> =>
  run(process.execPath, [...walnut().command.slice(1), ...args], { env });

/** Checks that every line is a JSON object with the keys of etcd's lines. */
function assertIsJsonLog(lines: readonly string[]): void {
  assert.ok(lines.length > 0);
  for (const line of lines) {
    const { level, ts, caller, msg } = JSON.parse(line) as Record<string, unknown>;
    assert.match(String(level), /^(debug|info|warn|error)$/, line);
    assert.match(String(ts), /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{6}Z$/, line);
    assert.match(String(caller), /^[\w.-]+\/[\w.-]+\.ts:\d+$/, line);
    assert.equal(typeof msg, "string", line);
  }
}

test("the version is etcd's, then Walnut's own", async () => {
  for (const args of [["--version"], ["-version"], ["--name=x", "--version"]]) {
    const { code, stdout } = await command(args);
    assert.equal(code, 0);
    assert.match(
      stdout,
      /^etcd Version: 3\.6\.14\nWalnut Version: \d+\.\d+\.\d+\nNode Version: v\d+\.\d+\.\d+\n$/,
    );
  }
});

test("the version's first line is real etcd's", { skip: skipReason() }, async () => {
  const [file] = etcd("newest").command;
  const theirs = await run(file!, ["--version"]);
  const ours = await command(["--version"], asReference(walnut()).env);
  assert.equal(ours.stdout.split("\n")[0], theirs.stdout.split("\n")[0]);
});

test("the help lists commands and flags", async () => {
  for (const args of [["--help"], ["-h"], ["help"]]) {
    const { code, stdout } = await command(args);
    assert.equal(code, 0);
    assert.match(stdout, /^Usage:\n {2}walnut \[flags\]/);
    assert.match(stdout, /--listen-client-urls +URLs to listen on for clients/);
  }
});

test("a start reports its URLs, its data directory and a command to try; SIGTERM and SIGINT end it by the signal", async (t) => {
  const testServers = TestServers.for(t);
  const memberConfig = await testServers.memberConfig();
  for (const signal of ["SIGTERM", "SIGINT"] as const) {
    const server = await testServers.start(walnut(), memberConfig);
    await server.client.put("a", signal);
    const said = server.log.join("\n");
    assert.match(
      said,
      new RegExp(
        `Walnut serves etcd's API at http://127.0.0.1:${memberConfig.clientPort}; its data is in ${memberConfig.dataDir}`,
      ),
    );
    assertIsJsonLog(server.log);
    const typed = /"try":"walnut (put [^"]*)"/.exec(said)?.[1];
    assert.ok(typed !== undefined, said);
    assert.equal((await command(typed.trim().split(" "))).stdout, "OK\n");
    process.kill(server.pid, signal);
    assert.deepEqual(await server.exited, { code: null, signal });
    assert.ok(
      server.log.some((line) => line.includes("closed etcd server")),
      "the server was stopped cleanly",
    );
    const verify = await command(["wal", "verify", memberConfig.dataDir]);
    assert.equal(verify.code, 0, verify.stderr);
    server.client.close();
  }
});

test("SIGTERM ends a member whose thread is blocked while it waits for a quorum", async (t) => {
  const testServers = TestServers.for(t);
  const memberConfigs = [
    await testServers.memberConfig(),
    { ...(await testServers.memberConfig()), name: "absent" },
  ];
  const block =
    "console.log('blocked'), Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0)";
  const member = new Running([
    ...walnut([`--import=data:text/javascript,process.on('SIGUSR2', () => (${block}))`]).command,
    ...seatFlags(memberConfigs[0]!, { memberConfigs, state: "new" }),
  ]);
  t.after(() => member.child.kill("SIGKILL"));
  await until(() => member.log.some((line) => line.includes("starting a new election")));
  member.child.kill("SIGUSR2");
  await until(() => member.log.includes("blocked"));
  member.child.kill("SIGTERM");
  assert.deepEqual(await member.exitWithin(HANG_MS), { code: null, signal: "SIGTERM" });
});

test("a second process on the same directory waits while the first continues, and serves after it", async (t) => {
  const testServers = TestServers.for(t);
  const memberConfig = await testServers.memberConfig();
  const first = await testServers.start(walnut(), memberConfig);
  const other = { ...(await testServers.memberConfig()), dataDir: memberConfig.dataDir };
  const second = new Server(walnut(), other, {});
  testServers.after(() => second.kill());
  await until(() =>
    second.log.some((line) => line.includes("another process has locked the database")),
  );
  assertIsJsonLog(second.log);
  assert.equal(await first.client.put("a", "1"), 2);
  await first.stop();
  await second.started();
  assert.equal(await second.client.put("a", "2"), 3);
});

test("a port in use is reported before anything is created on the disk", async (t) => {
  const testServers = TestServers.for(t);
  const memberConfig = await testServers.memberConfig();
  const holder = createServer().listen(memberConfig.clientPort, "127.0.0.1");
  await once(holder, "listening");
  t.after(() => holder.close());
  const { exit, log } = await runToEnd(walnut(), memberConfig);
  assert.deepEqual(exit, { code: 1, signal: null });
  assert.match(
    refusalIn(log),
    new RegExp(`^PORT_IN_USE: 127.0.0.1:${memberConfig.clientPort} is in use: stop what`),
  );
  assert.equal(existsSync(memberConfig.dataDir), false);
});

test("a port in use does not change the data directory", async (t) => {
  const testServers = TestServers.for(t);
  const memberConfig = await testServers.memberConfig();
  await (await testServers.start(walnut(), memberConfig)).stop();
  const before = fingerprint(memberConfig.dataDir);
  const holder = createServer().listen(0, "127.0.0.1");
  await once(holder, "listening");
  t.after(() => holder.close());
  const inUse = { ...memberConfig, clientPort: (holder.address() as AddressInfo).port };
  assert.deepEqual((await runToEnd(walnut(), inUse)).exit, { code: 1, signal: null });
  assert.deepEqual(fingerprint(memberConfig.dataDir), before);
});

test("a connection during the start waits, and is served", async (t) => {
  const testServers = TestServers.for(t);
  const memberConfig = await testServers.memberConfig();
  const first = await testServers.start(walnut(), memberConfig);
  for (let i = 0; i < 300; i++) await first.client.put(`k${i}`, "v".repeat(500));
  await first.kill();
  const starting = Server.start(walnut(), memberConfig);
  let answer = "";
  // Connections fail until the port is bound. The limit detects a member that never binds it.
  const deadline = performance.now() + 60_000;
  while (performance.now() < deadline) {
    if (answer !== "") break;
    const socket = connect(memberConfig.clientPort, "127.0.0.1");
    socket.on("error", () => undefined);
    socket.on("data", (chunk: Buffer) => {
      answer += chunk.toString("latin1");
    });
    socket.on("connect", () =>
      socket.write("GET /health HTTP/1.1\r\nhost: a\r\nconnection: close\r\n\r\n"),
    );
    await new Promise((resolve) => void socket.once("close", resolve));
    await new Promise((resolve) => void setImmediate(resolve));
  }
  assert.match(answer, /^HTTP\/1\.1 200 [^]*"health":"true"/);
  await (await starting).stop();
});

test("invalid flags are rejected with etcd's exit code, and nothing is created", async (t) => {
  const testServers = TestServers.for(t);
  const dataDir = join(testServers.folder, "none");
  const cases: [args: string[], code: number, sentence: RegExp][] = [
    [["--nosuch"], 2, /FLAG_UNKNOWN: --nosuch is not a flag/],
    [["--snapshot-count=abc"], 2, /FLAG_INVALID: --snapshot-count/],
    [["extra"], 1, /ARGUMENT_UNEXPECTED: "extra"/],
    [
      ["--proxy=on"],
      1,
      /FLAG_UNSUPPORTED: --proxy=on cannot start a new member: there is no v2 proxy/,
    ],
    [
      ["--listen-client-urls=http://127.0.0.1:0"],
      1,
      /FLAG_INVALID: --advertise-client-urls is required/,
    ],
    [["--heartbeat-interval=0"], 1, /OPTIONS_INVALID: --heartbeat-interval/],
    [
      ["--election-timeout=400"],
      1,
      /OPTIONS_INVALID: --election-timeout\[400ms\] should be at least as 5 times/,
    ],
    [["--election-timeout=50001"], 1, /OPTIONS_INVALID: .*too long/],
    [
      ["--initial-cluster=other=http://localhost:2380"],
      1,
      /OPTIONS_INVALID: couldn't find local name "default"/,
    ],
    [
      ["--initial-cluster=default=http://127.0.0.1:2222"],
      1,
      /OPTIONS_INVALID: --initial-cluster has default=/,
    ],
    [
      ["--initial-advertise-peer-urls=http://127.0.0.1:2222"],
      1,
      /OPTIONS_INVALID: --initial-cluster has default=/,
    ],
    [["--log-outputs=/nowhere/at/all"], 1, /FLAG_INVALID: --log-outputs: .*cannot be written/],
    [["--config-file=/nowhere/at/all"], 1, /CONFIG_FILE_INVALID: .*cannot be read/],
  ];
  for (const [args, code, sentence] of cases) {
    const listens = args.some((arg) => arg.startsWith("--listen-client-urls"));
    const place = listens
      ? []
      : ["--listen-client-urls=http://127.0.0.1:0", "--advertise-client-urls=http://127.0.0.1:1"];
    const outcome = await command([
      ...args.slice(0, args[0] === "extra" ? 0 : 1),
      `--data-dir=${dataDir}`,
      ...place,
      ...(args[0] === "extra" ? args : []),
    ]);
    assert.equal(outcome.code, code, `${args.join(" ")}: ${outcome.stderr}`);
    // Errors in the command line are text, as in etcd; others are logged.
    const said = outcome.stderr.startsWith("{")
      ? refusalIn(outcome.stderr.trim().split("\n"))
      : outcome.stderr;
    assert.match(said, sentence);
    assert.equal(existsSync(dataDir), false, args.join(" "));
  }
});

test("variables set flags; unknown ones cause a warning; a variable together with its flag is rejected", async (t) => {
  const testServers = TestServers.for(t);
  const memberConfig = await testServers.memberConfig();
  const server = await testServers.start(walnut(), memberConfig, {
    env: { ETCD_NOSUCH: "1", ETCD_MAX_TXN_OPS: "7" },
  });
  assert.ok(
    server.log.some(
      (line) =>
        line.includes('"unrecognized environment variable"') && line.includes("ETCD_NOSUCH=1"),
    ),
  );
  await server.stop();
  const { exit, log } = await runToEnd(walnut(), memberConfig, { env: { ETCD_NAME: "m1" } });
  assert.deepEqual(exit, { code: 1, signal: null });
  assert.match(refusalIn(log), /FLAG_INVALID: ETCD_NAME is set and --name is given/);
});

test(
  "Walnut and etcd start with the same configuration file",
  { skip: skipReason() },
  async (t) => {
    const testServers = TestServers.for(t);
    const memberConfig = await testServers.memberConfig();
    mkdirSync(testServers.folder, { recursive: true });
    const path = join(testServers.folder, "etcd.yml");
    const url = `http://127.0.0.1:${memberConfig.clientPort}`;
    const peer = `http://127.0.0.1:${memberConfig.peerPort}`;
    writeFileSync(
      path,
      [
        "name: m1",
        `data-dir: ${memberConfig.dataDir}`,
        `listen-client-urls: ${url}`,
        `advertise-client-urls: ${url}`,
        `listen-peer-urls: ${peer}`,
        `initial-advertise-peer-urls: ${peer}`,
        `initial-cluster: m1=${peer}`,
        "snapshot-count: 10000",
        "strict-reconfig-check: false",
        "nosuch: 1",
      ].join("\n"),
    );
    for (const binary of [etcd("newest"), walnut()]) {
      const server = await testServers.start(binary, memberConfig, {
        env: { ETCD_CONFIG_FILE: "" },
        flags: ["--config-file", path],
      });
      await server.client.put("from", binary.name);
      await server.stop();
    }
  },
);

test("--emulate applies beside a configuration file with units, and a carriage return ends no name", async (t) => {
  const testServers = TestServers.for(t);
  const memberConfig = await testServers.memberConfig("m1");
  const flags = seatFlags(memberConfig);
  const lines = flags.flatMap((flag, at) =>
    at % 2 === 0 ? [`${flag.slice(2)}: ${flags[at + 1]}`] : [],
  );
  const path = `${memberConfig.dataDir}.yml`;
  writeFileSync(path, [...lines, "grpc-keepalive-timeout: 5s"].join("\r\n"));
  const server = await testServers.start(walnut(), memberConfig, {
    env: { ETCD_CONFIG_FILE: `${path}\r` },
    flags: ["--emulate", "3.5"],
  });
  assert.match(
    await (await fetch(`http://${server.address}/version`)).text(),
    /"etcdserver":"3\.5\./,
  );
});

/** Runs a command on a terminal. A member is stopped when a line shows that it serves. */
async function onTerminal(words: readonly string[], served?: string): Promise<string> {
  const line = `echo PID=$$; exec ${words.map((word) => `'${word}'`).join(" ")}`;
  const terminal = spawn("script", ["-qefc", line, "/dev/null"], {
    stdio: ["ignore", "pipe", "inherit"],
  });
  let shown = "";
  let isStopped = false;
  terminal.stdout.on("data", (chunk: Buffer) => {
    shown += chunk.toString();
    if (isStopped || served === undefined || !shown.includes(served)) return;
    isStopped = true;
    process.kill(Number(/PID=(\d+)/.exec(shown)![1]), "SIGTERM");
  });
  await once(terminal, "close");
  return shown;
}

test(
  "a terminal shows a command to try, and no bar for a short start; with --log-outputs it shows only the log",
  { skip: skipWithout("script", "bsdutils") },
  async (t) => {
    const testServers = TestServers.for(t);
    const memberConfig = await testServers.memberConfig();
    const server = await testServers.start(walnut(), memberConfig);
    for (let i = 0; i < 100; i++) await server.client.put(`k${i}`, "v");
    await server.kill();
    const words = [...walnut().command, ...seatFlags(memberConfig)];
    const shown = await onTerminal(words, "Stop it with Ctrl-C");
    assert.doesNotMatch(shown, /Reading the log|Restoring keys/);
    assert.match(shown, /ready to serve client requests/);
    assert.match(shown, /Try: {2}walnut put greeting hello --endpoints=127/);

    for (const output of ["stdout", "stderr"]) {
      const log = await onTerminal(
        [...words, `--log-outputs=${output}`],
        "Walnut serves etcd's API at",
      );
      assertIsJsonLog(log.trimEnd().split("\r\n").slice(1));
    }
  },
);

test(
  "on a terminal, walnut has a short help and a log of text; under the name etcd it lists the flags and logs JSON",
  { skip: skipWithout("script", "bsdutils") },
  async (t) => {
    const testServers = TestServers.for(t);
    const flags = seatFlags(await testServers.memberConfig());
    const own = walnut().command;
    const link = join(testServers.folder, "etcd");
    symlinkSync(own.at(-1)!, link);
    const asEtcd = [...own.slice(0, -1), link];

    const shown = await onTerminal([...own, ...flags], "Stop it with Ctrl-C");
    assert.match(shown, /^\d\d:\d\d:\d\d INFO {2}starting an etcd server .* name=/m);
    assert.doesNotMatch(shown, /"level"|MsgVote|cluster version/);
    assert.ok(shown.split("Walnut serves")[0]!.match(/ INFO /g)!.length <= 6, shown);
    const chosen = await onTerminal([...own, "--log-format=json", ...flags], "Stop it with Ctrl-C");
    assert.match(chosen, /"msg":"kvstore restored"/);
    const log = await onTerminal([...asEtcd, ...flags], "Walnut serves etcd's API at");
    assert.match(log, /"msg":"kvstore restored"/);
    const failure = await onTerminal([...asEtcd, ...flags, "--logger=none"]);
    assert.match(failure, /FLAG_INVALID/);
    for (const text of [log, failure]) assertIsJsonLog(text.trimEnd().split("\r\n").slice(1));

    const help = await onTerminal([...own, "--help"]);
    assert.match(help, /walnut help server/);
    assert.doesNotMatch(help, /--listen-client-urls/);
    assert.match(await onTerminal([...own, "help", "server"]), /--listen-client-urls/);
    assert.match(await onTerminal([...asEtcd, "--help"]), /--listen-client-urls/);
  },
);

test("a log file has the same lines as the stream", async (t) => {
  const testServers = TestServers.for(t);
  const path = join(testServers.folder, "member.log");
  const server = await testServers.start(walnut(), await testServers.memberConfig(), {
    flags: [`--log-outputs=stderr,file://${path}`],
  });
  await server.client.put("a", "b"); // after it the last line of the start is in the file, too
  await server.stop();
  assertIsJsonLog(server.log);
  assert.deepEqual(readFileSync(path, "utf8").trim().split("\n"), server.log);
});
