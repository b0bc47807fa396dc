/**
 * Describes the requests of an API server for `walnut log` and `walnut history`. It uses
 * Kubernetes' words, such as `update Deployment shop/web by kubectl-edit` or `delete Pod
 * shop/web-1`.
 *
 * etcd does not learn who has called the API server. But the `managedFields` of an object name the
 * clients that have set its fields, with a time for each client. Those names stay when somebody
 * else deletes the object, removes a field, or puts the object back. So a client is named only if
 * its time is new in this very write. To see that, the times of each key's last write are
 * remembered.
 */
import { latin1FromBytes } from "../../../base/binary/text.ts";
import { leaseText } from "../../../base/display/lease-text.ts";
import { quoteBytes } from "../../../base/go/go-quote.ts";
import type { InternalRaftRequest } from "../../../base/proto/generated/etcdserverpb/raft_internal.ts";
import {
  newestTime,
  readObjectFacts,
  type ObjectFacts,
} from "../../../readers/kubernetes/object-facts.ts";
import { objectAtKey, type ObjectName } from "../../../readers/kubernetes/object-keys.ts";
import type { TimeBounds } from "../../../readers/log/time-text.ts";
import { apiWriteOf } from "../../../readers/kubernetes/api-write.ts";

/** When this many keys are remembered, they are all forgotten to save memory. */
const REMEMBERED_KEYS_MAX = 100_000;

/** If a time is this much older than its entry, it was not set for that write, but copied. */
const COPIED_AGE_MS = 5_000;

/**
 * A name or a kind is shown without quotes only if it is one word. Otherwise it could pass for
 * other parts of the line.
 */
