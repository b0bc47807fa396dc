import assert from "node:assert/strict";
import { test } from "node:test";
import { bytesFromLatin1, latin1FromBytes } from "../../../../base/binary/text.ts";
import type {
  RangeRequest,
  RangeResponse,
} from "../../../../base/proto/generated/etcdserverpb/kv.ts";
import {
  type Event,
  Event_EventType,
  type KeyValue,
} from "../../../../base/proto/generated/mvccpb/kv.ts";
import { bytesOfId } from "../../name.ts";
import { Listing } from "./listing.ts";
import { searchServer } from "./search.ts";

const WORDING = { key: (key: Uint8Array): string => latin1FromBytes(key) };
const NEVER = new AbortController().signal;
const NO_LEASE = (): never => assert.fail("no key has a lease");

function keyValueOf(key: string, version = 1): KeyValue {
  return {
    key: bytesFromLatin1(key),
    value: new Uint8Array(0),
    version,
    createRevision: 2,
    modRevision: 2,
    lease: 0n,
  };
}

/** Answers ranges as etcd does, and counts the keys that it has to visit for that. */
class Store {
  keys: string[];
  visited = 0;

  constructor(keys: Iterable<string>) {
    this.keys = [...new Set(keys)].sort();
  }

  range({ key, rangeEnd, limit, countOnly }: RangeRequest): Promise<RangeResponse> {
    const [from, end] = [latin1FromBytes(key), latin1FromBytes(rangeEnd)];
    const found = this.keys.filter((each) => each >= from && (end === "\0" || each < end));
    this.visited += found.length;
    const kvs = countOnly ? [] : found.slice(0, limit).map((each) => keyValueOf(each));
    const header = { clusterId: 1n, memberId: 1n, revision: 2, raftTerm: 1 };
    return Promise.resolve({
      header,
      kvs,
      count: found.length,
      more: !countOnly && found.length > limit,
    });
  }

  /** The rows below a prefix, by definition. */
  rows(prefix: string): [name: string, keys: number][] {
    const rows = new Map<string, number>();
    for (const key of this.keys.filter((each) => each.startsWith(prefix))) {
      const slash = key.indexOf("/", prefix.length + (key[prefix.length] === "/" ? 1 : 0));
      const name = slash < 0 ? key : key.slice(0, slash + 1);
      rows.set(name, (rows.get(name) ?? 0) + 1);
    }
    return [...rows];
  }
}

function rowsOf(listing: Listing): [string, number][] {
  return listing
    .view(NO_LEASE, () => null)
    .rows.map((row) => [row.name.text, row.kind === "prefix" ? row.keys : 1]);
}

for (const seed of [1, 2, 3, 4]) {
  test(`the pages of a prefix have every key once, also after changes (seed ${seed})`, async () => {
    let state = seed;
    const below = (count: number): number => {
      state = (state * 48_271) % 0x7fff_ffff;
      return state % count;
    };
    const randomKey = (): string =>
      Array.from({ length: 1 + below(9) }, () => "/ab0\0\xff"[below(6)]).join("");
    const store = new Store(Array.from({ length: 3_000 }, randomKey));
    for (const prefix of ["", "/", "a/", "a", "\xff", "\xff\xff"]) {
      const all: [string, number][] = [];
      for (let from: string | null = ""; from !== null;) {
        const listing: Listing = new Listing(WORDING, bytesFromLatin1(prefix), bytesOfId(from)!);
        await listing.read(store, NEVER);
        all.push(...rowsOf(listing));
        from = listing.view(NO_LEASE, () => null).next;
      }
      assert.deepEqual(all, store.rows(prefix), JSON.stringify(prefix));
    }

    const listing = new Listing(WORDING, new Uint8Array(0), new Uint8Array(0));
    await listing.read(store, NEVER);
    for (let i = 0; i < 500; i++) {
      const key = below(2) === 0 ? randomKey() : store.keys[below(store.keys.length)]!;
      const exists = store.keys.includes(key);
      const type = exists && below(2) === 0 ? Event_EventType.DELETE : Event_EventType.PUT;
      store.keys =
        type === Event_EventType.DELETE
          ? store.keys.filter((each) => each !== key)
          : new Store([...store.keys, key]).keys;
      listing.apply(
        [{ type, kv: keyValueOf(key, exists ? 2 : 1), prevKv: undefined } satisfies Event],
        0,
      );
    }
    const { next, total } = listing.view(NO_LEASE, () => null);
    const end = latin1FromBytes(bytesOfId(next!)!);
    assert.deepEqual(
      [rowsOf(listing), total],
      [store.rows("").filter(([name]) => name < end), store.keys.length],
    );
  });
}

test("a listing and a search make the server visit a few times its keys, not all of them for each page", async () => {
  const digits = (number: number): string => String(number).padStart(3, "0");
  const store = new Store(
    Array.from({ length: 30_000 }, (_, i) => `/pods/ns-${digits(i % 150)}/pod-${i}`),
  );
  await new Listing(WORDING, bytesFromLatin1("/pods/"), new Uint8Array(0)).read(store, NEVER);
  assert.ok(store.visited < 12 * store.keys.length, `${store.visited} for the listing`);

  store.visited = 0;
  const found: string[] = [];
  for (let from: string | null = ""; from !== null;) {
    const request = { text: "POD-299", prefix: new Uint8Array(0), from: bytesOfId(from)! };
    const { keys, next } = await searchServer(WORDING, store, request, NEVER);
    found.push(...keys.map(({ key }) => key.text));
    from = next;
  }
  assert.deepEqual(
    found,
    store.keys.filter((key) => key.includes("pod-299")),
  );
  assert.ok(store.visited < 12 * store.keys.length, `${store.visited} for the search`);
});
