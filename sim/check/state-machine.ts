/**
 * A simple model of the cluster's state after each entry of its log: keys, leases, users and
 * permissions. Every member must have the same state, and every response must match it.
 *
 * It receives the committed entries one by one and shares no code with the server's applier. It
 * keeps the parts of the past that are needed to check responses: the changes of each revision, the
 * users and roles after each change, the beginning and end of leases.
 */
import { AuthState, type AuthChange, type Caller } from "./auth-model.ts";
import {
  EMPTY_START,
  type Change,
  type KeyValue,
  type KeyValueRequest,
  type KeyValueResponse,
} from "./history.ts";
import { Model } from "./model.ts";

/** A log entry, reduced to its changes. */
export type Logged =
  | { readonly kind: "request"; readonly caller: Caller; readonly request: KeyValueRequest }
  | { readonly kind: "compact"; readonly revision: number }
  | { readonly kind: "grant"; readonly lease: string; readonly ttlSeconds: number }
  | { readonly kind: "revoke"; readonly caller: Caller; readonly lease: string }
  | {
      readonly kind: "checkpoint";
      readonly left: readonly { readonly lease: string; readonly seconds: number }[];
    }
  | { readonly kind: "auth"; readonly caller: Caller; readonly change: AuthChange }
  | { readonly kind: "nothing" };

/** The result of an entry. */
export type Done =
  | { readonly kind: "changed"; readonly revision: number; readonly changes: readonly Change[] }
  | { readonly kind: "granted"; readonly lease: string }
  | { readonly kind: "revoked"; readonly lease: string }
  | { readonly kind: "refused" }
  | { readonly kind: "done" };

/** An entry with its result, and with its response if it was a request for keys that ran. */
export interface EntryResult {
  readonly entry: Logged;
  readonly done: Done;
  readonly response: KeyValueResponse | undefined;
}

export interface LoggedChange {
  readonly revision: number;
  readonly index: number;
  readonly changes: readonly Change[];
  /** The previous pair of each changed key, in the order of the changes. */
  readonly before: readonly (KeyValue | undefined)[];
  /** The lease whose end this is. */
  readonly lease: string | undefined;
}

export interface LeaseLife {
  readonly lease: string;
  /** The granted time, in seconds. */
  readonly ttlSeconds: number;
  /** The remaining time at the last checkpoint; 0 for the whole time. */
  leftSeconds: number;
  readonly grantedAt: number;
  /** Whether there was an earlier lease with this ID: a response does not show which one is meant. */
  readonly isAnother: boolean;
  /** Index of the entry that ended it. */
  revokedAt: number | undefined;
}

export interface StateMachineOptions {
  /** Minimum time to live: shorter ones are increased to this. */
  readonly leaseSecondsMin: number;
}

