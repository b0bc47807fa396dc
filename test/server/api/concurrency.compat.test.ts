/**
 * Locks and elections compared with etcd: clients that compete, cancel, lose their leases and
 * observe get the same responses, with the same texts and revisions.
 */
import assert from "node:assert/strict";
import test, { type TestContext } from "node:test";
import { until } from "../../../src/base/test-support/until.ts";
import {
  etcd,
  reference,
  skipReason,
  underTest,
  type ServerBinary,
} from "../../support/binaries.ts";
import { beginCall, messageOf } from "../../support/concurrency.ts";
import { AuthAdmin } from "../../support/auth.ts";
import { EtcdClient, type Answer, type PendingCall } from "../../support/client.ts";
import { decode, encode } from "../../support/messages.ts";
import { SeededRandom } from "../../../src/base/test-support/seeded-random.ts";
import { chooseSeed } from "../../support/random.ts";
import { TestServers } from "../../support/servers.ts";
import { ScriptRun, SCRIPTS, type Script, type ScriptServer } from "./concurrency-scripts.ts";

const skip = skipReason();
const bytes = (text: string): Buffer => Buffer.from(text, "latin1");

/** Runs all scripts on one server. Returns their records by title. */
async function runScripts(
  testServers: TestServers,
  binary: ServerBinary,
): Promise<Map<string, string>> {
  const server = await testServers.start(binary, await testServers.memberConfig());
  const records = new Map<string, string>();
  for (const [i, script] of SCRIPTS.entries()) {
    records.set(script.title, await runScript(script, i + 1, server));
  }
  return records;
}

async function runScript(script: Script, number: number, server: ScriptServer): Promise<string> {
  const run = new ScriptRun(server, number, await server.client.revision());
  try {
    await script.run(run);
  } catch (error) {
    run.notes.push(`the script ended with ${String(error)}`);
  } finally {
    run.close();
  }
  const record = run.notes.join("\n");
  return script.repeatsCall ? record.replaceAll(/(\+|version: )\d+/g, "$1N") : record;
}

test(
  "scripts of locks and elections get the same responses from 3.5.16, 3.5.30 and the server under test",
  { skip },
  async (t) => {
    const testServers = TestServers.for(t);
    const [older, expected, found] = await Promise.all([
      runScripts(testServers, etcd("3.5.16")),
      runScripts(testServers, reference()),
      runScripts(testServers, underTest()),
    ]);
    for (const { title } of SCRIPTS) {
      await t.test(title, (t) => {
        if (process.env["WALNUT_SHOW"] === "1") t.diagnostic(expected.get(title)!);
        assert.doesNotMatch(expected.get(title)!, /the script ended/);
        assert.equal(older.get(title), expected.get(title), "etcd's releases differ");
        assert.equal(found.get(title), expected.get(title));
      });
    }
  },
);

/** Stops a member while clients wait. Returns how their calls end, and which keys remain. */
async function stopWithWaitingClients(
  t: TestContext,
  binary: ServerBinary,
): Promise<{ codes: number[]; keys: string }> {
  const testServers = TestServers.for(t);
  const memberConfig = await testServers.memberConfig();
  const server = await testServers.start(binary, memberConfig);
  const client = new EtcdClient(server.address);
  t.after(() => client.close());
  const run = new ScriptRun({ client, address: server.address }, 1, await client.revision());
  const [a, b, c] = [await run.lease(), await run.lease(), await run.lease()] as const;
  const [lock, election] = [bytes("l"), bytes("e")];
  for (const call of ["Lock", "Campaign"] as const) {
    const name = call === "Lock" ? lock : election;
    messageOf(call, await beginCall(client, call, { name, lease: a }).answer);
  }
  const waiting = [
    beginCall(client, "Lock", { name: lock, lease: b }),
    beginCall(client, "Campaign", { name: election, lease: c, value: bytes("c") }),
  ];
  const observer = run.observe(election);
  await observer.count(1);
  await run.untilKey(run.key(b, lock), true);
  await run.untilKey(run.key(c, election), true);
  const ends = Promise.all([...waiting.map(({ answer }) => answer.then(endOf)), observer.end()]);
  await server.stop();
  const outcomes = await ends;
  const again = await testServers.start(binary, memberConfig);
  const { kvs } = await again.client.call("Range", {
    key: bytes("\0"),
    range_end: bytes("\0"),
    keys_only: true,
  });
  return {
    codes: outcomes.map((end) => Number(end.split(" ")[0])),
    keys: (kvs as { key: Uint8Array }[])
      .map(({ key }) => Buffer.from(key).toString("latin1"))
      .join(" "),
  };
}

