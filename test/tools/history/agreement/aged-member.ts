/**
 * Ages a real member with random requests, and notes what each of them has done. The notes come
 * from the member's responses and from reads of its keys, so they share no code with the tools.
 */
import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { SeededRandom } from "../../../../src/base/test-support/seeded-random.ts";
import { until } from "../../../../src/base/test-support/until.ts";
import { base64, KEYS, plain, RandomRequests, type Request, type State } from "./requests.ts";

/** `kubernetes` has only the writes of an API server. `mixed` also has leases, users and alarms. */
export const SHAPES = ["kubernetes", "mixed"] as const;
export type Shape = (typeof SHAPES)[number];

export const PASSWORD = "secret";

/** What one entry of the log has done. */
export interface Truth {
  readonly index: number;
  readonly path: string;
  /** It is empty without authentication and for an expiry, and undefined if the log cannot show it. */
  readonly user: string | undefined;
  readonly isRejected: boolean;
  readonly succeeded: boolean;
  readonly before: State;
  readonly after: State;
}

export interface Run {
  /** The requests that may change keys and that the purge leaves in the log, oldest first. */
  readonly truths: readonly Truth[];
  /** Each state of the store, also those from before the log. */
  readonly states: readonly State[];
  /** The number of segments that have only the requests before `truths`. */
  readonly oldSegmentCount: number;
}

/** A running member. */
export interface Member {
  readonly url: string;
  readonly dataDir: string;
  /** The size of the requests that fill a segment. */
  readonly fillerBytes: number;
}

/** The fields of the gateway's responses that are used here. An error has no header. */
interface Response {
  readonly header?: { readonly revision: string; readonly member_id: string };
  readonly succeeded?: boolean;
  readonly raftIndex?: string;
  readonly ID?: string;
  readonly token?: string;
  readonly leases?: readonly { readonly ID: string }[];
  readonly kvs?: readonly { key: string; value?: string; mod_revision: string; version: string }[];
}

export function changedKeys({ before, after }: Truth): string[] {
  return KEYS.filter(
    (key) => before.keys.get(key)?.modRevision !== after.keys.get(key)?.modRevision,
  );
}

/** In an entry without a recorded outcome, a revocation by root looks like the expiry of a lease. */
export function asUnrecorded(truth: Truth): Truth {
  const isAmbiguous = truth.path === "lease/revoke" && truth.user === "root";
  return isAmbiguous ? { ...truth, user: undefined } : truth;
}

export function segmentsOf(dataDir: string): string[] {
  return readdirSync(join(dataDir, "member", "wal"))
    .filter((name) => name.endsWith(".wal"))
    .sort();
}

/** Sends the requests of one seed to a new member, which has authentication enabled afterwards. */
export function ageMember(member: Member, shape: Shape, seed: number): Promise<Run> {
  return new Workload(member, shape, seed).run();
}

/** Makes the log of an aged member longer, without changing a key. */
export async function sendFiller({ url, fillerBytes }: Member): Promise<void> {
  const { token } = await call(url, "auth/authenticate", { name: "root", password: PASSWORD });
  await call(url, "kv/deleterange", { key: base64("x".repeat(fillerBytes)) }, token);
}

async function call(url: string, path: string, body: object, token?: string): Promise<Response> {
  const response = await fetch(`${url}/v3/${path}`, {
    method: "POST",
    headers: token === undefined ? {} : { authorization: token },
    body: JSON.stringify(body),
  });
  return (await response.json()) as Response;
}

class Workload {
  readonly #member: Member;
  readonly #shape: Shape;
  readonly #random: SeededRandom;
  readonly #requests: RandomRequests;
  readonly #truths: Truth[] = [];
  readonly #states: State[] = [];
  /** The token of each user. It is empty until authentication is enabled. */
  readonly #tokens = new Map<string, string>();

  constructor(member: Member, shape: Shape, seed: number) {
    this.#member = member;
    this.#shape = shape;
    this.#random = new SeededRandom(seed);
    this.#requests = new RandomRequests(this.#random);
  }

