/** Typed values, and what the calls do with values that are invalid. */
import assert from "node:assert/strict";
import { once } from "node:events";
import test, { after, beforeEach } from "node:test";
import { InvalidValueError, Keyspace, type Schema } from "../../src/client/exports.ts";
import { startEtcd } from "../../src/testing/exports.ts";

const server = await startEtcd();
const etcd = server.client;
beforeEach(() => server.reset());
after(() => server.stop());

/** Converts, so that its output is not a valid input; and answers later, as some validators do. */
const PORT: Schema<{ port: string }, { port: number }> = {
  "~standard": {
    version: 1,
    validate: async (value) => {
      await new Promise(setImmediate);
      const { port } = value as { port: unknown };
      if (typeof port === "string") return { value: { port: Number(port) } };
      return { issues: [{ message: "expected a string", path: [{ key: "port" }] }] };
    },
  },
};

test("etcd.json is a keyspace, and a function that gives its values a type", async () => {
  assert.ok(etcd.json instanceof Keyspace);
  const users = etcd.namespace("users/").json<{ name: string }>();
  await users.put("1", { name: "ada" });
  const name: string | undefined = (await users.get("1"))?.name;
  assert.equal(name, "ada");
  // @ts-expect-error the type is known
  await users.put("2", { name: 2 });
  assert.deepEqual(await etcd.json.json.namespace("users/").get("2"), { name: 2 });
  for (const wrong of [{}, undefined]) {
    assert.throws(
      () => etcd.json(wrong as Schema),
      /json: expected a validator that implements Standard Schema 1/,
    );
  }
});

test("the input of a schema is stored, and its output is read", async () => {
  const ports = etcd.json(PORT);
  await ports.put("a", { port: "80" });
  assert.equal(await etcd.get("a"), '{"port":"80"}');
  const port: number | undefined = (await ports.get("a"))?.port;
  assert.equal(port, 80);
  const { results } = await ports
    .transaction()
    .put("b", { port: "81" })
    .get("b")
    .entries({ prefix: "a" })
    .commit();
  assert.deepEqual([results[1], results[2]?.[0]?.value], [{ port: 81 }, { port: 80 }]);
  const read = await ports.stm((stm) => {
    stm.put("c", { port: "82" });
    return stm.get("c");
  });
  assert.deepEqual([read, await ports.get("c")], [{ port: 82 }, { port: 82 }]);
});

test("no call writes a value that the schema rejects", async () => {
  const ports = etcd.namespace("app/").json(PORT);
  const wrong = { port: 80 } as never;
  const leadership = await ports.campaign("held", { port: "1" });
  const before = await etcd.entries({ prefix: "" }).toArray();
  await assert.rejects(ports.put("a", wrong), {
    name: "InvalidValueError",
    message: 'the value of "app/a" does not match the schema: port: expected a string',
    key: "a",
    issues: [{ message: "expected a string", path: [{ key: "port" }] }],
  });
  await assert.rejects(
    ports.put("a", null as never),
    /"app\/a" makes the schema fail: Cannot destructure/,
  );
  await assert.rejects(
    ports.transaction().put("a", { port: "1" }).else().put("a", wrong).commit(),
    InvalidValueError,
  );
  await assert.rejects(
    ports.stm((stm) => stm.put("a", wrong)),
    InvalidValueError,
  );
  await assert.rejects(ports.campaign("a", wrong), InvalidValueError);
  await assert.rejects(leadership.proclaim(wrong), InvalidValueError);
  await assert.rejects(ports.register("a", wrong), InvalidValueError);
  assert.deepEqual(await etcd.entries({ prefix: "" }).toArray(), before);
  await leadership.release();
});

test("a watch leaves out an invalid value and goes on", async () => {
  const invalid: string[] = [];
  await etcd.put("a", "{");
  const options = {
    current: true,
    previous: true,
    onInvalid: ({ key }: InvalidValueError) => invalid.push(key),
  };
  const watch = await etcd.json(PORT).watch({ prefix: "" }, options);
  await etcd.transaction().put("b", "{}").put("a", '{"port":"1"}').commit();
  await etcd.delete("b");
  const changes = [await watch.next(), await watch.next()];
  assert.deepEqual(
    changes.map(({ value: change }) => [
      change?.type,
      change?.key,
      change?.value,
      change?.previous,
    ]),
    [
      ["put", "a", { port: 1 }, undefined],
      ["delete", "b", undefined, undefined],
    ],
  );
  assert.deepEqual(invalid, ["a", "b"]);
  watch.close();
});

test("without onInvalid, a value that a watch leaves out is a warning", async () => {
  const watch = await etcd.json.watch({ prefix: "" });
  const warned = once(process, "warning");
  await etcd.transaction().put("a", "{").put("b", "1").commit();
  assert.equal((await watch.next()).value?.key, "b");
  assert.match(String(await warned), /the value of "a" is not JSON; it is left out/);
  watch.close();
});

test("an invalid value fails a listing unless it has onInvalid, and does not end leaders", async () => {
  await etcd.transaction().put("a", "{").put("b", "1").commit();
  await assert.rejects(etcd.json.entries({ prefix: "" }).toArray(), TypeError);
  const invalid: string[] = [];
  const onInvalid = ({ message }: Error): number => invalid.push(message);
  const entries = await etcd.json.entries({ prefix: "" }, { onInvalid }).toArray();
  assert.deepEqual(
    [entries.map(({ key }) => key), invalid],
    [["b"], ['the value of "a" is not JSON']],
  );

  const leadership = await etcd.campaign("election", "{");
  const leaders = etcd.json.leaders("election", { onInvalid });
  assert.deepEqual([await leaders.next(), invalid.length], [{ done: false, value: undefined }, 2]);
  await leadership.proclaim("1");
  assert.equal((await leaders.next()).value, 1);
  await Promise.all([leaders.return(), leadership.release()]);
});

test("an invalid value in the response to a write says that the write was executed", async () => {
  await etcd.transaction().put("a", "{").put("b", "{").commit();
  await assert.rejects(etcd.json.put("a", 1, { previous: true }), /the write was executed/);
  await assert.rejects(
    etcd.json.transaction().put("a", 2).get("b").commit(),
    /the write was executed/,
  );
  await assert.rejects(etcd.json.delete("b", { previous: true }), /the write was executed/);
  assert.deepEqual([await etcd.get("a"), await etcd.get("b")], ["2", undefined]);
});
