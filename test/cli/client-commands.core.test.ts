/**
 * The client commands of `walnut` and `etcdctl` print the same and have the same exit codes on an
 * etcd server.
 */
import assert from "node:assert/strict";
import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import test from "node:test";
import { etcd, reference, skipReason } from "../support/binaries.ts";
import { TestServers, type Server } from "../support/servers.ts";
import { run } from "../support/tools.ts";
import { CLIENT_LINES, grantLeases } from "./client-command-lines.ts";
import { line, runInProcess, normalized, type CommandLine } from "./command-lines.ts";
import { commandsIn, isOwn } from "../../src/cli/command/command.ts";
import { entryOf } from "../../src/main/dispatch/command-names.ts";
import { commandWords } from "../../src/main/dispatch/argument-order.ts";

test(
  "the client commands print the same as etcdctl's, with the same exit codes",
  { skip: skipReason() },
  async (t) => {
    const testServers = TestServers.for(t);
    // Both servers use the same ports, one after the other, so that the members have the same IDs.
    const memberConfig = await testServers.memberConfig();
    const first = await testServers.start(reference(), memberConfig);
    await grantLeases(first);
    const expected: string[] = [];
    for (const each of CLIENT_LINES) expected.push(await etcdctl(first, each));
    await first.stop();
    rmSync(memberConfig.dataDir, { recursive: true });
    const second = await testServers.start(reference(), memberConfig);
    await grantLeases(second);
    const differences: string[] = [];
    for (const [at, each] of CLIENT_LINES.entries()) {
      const found = await walnut(second, each);
      if (found === expected[at]) continue;
      differences.push(
        `${each.args.join(" ")}\n--- etcdctl\n${expected[at]!}\n+++ walnut\n${found}`,
      );
    }
    const succeeded = expected.filter((text) => text.startsWith("exit 0")).length;
    t.diagnostic(`${CLIENT_LINES.length} commands: ${succeeded} succeeded, the others failed`);
    assert.ok(succeeded > CLIENT_LINES.length / 2);
    assert.equal(differences.length, 0, differences.join("\n\n"));
  },
);

test(
  "snapshot save writes a file that etcdutl accepts, prints no progress, and reports a failed write",
  { skip: skipReason() },
  async (t) => {
    const testServers = TestServers.for(t);
    const server = await testServers.start(reference(), await testServers.memberConfig());
    for (let i = 0; i < 300; i++) await server.client.put(`key/${i}`, "x".repeat(10_000));
    const file = join(testServers.folder, "walnut.snapshot");
    assert.equal(
      await walnut(server, { args: ["snapshot", "save", file] }),
      `exit 0\nSnapshot saved at ${file}\n`,
    );
    const status = await run(reference().etcdutl, ["snapshot", "status", file, "-w", "json"]);
    assert.equal(status.code, 0, status.stderr);
    assert.ok(readFileSync(file).length > 3_000_000);
    const failed = await walnut(server, {
      args: ["snapshot", "save", join(testServers.folder, "no", "such", "folder")],
    });
    assert.match(failed, /^exit 5\n/);
  },
);

test(
  "a command for an unreachable member fails after its timeout, with a hint",
  { skip: skipReason() },
  async () => {
    const args = ["--endpoints", "127.0.0.1:1", "--command-timeout=300ms", "get", "a"];
    const { code, stderr } = await runInProcess({ args });
    assert.equal(code, 1);
    assert.match(stderr, /^Error: context deadline exceeded\nwalnut: no response in time/);
  },
);

test("arguments are a client command if the first one after the global flags is the name of a command", () => {
  const isClientCommand = (args: string[]): boolean =>
    commandsIn(entryOf(commandWords(args)[0])).some((command) => !isOwn(command));
  assert.equal(isClientCommand(["--endpoints", "get", "put", "a"]), true);
  assert.equal(isClientCommand(["-w", "json", "status"]), true);
  for (const args of [[], ["--name", "put"], ["--data-dir=x"], ["wal", "verify"]]) {
    assert.equal(isClientCommand(args), false, args.join(" "));
  }
});

async function etcdctl(server: Server, { args, input = "", env }: CommandLine): Promise<string> {
  // Debian's newest etcdctl is built with another table library than etcd's releases.
  const { etcdctl: tool } = args.includes("table") ? etcd("3.5.16") : reference();
  const all = ["--endpoints", server.address, ...args];
  return normalized(await run(tool, all, { input, env: { ETCDCTL_API: "3", ...env } }));
}

async function walnut(server: Server, line: CommandLine): Promise<string> {
  return normalized(
    await runInProcess({ ...line, args: ["--endpoints", server.address, ...line.args] }),
  );
}

/** Commands for which etcdctl prints its usage text or its log: only the exit codes are compared. */
const INVALID: readonly CommandLine[] = [
  { args: ["get", "a", "-w", "json"], env: { ETCDCTL_WRITE_OUT: "fields" } },
  line("get a --command-timeout=nuts"),
  line("get a --nuts"),
  line("get a --limit=nuts"),
  line("get a --prefix=nuts"),
  line("get a --hex=nuts"),
  line("endpoint hashkv --rev"),
];

test(
  "commands that etcdctl rejects with its usage text fail with the same exit code",
  { skip: skipReason() },
  async (t) => {
    const testServers = TestServers.for(t);
    const server = await testServers.start(reference(), await testServers.memberConfig());
    for (const each of INVALID) {
      const endpoints = ["--endpoints", server.address];
      const env = { ETCDCTL_API: "3", ...each.env };
      const expected = await run(reference().etcdctl, [...endpoints, ...each.args], { env });
      const found = await runInProcess({ ...each, args: [...endpoints, ...each.args] });
      assert.equal(found.code, expected.code, each.args.join(" "));
      assert.match(found.stderr, /^Error: /, each.args.join(" "));
    }
  },
);
