/** The tasks on a store of many keys, with leases and watchers. A wrong count in an answer fails the run. */
import assert from "node:assert/strict";
import { Client, LeaseGrantRequest, PutRequest, RangeRequest } from "../../src/client/index.js";
import type { EtcdClient } from "../../test/support/client.js";
import type { Server } from "../../test/support/servers.js";
import { keyOf } from "../load/requests.js";
import { memoryOf } from "../../test/support/process-stats.js";
import { type Cost, costBesideReads, costOf, DEADLINE_MS } from "./cost.js";
import type { Sizes } from "./sizes.js";
import { WatcherBursts } from "./watchers.js";

/** Keys in one page of a list, as Kubernetes asks for them. */
export const PAGE_KEYS = 500;
const LEASES_IN_FLIGHT = 100;
/** No lease expires during a run. */
const LEASE_SECONDS = 3_600;

/** The results of one server. */
export interface KeysFigures extends Readonly<
  Record<"leases" | "watchers" | "count" | "pages" | "hash" | "compaction" | "defragment", Cost>
> {
  readonly residentBytes: number;
  /** The answer to HashKV, which must be the same for all servers. */
  readonly hashValue: number;
  readonly defragmentedBytes: number;
}

/** Runs all tasks, one after the other. */
export async function measureManyKeys(
  server: Server,
  sizes: Sizes,
  report: (task: string) => void,
): Promise<KeysFigures> {
  const { client } = server;
  const revision = await client.revision();
  const watching = new WatcherBursts(server.address);
  // For many calls: the client of the tests would take longer than the servers.
  const fastClient = new Client({
    endpoints: [server.address],
    dialTimeoutMs: DEADLINE_MS,
    callTimeoutMs: DEADLINE_MS,
  });
  try {
    report("leases and watchers");
    const leases = await costOf(server, () => grantLeases(fastClient, sizes.leases));
    watching.prepare(sizes.earlierWatchers);
    await watching.open();
    watching.prepare(sizes.watchers);
    const watchers = await costOf(server, () => watching.open());
    const { residentBytes } = memoryOf(server.pid);
    report("count, pages and hash");
    const count = await costOf(server, () => checkKeyCount(client, sizes.keys));
    const pages = await costOf(server, () => listKeys(fastClient, sizes.keys - sizes.listedKeys, sizes.keys));
    let hashValue = 0;
    const hash = await costBesideReads(server, async () => (hashValue = (await client.hashKV(revision)).hash));
    report("compaction");
    const compaction = await costBesideReads(server, () =>
      client.call("Compact", { revision, physical: true }, DEADLINE_MS),
    );
    report("defragmentation");
    const defragment = await costBesideReads(server, () => client.call("Defragment", {}, DEADLINE_MS));
    const defragmentedBytes = Number((await client.call("Status", {}))["dbSize"]);
    watching.check();
    return {
      leases,
      watchers,
      count,
      pages,
      hash,
      compaction,
      defragment,
      residentBytes,
      hashValue,
      defragmentedBytes,
    };
  } finally {
    watching.close();
    fastClient.close();
  }
}

/** @throws when the store has another number of keys */
export async function checkKeyCount(client: EtcdClient, keys: number): Promise<void> {
  const all = { key: Uint8Array.of(0), range_end: Uint8Array.of(0), count_only: true };
  assert.equal(Number((await client.call("Range", all))["count"]), keys, "the number of keys is wrong");
}

/** Grants leases, and attaches one of the keys to each. */
async function grantLeases(client: Client, count: number): Promise<void> {
  const grantFrom = async (first: number): Promise<void> => {
    for (let i = first; i < count; i += LEASES_IN_FLIGHT) {
      const { ID } = await client.leaseGrant(LeaseGrantRequest.create({ TTL: LEASE_SECONDS }));
      await client.put(PutRequest.create({ key: keyOf(i), lease: ID, ignoreValue: true }));
    }
  };
  await Promise.all(Array.from({ length: LEASES_IN_FLIGHT }, (_, first) => grantFrom(first)));
}

/** Reads the keys `[low, high)` in pages, all at the revision of the first. */
async function listKeys(client: Client, low: number, high: number): Promise<void> {
  for (let at = low, revision = 0; at < high; at += PAGE_KEYS) {
    const { kvs, header } = await client.range(
      RangeRequest.create({ key: keyOf(at), rangeEnd: keyOf(high), limit: PAGE_KEYS, revision }),
    );
    assert.equal(kvs.length, Math.min(PAGE_KEYS, high - at), "a page has the wrong size");
    revision ||= header!.revision;
  }
}
