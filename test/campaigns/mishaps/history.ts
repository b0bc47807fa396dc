/**
 * Writes to a cluster and records what every acknowledged revision changed, so that a store can be compared with it later. The record follows
 * from the requests, not from what a server returns.
 */
import assert from "node:assert/strict";
import { AUTH_CALLS, authPath, authRequest, type AuthCall } from "../../support/auth.js";
import { CallError, keyValue, revisionOf, type EtcdClient } from "../../support/client.js";
import { decode, type Message } from "../../support/messages.js";
import type { SeededRandom } from "../../../src/base/testing/seeded-random.js";

/** A key as a client reads it. */
export interface Version {
  readonly value: string;
  /** In decimal. */
  readonly lease: string;
  readonly createRevision: number;
  readonly modRevision: number;
  readonly version: number;
}

/** All keys of a store. */
export type Keys = ReadonlyMap<string, Version>;

/** One acknowledged revision. */
export interface RecordedRevision {
  readonly revision: number;
  /** The applied index directly after the write: the entry of this revision, or one shortly after it. */
  readonly index: number;
  /** In the order of the request; null for a delete. */
  readonly changes: readonly (readonly [key: string, version: Version | null])[];
}

/** Everything that was acknowledged. */
export interface History {
  readonly revisions: readonly RecordedRevision[];
  readonly compactRevision: number;
  /** `hashKV` at each revision from the compacted one on. */
  readonly hashes: readonly (readonly [revision: number, hash: number])[];
  readonly users: readonly string[];
  /** The applied index at the end. */
  readonly index: number;
}

/** What a client sees of a store. */
export interface Seen {
  readonly revision: number;
  readonly keys: Keys;
}

const ALL_KEYS = { key: Uint8Array.of(0), range_end: Uint8Array.of(0) };
const VALUE_BYTES_MAX = 400;
const PUTS_PER_FILL = 10;
/** One in so many values of a fill needs more than a page. */
const LARGE_ONE_IN = 100;
const LARGE_VALUE_BYTES = 6_000;
/** Just below the limit of a request. */
const BALLAST_BYTES = 1_400_000;
/** No lease expires during a run. */
const LEASE_SECONDS = 10_000_000;

/** Reads all keys at the newest revision. */
export async function look(client: EtcdClient): Promise<Seen> {
  const answer = await client.call("Range", ALL_KEYS);
  const text = (bytes: Uint8Array): string => Buffer.from(bytes).toString("latin1");
  const keys = new Map<string, Version>();
  for (const message of (answer["kvs"] ?? []) as readonly Message[]) {
    const { key, value, lease, createRevision, modRevision, version } = keyValue(message);
    keys.set(text(key), { value: text(value), lease: String(lease), createRevision, modRevision, version });
  }
  return { revision: revisionOf(answer), keys };
}

/** The keys after a revision; by default after the last one. */
export function keysAt({ revisions }: Pick<History, "revisions">, last = Infinity): Keys {
  const keys = new Map<string, Version>();
  for (const { revision, changes } of revisions) {
    if (revision > last) break;
    for (const [key, version] of changes) {
      if (version === null) keys.delete(key);
      else keys.set(key, version);
    }
  }
  return keys;
}

/** The names of all users. */
export async function usersOf(client: EtcdClient): Promise<readonly string[]> {
  const answer = await client.send(authPath("UserList"), authRequest("UserList", {}));
  if (answer.kind === "error") throw new CallError("UserList", answer.code, answer.text);
  return (decode(AUTH_CALLS.UserList[1], answer.bytes)["names"] ?? []) as readonly string[];
}

/** Makes the log longer by 1.4 MB, and changes no key. */
export async function writeBallast(client: EtcdClient): Promise<void> {
  const put = { key: Buffer.from("ballast"), value: Buffer.alloc(BALLAST_BYTES, "b") };
  await client.call("Txn", { failure: [{ request_put: put }] });
}

interface Put {
  readonly key: string;
  readonly value: string;
  readonly lease: number | bigint;
}

/** Writes through one client, one request after the other, and keeps a record. */
export class Recorder {
  readonly #random: SeededRandom;
  readonly #label: string;
  readonly #keyCount: number;
  readonly #revisions: RecordedRevision[] = [];
  readonly #keys = new Map<string, Version>();
  #lease: number | bigint = 0;
  #writes = 0;
  #compactRevision = 0;

  /** @param label is in every value, so that those of another cluster are never right */
  constructor(random: SeededRandom, label: string, keyCount: number) {
    this.#random = random;
    this.#label = label;
    this.#keyCount = keyCount;
  }

