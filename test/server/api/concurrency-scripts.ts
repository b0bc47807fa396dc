/**
 * Scripts of clients that compete for locks and leadership. A script records all responses. It uses
 * fixed lease IDs and a name that no other script uses, so that the records of two servers can be
 * compared.
 *
 * Before its next step a script waits until the key of a waiting call exists. So the order of all
 * calls, and each revision, is fixed.
 */
import type { AnswerStream } from "../../support/answer-stream.ts";
import type { Answer, BeginOptions, EtcdClient, PendingCall } from "../../support/client.ts";
import { keyValue } from "../../support/client.ts";
import { beginCall, messageOf, observe, type ConcurrencyCall } from "../../support/concurrency.ts";
import { describeMessage, type Message, type Value } from "../../support/messages.ts";

const bytes = (text: string): Buffer => Buffer.from(text, "latin1");
const hex = (lease: number): string => lease.toString(16);

/**
 * gRPC codes that the client itself sets when it cancels a call or its deadline passes; their texts
 * are not compared.
 */
const CLIENT_CODES = new Set([1, 4]);
const POLL_INTERVAL_MS = 5;
const WITHIN_MS = 30_000;

/** A call that has not been awaited yet. */
interface StartedCall {
  readonly call: ConcurrencyCall;
  readonly pending: PendingCall;
  ended: boolean;
}

/** The server that a script uses. */
export interface ScriptServer {
  readonly client: EtcdClient;
  readonly address: string;
}

/** One run of a script on one server: makes its calls and records the responses. */
export class ScriptRun {
  readonly client: EtcdClient;
  readonly address: string;
  readonly number: number;
  /** The store's revision when the script began. */
  readonly base: number;
  /** The record to compare. */
  readonly notes: string[] = [];
  readonly #started = new Map<string, StartedCall>();
  readonly #readers: AnswerStream<Message>[] = [];
  #leases = 0;

  constructor({ client, address }: ScriptServer, number: number, base: number) {
    this.client = client;
    this.address = address;
    this.number = number;
    this.base = base;
  }

  /** A name that no other script has. */
  name(text = "x"): Buffer {
    return bytes(`${text}${this.number}`);
  }

  key(lease: number, name = this.name()): Buffer {
    return Buffer.concat([name, bytes(`/${hex(lease)}`)]);
  }

  /** Grants a lease whose ID follows from the number of the script and the order. */
  async lease(seconds = 60): Promise<number> {
    const ID = this.number * 256 + ++this.#leases;
    await this.client.call("LeaseGrant", { ID, TTL: seconds });
    return ID;
  }

  async revoke(lease: number): Promise<void> {
    await this.client.call("LeaseRevoke", { ID: lease });
  }

  /** Starts a call without waiting for the response. */
  begin(label: string, call: ConcurrencyCall, message: Message, options?: BeginOptions): void {
    const pending = beginCall(this.client, call, message, options);
    const started: StartedCall = { call, pending, ended: false };
    this.#started.set(label, started);
    void pending.answer.then(() => {
      started.ended = true;
    });
  }

  /** Waits for the response of a started call and records it. */
  async answer(label: string): Promise<Message | undefined> {
    const { call, pending } = this.#started.get(label)!;
    const answer = await pending.answer;
    this.#started.delete(label);
    this.notes.push(`${label}: ${this.#described(call, answer)}`);
    return answer.kind === "response" ? messageOf(call, answer) : undefined;
  }

  /** Records whether these calls still wait. */
  noteWaiting(...labels: readonly string[]): void {
    for (const label of labels) {
      this.notes.push(`${label} ${this.#started.get(label)!.ended ? "has ended" : "waits"}`);
    }
  }

  /** Makes a call and records its response. */
  call(
    label: string,
    call: ConcurrencyCall,
    message: Message,
    options?: BeginOptions,
  ): Promise<Message | undefined> {
    this.begin(label, call, message, options);
    return this.answer(label);
  }

