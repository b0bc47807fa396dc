/**
 * `lock` and `elect` of `walnut` and `etcdctl` print the same and have the same exit codes. Both
 * commands can wait for the same lock and take part in the same election.
 */
import assert from "node:assert/strict";
import test, { after, before, type TestContext } from "node:test";
import { until } from "../../src/base/test-support/until.ts";
import {
  RangeRequest_SortOrder,
  RangeRequest_SortTarget,
} from "../../src/base/proto/generated/etcdserverpb/kv.ts";
import { reference, skipReason, underTest, walnut } from "../support/binaries.ts";
import { TestServers, type Server } from "../support/servers.ts";
import {
  type CommandResult,
  type CommandRun,
  runCommand,
  RunningCommand,
} from "./running-commands.ts";

const skip = skipReason();

let walnutCommand: readonly string[] = [];
let etcdctlCommand: readonly string[] = [];
before(() => {
  if (skip !== false) return;
  walnutCommand = walnut().command;
  etcdctlCommand = [reference().etcdctl];
});

/**
 * The output without leases, revisions and member IDs, which differ between runs, and without
 * etcdctl's usage text and Walnut's hints.
 */
function normalized({ stdout, stderr, code }: CommandResult): string {
  const error = stderr.split("\n").find((text) => text.startsWith("Error"));
  const output = stdout.startsWith("NAME:") ? "" : stdout;
  return `exit ${code}\n${output}${error ?? ""}`
    .replace(/\/[0-9a-f]{12,16}\b/g, "/LEASE")
    .replace(/(\\x[0-9a-f]{2}){14,}/g, "HEX")
    .replace(/"key":"[^"]*"/g, '"key":KEY')
    .replace(/("(?:\w*[rR]evision|lease|Lease)" ?: ?)\d+/g, "$1N")
    .replace(/ETCD_LOCK_REV=\d+/g, "ETCD_LOCK_REV=N");
}

/** Matches the output of a command that holds the lock, by output format. */
const HELD: Readonly<Record<string, RegExp>> = {
  simple: /\/[0-9a-f]+\n.*\n/,
  json: /\}\n/,
  fields: /"Count" : \d+\n/,
};
const inAllFormats = (words: readonly string[]): CommandRun[] => [
  ...Object.entries(HELD).map(([format, until]): CommandRun => ({
    args: [...words, "-w", format],
    until,
    signal: "SIGINT",
  })),
  { args: [...words, "--hex"], until: /^\\x.*\n.*\n/, signal: "SIGTERM" },
];

const LINES: readonly CommandRun[] = [
  ...inAllFormats(["lock", "a"]),
  { args: ["lock", "dir/é ☃", "--ttl=3"], until: HELD["simple"]!, signal: "SIGINT" },
  { args: ["lock", "a", "--ttl=-1"], until: HELD["simple"]!, signal: "SIGINT" },
  { args: ["lock", "a", "--", "sh", "-c", "env | grep ^ETCD_LOCK | sort; exit 7"] },
  { args: ["lock", "a", "true"] },
  {
    args: ["lock", "a", "--", "sh", "-c", "echo $ETCD_LOCK_KEY"],
    env: { ETCD_LOCK_KEY: "set already" },
  },
  { args: ["lock", "a", "--", "sh", "-c", "kill -9 $$"] },
  { args: ["lock", "a", "--", "sh", "-c", "kill -TERM $$"] },
  { args: ["lock", "a", "nosuchcommand"] },
  { args: ["lock", "a", "./nosuchcommand"] },
  { args: ["lock", "a", "/etc/passwd"] },
  { args: ["lock"] },
  { args: ["lock", "a", "ls", "-l"] },
  { args: ["lock", "a", "--ttl=nuts"] },
  { args: ["lock", "a", "--ttl"] },
  { args: ["lock", "a", "-w", "nuts"] },
  ...inAllFormats(["elect", "e", "proposal é"]),
  { args: ["elect"] },
  { args: ["elect", "e"] },
  { args: ["elect", "e", "p", "q"] },
  { args: ["elect", "e", "p", "-l"] },
  { args: ["elect", "e", "p", "--listen"] },
];

test(
  "each lock and elect command prints the same as etcdctl's, with the same exit code, and leaves no key",
  { skip },
  async (t) => {
    const server = await started();
    for (const line of LINES) {
      const title = [
        ...Object.entries(line.env ?? {}).map((pair) => pair.join("=")),
        ...line.args,
        line.signal ?? "",
      ];
      await t.test(title.join(" "), async () => {
        const expected = await runCommand(etcdctlCommand, server.address, line);
        const found = await runCommand(walnutCommand, server.address, line);
        assert.equal(normalized(found), normalized(expected));
        assert.deepEqual(await keys(server), []);
      });
    }
  },
);

