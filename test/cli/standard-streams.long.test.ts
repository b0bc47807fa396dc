/**
 * Pipes and sockets as standard streams: Walnut leaves their mode to the programs that share them,
 * and a full one stalls no member and no lock.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { closeSync, constants, openSync, readFileSync, writeSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { walnut } from "../support/binaries.ts";
import { Running, whileRunning } from "../support/running.ts";
import { Server, TestServers } from "../support/servers.ts";
import { run } from "../support/tools.ts";

/** Runs a script in which `"$@"` is the command, with the member as its endpoint. */
const inScript = (script: string, server: Server): string[] => [
  "bash",
  "-c",
  script,
  "bash",
  ...walnut().command,
  `--endpoints=${server.address}`,
];

/** The standard streams of a process that are non-blocking. */
function nonBlocking(pid: number): number[] {
  return [0, 1, 2].filter((fd) => {
    const flags = /^flags:\s*(\d+)$/m.exec(
      readFileSync(`/proc/${pid}/fdinfo/${fd}`, "latin1"),
    )![1]!;
    return (Number.parseInt(flags, 8) & constants.O_NONBLOCK) !== 0;
  });
}

/** Fills the pipe at a path through a descriptor of its own, which the test keeps open. */
function fill(servers: TestServers, path: string): void {
  const pipe = openSync(path, constants.O_RDWR | constants.O_NONBLOCK);
  servers.after(() => closeSync(pipe));
  assert.throws(() => {
    for (;;) writeSync(pipe, "\n");
  }, /EAGAIN/);
}

function fullNamedPipe(servers: TestServers): string {
  const path = join(servers.folder, "pipe");
  execFileSync("mkfifo", [path]);
  fill(servers, path);
  return path;
}

/** Fills standard output. `yes` cannot end by itself, since it blocks then. */
const FILL_OUTPUT = `timeout 0.5 yes ${"x".repeat(1000)}`;

/** Each starts a member whose two outputs nobody reads. */
const UNREAD: Record<
  string,
  (servers: TestServers, start: (wrap: string[]) => Server) => Server | Promise<Server>
> = {
  "a named pipe": (servers, start) =>
    start(["sh", "-c", 'exec "$@" >"$0" 2>&1', fullNamedPipe(servers)]),
  "a pipe": async (servers, start) => {
    const reader = servers.own(
      new Running(["bash", "-c", "exec < <(:); echo open; exec sleep 600"]),
    );
    await whileRunning([reader], "the pipe is open", () => reader.log.length > 0);
    const path = `/proc/${reader.pid}/fd/0`;
    fill(servers, path);
    return start(["sh", "-c", 'exec "$@" >"$0" 2>&1', path]);
  },
  "a socket": (_, start) => {
    const server = start(["sh", "-c", `exec >&2; ${FILL_OUTPUT}; exec "$@"`, "sh"]);
    server.child.stderr!.pause();
    server.child.once("exit", () => server.child.stderr!.resume());
    return server;
  },
};

for (const [kind, startUnread] of Object.entries(UNREAD)) {
  test(`a member whose log goes to ${kind} that nobody reads serves, stops at a signal, and exits after a failure`, async (t) => {
    const servers = TestServers.for(t);
    const config = await servers.memberConfig();
    let wrapper: string[] = [];
    const server = await startUnread(servers, (wrap) => {
      wrapper = wrap;
      return new Server(walnut(), config, { wrap, flags: ["--log-level=debug"] });
    });
    servers.own(server);
    const isHealthy = (): Promise<boolean> =>
      fetch(`http://${server.address}/health`).then(
        ({ ok }) => ok,
        () => false,
      );
    await whileRunning([server], "it serves", isHealthy);
    for (let revision = 2; revision < 50; revision++) {
      assert.equal(await server.client.put("a", "1"), revision);
    }
    assert.deepEqual(await server.stop(), { code: null, signal: "SIGTERM" });

    const failing = new Server(walnut(), config, {
      wrap: wrapper,
      flags: ["--cluster-dir=missing"],
    });
    failing.child.stderr!.pause();
    failing.child.once("exit", () => failing.child.stderr!.resume());
    assert.deepEqual(await servers.own(failing).exited, { code: 1, signal: null });
  });
}