  cancel(label: string): void {
    this.#started.get(label)!.pending.cancel();
  }

  /** Requests a lock that another client holds, and waits until the key of the caller exists. */
  async queueForLock(
    label: string,
    lease: number,
    options: BeginOptions & { readonly name?: Buffer } = {},
  ): Promise<void> {
    const name = options.name ?? this.name();
    this.begin(label, "Lock", { name, lease }, options);
    await this.untilKey(this.key(lease, name), true);
  }

  async queueForElection(
    label: string,
    lease: number,
    value: string,
    options?: BeginOptions,
  ): Promise<void> {
    this.begin(label, "Campaign", { name: this.name(), lease, value: bytes(value) }, options);
    await this.untilKey(this.key(lease), true);
  }

  /** Waits until a key exists, or until it does not. */
  async untilKey(key: Uint8Array, exists: boolean): Promise<void> {
    const deadline = Date.now() + WITHIN_MS;
    for (;;) {
      const { count } = await this.client.call("Range", { key, count_only: true });
      if ((count !== undefined) === exists) return;
      if (Date.now() > deadline) {
        throw new Error(
          `${describeMessage(key)} ${exists ? "was not created" : "was not deleted"}`,
        );
      }
      await new Promise((resolve) => void setTimeout(resolve, POLL_INTERVAL_MS));
    }
  }

  async untilValue(key: Uint8Array, value: string): Promise<void> {
    const deadline = Date.now() + WITHIN_MS;
    for (;;) {
      const { kvs = [] } = await this.client.call("Range", { key });
      const found = (kvs as readonly Message[]).map(keyValue)[0];
      if (found !== undefined && Buffer.from(found.value).equals(bytes(value))) return;
      if (Date.now() > deadline) throw new Error(`${describeMessage(key)} did not become ${value}`);
      await new Promise((resolve) => void setTimeout(resolve, POLL_INTERVAL_MS));
    }
  }

  /**
   * Waits until there are watchers and all of them are synced. etcd syncs new watchers every 100
   * ms; if their history is compacted before, the waiting call fails. Walnut reads the queue
   * again.
   */
  async untilWatched(): Promise<void> {
    const deadline = Date.now() + WITHIN_MS;
    for (;;) {
      const text = await (
        await fetch(`http://${this.address}/metrics`, { headers: { connection: "close" } })
      ).text();
      const metric = (name: string): number =>
        Number(new RegExp(`^etcd_debugging_mvcc_${name} (\\d+)`, "m").exec(text)?.[1]);
      if (metric("watcher_total") > 0 && metric("slow_watcher_total") === 0) return;
      if (Date.now() > deadline) throw new Error("there are no synced watchers");
      await new Promise((resolve) => void setTimeout(resolve, POLL_INTERVAL_MS));
    }
  }

  observe(name = this.name()): AnswerStream<Message> {
    const reader = observe(this.client, name);
    this.#readers.push(reader);
    return reader;
  }

  /** Records the responses of an observer. */
  noteResponses(label: string, reader: AnswerStream<Message>): void {
    for (const message of reader.answers) {
      this.notes.push(`${label} receives ${this.#shown(message)}`);
    }
  }

  /** Records all keys with a prefix. */
  async noteKeys(prefix: Uint8Array = this.name()): Promise<void> {
    const range_end = Buffer.concat([prefix, bytes("\xff")]);
    const { kvs = [] } = await this.client.call("Range", { key: prefix, range_end });
    for (const kv of (kvs as readonly Message[]).map(keyValue)) {
      const { key, value, createRevision, version, lease } = kv;
      const created = createRevision - this.base;
      this.notes.push(
        `${describeMessage(key)} = ${describeMessage(value)} created +${created} version ${version} lease ${lease}`,
      );
    }
    if ((kvs as readonly Message[]).length === 0) this.notes.push("no keys");
  }