const endOf = (answer: Answer): string =>
  answer.kind === "error" ? `${answer.code} ${answer.text}` : "0";

test("a member that stops ends waiting calls and deletes their keys", { skip }, async (t) => {
  const check = async (binary: ServerBinary): Promise<void> => {
    const { codes, keys } = await stopWithWaitingClients(t, binary);
    assert.deepEqual(codes, [14, 14, 14], binary.name);
    assert.equal(keys, "e/101 l/101", binary.name);
  };
  await Promise.all([etcd("3.5.16"), reference(), underTest()].map(check));
});

const CLIENTS = 50;

/**
 * Fifty clients, each with its own connection, wait for one lock; some of them cancel or lose their
 * lease while they wait. The test counts the clients that hold the lock at the same time.
 */
test("fifty clients hold a lock one at a time, in the order of their keys", { skip }, async (t) => {
  const seed = chooseSeed(process.env["WALNUT_SEED"]);
  t.diagnostic(`seed ${seed}`);
  for (const binary of [reference(), underTest()]) {
    const testServers = TestServers.for(t);
    const server = await testServers.start(binary, await testServers.memberConfig());
    const { client, address } = server;
    const random = new SeededRandom(seed);
    const name = bytes("l");
    const run = new ScriptRun(server, 1, await client.revision());
    const guard = await run.lease();
    await run.call("guard", "Lock", { name, lease: guard });
    const holders: string[] = [];
    let holding = 0;
    let holdingMax = 0;
    const results: Promise<string>[] = [];
    for (let i = 0; i < CLIENTS; i++) {
      const own = new EtcdClient(address);
      t.after(() => own.close());
      const lease = await run.lease();
      const pending = beginCall(own, "Lock", { name, lease });
      const fate = random.pick(["waits", "waits", "waits", "cancels", "loses its lease"] as const);
      results.push(
        pending.answer.then(async (answer) => {
          if (answer.kind === "error") return `${fate}: ${answer.code}`;
          holdingMax = Math.max(holdingMax, ++holding);
          holders.push(Buffer.from(messageOf("Lock", answer)["key"] as Uint8Array).toString());
          await own.put("mark", String(lease));
          holding--;
          await beginCall(own, "Unlock", { key: run.key(lease, name) }).answer;
          return `${fate}: 0`;
        }),
      );
      await run.untilKey(run.key(lease, name), true);
      if (fate === "cancels") pending.cancel();
      if (fate === "loses its lease") await run.revoke(lease);
    }
    await beginCall(client, "Unlock", { key: run.key(guard, name) }).answer;
    const ends = await Promise.all(results);
    assert.equal(holdingMax, 1, binary.name);
    assert.deepEqual([...new Set(ends)].sort(), ["cancels: 1", "loses its lease: 2", "waits: 0"]);
    assert.deepEqual(
      holders,
      holders.toSorted(),
      "clients get the lock in the order of their keys",
    );
    assert.equal(holders.length, ends.filter((end) => end === "waits: 0").length);
    const { count } = await client.call("Range", {
      key: bytes("l/"),
      range_end: bytes("l0"),
      count_only: true,
    });
    assert.equal(count, undefined, "all keys are deleted");
  }
});

