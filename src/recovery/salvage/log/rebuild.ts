/**
 * Makes the rows of a span again from its entries, with what is known of the keys before it.
 *
 * Where it is not known whether an entry changed anything, it is assumed that it did. So errors can only add revisions, and arriving at the
 * span's last revision proves every assumption.
 */
import { EMPTY_BYTES, equalBytes } from "../../../base/bytes.js";
import { bytesFromLatin1, latin1FromBytes } from "../../../base/text.js";
import { decodeKeyValue, encodeKeyValue } from "../../../base/proto/fast/key-value.js";
import {
  Compare_CompareResult as Result,
  type Compare,
  type PutRequest,
  type TxnRequest,
} from "../../../base/proto/generated/etcdserverpb/kv.js";
import { contains, type Row } from "../row.js";
import { hasKey, mayWrite, writesOf, type KeyRange, type Logged } from "./requests.js";
import type { Span } from "./spans.js";

/** A key that exists. `numbers` is undefined where its version and create revision are not known. */
export interface KeyFacts {
  readonly main: number;
  readonly lease: bigint;
  readonly numbers: { readonly created: number; readonly version: number } | undefined;
}

export type KeyState = KeyFacts | "absent" | "unknown";

/** The keys before a span. They are in latin1. */
export interface KeysBefore {
  stateOf(key: string): KeyState;
  /** Whether `stateOf` knows every key. */
  readonly isComplete: boolean;
  /** The existing keys that `matches`. */
  select(matches: (key: Uint8Array) => boolean): string[];
  /** The existing keys with this lease. */
  keysOf(lease: bigint): string[];
}

/** What else decides the outcome of a request. */
export interface Circumstances {
  /** Whether permissions or an alarm may have made the server reject the entry. */
  readonly mayBeRejected: (logged: Logged) => boolean;
  /** Whether the lease exists at the end of the log's applied entries. */
  readonly hasLease: (id: bigint) => boolean;
  /** Deletions before this revision have no rows any more. */
  readonly compacted: number;
}

/**
 * The rows in the span's holes, in order; undefined if they cannot be determined.
 *
 * @param known the other rows of the span
 */
export function rebuildRows(
  span: Span,
  known: readonly Row[],
  before: KeysBefore,
  around: Circumstances,
): Row[] | undefined {
  if (span.afterRevision === undefined) return undefined;
  const run = new Run(span, span.afterRevision, before, around);
  if (!span.entries.every((logged) => !mayWrite(logged) || run.apply(logged))) return undefined;
  if (span.lastRevision === undefined ? run.hasAssumed : run.revision !== span.lastRevision) return undefined;
  const made = new Map(run.rows.map((row) => [`${row.main}/${row.sub}`, row]));
  for (const row of known) {
    const place = `${row.main}/${row.sub}`;
    const twin = made.get(place);
    if (twin === undefined ? !row.isDeletion || row.main >= around.compacted : !isSameChange(row, twin))
      return undefined;
    made.delete(place);
  }
  const isInHole = (row: Row): boolean => span.holes.some((hole) => contains(hole, row));
  const rest = [...made.values()];
  return rest.every((row) => row.main <= around.compacted || isInHole(row)) ? rest.filter(isInHole) : undefined;
}

function isSameChange(known: Row, made: Row): boolean {
  if (made.trust !== "unnumbered") return known.isDeletion === made.isDeletion && equalBytes(known.stored, made.stored);
  const [a, b] = [decodeKeyValue(known.stored), decodeKeyValue(made.stored)];
  return !known.isDeletion && equalBytes(a.key, b.key) && equalBytes(a.value, b.value) && a.lease === b.lease;
}

/** A put, the deletion of a key, or deletions of keys that are not all known. */
type Change = { readonly put: PutRequest } | { readonly deleted: string } | { readonly vague: readonly string[] };

class Run {
  readonly rows: Row[] = [];
  revision: number;
  hasAssumed = false;
  readonly #span: Span;
  readonly #before: KeysBefore;
  readonly #around: Circumstances;
  readonly #changed = new Map<string, KeyState>();
  /** Of the current entry: whether its outcome depends on earlier ones of the span, whether it is assumed, and the keys that it requires to be absent. */
  #hasReadChanged = false;
  #isAssumed = false;
  #absent: string[] = [];

  constructor(span: Span, revision: number, before: KeysBefore, around: Circumstances) {
    this.#span = span;
    this.revision = revision;
    this.#before = before;
    this.#around = around;
  }

