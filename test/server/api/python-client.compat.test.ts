/**
 * Debian's `python3-etcd3`, which uses gRPC's C++ implementation, works with Walnut. The same
 * script runs with etcd, to distinguish errors in the script from errors in the server.
 */
import assert from "node:assert/strict";
import { join } from "node:path";
import test from "node:test";
import { AuthAdmin } from "../../support/auth.ts";
import { PROJECT, reference, skipReason, underTest } from "../../support/binaries.ts";
import { type Server, TestServers } from "../../support/servers.ts";
import { PYTHON, run, skipWithoutPython } from "../../support/tools.ts";

const SCRIPT = join(PROJECT, "test/server/api", "python-client.py");

const skip = skipReason() || skipWithoutPython("etcd3", "python3-etcd3");

async function runScript(server: Server, parts: readonly string[] = []): Promise<string> {
  const { clientPort } = server.memberConfig;
  const env = { SERVER_VERSION: server.binary.family === "etcd" ? "3.5." : "3.6." };
  const { code, stdout, stderr } = await run(
    PYTHON,
    [SCRIPT, "127.0.0.1", String(clientPort), ...parts],
    { env },
  );
  assert.equal(code, 0, `${server.binary.name} after ${stdout}: ${stderr}`);
  return stdout.trim().split("\n").join(" ");
}

test(
  "python3-etcd3: keys, transactions, leases, watches, locks, maintenance",
  { skip },
  async (t) => {
    const testServers = TestServers.for(t);
    for (const binary of [reference(), underTest()]) {
      const server = await testServers.start(binary, await testServers.memberConfig());
      assert.equal(
        await runScript(server),
        "keys transactions leases watches locks maintenance",
        binary.name,
      );
    }
  },
);

test("python3-etcd3: users", { skip }, async (t) => {
  const testServers = TestServers.for(t);
  for (const binary of [reference(), underTest()]) {
    const server = await testServers.start(binary, await testServers.memberConfig());
    const admin = new AuthAdmin(server.client);
    await admin.addRole("readers", "read", "r/", "r0");
    await admin.addUser("reader", "secret", ["readers"]);
    await admin.enable("root");
    assert.equal(await runScript(server, ["users"]), "users", binary.name);
  }
});
