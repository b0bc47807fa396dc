/**
 * Ends leases for `expireLease` and `advance`. The order is the same as in real time: a holder
 * learns of its loss first, and only then is the lease revoked. So no other client gets a lock
 * while its holder still relies on it.
 */
import { exactBigint } from "../../base/input/exact-integers.ts";
import { leaseText } from "../../base/display/lease-text.ts";
import { utf8FromText } from "../../base/binary/text.ts";
import type { Lease } from "../../client/etcd/leases/lease.ts";
import type { Leadership, Lock } from "../../client/etcd/leases/locks.ts";
import type { Registration } from "../../client/etcd/leases/registration.ts";
import { RequestError } from "../../server/member/errors.ts";
import type { Member } from "../../server/member/member.ts";
import { unknownOptionMessage } from "../option-names.ts";
import { leaderOf, untilCaughtUp, untilIdle } from "../time/settle.ts";
import type { LeaseHolders } from "./lease-holders.ts";

/**
 * Names a lease: as an object of `walnut/client`; by its ID, as a `bigint` or in the decimal digits
 * of npm `etcd3`; by a `key` that is attached to it; or as the `holderOf` a lock or an election.
 * Keys and names include their namespace.
 */
export type LeaseTarget =
  | Lease
  | Lock
  | Leadership<never>
  | Registration<never>
  | bigint
  | string
  | { readonly key: string | Uint8Array }
  | { readonly holderOf: string | Uint8Array };

/** The parts of a server or a cluster that are needed to end its leases. */
export interface LeaseServers {
  readonly holders: LeaseHolders;
  /**
   * Returns the running members that reach each other, if they are a majority. Otherwise the list
   * is empty.
   */
  majority(): readonly Member[];
}

type LeaseControl = Member["leases"]["control"];

/** The lease that a `LeaseTarget` names. That lease may not exist. */
interface ResolvedTarget {
  readonly id: bigint;
  /** The error message for the case that no lease has this ID. */
  readonly notFoundMessage: string;
}

const INVALID_TARGET_MESSAGE =
  "expireLease: give a lease, a lock, a leadership, a registration, the ID of a lease, { key } or { holderOf }";
const SELECTOR_NAMES = ["key", "holderOf"];

/** Tells the holders, revokes the leases, and waits until the majority has applied that. */
export async function endLeases(servers: LeaseServers, ids: readonly bigint[]): Promise<void> {
  await servers.holders.notifyThenEnd(ids, () => leaseControlOfLeader(servers).expire(ids));
  await untilCaughtUp(servers.majority());
}

/**
 * Ends the lease that `target` names.
 *
 * @throws TypeError if `target` names no lease, RangeError if its lease does not exist,
 *   RequestError `SERVER_NO_LEADER`
 */
export async function expireLease(servers: LeaseServers, target: LeaseTarget): Promise<void> {
  await servers.holders.awaitRenewals();
  const control = leaseControlOfLeader(servers);
  await untilCaughtUp(servers.majority());

  const { id, notFoundMessage } = await resolveTarget(control, target);
  if (!control.has(id)) throw new RangeError(`expireLease: ${notFoundMessage}`);

  await endLeases(servers, [id]);
  await untilIdle(servers.majority());
}

function leaseControlOfLeader(servers: LeaseServers): LeaseControl {
  const leader = leaderOf(servers.majority());
  if (leader !== undefined) return leader.leases.control;
  throw new RequestError(
    "SERVER_NO_LEADER",
    "no lease ends without a leader: start a majority of the members, or heal the cluster",
  );
}

/**
 * Finds the lease that a `LeaseTarget` names. The client's objects are recognized by their fields,
 * not by `instanceof`, because a test runner may have loaded the client's classes twice.
 */
async function resolveTarget(control: LeaseControl, target: unknown): Promise<ResolvedTarget> {
  if (isLeaseId(target)) {
    const id = exactBigint(target, "expireLease: the ID of a lease");
    const notFoundMessage = `the lease ${leaseText(id)} does not exist; it may have ended already`;
    return { id, notFoundMessage };
  }
  if (typeof target !== "object" || target === null) throw new TypeError(INVALID_TARGET_MESSAGE);
  if (target instanceof Promise) {
    throw new TypeError("expireLease: found a promise; await it first");
  }

  const { id, condition } = target as Partial<Lease & Lock>;
  const isLease = typeof id === "bigint";
  if (isLease) return resolveTarget(control, id);

  const isRegistration = "isRegistered" in target;
  if (isRegistration) return resolveTarget(control, (target as Registration<never>).leaseId);

  const isLockOrLeadership = condition !== undefined;
  if (isLockOrLeadership) {
    const notFoundMessage = "this lock or leadership is no longer held";
    return { id: control.leaseOfKey(condition.key), notFoundMessage };
  }
  return resolveSelector(control, target);
}

/** Finds the lease for a target of the form `{ key }` or `{ holderOf }`. */
async function resolveSelector(control: LeaseControl, selector: object): Promise<ResolvedTarget> {
  // In an object literal, another name is a misspelling. An instance of a class is simply the wrong
  // kind of argument.
  const unknownName = Object.keys(selector).find((name) => !SELECTOR_NAMES.includes(name));
  const isPlainObject = Object.getPrototypeOf(Object.getPrototypeOf(selector) ?? {}) === null;
  if (unknownName !== undefined && isPlainObject) {
    throw new TypeError(unknownOptionMessage("expireLease", unknownName, SELECTOR_NAMES));
  }

  const { key, holderOf } = selector as Partial<Record<"key" | "holderOf", unknown>>;
  if (isKey(key) && holderOf === undefined) {
    const notFoundMessage = `the key ${quote(key)} does not exist, or has no lease`;
    return { id: control.leaseOfKey(bytesOf(key)), notFoundMessage };
  }
  if (isKey(holderOf) && key === undefined) {
    const notFoundMessage = `nobody holds a lock or a leadership named ${quote(holderOf)}`;
    return { id: await control.leaseOfHolder(bytesOf(holderOf)), notFoundMessage };
  }
  throw new TypeError(INVALID_TARGET_MESSAGE);
}

function isLeaseId(target: unknown): target is bigint | number | string {
  if (typeof target === "string") return /^-?\d+$/.test(target);
  return typeof target === "bigint" || typeof target === "number";
}

function isKey(key: unknown): key is string | Uint8Array {
  return typeof key === "string" || ArrayBuffer.isView(key);
}

function bytesOf(key: string | Uint8Array): Uint8Array {
  return typeof key === "string" ? utf8FromText(key) : key;
}

function quote(key: string | Uint8Array): string {
  return JSON.stringify(typeof key === "string" ? key : new TextDecoder().decode(key));
}