const SINGLE_WORD = /^[!#-~]+$/;

/** The API server writes one of these as the manager if it has no name for the client. */
const ANONYMOUS_MANAGERS = ["", "unknown", "before-first-apply", "ancient-changes"];

/** The times in the last write of a key, in seconds since 1970. */
interface LastWrite {
  readonly newestSeconds: number;
  /** When the deletion of the object was requested, or 0 if it was not. */
  readonly deletedAt: number;
}

/** The caller passes in the requests in the order of the log. */
export class RequestSummaries {
  /** Whether all later writes of a key are passed in, too. If not, updates name no client. */
  readonly #seesEachWrite: boolean;
  readonly #lastWritesByKey = new Map<string, LastWrite>();
  /** The kinds of the objects so far, by the part of their keys before the namespace and the name. */
  readonly #kindsByPrefix = new Map<string, string>();
  /**
   * All writes that are not remembered are older than this time, in milliseconds since 1970. It is
   * Infinity if no such time is known. An update of a key that is not remembered then names no
   * client.
   */
  #unseenUntilMs = Infinity;
  #hasBegun = false;

  constructor({ seesEachWrite }: { readonly seesEachWrite: boolean }) {
    this.#seesEachWrite = seesEachWrite;
  }

  /** Whether `beginAt` has been called. */
  get hasBegun(): boolean {
    return this.#hasBegun;
  }

  /**
   * Sets the time of the first entry that will be passed in. A later time in an object is then
   * known to be new, even in the first write of its key that is seen.
   */
  beginAt({ before }: TimeBounds): void {
    this.#hasBegun = true;
    if (this.#seesEachWrite) this.#unseenUntilMs = before;
  }

  /** Remembers a value that did not come with the request of an API server. */
  onValue(key: Uint8Array, value: Uint8Array, time: TimeBounds | undefined): void {
    const facts = readObjectFacts(value);
    if (facts !== undefined) this.#remember(latin1FromBytes(key), facts, time);
  }

  /** Returns the summary of a request, or undefined if the request is not an API server's. */
  describe({ put, txn }: InternalRaftRequest, time: TimeBounds): string | undefined {
    if (put !== undefined) this.onValue(put.key, put.value, time);
    const write = txn === undefined ? undefined : apiWriteOf(txn);
    if (write === undefined) return undefined;

    const key = latin1FromBytes(write.key);
    const facts = write.verb === "delete" ? undefined : readObjectFacts(write.put.value);
    const object =
      facts === undefined ? this.#guessObject(key) : { kind: facts.kind, name: nameIn(key, facts) };
    if (object === undefined || !SINGLE_WORD.test(object.kind)) return undefined;

    const name = SINGLE_WORD.test(object.name) ? object.name : quoteBytes(write.key);
    const subject = `${object.kind} ${name}`;
    if (write.verb === "delete") return `delete ${subject}`;

    const summary =
      facts === undefined
        ? `${write.verb} ${subject}`
        : this.#describePut(write.verb, subject, key, facts, time);
    return write.put.lease === 0n ? summary : `${summary} lease=${leaseText(write.put.lease)}`;
  }

  /** Describes and remembers the write of an object that could be decoded. */
  #describePut(
    verb: "create" | "update",
    subject: string,
    key: string,
    facts: ObjectFacts,
    time: TimeBounds,
  ): string {
    // A time in the object is new if it is after `seenSeconds`, and fits the time of the entry. A
    // created object has no earlier write that could have been missed, so `unseenSeconds` is 0.
    const lastWrite = this.#seesEachWrite ? this.#lastWritesByKey.get(key) : undefined;
    const unseenSeconds = verb === "create" ? 0 : this.#unseenUntilMs / 1000;
    const seenSeconds = lastWrite?.newestSeconds ?? unseenSeconds;
    const fitsEntry = (seconds: number): boolean => seconds * 1000 >= time.after - COPIED_AGE_MS;
    this.#remember(key, facts, time);

    const { deletedAt } = facts;
    const isNewDeletion = deletedAt > (lastWrite?.deletedAt ?? seenSeconds) && fitsEntry(deletedAt);
    if (verb === "update" && isNewDeletion) return `start to delete ${subject}`;

    const newManagers = facts.managers
      .filter(({ at }) => at > seenSeconds && fitsEntry(at))
      .map(({ manager }) => manager);
    const terminating = deletedAt === 0 ? "" : " (terminating)";
    return `${verb} ${subject}${terminating}${byClause(newManagers)}`;
  }

  #remember(key: string, facts: ObjectFacts, time: TimeBounds | undefined): void {
    if (this.#lastWritesByKey.size >= REMEMBERED_KEYS_MAX) {
      this.#lastWritesByKey.clear();
      this.#kindsByPrefix.clear();
      if (this.#unseenUntilMs !== Infinity) this.#unseenUntilMs = time?.before ?? Infinity;
    }

    // A failed request is in the log, too, and can have older times than the key had then.
    const seenSeconds = this.#lastWritesByKey.get(key)?.newestSeconds ?? 0;
    const newestSeconds = Math.max(newestTime(facts), seenSeconds);
    this.#lastWritesByKey.set(key, { newestSeconds, deletedAt: facts.deletedAt });

    const name = nameIn(key, facts);
    if (name !== "") this.#kindsByPrefix.set(key.slice(0, -name.length), facts.kind);
  }

  /**
   * Names an object that is deleted or encrypted. It takes the kind of the objects that were
   * written under the same prefix, or else goes by the key alone.
   */
  #guessObject(key: string): ObjectName | undefined {
    const nameStart = key.lastIndexOf("/") + 1;
    const namespaceStart = key.lastIndexOf("/", nameStart - 2) + 1;
    for (const prefixEnd of [nameStart, namespaceStart]) {
      const kind = this.#kindsByPrefix.get(key.slice(0, prefixEnd));
      if (kind !== undefined) return { kind, name: key.slice(prefixEnd) };
    }
    return objectAtKey(key);
  }
}

/** Returns an object's full name, such as `shop/web-1`, or "" if its key does not end with that. */
function nameIn(key: string, { namespace, name }: ObjectFacts): string {
  const fullName = namespace === "" ? name : `${namespace}/${name}`;
  return name !== "" && key.endsWith(`/${fullName}`) ? fullName : "";
}

/** Returns ` by NAME` if the managers with a new time are a single named client, and otherwise "". */
function byClause(managers: readonly string[]): string {
  const [client] = managers;
  if (client === undefined || ANONYMOUS_MANAGERS.includes(client)) return "";
  if (managers.some((manager) => manager !== client)) return "";
  return ` by ${SINGLE_WORD.test(client) ? client : JSON.stringify(client)}`;
}
