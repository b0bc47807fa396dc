/**
 * Writes to a cluster and records what every acknowledged revision contained, so that a store can be compared with it later.
 */
import { createHash } from "node:crypto";
import { AUTH_CALLS, authPath, authRequest, type AuthCall } from "../../support/auth.js";
import { CallError, keyValue, revisionOf, type EtcdClient, type KeyValue } from "../../support/client.js";
import { decode, type Message } from "../../support/messages.js";
import type { SeededRandom } from "../../../src/base/testing/seeded-random.js";

/** One acknowledged revision. */
export interface RecordedRevision {
  readonly revision: number;
  /** The applied index directly after the write: the entry of this revision, or one shortly after it. */
  readonly index: number;
  /** Digest of all keys at this revision. */
  readonly digest: string;
  readonly keys: number;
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
  readonly digest: string;
  readonly keys: number;
}

const ALL_KEYS = { key: Uint8Array.of(0), range_end: Uint8Array.of(0) };
const KEYS = 30;
const VALUE_BYTES_MAX = 400;
/** No lease expires during a run. */
const LEASE_SECONDS = 10_000_000;

/** Reads all keys at the newest revision. */
export async function look(client: EtcdClient): Promise<Seen> {
  const answer = await client.call("Range", ALL_KEYS);
  const kvs = ((answer["kvs"] ?? []) as readonly Message[]).map(keyValue);
  return { revision: revisionOf(answer), digest: digestOf(kvs), keys: kvs.length };
}

function digestOf(kvs: readonly KeyValue[]): string {
  const hash = createHash("sha256");
  for (const { key, value, createRevision, modRevision, version, lease } of kvs) {
    hash.update(`${key.length} ${value.length} ${createRevision} ${modRevision} ${version} ${lease}\n`);
    hash.update(key).update(value);
  }
  return hash.digest("base64url");
}

/** The names of all users. */
export async function usersOf(client: EtcdClient): Promise<readonly string[]> {
  const answer = await client.send(authPath("UserList"), authRequest("UserList", {}));
  if (answer.kind === "error") throw new CallError("UserList", answer.code, answer.text);
  return (decode(AUTH_CALLS.UserList[1], answer.bytes)["names"] ?? []) as readonly string[];
}

/** Writes through one client, one request after the other, and keeps a record. */
export class Recorder {
  readonly #random: SeededRandom;
  readonly #revisions: RecordedRevision[] = [];
  #lease: number | bigint = 0;
  #writes = 0;
  #compactRevision = 0;

  constructor(random: SeededRandom) {
    this.#random = random;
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

  /** Puts, deletes and transactions. */
  async write(client: EtcdClient, count: number): Promise<void> {
    for (let i = 0; i < count; i++) {
      await this.#writeOnce(client);
      const seen = await look(client);
      if (seen.revision === this.#revisions.at(-1)?.revision) continue; // a delete of a key that does not exist
      this.#revisions.push({ ...seen, index: (await client.status()).appliedIndex });
    }
  }

  async #writeOnce(client: EtcdClient): Promise<void> {
    const random = this.#random;
    const put = (): Message => ({
      key: this.#key(),
      value: Buffer.from(`${++this.#writes}:${"v".repeat(random.between(0, VALUE_BYTES_MAX))}`),
      lease: random.oneIn(5) ? this.#lease : 0,
    });
    const kind = random.weighted([
      [7, "put"],
      [1, "delete"],
      [2, "transaction"],
    ] as const);
    if (kind === "put") await client.call("Put", put());
    else if (kind === "delete") await client.call("DeleteRange", { key: this.#key() });
    else {
      const [first, second] = [put(), put()];
      const isTwice = Buffer.compare(first["key"] as Buffer, second["key"] as Buffer) === 0;
      const puts = isTwice ? [first] : [first, second];
      await client.call("Txn", { success: puts.map((each) => ({ request_put: each })) });
    }
  }

  #key(): Buffer {
    return Buffer.from(`key/${this.#random.between(0, KEYS)}`);
  }

  /** Compacts the older half of the history. */
  async compact(client: EtcdClient): Promise<void> {
    this.#compactRevision = Math.floor(this.revision / 2);
    await client.call("Compact", { revision: this.#compactRevision, physical: true });
  }

  async finish(client: EtcdClient): Promise<History> {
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