  close(): void {
    for (const { pending } of this.#started.values()) pending.cancel();
    for (const reader of this.#readers) reader.close();
  }

  #described(call: ConcurrencyCall, answer: Answer): string {
    if (answer.kind === "response") return this.#shown(messageOf(call, answer));
    return CLIENT_CODES.has(answer.code)
      ? "canceled by the client"
      : `${answer.code} ${answer.text}`;
  }

  #shown(message: Message): string {
    const { header, ...rest } = message;
    const {
      revision,
      member_id: member,
      cluster_id: cluster,
      raft_term: term,
    } = (header ?? {}) as Message;
    const suffix = [member, cluster, term].every((id) => id !== undefined)
      ? ""
      : " with an incomplete header";
    return `@${this.#at(revision)}${suffix} ${describeMessage(this.#relative(rest))}`;
  }

  #relative(message: Message): Message {
    const fields = Object.entries(message).map(([name, value]): [string, Value] => {
      if (name.endsWith("_revision") || name === "rev") return [name, this.#at(value)];
      if (name === "kv" || name === "leader") return [name, this.#relative(value as Message)];
      return [name, value];
    });
    return Object.fromEntries(fields);
  }

  #at(revision: Value): string {
    return revision === undefined ? "none" : `+${Number(revision) - this.base}`;
  }
}

export interface Script {
  readonly title: string;
  /**
   * Set if a call finds the key of its lease. Only Walnut then writes the key again, so revisions
   * and versions differ.
   */
  readonly repeatsCall?: true;
  readonly run: (s: ScriptRun) => Promise<void>;
}