test("under the alarm NOSPACE locks are rejected and can be released", { skip }, async (t) => {
  const records = await Promise.all(
    [reference(), underTest()].map(async (binary) => {
      const testServers = TestServers.for(t);
      const server = await testServers.start(binary, await testServers.memberConfig());
      const { client } = server;
      const run = new ScriptRun(server, 1, await client.revision());
      const [a, b] = [await run.lease(), await run.lease()] as const;
      await run.call("a", "Lock", { name: run.name(), lease: a });
      const { memberId } = await client.status();
      await client.call("Alarm", { action: 1, memberID: memberId, alarm: 1 });
      await run.call("b", "Lock", { name: run.name(), lease: b });
      await run.call("without a lease", "Lock", { name: run.name() });
      await run.call("campaign", "Campaign", { name: run.name("e"), lease: b });
      await run.call("unlock a", "Unlock", { key: run.key(a) });
      await run.call("no leader", "Leader", { name: run.name("e") });
      run.close();
      return run.notes.join("\n");
    }),
  );
  assert.match(records[0]!, /database space exceeded/);
  assert.equal(records[1], records[0]);
});

/**
 * With authentication enabled, a client that waits for a lock in etcd has the permissions of the
 * first client that waited on that member. After a canceled call etcd has no permission to delete
 * its key, so the key remains. Walnut uses the permissions of the caller for both.
 */
test("a waiting call has the permissions of its caller, unlike in etcd", { skip }, async (t) => {
  const check = async (binary: ServerBinary): Promise<void> => {
    const testServers = TestServers.for(t);
    const server = await testServers.start(binary, await testServers.memberConfig());
    const { client } = server;
    const run = new ScriptRun(server, 1, await client.revision());
    // Separate leases: attaching a key to a lease needs write permission for all keys that are
    // attached to it.
    const holding = { a: await run.lease(), b: await run.lease() };
    const waiting = { a: await run.lease(), b: await run.lease() };
    const admin = new AuthAdmin(client);
    for (const name of ["a", "b"]) {
      await admin.addRole(name, "readwrite", `${name}/`, `${name}0`);
      await admin.addUser(name, name, [name]);
    }
    await admin.enable("root");
    const tokens = { a: await admin.login("a", "a"), b: await admin.login("b", "b") };
    const lock = (name: "a" | "b", lease: number): PendingCall =>
      beginCall(client, "Lock", { name: bytes(name), lease }, { token: tokens[name] });
    const exists = async (name: "a" | "b", lease: number): Promise<boolean> => {
      const request = encode("RangeRequest", {
        key: run.key(lease, bytes(name)),
        count_only: true,
      });
      const answer = await client.send("/etcdserverpb.KV/Range", request, undefined, admin.token);
      assert.equal(answer.kind, "response");
      return (
        answer.kind === "response" && decode("RangeResponse", answer.bytes)["count"] !== undefined
      );
    };
    for (const name of ["a", "b"] as const) {
      messageOf("Lock", await lock(name, holding[name]).answer);
    }
    const first = lock("a", waiting.a);
    await until(() => exists("a", waiting.a));
    await run.untilWatched();
    const second = lock("b", waiting.b);
    if (binary.family === "etcd") {
      assert.equal(
        endOf(await second.answer),
        "2 rpc error: code = PermissionDenied desc = etcdserver: permission denied",
      );
      first.cancel();
      await first.answer;
      assert.equal(await exists("a", waiting.a), true);
      return;
    }
    await until(() => exists("b", waiting.b));
    const unlock = { key: run.key(holding.b, bytes("b")) };
    messageOf("Unlock", await beginCall(client, "Unlock", unlock, { token: tokens.b }).answer);
    messageOf("Lock", await second.answer);
    first.cancel();
    await first.answer;
    await until(async () => !(await exists("a", waiting.a)));
  };
  await Promise.all([reference(), underTest()].map(check));
});