test("an output format that locks do not support releases the lock", { skip }, async () => {
  const server = await started();
  for (const format of ["table"]) {
    for (const words of [
      ["lock", "a"],
      ["elect", "a", "p"],
    ]) {
      const { code, stderr } = await runCommand(walnutCommand, server.address, {
        args: [...words, "-w", format],
      });
      assert.equal(code, 4);
      assert.match(stderr, /^Error: table not supported as output format/);
      assert.deepEqual(await keys(server), []);
    }
  }
});

test(
  "commands of both kinds get a lock in the order of their requests; an interrupted one leaves the queue",
  { skip },
  async (t) => {
    const server = await started();
    const holds = /^a\/[0-9a-f]+\n/;
    const lock: CommandRun = { args: ["lock", "a"] };
    const first = begin(t, etcdctlCommand, server.address, lock);
    await first.printed(holds);
    const second = begin(t, walnutCommand, server.address, lock);
    await untilQueueLength(server, 2);
    const interrupted = [
      begin(t, walnutCommand, server.address, lock),
      begin(t, etcdctlCommand, server.address, lock),
    ];
    await untilQueueLength(server, 4);
    const third = begin(t, etcdctlCommand, server.address, lock);
    await untilQueueLength(server, 5);
    const ends = await Promise.all(interrupted.map((each) => each.end("SIGINT")));
    assert.equal(normalized(ends[0]!), normalized(ends[1]!));
    assert.match(normalized(ends[0]!), /^exit 1\nError: context canceled/);
    await untilQueueLength(server, 3);
    assert.equal(second.stdout, "");
    await first.end("SIGINT");
    await second.printed(holds);
    assert.equal(third.stdout, "");
    await second.end("SIGTERM");
    await third.printed(holds);
    const command = begin(t, walnutCommand, server.address, {
      args: ["lock", "a", "--", "sh", "-c", "echo under lock"],
    });
    await untilQueueLength(server, 2);
    await third.end("SIGINT");
    assert.deepEqual(await command.ended(), { stdout: "under lock\n", stderr: "", code: 0 });
    assert.deepEqual(await keys(server), []);
  },
);