export const SCRIPTS: readonly Script[] = [
  {
    title: "a free lock is acquired, released, and released twice",
    run: async (s) => {
      const lease = await s.lease();
      await s.call("first", "Lock", { name: s.name(), lease });
      await s.noteKeys();
      await s.call("unlock", "Unlock", { key: s.key(lease) });
      await s.call("unlock twice", "Unlock", { key: s.key(lease) });
      await s.noteKeys();
      await s.call("once more", "Lock", { name: s.name(), lease });
    },
  },
  {
    title: "the owner acquires its lock again with the same lease",
    run: async (s) => {
      const lease = await s.lease();
      await s.call("first", "Lock", { name: s.name(), lease });
      await s.call("again", "Lock", { name: s.name(), lease });
    },
  },
  {
    title: "three waiting clients get the lock in the order of their calls",
    run: async (s) => {
      const leases = [await s.lease(), await s.lease(), await s.lease(), await s.lease()];
      await s.call("a", "Lock", { name: s.name(), lease: leases[3]! });
      for (const [i, label] of ["b", "c", "d"].entries()) await s.queueForLock(label, leases[i]!);
      s.noteWaiting("b", "c", "d");
      await s.call("unlock a", "Unlock", { key: s.key(leases[3]!) });
      for (const [i, label] of ["b", "c", "d"].entries()) {
        await s.answer(label);
        s.noteWaiting(...["b", "c", "d"].slice(i + 1));
        await s.call(`unlock ${label}`, "Unlock", { key: s.key(leases[i]!) });
      }
      await s.noteKeys();
    },
  },
  {
    title: "a client that cancels its call, or whose deadline passes, leaves the queue",
    run: async (s) => {
      const [a, b, c, d] = [
        await s.lease(),
        await s.lease(),
        await s.lease(),
        await s.lease(),
      ] as const;
      await s.call("a", "Lock", { name: s.name(), lease: a });
      await s.queueForLock("b", b);
      await s.queueForLock("c", c, { deadlineMs: 2_000 });
      await s.queueForLock("d", d);
      s.cancel("b");
      await s.answer("b");
      await s.untilKey(s.key(b), false);
      await s.answer("c");
      await s.untilKey(s.key(c), false);
      await s.noteKeys();
      await s.call("unlock a", "Unlock", { key: s.key(a) });
      await s.answer("d");
    },
  },
  {
    title: "a lock is released when its lease is revoked or expires",
    run: async (s) => {
      const [a, b, c] = [await s.lease(), await s.lease(2), await s.lease()] as const;
      await s.call("a", "Lock", { name: s.name(), lease: a });
      await s.queueForLock("b", b);
      await s.queueForLock("c", c);
      await s.revoke(a);
      await s.answer("b");
      await s.answer("c");
      await s.noteKeys();
    },
  },
  {
    title:
      "a client whose lease is revoked while it waits gets an error when it would get the lock",
    run: async (s) => {
      const [a, b, c] = [await s.lease(), await s.lease(), await s.lease()] as const;
      await s.call("a", "Lock", { name: s.name(), lease: a });
      await s.queueForLock("b", b);
      await s.queueForLock("c", c);
      await s.revoke(b);
      await s.call("unlock a", "Unlock", { key: s.key(a) });
      await s.answer("b");
      await s.answer("c");
    },
  },
  {
    title:
      "two calls with one lease wait for the same lock and both get it; a key is deleted from the queue",
    repeatsCall: true,
    run: async (s) => {
      const [a, b, c] = [await s.lease(), await s.lease(), await s.lease()] as const;
      await s.call("a", "Lock", { name: s.name(), lease: a });
      await s.queueForLock("b", b);
      await s.queueForLock("b too", b);
      await s.queueForLock("c", c);
      await s.call("unlock c", "Unlock", { key: s.key(c) });
      await s.call("unlock a", "Unlock", { key: s.key(a) });
      await s.answer("b");
      await s.answer("b too");
      s.noteWaiting("c");
      await s.call("unlock b", "Unlock", { key: s.key(b) });
      await s.answer("c");
    },
  },
  {
    title: "unknown leases and keys",
    run: async (s) => {
      await s.call("an unknown lease", "Lock", { name: s.name(), lease: 0xbad_bad });
      await s.call("a negative lease", "Lock", { name: s.name(), lease: -17 });
      await s.call("unlock without a key", "Unlock", {});
      await s.call("unlock of an unknown key", "Unlock", { key: s.name("nothing") });
      await s.call("campaign", "Campaign", { name: s.name(), lease: 0xbad_bad, value: bytes("v") });
      await s.noteKeys();
    },
  },
  {
    title: "without a lease, Lock and Campaign grant one",
    run: async (s) => {
      const { key: locked } = messageOf(
        "Lock",
        await beginCall(s.client, "Lock", { name: s.name() }).answer,
      );
      const campaign = { name: s.name("e"), value: bytes("v") };
      const { leader } = messageOf(
        "Campaign",
        await beginCall(s.client, "Campaign", campaign).answer,
      );
      const { key: leading, lease } = leader as Message;
      for (const key of [locked, leading] as Uint8Array[]) {
        const [name, digits] = Buffer.from(key).toString("latin1").split("/");
        const ID = BigInt(`0x${digits}`);
        const { grantedTTL } = await s.client.call("LeaseTimeToLive", { ID, keys: true });
        s.notes.push(`${name} has a lease of ${grantedTTL as number} s`);
      }
      s.notes.push(
        `the key of the leader contains its lease: ${Buffer.from(leading as Uint8Array)
          .toString("latin1")
          .endsWith((lease as bigint).toString(16))}`,
      );
    },
  },
  {
    title: "an empty name, a name that is a prefix of another, and binary names",
    run: async (s) => {
      const [a, b, c] = [await s.lease(), await s.lease(), await s.lease()] as const;
      await s.call("no name", "Lock", { lease: a });
      await s.call("unlock", "Unlock", { key: bytes(`/${hex(a)}`) });
      await s.call("below", "Lock", { name: Buffer.concat([s.name(), bytes("/y")]), lease: a });
      await s.queueForLock("above", b);
      await s.call("unlock below", "Unlock", {
        key: bytes(`${s.name().toString("latin1")}/y/${hex(a)}`),
      });
      await s.answer("above");
      const name = Buffer.concat([s.name(), Buffer.from([0, 255, 47, 128])]);
      await s.call("bytes", "Lock", { name, lease: c });
      await s.queueForLock("bytes too", a, { name });
      await s.call("unlock bytes", "Unlock", { key: s.key(c, name) });
      await s.answer("bytes too");
    },
  },
  {
    title: "keys with the same prefix that other clients put count as owners",
    run: async (s) => {
      const lease = await s.lease();
      const theirs = Buffer.concat([s.name(), bytes("/theirs")]);
      await s.client.put(theirs, "v");
      await s.queueForLock("a", lease);
      await s.client.put(theirs, "w");
      await s.client.call("DeleteRange", { key: theirs });
      await s.answer("a");
    },
  },
  {
    title: "the history is compacted while a client waits",
    run: async (s) => {
      const [a, b] = [await s.lease(), await s.lease()] as const;
      await s.call("a", "Lock", { name: s.name(), lease: a });
      await s.queueForLock("b", b);
      await s.untilWatched();
      const revision = await s.client.put(s.name("other"), "1");
      await s.client.call("Compact", { revision, physical: true });
      await s.call("unlock a", "Unlock", { key: s.key(a) });
      await s.answer("b");
    },
  },
  {
    title: "an election: a candidate wins, proclaims a value and resigns; the next one leads",
    run: async (s) => {
      const [a, b] = [await s.lease(), await s.lease()] as const;
      await s.call("no leader", "Leader", { name: s.name() });
      const { leader } = (await s.call("a", "Campaign", {
        name: s.name(),
        lease: a,
        value: bytes("one"),
      }))!;
      await s.call("a leads", "Leader", { name: s.name() });
      await s.queueForElection("b", b, "two");
      await s.call("a proclaims", "Proclaim", { leader, value: bytes("uno") });
      await s.call("a still leads", "Leader", { name: s.name() });
      await s.call("a resigns", "Resign", { leader });
      const { leader: next } = (await s.answer("b"))!;
      await s.call("b leads", "Leader", { name: s.name() });
      await s.call("a resigns twice", "Resign", { leader });
      await s.call("a proclaims after resigning", "Proclaim", { leader, value: bytes("x") });
      await s.call("b resigns", "Resign", { leader: next });
      await s.call("no leader again", "Leader", { name: s.name() });
      await s.noteKeys();
    },
  },
  {
    title: "a leader and a waiting candidate campaign again, with the same value and with another",
    repeatsCall: true,
    run: async (s) => {
      const [a, b] = [await s.lease(), await s.lease()] as const;
      const again = async (label: string, value: string): Promise<void> => {
        await s.call(label, "Campaign", { name: s.name(), lease: a, value: bytes(value) });
      };
      await again("a", "one");
      await again("a, the same", "one");
      await again("a, another", "uno");
      await s.queueForElection("b", b, "two");
      await s.queueForElection("b, another", b, "due");
      await s.untilValue(s.key(b), "due");
      await s.call("a leads", "Leader", { name: s.name() });
      await s.revoke(a);
      await s.answer("b");
      await s.answer("b, another");
      await s.call("b leads", "Leader", { name: s.name() });
    },
  },
  {
    title: "a leader that campaigns with another value writes its key once",
    run: async (s) => {
      const lease = await s.lease();
      for (const value of ["one", "uno"]) {
        await s.call(value, "Campaign", { name: s.name(), lease, value: bytes(value) });
      }
      await s.noteKeys();
    },
  },
  {
    title: "candidates that cancel, whose deadline passes, or whose lease is revoked",
    run: async (s) => {
      const leases = [
        await s.lease(),
        await s.lease(),
        await s.lease(),
        await s.lease(),
        await s.lease(),
      ] as const;
      const [a, b, c, d, e] = leases;
      const { leader } = (await s.call("a", "Campaign", {
        name: s.name(),
        lease: a,
        value: bytes("a"),
      }))!;
      await s.queueForElection("b", b, "b");
      await s.queueForElection("c", c, "c", { deadlineMs: 2_000 });
      await s.queueForElection("d", d, "d");
      await s.queueForElection("e", e, "e");
      s.cancel("b");
      await s.answer("b");
      await s.untilKey(s.key(b), false);
      await s.answer("c");
      await s.untilKey(s.key(c), false);
      await s.revoke(d);
      await s.call("a resigns", "Resign", { leader });
      // The answer to d is not compared: etcd tells it that it leads.
      await s.answer("e");
      await s.noteKeys();
    },
  },
  {
    title: "Proclaim and Resign with an invalid leader",
    run: async (s) => {
      const a = await s.lease();
      const { leader } = (await s.call("a", "Campaign", {
        name: s.name(),
        lease: a,
        value: bytes("a"),
      }))!;
      const known = leader as Message;
      const other = await s.lease();
      const wrong: [string, Message][] = [
        ["an empty request", {}],
        ["no leader", { value: bytes("x") }],
        ["an empty leader", { leader: {} }],
        ["an older revision", { leader: { ...known, rev: Number(known["rev"]) - 1 } }],
        ["no revision", { leader: { ...known, rev: 0 } }],
        ["an unknown key", { leader: { ...known, key: s.name("none") } }],
        ["an unknown lease", { leader: { ...known, lease: 0xbad_bad } }],
        ["another name", { leader: { ...known, name: bytes("y") } }],
        ["another lease", { leader: { ...known, lease: other } }],
      ];
      for (const [label, message] of wrong) {
        await s.call(`proclaims: ${label}`, "Proclaim", { ...message, value: bytes("x") });
      }
      await s.noteKeys();
      for (const [label, message] of wrong) {
        const { leader: named } = message;
        await s.call(`resigns: ${label}`, "Resign", named === undefined ? {} : { leader: named });
      }
      await s.noteKeys();
    },
  },
  {
    title: "Proclaim with revision 0 creates a missing key",
    run: async (s) => {
      const lease = await s.lease();
      const leader = { name: s.name(), key: s.key(lease), lease };
      await s.call("proclaims", "Proclaim", { leader, value: bytes("x") });
      await s.call("leads", "Leader", { name: s.name() });
    },
  },
  {
    title: "an observer receives every leader and every value",
    run: async (s) => {
      const [a, b, c] = [await s.lease(), await s.lease(), await s.lease()] as const;
      const reader = s.observe();
      const { leader } = (await s.call("a", "Campaign", {
        name: s.name(),
        lease: a,
        value: bytes("a1"),
      }))!;
      await reader.count(1);
      await s.queueForElection("b", b, "b1");
      await s.queueForElection("c", c, "c1");
      for (const [i, value] of ["a2", "a3", ""].entries()) {
        await s.call(`a proclaims ${value}`, "Proclaim", { leader, value: bytes(value) });
        await reader.count(i + 2);
      }
      await s.call("a resigns", "Resign", { leader });
      await s.answer("b");
      await reader.count(5);
      await s.revoke(b);
      await s.answer("c");
      await reader.count(6);
      await s.revoke(c);
      const d = await s.lease();
      await s.call("d", "Campaign", { name: s.name(), lease: d, value: bytes("d1") });
      await reader.count(7);
      s.noteResponses("observer", reader);
      const late = s.observe();
      await late.count(1);
      s.noteResponses("late observer", late);
      s.notes.push(String((await closed(late)).startsWith("1 ")));
    },
  },
  {
    title: "an observer of a name also receives keys of longer names",
    run: async (s) => {
      const reader = s.observe();
      const key = Buffer.concat([s.name(), bytes("/longer/key")]);
      // The observer finds this put by a read or by a watch.
      await s.client.put(key, "1");
      await reader.count(1);
      const { kv } = reader.answers[0]!;
      s.notes.push(describeMessage(keyValue(kv as Message).key));
    },
  },
];

async function closed(reader: AnswerStream<Message>): Promise<string> {
  reader.close();
  return reader.end();
}
