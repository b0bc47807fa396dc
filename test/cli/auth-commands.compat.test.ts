/**
 * The commands `auth`, `user` and `role` of `walnut` and `etcdctl` print the same and have the same
 * exit codes on an etcd server.
 */
import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import test from "node:test";
import { CHEAP_PASSWORDS } from "../support/auth.ts";
import { etcd, reference, skipReason } from "../support/binaries.ts";
import { TestServers, type Server } from "../support/servers.ts";
import { run } from "../support/tools.ts";
import { AUTH_LINES } from "./auth-command-lines.ts";
import { runInProcess, normalized, type CommandLine } from "./command-lines.ts";

/**
 * With several changes of users in one uncommitted batch, etcd 3.5 at times denies root a request,
 * also from its own etcdctl.
 */
const FLAGS = [...CHEAP_PASSWORDS, "--backend-batch-limit=1"];

test(
  "auth, user and role print the same as in etcdctl, with the same exit codes",
  { skip: skipReason() },
  async (t) => {
    const testServers = TestServers.for(t);
    // Both servers use the same ports, one after the other, so that the members have the same IDs.
    const memberConfig = await testServers.memberConfig();
    const first = await testServers.start(reference(), memberConfig, { flags: FLAGS });
    const expected: string[] = [];
    for (const each of AUTH_LINES) expected.push(await etcdctl(first, each));
    await first.stop();
    rmSync(memberConfig.dataDir, { recursive: true });
    const second = await testServers.start(reference(), memberConfig, { flags: FLAGS });
    const differences: string[] = [];
    for (const [at, each] of AUTH_LINES.entries()) {
      const found = await walnut(second, each);
      if (found === expected[at]) continue;
      differences.push(
        `${each.args.join(" ")}\n--- etcdctl\n${expected[at]!}\n+++ walnut\n${found}`,
      );
    }
    const succeeded = expected.filter((text) => text.startsWith("exit 0")).length;
    t.diagnostic(`${AUTH_LINES.length} commands: ${succeeded} succeeded, the others failed`);
    assert.ok(succeeded > AUTH_LINES.length / 3);
    assert.equal(differences.length, 0, differences.join("\n\n"));
  },
);

/**
 * Uses etcdctl 3.5.16: Debian's newest one is built with another table library than etcd's
 * releases.
 */
async function etcdctl(server: Server, { args, input = "", env }: CommandLine): Promise<string> {
  const all = ["--endpoints", server.address, ...args];
  return normalized(
    await run(etcd("3.5.16").etcdctl, all, { input, env: { ETCDCTL_API: "3", ...env } }),
  );
}

async function walnut(server: Server, each: CommandLine): Promise<string> {
  return normalized(
    await runInProcess({ ...each, args: ["--endpoints", server.address, ...each.args] }),
  );
}
