/**
 * The load scenarios of `npm run bench:calls`. A scenario defines the initial content of the store, the calls, and how many are in flight. What is
 * measured and checked is the same for all.
 *
 * Watches and lease renewals are not included: they are streaming calls, which the load generator's connection does not support (see `watch.ts`).
 */
import type { Message } from "../test/support/messages.js";
import { keyOf, kvRequest, type KeyChoice, type RequestKind } from "./load/requests.js";

/** A kind of call in a scenario. */
export interface ScenarioCall {
  readonly request: RequestKind;
  /** Growth of the store's revision per successful call. */
  readonly revisions: number;
}

export interface LoadScenario {
  /** Name on the command line. */
  readonly name: string;
  /** Name in tables. */
  readonly title: string;
  readonly inFlight: number;
  /** Number of keys, with values of 256 bytes, that the store holds at the start. With 0, the scenario gets a new store. */
  readonly keysBefore: number;
  readonly calls: readonly ScenarioCall[];
  /** Whether to use TLS, with a certificate from `--auto-tls`; default: no. */
  readonly secure?: boolean;
  /** Runs only when it is selected by name. */
  readonly onRequest?: boolean;
}

const VALUE_BYTES = 256;
const MANY_KEYS = 100_000;
const PAGE_KEYS = 1_000;
/** Puts per transaction of a batch: etcd allows 128 operations, and 125 divides a million. */
export const BATCH_PUTS = 125;

/** etcd's enum values for comparisons. */
const CREATE = 1;
const MOD = 2;
const EQUAL = 0;
const GREATER = 1;
/** A usual size of an object in Kubernetes. */
const OBJECT_BYTES = 2048;

/** Returns a value that is the same in each run, does not compress, and does not contain the prefix of the keys. */
function valueOf(bytes: number): Uint8Array {
  let state = 1;
  return Uint8Array.from({ length: bytes }, () => (state = (state * 48_271) % 0x7fff_ffff) & 0xff);
}

function put(keys: KeyChoice, valueBytes: number, weight = 1): ScenarioCall {
  const request = kvRequest("Put", { key: keyOf(0), value: valueOf(valueBytes) }, keys, { weight });
  return { request, revisions: 1 };
}

function get(serializable: boolean, weight = 1): ScenarioCall {
  const message = { key: keyOf(0), serializable };
  const expected = { weight, answerBytesMin: VALUE_BYTES };
  return { request: kvRequest("Range", message, { kind: "random", count: MANY_KEYS }, expected), revisions: 0 };
}

function page(): ScenarioCall {
  const message = { key: keyOf(0), range_end: keyOf(PAGE_KEYS) };
  const choice: KeyChoice = { kind: "random", count: MANY_KEYS - PAGE_KEYS };
  return { request: kvRequest("Range", message, choice, { answerBytesMin: PAGE_KEYS * VALUE_BYTES }), revisions: 0 };
}

/** Puts the key if it exists, and reads it otherwise, as clients do that must not write to a deleted key. */
function transaction(): ScenarioCall {
  const message: Message = {
    compare: [{ target: CREATE, result: GREATER, key: keyOf(0), create_revision: 0 }],
    success: [{ request_put: { key: keyOf(0), value: valueOf(VALUE_BYTES) } }],
    failure: [{ request_range: { key: keyOf(0) } }],
  };
  const request = kvRequest("Txn", message, { kind: "random", count: MANY_KEYS });
  return { request, revisions: 1 };
}

/** Creates an object as the API server of Kubernetes does: only if the key does not exist. */
function creation(): ScenarioCall {
  const message: Message = {
    compare: [{ target: MOD, result: EQUAL, key: keyOf(0), mod_revision: 0 }],
    success: [{ request_put: { key: keyOf(0), value: valueOf(OBJECT_BYTES) } }],
    failure: [{ request_range: { key: keyOf(0) } }],
  };
  return { request: kvRequest("Txn", message, { kind: "new" }), revisions: 1 };
}

/** A transaction that puts `BATCH_PUTS` consecutive keys, to fill a store. */
export function batch(valueBytes = VALUE_BYTES): ScenarioCall {
  const value = valueOf(valueBytes);
  const success = Array.from({ length: BATCH_PUTS }, (_, i) => ({ request_put: { key: keyOf(i), value } }));
  const request = kvRequest("Txn", { success }, { kind: "sequence", step: BATCH_PUTS });
  return { request, revisions: 1 };
}

/** A put of a few bytes to a key that `batch` has already created. */
export const smallPut = (): ScenarioCall => put({ kind: "fixed" }, 8);

/** The put that most scenarios use. */
export const valuePut = (): ScenarioCall => put({ kind: "random", count: MANY_KEYS }, VALUE_BYTES);