  async run(): Promise<Run> {
    const isMixed = this.#shape === "mixed";
    const enablesUsersEarly = this.#random.oneIn(2);
    await until(async () => {
      const versions = await fetch(`${this.#member.url}/version`);
      return !(await versions.text()).includes("not_decided");
    }, "the entry that sets the cluster version");
    this.#states.push(await this.#readState());

    // 1. These requests will be purged.
    await this.#grantLease();
    if (isMixed && enablesUsersEarly) await this.#enableUsers();
    await this.#steps(40);
    const oldSegmentCount = await this.#fillSegment();
    const oldTruthCount = this.#truths.length;

    // 2. The results of these will be compacted.
    await this.#steps(30);
    if (isMixed) await this.#letLeaseExpire();
    if (isMixed) await this.#stepsUnderAlarm(6);
    await this.#steps(20);
    if (isMixed && !enablesUsersEarly) await this.#enableUsers();
    await this.#steps(25);
    await this.#compact(this.#random.below(4));

    // 3. The results of these stay in `db`.
    await this.#steps(20);
    if (isMixed) await this.#stepsUnderAlarm(4);
    await this.#steps(10);
    if (!isMixed) await this.#enableUsers();
    return { truths: this.#truths.slice(oldTruthCount), states: this.#states, oldSegmentCount };
  }

  async #steps(count: number): Promise<void> {
    for (let step = 0; step < count; step++) {
      if (this.#shape === "kubernetes") {
        await this.#send(this.#requests.guardedWrite(this.#states), "root");
        continue;
      }
      if (this.#random.oneIn(12)) await this.#grantLease();
      if (this.#random.oneIn(60)) await this.#compact(10);
      const user = this.#random.oneIn(4) ? "ann" : "root";
      await this.#send(this.#requests.anyWrite(this.#states), user);
    }
  }

  /** Sends a request, and notes what it has done, unless it was rejected before it was logged. */
  async #send({ path, body }: Request, user: string): Promise<void> {
    const index = (await this.#lastIndex()) + 1;
    const response = await this.#call(path, body, user);
    const lastIndex = await this.#lastIndex();
    if (lastIndex < index) return;
    assert.equal(lastIndex, index, "the member has logged an entry of its own");
    this.#note(index, path, user, response, await this.#readState());
  }

  #note(index: number, path: string, user: string, response: Response, after: State): void {
    this.#truths.push({
      index,
      path,
      user: this.#tokens.has(user) ? user : "",
      isRejected: response.header === undefined,
      succeeded: response.succeeded === true,
      before: this.#states.at(-1)!,
      after,
    });
    this.#states.push(after);
  }

  async #grantLease(): Promise<void> {
    this.#requests.leases.push((await this.#mustCall("lease/grant", { TTL: 3600 })).ID!);
  }

  async #letLeaseExpire(): Promise<void> {
    const grantIndex = (await this.#lastIndex()) + 1;
    const lease = (await this.#mustCall("lease/grant", { TTL: 1 })).ID!;
    const { path, body } = this.#requests.attachment(lease);
    const response = await this.#call(path, body, "root");
    await until(async () => {
      const { leases = [] } = await this.#mustCall("lease/leases", {});
      return leases.every(({ ID }) => ID !== lease);
    }, "the expiry of a lease");

    // On a busy machine the lease can expire first. Neither entry has then changed a key.
    if (response.header === undefined) return;
    const attached = await this.#readState(Number(response.header.revision));
    this.#note(grantIndex + 1, path, "root", response, attached);
    this.#note(grantIndex + 2, "lease/revoke", "", response, await this.#readState());
  }

  async #stepsUnderAlarm(count: number): Promise<void> {
    const { header } = await this.#mustCall("maintenance/status", {});
    const alarm = { memberID: header!.member_id, alarm: "NOSPACE" };
    await this.#mustCall("maintenance/alarm", { ...alarm, action: "ACTIVATE" });
    for (let step = 0; step < count; step++) {
      await this.#send(this.#requests.anyWrite(this.#states), this.#random.pick(["ann", "root"]));
    }
    await this.#mustCall("maintenance/alarm", { ...alarm, action: "DEACTIVATE" });
  }

  /** Adds root, and ann, who is denied all keys that do not begin with `a/`. */
  async #enableUsers(): Promise<void> {
    const perm = { permType: "READWRITE", key: base64("a/"), range_end: base64("a0") };
    const users = ["root", "ann"];
    for (const name of users) {
      await this.#mustCall("auth/user/add", { name, password: PASSWORD });
      await this.#mustCall("auth/role/add", { name });
      await this.#mustCall("auth/user/grant", { user: name, role: name });
    }
    await this.#mustCall("auth/role/grant", { name: "ann", perm });
    await this.#mustCall("auth/enable", {});
    for (const name of users) {
      const { token } = await this.#mustCall("auth/authenticate", { name, password: PASSWORD });
      this.#tokens.set(name, token!);
    }
  }

  /** A revision that is compacted already is rejected, which is one more kind of entry. */
  async #compact(keptRevisions: number): Promise<void> {
    const revision = Math.max(1, this.#states.at(-1)!.revision - keptRevisions);
    await this.#call("kv/compaction", { revision, physical: true }, "root");
  }

  /** Deletes a large key that does not exist until a new segment begins. Counts the older ones. */
  async #fillSegment(): Promise<number> {
    const { dataDir, fillerBytes } = this.#member;
    const key = base64("x".repeat(fillerBytes));
    const count = segmentsOf(dataDir).length;
    while (segmentsOf(dataDir).length === count) await this.#mustCall("kv/deleterange", { key });
    return count;
  }

  async #lastIndex(): Promise<number> {
    return Number((await this.#mustCall("maintenance/status", {})).raftIndex);
  }

  async #readState(revision = 0): Promise<State> {
    const range = { key: base64("a"), range_end: base64("d"), revision };
    const { header, kvs = [] } = await this.#mustCall("kv/range", range);
    const keys = kvs.map(({ key, value, mod_revision: modRevision, version }) => {
      const stored = { value: plain(value), modRevision: +modRevision, version: +version };
      return [plain(key), stored] as const;
    });
    return { revision: revision === 0 ? Number(header!.revision) : revision, keys: new Map(keys) };
  }

  async #mustCall(path: string, body: object): Promise<Response> {
    const response = await this.#call(path, body, "root");
    assert.ok(response.header, `${path}: ${JSON.stringify(response)}`);
    return response;
  }

  #call(path: string, body: object, user: string): Promise<Response> {
    return call(this.#member.url, path, body, this.#tokens.get(user));
  }
}