test("a killed command loses its lock when its session expires", { skip }, async (t) => {
  const server = await started();
  const holder = begin(t, walnutCommand, server.address, { args: ["lock", "a", "--ttl=2"] });
  await holder.printed(/^a\//);
  await holder.end("SIGKILL");
  const { stdout, code } = await runCommand(walnutCommand, server.address, {
    args: ["lock", "a", "echo", "mine"],
  });
  assert.deepEqual([stdout, code], ["mine\n", 0]);
});

test(
  "a lock command fails with a message when its server is unreachable for longer than the session TTL",
  { skip },
  async (t) => {
    const testServers = TestServers.for(t);
    const server = await testServers.start(underTest(), await testServers.memberConfig());
    const holder = begin(t, walnutCommand, server.address, { args: ["lock", "a", "--ttl=2"] });
    await holder.printed(/^a\//);
    await server.kill();
    const { stderr, code } = await holder.ended();
    assert.equal(code, 1);
    assert.match(stderr, /^Error: session expired\nwalnut: the lease could not be renewed/);
  },
);

for (const how of ["key is deleted", "server is gone"]) {
  test(
    `lock ends its job with the job's children and fails when its ${how}`,
    { skip },
    async (t) => {
      const testServers = TestServers.for(t);
      const server = await testServers.start(underTest(), await testServers.memberConfig());
      // The job ends at SIGTERM, and leaves a child that only SIGKILL ends. Another has lost its
      // parent before. The output stays open as long as either lives.
      const child = 'trap "echo asked" TERM; echo running; while :; do sleep 600 & wait; done';
      const args = [
        "lock",
        "a",
        "--ttl=4",
        "--",
        "sh",
        "-c",
        '(sleep 600 &); sh -c "$0" & wait; echo finished',
        child,
      ];
      const holder = begin(t, walnutCommand, server.address, { args });
      await holder.printed(/running/);
      if (how === "server is gone") await server.kill();
      else await runCommand(walnutCommand, server.address, { args: ["del", "--prefix", "a/"] });
      const { stdout, stderr, code } = await holder.ended();
      assert.deepEqual([stdout, code], ["running\nasked\n", 1]);
      assert.match(
        stderr,
        /^walnut: ending the command, because .*\nError: the lock was lost while the command ran\n/,
      );
    },
  );
}

test("lock without a command and elect fail when their key is deleted", { skip }, async (t) => {
  const server = await started();
  for (const args of [
    ["lock", "a"],
    ["elect", "a", "me"],
  ]) {
    const holder = begin(t, walnutCommand, server.address, { args });
    await holder.printed(/^a\//);
    await runCommand(walnutCommand, server.address, { args: ["del", "--prefix", "a/"] });
    const { stderr, code } = await holder.ended();
    assert.match(stderr, /^Error: the (lock|leadership) is lost, because its key was deleted/);
    assert.equal(code, 1);
  }
});

test(
  "under nohup, a job ignores SIGHUP, and has variables whose names a shell would drop",
  { skip },
  async () => {
    const server = await started();
    const job = 'process.stdout.write(process.env["app.profile"])';
    const underNohup = ["env", "app.profile=prod", "nohup", ...walnutCommand];
    const printed = async (...words: string[]): Promise<string> =>
      (await runCommand(underNohup, server.address, { args: ["lock", "a", "--", ...words] }))
        .stdout;
    assert.equal(await printed(process.execPath, "-e", job), "prod");
    assert.equal(await printed("sh", "-c", "kill -HUP $$; echo alive"), "alive\n");
  },
);

test("a lock survives a restart of the server", { skip }, async (t) => {
  const testServers = TestServers.for(t);
  const memberConfig = await testServers.memberConfig();
  const server = await testServers.start(underTest(), memberConfig);
  const holder = begin(t, walnutCommand, server.address, { args: ["lock", "a", "--ttl=30"] });
  await holder.printed(/^a\//);
  const waiter = begin(t, walnutCommand, server.address, { args: ["lock", "a", "echo", "got it"] });
  await untilQueueLength(server, 2);
  await server.stop();
  const again = await testServers.start(underTest(), memberConfig);
  assert.equal((await keys(again)).length, 2);
  assert.equal(waiter.stdout, "");
  assert.equal((await holder.end("SIGINT")).code, 0);
  assert.deepEqual(await waiter.ended(), { stdout: "got it\n", stderr: "", code: 0 });
});

test(
  "observers of both commands print the same leaders and values, whichever command campaigns",
  { skip },
  async (t) => {
    const server = await started();
    // An observer that starts before the first campaign finds the leader by a read or by a watch.
    // The headers of these responses differ, so only `simple`, which does not print them, can be
    // compared.
    const observe = (format: string): RunningCommand[] =>
      [etcdctlCommand, walnutCommand].map((command) =>
        begin(t, command, server.address, { args: ["elect", "-l", "e", "-w", format] }),
      );
    const observers = observe("simple");
    const first = begin(t, walnutCommand, server.address, campaign("first"));
    await first.printed(HELD["simple"]);
    const second = begin(t, etcdctlCommand, server.address, campaign("second"));
    await untilQueueLength(server, 2);
    observers.push(...observe("json"), ...observe("fields"));
    for (const each of observers) await each.printed(/first|Zmlyc3Q=/);
    const [{ key }] = (await pairs(server)) as [{ key: Buffer }];
    await server.client.put(key, "changed");
    for (const each of observers) await each.printed(/changed|Y2hhbmdlZA==/);
    assert.equal(second.stdout, "");
    await first.end("SIGINT");
    await second.printed(HELD["simple"]);
    for (const each of observers) {
      await each.printed(
        /second\n|second"\n"Lease" : \d+\n"More" : \w+\n"Count" : \d+\n|c2Vjb25k.*\n/,
      );
    }
    const ends = await Promise.all(observers.map((each) => each.end("SIGINT")));
    for (const at of [0, 2, 4]) assert.deepEqual(ends[at + 1], { ...ends[at], code: 0 });
    assert.equal((await second.end("SIGINT")).code, 0);
  },
);

const campaign = (value: string): CommandRun => ({ args: ["elect", "e", value] });

/** Starts a command, which is killed at the end of the test. */
function begin(
  t: TestContext,
  command: readonly string[],
  endpoints: string,
  line: CommandRun,
): RunningCommand {
  const running = new RunningCommand(command, endpoints, line);
  t.after(() => running.end());
  return running;
}

const home = new TestServers();
after(() => home.clear());
let shared: Promise<Server> | undefined;

/** The server of all tests that do not stop it. Each leaves it without keys. */
const started = (): Promise<Server> => {
  shared ??= home.memberConfig().then((memberConfig) => home.start(underTest(), memberConfig));
  return shared;
};

async function pairs({ client }: Server): Promise<{ readonly key: Buffer }[]> {
  const { kvs = [] } = await client.call("Range", {
    key: Buffer.from([0]),
    range_end: Buffer.from([0]),
    sort_target: RangeRequest_SortTarget.CREATE,
    sort_order: RangeRequest_SortOrder.ASCEND,
  });
  return kvs as { readonly key: Buffer }[];
}

async function keys(server: Server): Promise<string[]> {
  return (await pairs(server)).map(({ key }) => Buffer.from(key).toString());
}

/** Waits until the queue has this length, the holder included. */
async function untilQueueLength(server: Server, count: number): Promise<void> {
  await until(async () => (await keys(server)).length === count);
}