/** A put with a value of the given size to a random key. */
export const randomPut = (valueBytes: number): ScenarioCall => put({ kind: "random", count: MANY_KEYS }, valueBytes);

/** The same to the keys 0, 1, 2 and so on. */
export const consecutivePut = (valueBytes: number): ScenarioCall => put({ kind: "sequence", step: 1 }, valueBytes);

/** The same to `count` keys from `first` on, and then again. */
export function cyclingPut(valueBytes: number, first: number, count: number): ScenarioCall {
  const request = kvRequest("Put", { key: keyOf(first), value: valueOf(valueBytes) }, { kind: "cycle", count });
  return { request, revisions: 1 };
}

export const PAGE_OBJECTS = 500;

/** The pages of a list of what `consecutivePut` has written, at one revision, as the API server of Kubernetes requests them. Key 0 may be small. */
export function listPages(objects: number, objectBytes: number, revision: number): RequestKind {
  const message = { key: keyOf(0), range_end: Buffer.from("bench0"), limit: PAGE_OBJECTS, revision };
  const pages: KeyChoice = { kind: "cycle", count: objects / PAGE_OBJECTS, step: PAGE_OBJECTS };
  return kvRequest("Range", message, pages, { answerBytesMin: (PAGE_OBJECTS - 1) * objectBytes });
}

const KEYS = {
  fixed: { title: "one key", choice: { kind: "fixed" } },
  random: { title: "100,000 random keys", choice: { kind: "random", count: MANY_KEYS } },
} as const satisfies Record<string, { title: string; choice: KeyChoice }>;
const SIZES = { "256": { title: "256 B", bytes: 256 }, "4k": { title: "4 KB", bytes: 4096 } } as const;
const IN_FLIGHT = [1, 100, 1_000];

const count = (value: number): string => value.toLocaleString("en-US");

const puts: LoadScenario[] = Object.entries(SIZES).flatMap(([size, { title: sizeTitle, bytes }]) =>
  Object.entries(KEYS).flatMap(([kind, { title, choice }]) =>
    IN_FLIGHT.map((inFlight) => ({
      name: `put-${size}-${kind}-${inFlight}`,
      title: `put, ${title}, ${sizeTitle}, ${count(inFlight)} in flight`,
      inFlight,
      keysBefore: 0,
      calls: [put(choice, bytes)],
    })),
  ),
);

const gets: LoadScenario[] = [false, true].flatMap((serializable) =>
  IN_FLIGHT.map((inFlight) => ({
    name: `get-${serializable ? "serializable" : "linearizable"}-${inFlight}`,
    title: `get, ${serializable ? "serializable" : "linearizable"}, ${count(inFlight)} in flight`,
    inFlight,
    keysBefore: MANY_KEYS,
    calls: [get(serializable)],
  })),
);

/** Shows whether puts become slower as the store grows. Select both scenarios to compare them. */
const growth: LoadScenario[] = [10_000, 2_000_000].map((keys) => ({
  name: `growth-${keys}`,
  title: `put, ${count(keys)} keys in the store, 256 B, 100 in flight`,
  inFlight: 100,
  keysBefore: keys,
  calls: [put({ kind: "random", count: keys }, VALUE_BYTES)],
  onRequest: true,
}));

export const LOAD_SCENARIOS: readonly LoadScenario[] = [
  ...puts,
  ...gets,
  {
    name: "range-1000-keys",
    title: "range of 1,000 keys, linearizable, 10 in flight",
    inFlight: 10,
    keysBefore: MANY_KEYS,
    calls: [page()],
  },
  {
    name: "txn",
    title: "txn: compare, put, 100 in flight",
    inFlight: 100,
    keysBefore: MANY_KEYS,
    calls: [transaction()],
  },
  {
    name: "kubernetes-create",
    title: "create as by Kubernetes, 2 KB, 100 in flight",
    inFlight: 100,
    keysBefore: 0,
    calls: [creation()],
  },
  {
    name: "mixed",
    title: "gets and puts 9 : 1, 100 in flight",
    inFlight: 100,
    keysBefore: MANY_KEYS,
    calls: [get(false, 9), put(KEYS.random.choice, VALUE_BYTES)],
  },
  {
    name: "tls-put",
    title: "put over TLS, 100,000 random keys, 256 B, 100 in flight",
    inFlight: 100,
    keysBefore: 0,
    calls: [valuePut()],
    secure: true,
  },
  {
    name: "tls-get",
    title: "get over TLS, linearizable, 100 in flight",
    inFlight: 100,
    keysBefore: MANY_KEYS,
    calls: [get(false)],
    secure: true,
  },
  ...growth,
];
