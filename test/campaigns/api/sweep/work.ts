/** Defines a `Work`, one workload of the sweep, and the steps that many workloads share. */
import type { Message } from "../../../support/messages.ts";
import type { Call, Caller } from "./caller.ts";
import type { Setting } from "./plan.ts";

export interface Scene {
  readonly setting: Setting;
  /** A caller with root's rights, connected to the leader over gRPC. */
  readonly admin: Caller;
  /** 1, or 10 for the tenfold count. */
  readonly scale: number;
}

/** The measured part of a workload. Its result must be equal for etcd and Walnut. */
export type Act = (caller: Caller) => Promise<unknown>;

export interface Work {
  readonly name: string;
  /** Whether it runs with the counts n and 10 n. */
  readonly isCounted: boolean;
  /** A longer turn of the event loop that `differences.md` names as a difference from etcd. */
  readonly namedTurnMs?: Partial<Record<Setting["limits"], number>>;
  /** Fills an empty cluster. */
  prepare(scene: Scene): Promise<Act>;
}

export const RAISED_BY = 100;

export const times = <T>(count: number, make: (i: number) => T): T[] =>
  Array.from({ length: count }, (_, i) => make(i));

const prefix = (name: string): Message => ({
  key: Buffer.from(`${name}/`),
  range_end: Buffer.from(`${name}0`),
});

/** The keys of the ordinary user. */
export const ALL = prefix("/s");

export const key = (i: number, length = 0): Buffer =>
  Buffer.from(`/s/${String(i).padStart(7, "0")}`.padEnd(length, "k"));

export const filler = (bytes: number): Buffer =>
  Buffer.alloc(bytes, "0123456789abcdefghijklmnopqrstuvwxyz\u00ff");

export const revisionIn = (response: Message): number =>
  Number((response["header"] as Message)["revision"]);

/** Writes the keys from 0 on, in few transactions, and returns the last revision. */
export async function stock(
  admin: Caller,
  count: number,
  { keyBytes = 0, valueBytes = 0, lease = 0 } = {},
): Promise<number> {
  const rest = filler(valueBytes);
  const step = Math.min(128, Math.ceil(500_000 / (keyBytes + valueBytes + 1)));
  const put = (i: number): Message => {
    const value = Buffer.concat([rest, Buffer.from(String((i * 7_919) % 1_000_003))]);
    return { request_put: { key: key(i, keyBytes), value, lease } };
  };
  let revision = 0;
  for (let from = 0; from < count; from += step) {
    const success = times(Math.min(step, count - from), (i) => put(from + i));
    revision = revisionIn(await admin.must("Txn", { success }));
  }
  return revision;
}

/** Makes many calls of the set-up, in no fixed order. */
export async function mustAll(
  admin: Caller,
  call: Call,
  messages: readonly Message[],
): Promise<void> {
  for (let from = 0; from < messages.length; from += 250) {
    await Promise.all(messages.slice(from, from + 250).map((message) => admin.must(call, message)));
  }
}

/**
 * Makes concurrent calls. Their order is random, so the headers, which have revisions, are removed
 * from the responses.
 */
export async function together(
  caller: Caller,
  call: Call,
  messages: readonly Message[],
): Promise<Message[]> {
  return Promise.all(
    messages.map(async (message) => ({ ...(await caller.call(call, message)), header: undefined })),
  );
}

/**
 * Watchers, with what each has received. How the events are divided into responses is up to the
 * server.
 */
export class Watchers {
  readonly #received: Record<string, Message[]> = {};
  readonly #counts = { created: 0, canceled: 0, error: 0, events: 0 };
  #onResponse = (): void => {};

  /**
   * Resolves when all are created. etcd's gateway stops reading at its first response, so each gets
   * its own stream there.
   */
  static async create(
    caller: Caller,
    creations: readonly Message[],
    later: readonly Message[] = [],
  ): Promise<Watchers> {
    const watchers = new Watchers();
    const requests = creations.map((create_request) => ({ create_request }));
    const streams =
      caller.protocol === "gateway" ? requests.map((each) => [each]) : [[...requests, ...later]];
    for (const [i, messages] of streams.entries()) {
      caller.open("Watch", messages, (response) => watchers.#receive(i, response));
    }
    await watchers.#until(() => watchers.#counts.created >= creations.length);
    return watchers;
  }

  /**
   * Waits for a number of events in all, unless the write that causes them has failed or no watcher
   * is left.
   */
  async events(count: number, write: Message = {}): Promise<unknown> {
    const counts = this.#counts;
    await this.#until(
      () => "error" in write || counts.events >= count || counts.canceled >= counts.created,
    );
    return {
      write,
      watchers: Object.fromEntries(
        Object.entries(this.#received).map(([id, all]) => [id, [...all]]),
      ),
    };
  }

  #receive(stream: number, response: Message): void {
    const { header: _header, fragment: _fragment, events, ...rest } = response;
    const watch = `${stream}/${(rest["watch_id"] as bigint | undefined) ?? 0}`;
    this.#received[watch] ??= [];
    const received = this.#received[watch];
    for (const each of (events ?? [rest]) as Message[]) received.push(each);
    for (const name of ["created", "canceled", "error"] as const) {
      if (name in rest) this.#counts[name]++;
    }
    this.#counts.events += (events as Message[] | undefined)?.length ?? 0;
    this.#onResponse();
  }

  async #until(isDone: () => boolean): Promise<void> {
    while (this.#counts.error === 0 && !isDone()) {
      const { promise, resolve } = Promise.withResolvers<void>();
      this.#onResponse = resolve;
      await promise;
    }
  }
}
