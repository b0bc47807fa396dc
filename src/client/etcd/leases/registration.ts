/**
 * A key that exists as long as the program runs.
 *
 * Invariants:
 *
 * - One put at a time, so that a restore cannot bring back the value before an update.
 * - A restore replaces only a key of one of its own leases: two programs with the same key would
 *   take turns for ever.
 */
import { EventEmitter } from "node:events";
import { RangeRequest } from "../../../base/proto/generated/etcdserverpb/kv.ts";
import { nextChange } from "../../sessions/key-changes.ts";
import { callListeners } from "../../listeners.ts";
import { pause } from "../../timers.ts";
import { type CallOptions, checkCallOptions, type Connection } from "../connection.ts";
import { View } from "../entries.ts";
import { EtcdError } from "../errors.ts";
import { Transaction } from "../transaction.ts";
import { BYTES, textOf } from "../values.ts";
import { Lease, type LeaseOptions } from "./lease.ts";

const RETRY_MS = { first: 100, max: 2_000 };
/** After this, the key would reach the next test. */
const RESET = "walnut/testing: the server was reset";

/** The events of a registration, with the arguments of their listeners. */
export interface RegistrationEvents {
  /**
   * The key is gone, may be gone, or belongs to another client. The registration tries to put it
   * back.
   */
  lost: [reason: Error];
  /** The key is back. */
  restored: [];
}

/**
 * A key that exists as long as this program runs and reaches the cluster. It has a lease of its
 * own. When that is lost, or the key is deleted, the key is put again. If another client has
 * overwritten it, that happens when theirs is gone.
 */
export class Registration<Input> extends EventEmitter<RegistrationEvents> {
  readonly #connection: Connection;
  readonly #view: View<unknown, Input>;
  readonly #key: Uint8Array;
  #ttlSeconds: number | undefined;
  #value: Uint8Array;
  #lease: Lease | undefined;
  /**
   * The leases that the key may be attached to: one that this client has given up may still exist
   * at the server.
   */
  readonly #leases = new Map<bigint, Lease>();
  #error: Error | undefined;
  #lastPut: Promise<unknown> = Promise.resolve();
  readonly #ended = new AbortController();
  readonly #release = (): Promise<void> => this.release();

  private constructor(
    connection: Connection,
    view: View<unknown, Input>,
    key: Uint8Array,
    value: Uint8Array,
  ) {
    super();
    this.#connection = connection;
    this.#view = view;
    this.#key = key;
    this.#value = value;
  }

  /** Use `etcd.register`. */
  static async open<Input>(
    connection: Connection,
    view: View<unknown, Input>,
    key: Uint8Array,
    input: Input,
    { ttlSeconds, ...call }: LeaseOptions,
  ): Promise<Registration<Input>> {
    const value = await encode(view, key, input);
    const registration = new Registration(connection, view, new Uint8Array(key), value);
    registration.#ttlSeconds = ttlSeconds;
    connection.releases.add(registration.#release);
    try {
      const revision = await registration.#put(value, undefined, call);
      void registration.#keep(revision!);
      return registration;
    } catch (error) {
      await registration.release();
      throw error;
    }
  }

  /** Whether the key exists and is this registration's, as far as this client knows. */
  get isRegistered(): boolean {
    return this.#error === undefined && !this.#ended.signal.aborted;
  }

  /**
   * The ID of the key's newest lease. It changes when the key is put back after the loss of a
   * lease.
   */
  get leaseId(): bigint {
    return this.#lease!.id;
  }

  /** The last reason why the key is not back; undefined while it is registered. */
  get error(): Error | undefined {
    return this.#error;
  }

  /**
   * Stores another value, which is also the one that is put back from now on. After a failure, that
   * is still the old one.
   *
   * @throws EtcdError; InvalidValueError; the signal's reason
   */
  async update(value: Input, options: CallOptions = {}): Promise<void> {
    checkCallOptions(options, "update");
    const encoding = encode(this.#view, this.#key, value);
    encoding.catch(() => undefined); // awaited in its turn
    await this.#inTurn(async () => {
      const bytes = await encoding;
      await this.#put(bytes, undefined, options);
      this.#value = bytes;
    });
  }