for (const [kind, redirect] of [
  ["sockets", "<&1"],
  ["pipes", "< <(:) > >(cat) 2>&1"],
] as const) {
  test(`a member leaves ${kind} blocking`, async (t) => {
    const servers = TestServers.for(t);
    const wrap = ["bash", "-c", `exec "$@" ${redirect}`, "bash"];
    const server = await servers.start(walnut(), await servers.memberConfig(), { wrap });
    await server.client.put("a", "1");
    assert.deepEqual(nonBlocking(server.pid), []);
  });
}

test("a command that reads and writes leaves its pipes and sockets blocking", async (t) => {
  const servers = TestServers.for(t);
  const server = await servers.start(walnut(), await servers.memberConfig());
  await server.client.put("a", "seen");
  // The input stays open for as long as the command runs.
  const input =
    "< <(echo nonsense; echo watch a --rev=1; exec tail --pid=$$ -s 0.1 -f /dev/null 2>&-)";
  for (const outputs of ["", "> >(cat) 2>&1"]) {
    const watch = servers.own(
      new Running(inScript(`exec "$@" watch -i ${input} ${outputs}`, server)),
    );
    await whileRunning([watch], "it prints the event", () => watch.log.includes("seen"));
    assert.deepEqual(nonBlocking(watch.pid), []);
  }
});

test("a command that has ended exits although its input stays open", async (t) => {
  const servers = TestServers.for(t);
  const server = await servers.start(walnut(), await servers.memberConfig());
  for (const [command, lines, code, output] of [
    ["txn", String.raw`\nput a b\n\n\n`, 0, /^SUCCESS\n\nOK\n$/],
    ["txn", String.raw`nonsense\n`, 3, /^Error: malformed comparison: nonsense\n$/],
    ["watch -i", String.raw`watch a --bad\n`, 128, /^Error: unknown flag: --bad\n$/],
    ["watch -i", String.raw`watch a --rev=1 -- false\n`, 1, /error \(exit status 1\)\n$/],
    ["user add ann --interactive=false", String.raw`secret\n`, 0, /^User ann created\n$/],
  ] as const) {
    const input = `< <(printf '${lines}'; exec tail --pid=$$ -s 0.1 -f /dev/null 2>&-)`;
    const [shell, ...args] = inScript(`exec "$@" ${command} ${input} 2>&1`, server);
    const ended = await run(shell!, args);
    assert.equal(ended.code, code, command);
    assert.match(ended.stdout, output);
  }
});

test("a value of many pipe buffers passes through pipes whose other end is late", async (t) => {
  const servers = TestServers.for(t);
  const server = await servers.start(walnut(), await servers.memberConfig());
  const late = "{ sleep 0.5; cat; }";
  const script = `seq 100000 | ${late} | "$@" put a; "$@" get a --print-value-only | ${late} | cmp - <(seq 100000; echo)`;
  const [shell, ...args] = inScript(script, server);
  assert.deepEqual(await run(shell!, args), { code: 0, stdout: "OK\n", stderr: "" });
});

test("a command whose output is full keeps renewing its lease", async (t) => {
  const servers = TestServers.for(t);
  const server = await servers.start(walnut(), await servers.memberConfig());
  const holder = servers.own(
    new Running(inScript(`exec "$@" lock a --ttl=2 >${fullNamedPipe(servers)} 2>&1`, server)),
  );
  const renewals = async (): Promise<number> => {
    const metrics = await (await fetch(`http://${server.address}/metrics`)).text();
    return Number(/^etcd_debugging_lease_renewed_total (\d+)/m.exec(metrics)?.[1]);
  };
  await whileRunning(
    [holder],
    "it has renewed its lease three times",
    async () => (await renewals()) >= 3,
  );
});
