/** Each integer field of the API at the edges of 32 bits, of JavaScript's numbers and of 64 bits. */
import type { Message } from "../../../support/messages.ts";
import type { Call, Caller } from "./caller.ts";
import { ALL, key, stock, together, Watchers, type Act, type Work } from "./work.ts";

const NUMBERS = [0n, -1n, 2n ** 31n, 2n ** 53n + 1n, 2n ** 63n - 1n];
const UNSIGNED = NUMBERS.map((number) => BigInt.asUintN(64, number));
/** As an ID, 0 lets the server choose one. 2^53 is what 2^53 + 1 becomes if it is rounded. */
const IDS = [...NUMBERS.slice(1), 2n ** 53n];
/**
 * Unlike etcd, Walnut ends a watch from 2^31 as compacted, since that can be the revision of a
 * bumped history (docs/reference/differences.md).
 */
const START_REVISIONS = NUMBERS.map((number) => (number === 2n ** 31n ? 2n ** 19n : number));

const STOCKS = {
  key: [3, { keyBytes: 40_000 }],
  value: [3, { valueBytes: 100_000 }],
  parts: [600, {}],
} as const;

function work(name: string, act: Act): Work {
  return {
    name: `numbers in ${name}`,
    isCounted: false,
    async prepare({ admin, setting }) {
      const [count, sizes] = STOCKS[setting.bulk];
      await stock(admin, count, sizes);
      return act;
    },
  };
}

const each = (
  caller: Caller,
  call: Call,
  numbers: readonly bigint[],
  make: (number: bigint, i: number) => Message,
): Promise<Message[]> => together(caller, call, numbers.map(make));

const RANGES = [
  "limit",
  "revision",
  "min_mod_revision",
  "max_mod_revision",
  "min_create_revision",
  "max_create_revision",
].flatMap((field) =>
  NUMBERS.flatMap((number) =>
    [{ key: key(0) }, ALL, { ...ALL, sort_order: 2 }].map((range) => ({
      ...range,
      [field]: number,
    })),
  ),
);

const COMPARES = Object.entries({
  version: 0,
  create_revision: 1,
  mod_revision: 2,
  lease: 4,
}).flatMap(([field, target]) =>
  NUMBERS.flatMap((number) =>
    [0, 1, 2, 3].map((result) => ({ ...ALL, target, result, [field]: number })),
  ),
);

/** An operation that changes nothing, but makes its transaction go through the log. */
const NO_CHANGE = { request_delete_range: { key: key(9_999) } };

export const NUMBER_WORKS: readonly Work[] = [
  work("a range", (caller) => together(caller, "Range", RANGES)),
  work("the ranges of an entry", (caller) =>
    together(
      caller,
      "Txn",
      RANGES.map((request_range) => ({ success: [{ request_range }, NO_CHANGE] })),
    ),
  ),
  work("a comparison", (caller) =>
    together(
      caller,
      "Txn",
      COMPARES.flatMap((one) => [{ compare: [one] }, { compare: [one], success: [NO_CHANGE] }]),
    ),
  ),
  work("maintenance", (caller) =>
    Promise.all([
      each(caller, "Compact", NUMBERS, (revision) => ({ revision })),
      each(caller, "HashKV", NUMBERS, (revision) => ({ revision })),
      each(caller, "MoveLeader", UNSIGNED, (targetID) => ({ targetID })),
      each(caller, "MemberPromote", UNSIGNED, (ID) => ({ ID })),
    ]),
  ),
  work("an alarm", async (caller) => [
    await each(caller, "Alarm", UNSIGNED, (memberID) => ({ action: 1, alarm: 1, memberID })),
    await each(caller, "Alarm", UNSIGNED, (memberID) => ({ action: 2, alarm: 1, memberID })),
  ]),
  work("a change of members", async (caller) => {
    const responses: Message[] = [];
    for (const ID of UNSIGNED) {
      // etcd drops a change that comes right after another one, so an entry goes between them.
      responses.push(
        await caller.call("MemberUpdate", { ID, peerURLs: ["http://127.0.0.1:1"] }),
        await caller.call("Alarm"),
      );
      responses.push(await caller.call("MemberRemove", { ID }), await caller.call("Alarm"));
    }
    return responses;
  }),
  work("a TTL", async (caller) => [
    await each(caller, "LeaseGrant", NUMBERS, (TTL, i) => ({ TTL, ID: i + 1 })),
    await each(caller, "LeaseKeepAlive", NUMBERS, (_, i) => ({ ID: i + 1 })),
    await each(caller, "LeaseTimeToLive", NUMBERS, (_, i) => ({ ID: i + 1 })),
  ]),
  work("the ID of a lease", async (caller) => [
    await each(caller, "Put", NUMBERS, (lease) => ({ key: key(0), lease })),
    await each(caller, "LeaseGrant", IDS, (ID) => ({ TTL: 600, ID })),
    await caller.call("Txn", {
      success: IDS.map((lease, i) => ({ request_put: { key: key(i), lease } })),
    }),
    await Promise.all([
      caller.call("Range", ALL),
      caller.call("LeaseLeases"),
      each(caller, "LeaseKeepAlive", NUMBERS, (ID) => ({ ID })),
      each(caller, "LeaseTimeToLive", NUMBERS, (ID) => ({ ID, keys: true })),
      ...IDS.map((_, i) =>
        each(caller, "Txn", NUMBERS, (lease) => ({
          compare: [{ key: key(i), target: 4, result: 2, lease }],
        })),
      ),
    ]),
    await each(caller, "LeaseRevoke", NUMBERS, (ID) => ({ ID })),
    await caller.call("Range", ALL),
  ]),
  work("locks and elections", async (caller) => {
    await each(caller, "LeaseGrant", IDS, (ID) => ({ TTL: 600, ID }));
    const responses = await each(caller, "Lock", IDS, (lease, i) => ({ name: key(i), lease }));
    for (const [i, lease] of IDS.entries()) {
      responses.push(await caller.call("Campaign", { name: key(10 + i), lease }));
    }
    const leader = (number: bigint, i: number): Message => ({
      leader: { name: key(20), key: key(9_000 + i), rev: number, lease: number || 1n },
    });
    return [
      responses,
      await each(caller, "Proclaim", NUMBERS, leader),
      await each(caller, "Resign", NUMBERS, leader),
    ];
  }),
  work("a watch", async (caller) => {
    const creations = [
      ...[0n, ...IDS].map((watch_id) => ({ ...ALL, watch_id })),
      ...START_REVISIONS.map((start_revision, i) => ({ ...ALL, start_revision, watch_id: i + 1 })),
    ];
    const watchers = await Watchers.create(caller, creations);
    return watchers.events(IDS.length + 2, await caller.call("Put", { key: key(0) }));
  }),
  work("the end of a watch", async (caller) => {
    const ends = NUMBERS.map((watch_id) => ({ cancel_request: { watch_id } }));
    const watchers = await Watchers.create(
      caller,
      NUMBERS.map((watch_id) => ({ ...ALL, watch_id })),
      ends,
    );
    return watchers.events(caller.protocol === "gateway" ? 0 : Infinity);
  }),
];
