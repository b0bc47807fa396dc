/** The threads of the server's process. */
import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { getPriority } from "node:os";
import test from "node:test";
import { walnut } from "../support/binaries.ts";
import { TestServers } from "../support/servers.ts";

test("all threads have the priority of the event loop, which waits for them on a busy host", async (t) => {
  const testServers = TestServers.for(t);
  const { pid } = await testServers.start(walnut(), await testServers.memberConfig("m1"));
  const priorities = readdirSync(`/proc/${pid}/task`).map((id) => getPriority(Number(id)));
  assert.deepEqual([...new Set(priorities)], [getPriority(pid)]);
  assert.ok(priorities.length > 16, `${priorities.length} threads: the pool has 12, and V8 has 5`);
});