  /** Returns false if the entry has several possible outcomes that one revision would not tell apart. */
  apply(logged: Logged): boolean {
    [this.#hasReadChanged, this.#isAssumed, this.#absent] = [false, this.#around.mayBeRejected(logged), []];
    const { txn, request, index } = logged;
    const changes =
      txn === undefined
        ? this.#deletions(this.#before.keysOf(request.leaseRevoke!.ID), (_, lease) => lease === request.leaseRevoke!.ID)
        : this.#changesOf(txn, index, false);
    if (changes === undefined) return false;
    // After a wrong assumption this entry might have made the revision instead, and the count would still be right.
    if (changes.length === 0) return !(this.hasAssumed && this.#hasReadChanged);
    this.revision++;
    this.hasAssumed ||= this.#isAssumed;
    const [first] = changes as [Change];
    if ("vague" in first && changes.length === 1) {
      this.hasAssumed = true;
      for (const key of first.vague) this.#changed.set(key, "absent");
      return this.revision < this.#around.compacted;
    }
    return changes.every((change, sub) => this.#record(change, sub, index));
  }

  #changesOf({ compare, success, failure }: TxnRequest, index: number, isNested: boolean): Change[] | undefined {
    const results = compare.map((each) =>
      holds(each, each.rangeEnd.length > 0 ? "unknown" : this.#stateOf(latin1FromBytes(each.key))),
    );
    let branch = results.includes(false) ? failure : success;
    if (!results.includes(false) && results.includes(undefined)) {
      const writing = [success, failure].filter((each) => Object.values(writesOf(each)).flat().length > 0);
      if (isNested || writing.length !== 1) return undefined;
      [branch, this.#isAssumed] = [writing[0]!, true];
      if (branch === success) this.#absent = compare.filter(requiresAbsence).map(({ key }) => latin1FromBytes(key));
    }
    const changes: Change[] = [];
    for (const { request } of branch) {
      let more: Change[] | undefined = [];
      if (request?.$case === "requestPut") more = this.#put(request.value, index);
      else if (request?.$case === "requestDeleteRange")
        more = this.#delete(request.value, branch.length === 1 && !isNested);
      else if (request?.$case === "requestTxn") more = this.#changesOf(request.value, index, true);
      else if (request !== undefined && request.value.revision > 0) this.#isAssumed = true; // it may have been compacted
      if (more === undefined) return undefined;
      for (const change of more) changes.push(change);
    }
    return changes;
  }

  #put(put: PutRequest, index: number): Change[] | undefined {
    if (put.ignoreValue || put.ignoreLease) return undefined;
    if (put.lease === 0n) return [{ put }];
    const isGrantedLater = this.#span.entries.some(
      (each) => each.index > index && each.request.leaseGrant?.ID === put.lease,
    );
    if (isGrantedLater || !this.#around.hasLease(put.lease)) this.#isAssumed = true;
    return [{ put }];
  }

  #delete(range: KeyRange, isAlone: boolean): Change[] | undefined {
    const isInRange = (each: Uint8Array): boolean => hasKey(range, each);
    if (range.rangeEnd.length > 0) return this.#deletions(this.#before.select(isInRange), isInRange);
    const key = latin1FromBytes(range.key);
    const state = this.#stateOf(key);
    if (state !== "unknown") return state === "absent" ? [] : [{ deleted: key }];
    this.#isAssumed = true;
    return isAlone ? [{ deleted: key }] : undefined;
  }

  #deletions(before: readonly string[], matches: (key: Uint8Array, lease: bigint) => boolean): Change[] {
    this.#hasReadChanged = true;
    const keys = before.filter((key) => !this.#changed.has(key));
    for (const [key, state] of this.#changed) {
      if (typeof state !== "string" && matches(bytesFromLatin1(key), state.lease)) keys.push(key);
    }
    return this.#before.isComplete ? keys.sort().map((deleted) => ({ deleted })) : [{ vague: keys }];
  }

  #stateOf(key: string): KeyState {
    this.#hasReadChanged ||= this.#changed.has(key);
    return this.#changed.get(key) ?? this.#before.stateOf(key);
  }

  #record(change: Change, sub: number, entry: number): boolean {
    const main = this.revision;
    if ("vague" in change) return false;
    if ("deleted" in change) {
      // Two ranges of one transaction may overlap.
      if (sub > 0 && this.#changed.get(change.deleted) === "absent") return false;
      this.#changed.set(change.deleted, "absent");
      const pair = {
        key: bytesFromLatin1(change.deleted),
        value: EMPTY_BYTES,
        createRevision: 0,
        modRevision: 0,
        version: 0,
        lease: 0n,
      };
      this.rows.push({ main, sub, isDeletion: true, stored: encodeKeyValue(pair), trust: "logged", entry });
      return true;
    }
    const { key, value, lease } = change.put;
    const name = latin1FromBytes(key);
    const state = this.#absent.includes(name) ? "absent" : this.#stateOf(name);
    const earlier =
      state === "absent" ? { created: main, version: 0 } : state === "unknown" ? undefined : state.numbers;
    const numbers = earlier && { created: earlier.created, version: earlier.version + 1 };
    this.#changed.set(name, { main, lease, numbers });
    const pair = {
      key,
      value,
      lease,
      modRevision: main,
      createRevision: numbers?.created ?? main,
      version: numbers?.version ?? 1,
    };
    const trust = numbers === undefined ? "unnumbered" : "logged";
    this.rows.push({ main, sub, isDeletion: false, stored: encodeKeyValue(pair), trust, entry });
    return true;
  }
}

function requiresAbsence({ result, rangeEnd, targetUnion: target }: Compare): boolean {
  return result === Result.EQUAL && rangeEnd.length === 0 && target?.value === 0;
}

/** Whether a condition on one key holds; undefined if that is not known. */
export function holds({ result, targetUnion: target }: Compare, state: KeyState): boolean | undefined {
  if (state === "unknown" || target === undefined) return undefined;
  if (target.$case === "value") return state === "absent" ? false : undefined;
  const facts = state === "absent" ? { main: 0, lease: 0n, numbers: { created: 0, version: 0 } } : state;
  const { main, lease, numbers } = facts;
  const found = { version: numbers?.version, createRevision: numbers?.created, modRevision: main, lease }[target.$case];
  if (found === undefined) return undefined;
  if (result === Result.GREATER) return found > target.value;
  if (result === Result.LESS) return found < target.value;
  return (found === target.value) === (result === Result.EQUAL);
}
