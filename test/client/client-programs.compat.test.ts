/**
 * Programs that use the client have the same outcome when the server is killed and comes back in
 * the middle.
 */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import test from "node:test";
import { HANG_MS } from "../../src/base/test-support/until.ts";
import { reference, skipReason, underTest } from "../support/binaries.ts";
import { EXAMPLES, expectedOutput } from "../support/examples.ts";
import { type Server, TestServers } from "../support/servers.ts";

const PROGRAMS = ["leader-election.js", "reload-configuration.js", "job-queue.js"];
const skip = skipReason();

/** Runs a program, and calls `onFirstLine` when it has printed something. */
async function runProgram(
  program: string,
  url: string,
  onFirstLine: () => Promise<void>,
): Promise<string> {
  const child = spawn(process.execPath, [join(EXAMPLES, program)], {
    env: { ...process.env, ETCD_URL: url },
    stdio: ["ignore", "pipe", "pipe"],
  });
  const printed: string[] = [];
  for (const stream of [child.stdout, child.stderr]) {
    stream.on("data", (part: Buffer) => printed.push(String(part)));
  }
  const ended = once(child, "close");
  await Promise.race([once(child.stdout, "data"), ended]);
  await onFirstLine();
  await ended;
  return printed.join("");
}

for (const binary of skip === false ? [reference(), underTest()] : []) {
  test(`programs survive a restart of ${binary.name}`, async (t) => {
    const testServers = TestServers.for(t);
    const memberConfig = await testServers.memberConfig();
    let server: Server = await testServers.start(binary, memberConfig);
    for (const program of PROGRAMS) {
      await t.test(program, { timeout: HANG_MS }, async () => {
        const output = await runProgram(program, `http://${server.address}`, async () => {
          await server.kill();
          server = await testServers.start(binary, memberConfig);
        });
        assert.equal(output, expectedOutput(program));
      });
    }
  });
}
if (skip !== false) test("programs survive a restart of the server", { skip }, () => undefined);