  /** Deletes the key for good. Does not fail: during an outage, it is repeated in the background. */
  async release(): Promise<void> {
    this.#end("released");
    await Promise.all([...this.#leases.values()].map((lease) => lease.release()));
  }

  /** Stops the renewals, as a crash would: the key remains until the lease has expired. */
  abandon(): void {
    this.#end("abandoned");
    this.#lease?.abandon();
  }

  /** Like `release`, for `await using`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.release();
  }

  /**
   * Looks at the key after each change of it or of the lease. Does not fail. @param revision of the
   * first put
   */
  async #keep(revision: number): Promise<void> {
    const { signal } = this.#ended;
    let seen = revision;
    while (!signal.aborted) {
      const lease = this.#lease!;
      // Without a lease it waits for the key of another client to go.
      const hasLease = !lease.signal.aborted || this.#error === undefined;
      const until = hasLease ? lease.signal : signal;
      const change = await this.#nextChange(seen, until);
      if (change === "deleted") this.#onLoss("was deleted, by a call or with its lease");
      else if (this.#lease!.signal.aborted) this.#onLoss("has lost its lease");
      seen = await this.#restoreAtLast();
    }
  }

  /** Does not fail: after a failure of the watch, the read that follows tells what has happened. */
  async #nextChange(seen: number, until: AbortSignal): Promise<"deleted" | "unknown"> {
    try {
      return await nextChange(this.#connection.client, this.#key, seen, until);
    } catch (error) {
      if ((error as Error).message.endsWith(RESET)) this.abandon();
      else await pause(RETRY_MS.max, until);
      return "unknown";
    }
  }

  /** @returns the revision at which the key was seen last */
  async #restoreAtLast(): Promise<number> {
    const { signal } = this.#ended;
    for (
      let waitMs = RETRY_MS.first;
      !signal.aborted;
      waitMs = Math.min(2 * waitMs, RETRY_MS.max)
    ) {
      try {
        return await this.#inTurn(() => this.#restore());
      } catch (error) {
        if (error instanceof EtcdError && error.code === "CLIENT_CLOSED") this.#end("closed");
        if (this.#lease!.signal.aborted) this.#onLoss("has lost its lease");
        if (this.#error !== undefined && !signal.aborted) this.#error = error as Error;
        await pause(waitMs, signal);
      }
    }
    return 0;
  }

  async #restore(): Promise<number> {
    const { signal } = this.#ended;
    for (;;) {
      const request = { ...RangeRequest.create(), key: this.#key };
      const { kvs, header } = await this.#connection.read(
        (client, limits) => client.range(request, limits),
        {
          signal,
        },
      );
      const [kv] = kvs;
      const { revision } = header!;
      if (kv !== undefined && !this.#leases.has(kv.lease)) {
        this.#onLoss("was overwritten by another client");
        return revision;
      }
      if (kv?.lease === this.#lease!.id && !this.#lease!.signal.aborted) {
        this.#onPresent();
        return revision;
      }
      this.#onLoss(
        kv === undefined ? "was deleted, by a call or with its lease" : "has lost its lease",
      );
      const putAt = await this.#put(this.#value, kv?.modRevision ?? 0, { signal });
      if (putAt !== undefined) return putAt;
    }
  }

  /**
   * @param modRevision that the key must have; undefined for any
   * @returns the revision of the put; undefined if the key has changed
   */
  async #put(
    value: Uint8Array,
    modRevision: number | undefined,
    options: CallOptions,
  ): Promise<number | undefined> {
    let transaction = new Transaction<Uint8Array>(
      this.#connection,
      new View(new Uint8Array(0), BYTES),
    );
    if (modRevision !== undefined) {
      transaction = transaction.if(this.#key, "modRevision", "=", modRevision);
    }
    for (;;) {
      const known = this.#lease;
      const lease = await this.#liveLease(options);
      try {
        const put = transaction.put(this.#key, value, { lease });
        const { succeeded, revision } = await put.commit({ ...options, idempotent: true });
        if (!succeeded) return undefined;
        this.#leases.clear();
        this.#leases.set(lease.id, lease);
        this.#onPresent();
        return revision;
      } catch (error) {
        if (!(error instanceof EtcdError) || error.reason !== "LEASE_NOT_FOUND") throw error;
        await lease.release(); // its renewals have not noticed yet
        if (lease !== known) throw error;
      }
    }
  }

  async #liveLease(options: CallOptions): Promise<Lease> {
    const { signal } = this.#ended;
    signal.throwIfAborted();
    if (this.#lease?.signal.aborted === false) return this.#lease;
    const lease = await Lease.grant(this.#connection, { ...options, ttlSeconds: this.#ttlSeconds });
    if (signal.aborted) await lease.release();
    signal.throwIfAborted();
    this.#leases.set(lease.id, lease);
    this.#lease = lease;
    return lease;
  }

  #inTurn<Result>(work: () => Promise<Result>): Promise<Result> {
    const result = this.#lastPut.then(work);
    this.#lastPut = result.catch(() => undefined); // its caller has the error
    return result;
  }

  #onLoss(what: string): void {
    if (!this.isRegistered) return;
    const error = new EtcdError(
      "LEASE_LOST",
      `the key ${JSON.stringify(textOf(this.#key))} ${what}`,
    );
    this.#error = error;
    callListeners(() => void this.emit("lost", error));
  }

  #onPresent(): void {
    if (this.#error === undefined || this.#ended.signal.aborted) return;
    this.#error = undefined;
    callListeners(() => void this.emit("restored"));
  }

  #end(how: string): void {
    this.#connection.releases.delete(this.#release);
    this.#ended.abort(new EtcdError("CLIENT_CLOSED", `the registration was ${how}`));
  }
}

/** A copy, because it is kept. @throws TypeError */
async function encode<Input>(
  view: View<unknown, Input>,
  key: Uint8Array,
  input: Input,
): Promise<Uint8Array> {
  const value = new Uint8Array(view.format.encode(input));
  await view.check({ key, value });
  return value;
}
