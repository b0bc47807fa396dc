/**
 * Programs for npm `etcd3` run with it and with `walnut/etcd3`, on etcd and on Walnut: what they
 * see must be the same. Both libraries use one server of each kind.
 */
import assert from "node:assert/strict";
import test from "node:test";
import * as npm from "etcd3";
import * as adapter from "../../src/client/etcd3/exports.ts";
import { reference, skipReason, underTest } from "../support/binaries.ts";
import { TestServers } from "../support/servers.ts";
import { type Library, PROGRAMS, type Scene } from "./etcd3-programs.ts";

const skip = skipReason();
const LIBRARIES: Readonly<Record<string, Library>> = {
  etcd3: npm,
  adapter: adapter as unknown as Library,
};

/** Revisions relative to the start of the program, without the numbers that a cluster makes up. */
function comparable(value: unknown, base: number, name = ""): unknown {
  if (/^(cluster_id|member_id|raft_term)$/.test(name)) return name;
  if (name === "lease" && value !== "0") return name;
  if (name.endsWith("revision") && Number(value) >= base) return `base + ${Number(value) - base}`;
  if (Buffer.isBuffer(value)) return `bytes ${value.toString("latin1")}`;
  if (Array.isArray(value)) return value.map((each) => comparable(each, base));
  if (typeof value !== "object" || value === null) return value;
  return Object.fromEntries(
    Object.entries(value).map(([key, each]) => [key, comparable(each, base, key)]),
  );
}

async function notesOf(
  lib: Library,
  address: string,
  program: (scene: Scene) => Promise<void>,
): Promise<unknown[]> {
  const clients: npm.Etcd3[] = [];
  const connect = (options: Partial<npm.IOptions> = {}): npm.Etcd3 => {
    const client = new lib.Etcd3({ hosts: `http://${address}`, ...options });
    clients.push(client);
    return client;
  };
  const notes: unknown[] = [];
  const client = connect();
  try {
    const { header } = await client.delete().all();
    const note = (...values: unknown[]): void =>
      void notes.push(...comparableAll(values, Number(header.revision)));
    await program({ lib, client, connect, note });
    return notes;
  } finally {
    for (const each of clients) each.close();
  }
}

const comparableAll = (values: unknown[], base: number): unknown[] =>
  values.map((value) => comparable(value, base));

test("programs for etcd3 see the same with the adapter", { skip }, async (t) => {
  const testServers = TestServers.for(t);
  const addresses: [string, string][] = [];
  for (const binary of [reference(), underTest()]) {
    addresses.push([
      binary.name,
      (
        await testServers.start(binary, await testServers.memberConfig(), {
          flags: ["--bcrypt-cost", "4"],
        })
      ).address,
    ]);
  }
  for (const [name, program] of Object.entries(PROGRAMS)) {
    await t.test(name, async () => {
      let expected: unknown[] | undefined;
      for (const [server, address] of addresses) {
        for (const [library, lib] of Object.entries(LIBRARIES)) {
          const notes = await notesOf(lib, address, program);
          assert.ok(notes.length > 0);
          expected ??= notes;
          assert.deepEqual(notes, expected, `${library} on ${server}`);
        }
      }
    });
  }
});