  get revision(): number {
    return this.#revisions.at(-1)?.revision ?? 1;
  }

  /** Creates a user and a role, and a lease for some of the keys. */
  async prepare(client: EtcdClient): Promise<void> {
    const calls: [AuthCall, Message][] = [
      ["RoleAdd", { name: "reader" }],
      ["UserAdd", { name: "alice", password: "secret", options: { no_password: false } }],
      ["UserGrantRole", { user: "alice", role: "reader" }],
    ];
    for (const [call, message] of calls) {
      const answer = await client.send(authPath(call), authRequest(call, message));
      if (answer.kind === "error") throw new CallError(call, answer.code, answer.text);
    }
    this.#lease = (await client.call("LeaseGrant", { TTL: LEASE_SECONDS }))["ID"] as number | bigint;
  }

  /** Creates every key. */
  async fill(client: EtcdClient): Promise<void> {
    for (let first = 0; first < this.#keyCount; first += PUTS_PER_FILL) {
      const puts = Array.from({ length: PUTS_PER_FILL }, (_, i) =>
        this.#newPut(first + i, this.#random.oneIn(LARGE_ONE_IN) ? LARGE_VALUE_BYTES : undefined),
      );
      await this.#put(client, puts);
    }
  }

  /** Makes this many revisions: puts, deletes and transactions. */
  async write(client: EtcdClient, count: number): Promise<void> {
    const random = this.#random;
    const anyPut = (): Put => this.#newPut(random.between(0, this.#keyCount));
    for (let i = 0; i < count; i++) {
      const kind = random.weighted([
        [6, "put"],
        [this.#keys.size === 0 ? 0 : 2, "delete"],
        [2, "transaction"],
      ] as const);
      if (kind === "delete") await this.#delete(client, random.pick([...this.#keys.keys()]));
      else {
        const [first, second] = [anyPut(), anyPut()];
        await this.#put(client, kind === "put" || first.key === second.key ? [first] : [first, second]);
      }
    }
  }

  #newPut(number: number, bytes = this.#random.between(0, VALUE_BYTES_MAX)): Put {
    const value = `${this.#label} ${++this.#writes}:${"v".repeat(bytes)}`;
    return { key: `key/${number}`, value, lease: this.#random.oneIn(5) ? this.#lease : 0 };
  }

  async #put(client: EtcdClient, puts: readonly Put[]): Promise<void> {
    const requests = puts.map(({ key, value, lease }) => ({ key: Buffer.from(key), value: Buffer.from(value), lease }));
    if (requests.length === 1) await client.call("Put", requests[0]!);
    else await client.call("Txn", { success: requests.map((each) => ({ request_put: each })) });
    const modRevision = this.revision + 1;
    const changes = puts.map(({ key, value, lease }): [string, Version] => {
      const { createRevision = modRevision, version = 0 } = this.#keys.get(key) ?? {};
      return [key, { value, lease: String(lease), createRevision, modRevision, version: version + 1 }];
    });
    for (const [key, version] of changes) this.#keys.set(key, version);
    await this.#record(client, changes);
  }

  async #delete(client: EtcdClient, key: string): Promise<void> {
    await client.call("DeleteRange", { key: Buffer.from(key) });
    this.#keys.delete(key);
    await this.#record(client, [[key, null]]);
  }

  async #record(client: EtcdClient, changes: RecordedRevision["changes"]): Promise<void> {
    this.#revisions.push({ revision: this.revision + 1, index: (await client.status()).appliedIndex, changes });
  }

  /** A restore begins a new log, so all revisions so far come before its first entry. */
  onRestored(): void {
    for (const [i, each] of this.#revisions.entries()) this.#revisions[i] = { ...each, index: 0 };
  }

  /** Compacts the history, except for this many revisions. */
  async compact(client: EtcdClient, kept: number): Promise<void> {
    this.#compactRevision = this.revision - kept;
    await client.call("Compact", { revision: this.#compactRevision, physical: true });
  }

  async finish(client: EtcdClient): Promise<History> {
    assert.deepEqual(await look(client), { revision: this.revision, keys: keysAt({ revisions: this.#revisions }) });
    const hashes: (readonly [number, number])[] = [];
    for (let revision = this.#compactRevision + 1; revision <= this.revision; revision++) {
      hashes.push([revision, (await client.hashKV(revision)).hash]);
    }
    return {
      revisions: this.#revisions,
      compactRevision: this.#compactRevision,
      hashes,
      users: await usersOf(client),
      index: (await client.status()).appliedIndex,
    };
  }
}