export class StateMachine {
  readonly #options: StateMachineOptions;
  readonly #leases = new Map<string, LeaseLife>();
  readonly store = new Model(EMPTY_START, (lease) => this.hasLease(lease));
  /** By revision; the first one is 2. */
  readonly changes: LoggedChange[] = [];
  /** Each state is valid from the entry of its index until the next one. */
  readonly #auth: { readonly index: number; readonly state: AuthState }[] = [
    { index: 0, state: new AuthState() },
  ];
  /** Revision and compaction after each entry, by index. */
  readonly #revisions: number[] = [1];
  readonly #compactions: number[] = [0];
  readonly #results = new Map<number, EntryResult>();
  /** The response of the entry that is being applied. */
  #response: KeyValueResponse | undefined;

  constructor(options: StateMachineOptions) {
    this.#options = options;
  }

  /** Index of the last entry. */
  get index(): number {
    return this.#revisions.length - 1;
  }

  revisionAt(index: number): number {
    return this.#revisions[index]!;
  }

  resultAt(index: number): EntryResult {
    return this.#results.get(index)!;
  }

  /** 0 when there was none. */
  compactRevisionAt(index: number): number {
    return this.#compactions[index]!;
  }

  get auth(): AuthState {
    return this.#auth.at(-1)!.state;
  }

  /** Users and roles after the entry with this index. */
  authAt(index: number): AuthState {
    return this.#auth[this.#authPlace(index)]!.state;
  }

  /** All states of users and roles from one index to another, both inclusive. */
  authBetween(from: number, to: number): AuthState[] {
    return this.#auth
      .slice(this.#authPlace(from), this.#authPlace(to) + 1)
      .map(({ state }) => state);
  }

  #authPlace(index: number): number {
    let low = 0;
    let high = this.#auth.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      if (this.#auth[middle]!.index <= index) low = middle + 1;
      else high = middle;
    }
    return low - 1;
  }

  /** All leases, including ended ones. */
  get leases(): ReadonlyMap<string, LeaseLife> {
    return this.#leases;
  }

  hasLease(lease: string): boolean {
    const life = this.#leases.get(lease);
    return life !== undefined && life.revokedAt === undefined;
  }

  apply(entry: Logged): Done {
    const index = this.#revisions.length;
    this.#response = undefined;
    const done = this.#apply(entry, index);
    this.#results.set(index, { entry, done, response: this.#response });
    this.#revisions.push(this.store.revision);
    this.#compactions.push(this.store.compactRevision);
    return done;
  }

  #apply(entry: Logged, index: number): Done {
    switch (entry.kind) {
      case "request": {
        const { request, caller } = entry;
        const refusal = this.auth.refusalOfRequest(request, caller, (lease) =>
          this.store.keysOfLease(lease),
        );
        if (refusal !== undefined) return { kind: "refused" };
        const applied = this.store.apply(request);
        if (applied.kind === "refused") return applied;
        this.#response = applied.response;
        return this.#changed(applied.changes, index, undefined);
      }
      case "compact":
        return this.store.compact(entry.revision) === undefined
          ? { kind: "done" }
          : { kind: "refused" };
      case "grant":
        return this.#grant(entry.lease, entry.ttlSeconds, index);
      case "revoke":
        return this.#revoke(entry.lease, entry.caller, index);
      case "checkpoint":
        for (const { lease, seconds } of entry.left) {
          if (this.hasLease(lease)) this.#leases.get(lease)!.leftSeconds = seconds;
        }
        return { kind: "done" };
      case "auth": {
        const before = this.auth;
        const state = before.after(entry.change, entry.caller);
        if (state === before) return { kind: "refused" };
        this.#auth.push({ index, state });
        return { kind: "done" };
      }
      case "nothing":
        return { kind: "done" };
    }
  }

  #grant(lease: string, ttlSeconds: number, grantedAt: number): Done {
    if (this.hasLease(lease)) return { kind: "refused" };
    const granted = Math.max(ttlSeconds, this.#options.leaseSecondsMin);
    const isAnother = this.#leases.has(lease);
    this.#leases.set(lease, {
      lease,
      ttlSeconds: granted,
      leftSeconds: 0,
      grantedAt,
      isAnother,
      revokedAt: undefined,
    });
    return { kind: "granted", lease };
  }

  #revoke(lease: string, caller: Caller, index: number): Done {
    if (!this.hasLease(lease)) return { kind: "refused" };
    const keys = this.store.keysOfLease(lease);
    const { auth } = this;
    if (auth.isEnabled && !auth.isRoot(caller.name)) {
      if (keys.some((key) => auth.refusalOf("write", caller, { key }) !== undefined)) {
        return { kind: "refused" };
      }
    }
    this.#leases.get(lease)!.revokedAt = index;
    this.#changed(this.store.endLease(lease), index, lease);
    return { kind: "revoked", lease };
  }

  #changed(changes: readonly Change[], index: number, lease: string | undefined): Done {
    if (changes.length === 0) return { kind: "done" };
    const { revision } = this.store;
    const before = changes.map((change) => {
      const key = change.kind === "put" ? change.kv.key : change.key;
      return this.store.pairsAt({ key }, revision - 1)[0];
    });
    this.changes.push({ revision, index, changes, before, lease });
    return { kind: "changed", revision, changes };
  }
}
