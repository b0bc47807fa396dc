/**
 * Serves data directories that are stored in archives, and compares their content with what their
 * own server reported.
 */
import assert from "node:assert/strict";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { asReference, etcd, underTest } from "../support/binaries.ts";
import type { Message } from "../support/messages.ts";
import type { MemberConfig, Server, TestServers } from "../support/servers.ts";
import { run } from "../support/tools.ts";

export interface Figures {
  readonly revision: number;
  readonly keys: number;
  readonly hash: number;
  readonly lease: bigint;
}

/** Unpacks `NAME.tar.xz` in `folder`, and returns the path of the unpacked folder `NAME`. */
export async function unpack(
  testServers: TestServers,
  folder: string,
  name: string,
): Promise<string> {
  const { code, stderr } = await run("tar", [
    "-xJf",
    join(folder, `${name}.tar.xz`),
    "-C",
    testServers.folder,
  ]);
  assert.equal(code, 0, stderr);
  return join(testServers.folder, name);
}

export async function figuresOf({ client }: Server): Promise<Figures> {
  const { hash, revision } = await client.hashKV();
  const all = await client.call("Range", {
    key: Uint8Array.of(0),
    range_end: Uint8Array.of(0),
    count_only: true,
  });
  const { leases = [] } = (await client.call("LeaseLeases", {})) as { leases?: readonly Message[] };
  assert.equal(leases.length, 1);
  return {
    revision,
    keys: Number(all["count"]),
    hash,
    lease: BigInt(leases[0]!["ID"] as number | bigint),
  };
}

/**
 * Walnut as 3.5, etcd 3.5 and again Walnut serve the directory, one after the other; each writes a
 * key.
 */
export async function serveInTurn(
  t: TestContext,
  testServers: TestServers,
  memberConfig: MemberConfig,
  expected: Figures,
): Promise<void> {
  let { revision, keys } = expected;
  for (const binary of [asReference(underTest()), etcd("newest"), asReference(underTest())]) {
    const server = await testServers.start(binary, memberConfig);
    const found = await figuresOf(server);
    const hash = revision === expected.revision ? expected.hash : found.hash;
    assert.deepEqual(found, { ...expected, revision, keys, hash }, binary.name);
    await server.client.put(`new/${revision}`, binary.name);
    revision++;
    keys++;
    await server.stop();
    t.diagnostic(
      `${binary.name}: revision ${found.revision}, ${found.keys} keys, hash ${found.hash}`,
    );
  }
}
