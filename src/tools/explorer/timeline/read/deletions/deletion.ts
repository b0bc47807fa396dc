/**
 * A mass deletion is a request, or a series of requests, by which many keys vanished at once. The
 * Timeline of `walnut open` marks them, and offers to undo each. This file has the type, and the
 * builder that adds up the requests of one deletion.
 */
import { type Change, commonPrefix } from "../change.ts";

/** A deletion of fewer keys is no mass deletion. */
export const MASS_DELETION_KEYS_MIN = 20;

/**
 * Each created key cancels this many deleted keys in the score of a possible mass deletion. Keys
 * that come and go, as locks do, therefore never add up to one.
 */
export const CREATED_KEY_PENALTY = 2;

export interface MassDeletion {
  /** The first and the last request, by their `Change.index`. */
  readonly from: number;
  readonly to: number;
  /** Its requests in ascending order. Other requests between `from` and `to` are not part of it. */
  readonly requests: readonly number[];
  /** The number of deleted keys. Unless `accuracy` is `exact`, some of them are only presumed. */
  readonly keys: number;
  readonly accuracy: "exact" | "about" | "probably at least";
  /** The common prefix of the keys that its requests changed. */
  readonly prefix: Uint8Array;
  /**
   * Is set for a burst of small requests in one Kubernetes namespace (`deletion-bursts.ts`). The
   * command that undoes it then covers every change of that namespace between `from` and `to`.
   */
  readonly namespace: string | undefined;
  /** The user who sent all requests; empty if there were several users, or none is known. */
  readonly user: string;
  /** Whether all requests are the ends of leases. */
  readonly isLeaseEnd: boolean;
}

/** Adds up the requests of a deletion. They must be added in the order of the log. */
export class DeletionBuilder {
  readonly #requests: number[];
  #deletion: MassDeletion;

  constructor(first: Change, namespace?: string) {
    this.#requests = [first.index];
    this.#deletion = {
      from: first.index,
      to: first.index,
      requests: this.#requests,
      keys: first.deletes,
      accuracy: accuracyOf(first),
      // The key is copied, because a view would keep its page of the table in memory.
      prefix: first.key.slice(),
      namespace,
      user: first.user,
      isLeaseEnd: first.kind === "revoke",
    };
  }

  /**
   * The deletion so far. The caller may keep this object: later calls of `add` append to its
   * `requests`, but change none of its other fields.
   */
  get deletion(): MassDeletion {
    return this.#deletion;
  }

  add(change: Change): void {
    const previous = this.#deletion;
    this.#requests.push(change.index);
    this.#deletion = {
      ...previous,
      to: change.index,
      keys: previous.keys + change.deletes,
      accuracy: previous.accuracy === "exact" ? accuracyOf(change) : previous.accuracy,
      prefix: commonPrefix(previous.prefix, change.key),
      user: previous.user === change.user ? previous.user : "",
      isLeaseEnd: previous.isLeaseEnd && change.kind === "revoke",
    };
  }
}

function accuracyOf({ mayDeleteMore, isUnbounded }: Change): MassDeletion["accuracy"] {
  if (isUnbounded) return "probably at least";
  return mayDeleteMore ? "about" : "exact";
}
