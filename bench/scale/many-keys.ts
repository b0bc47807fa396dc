/** The tasks on a store of many keys, with leases and watchers. A wrong count in an answer fails the run. */
import assert from "node:assert/strict";
import { EtcdClient } from "../../test/support/client.js";
import type { Message } from "../../test/support/messages.js";
import type { Server } from "../../test/support/servers.js";
import { keyOf } from "../load/requests.js";
import { memoryOf } from "../process-stats.js";
import { type Cost, costBesideReads, costOf, DEADLINE_MS } from "./cost.js";
import type { Sizes } from "./sizes.js";

/** Keys in one page of a list, as Kubernetes asks for them. */
export const PAGE_KEYS = 500;
const LEASES_IN_FLIGHT = 100;
/** No lease expires during a run. */
const LEASE_SECONDS = 3_600;
const WATCHERS_PER_STREAM = 100;
const KEYS_PER_WATCHED_RANGE = 10;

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
  const watching = new EtcdClient(server.address);
  try {
    report("leases and watchers");
    const leases = await costOf(server, () => grantLeases(client, sizes.leases));
    await openWatchers(watching, 0, sizes.earlierWatchers);
    const watchers = await costOf(server, () => openWatchers(watching, sizes.earlierWatchers, sizes.watchers));
    const { residentBytes } = memoryOf(server.pid);
    report("count, pages and hash");
    const count = await costOf(server, () => checkKeyCount(client, sizes.keys));
    const pages = await costOf(server, () => listKeys(client, sizes.keys - sizes.listedKeys, sizes.keys));
    let hashValue = 0;
    const hash = await costBesideReads(server, async () => (hashValue = (await client.hashKV(revision)).hash));
    report("compaction");
    const compaction = await costBesideReads(server, () =>
      client.call("Compact", { revision, physical: true }, DEADLINE_MS),
    );
    report("defragmentation");
    const defragment = await costBesideReads(server, () => client.call("Defragment", {}, DEADLINE_MS));
    const defragmentedBytes = Number((await client.call("Status", {}))["dbSize"]);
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
  }
}

/** @throws when the store has another number of keys */
export async function checkKeyCount(client: EtcdClient, keys: number): Promise<void> {
  const all = { key: Uint8Array.of(0), range_end: Uint8Array.of(0), count_only: true };
  assert.equal(Number((await client.call("Range", all))["count"]), keys, "the number of keys is wrong");
}

/** Grants leases, and attaches one of the keys to each. */
async function grantLeases(client: EtcdClient, count: number): Promise<void> {
  const grantFrom = async (first: number): Promise<void> => {
    for (let i = first; i < count; i += LEASES_IN_FLIGHT) {
      await client.call("LeaseGrant", { ID: i + 1, TTL: LEASE_SECONDS });
      await client.call("Put", { key: keyOf(i), lease: i + 1, ignore_value: true });
    }
  };
  await Promise.all(Array.from({ length: LEASES_IN_FLIGHT }, (_, first) => grantFrom(first)));
}

/** Requests all watchers at once, as after a reconnect. Every second one watches a range. */
async function openWatchers(client: EtcdClient, first: number, count: number): Promise<void> {
  const openStream = async (low: number): Promise<void> => {
    const size = Math.min(WATCHERS_PER_STREAM, first + count - low);
    const stream = client.watch();
    for (let i = low; i < low + size; i++) {
      const key = keyOf(i * KEYS_PER_WATCHED_RANGE);
      stream.create(i % 2 === 0 ? { key } : { key, range_end: keyOf((i + 1) * KEYS_PER_WATCHED_RANGE) });
    }
    await stream.until(
      (answers) => answers.length === size && answers.every(isCreated),
      `${size} watchers were created`,
    );
  };
  const streams = Math.ceil(count / WATCHERS_PER_STREAM);
  await Promise.all(Array.from({ length: streams }, (_, i) => openStream(first + i * WATCHERS_PER_STREAM)));
}

const isCreated = (answer: Message): boolean => answer["created"] === true && answer["canceled"] !== true;

/** Reads the keys `[low, high)` in pages. */
async function listKeys(client: EtcdClient, low: number, high: number): Promise<void> {
  const revision = await client.revision();
  for (let at = low; at < high; at += PAGE_KEYS) {
    const page = await client.call("Range", { key: keyOf(at), range_end: keyOf(high), limit: PAGE_KEYS, revision });
    assert.equal(
      (page["kvs"] as readonly Message[]).length,
      Math.min(PAGE_KEYS, high - at),
      "a page has the wrong size",
    );
  }
}
