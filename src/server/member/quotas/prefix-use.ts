/**
 * The bytes below the prefixes that have a quota, and what a write would add to them. Prefixes have one character per byte. No I/O.
 *
 * A line with `*` may have millions of children. It keeps the sums of the largest; that of any other is added up from the key index when it is needed.
 */
import type { PutRequest, RequestOp, TxnRequest } from "../../../base/proto/generated/etcdserverpb/kv.js";
import { latin1FromBytes } from "../../../base/text.js";
import { type KeySpan, type LiveSizes, spanOf, type Store } from "../../../storage/mvcc/index.js";
import { costOfTxn } from "../tables/quota.js";
import type { QuotaRule } from "./quota-file.js";

/** When a line has this many sums, it forgets the smaller half. */
export const SUMS_MAX = 4_096;
/** Children whose names begin with the same bytes of this number count as one, so that no name takes much memory. */
const NAME_BYTES_MAX = 256;
const SLASH = 0x2f;

/** A prefix, and the line that limits it. */
export interface Limited {
  readonly prefix: string;
  readonly rule: QuotaRule;
}

interface Line {
  rule: QuotaRule;
  /** By prefix, without those of 0. */
  readonly sums: Map<string, number>;
  /** Whether a prefix without a sum may have keys. */
  hasForgotten: boolean;
  /** The child of the last key, which is likely that of the next: a new string and its hash would cost more than the rest of a check. */
  lastChild: string | undefined;
}

type Branches = Pick<TxnRequest, "success" | "failure">;

export class PrefixUse {
  /** Resolves when the keys that existed before are counted. @throws MvccError `MVCC_CLOSED` */
  readonly counted: Promise<void>;
  readonly #lines: readonly Line[];
  /** The prefixes with a line of their own, which replaces that of their parent's `*`. */
  readonly #named: ReadonlySet<string>;
  readonly #sizes: LiveSizes;

  /** Replaces the store's earlier listener. */
  constructor(store: Store, rules: readonly QuotaRule[]) {
    this.#lines = rules.map((rule) => ({ rule, sums: new Map(), hasForgotten: false, lastChild: undefined }));
    this.#named = new Set(rules.flatMap(({ prefix, isPerChild }) => (isPerChild ? [] : [prefix])));
    this.#sizes = store.keepSizes((key, bytes) => this.#add(key, bytes));
    this.counted = store.countSizes();
  }

  /** Takes new limits, if the rules are for the same prefixes. */
  tryUpdate(rules: readonly QuotaRule[]): boolean {
    const updated = this.#lines.map((line) => rules.find(({ pattern }) => pattern === line.rule.pattern));
    if (rules.length !== updated.length || updated.includes(undefined)) return false;
    for (const [at, line] of this.#lines.entries()) line.rule = updated[at]!;
    return true;
  }

  /** For each line, its prefixes with the most bytes, the largest first. */
  largest(countMax: number): { readonly rule: QuotaRule; readonly sums: [prefix: string, bytes: number][] }[] {
    return this.#lines.map(({ rule, sums }) => ({ rule, sums: bySize(sums).slice(0, countMax) }));
  }

  /** A prefix that the put would grow beyond its limit. */
  exceededByPut(put: PutRequest): Limited | undefined {
    for (const line of this.#lines) {
      const prefix = this.#prefixOf(line, put.key);
      if (prefix === undefined || put.key.length + put.value.length <= this.#room(line, prefix)) continue;
      if (this.#growthByPut(put) > this.#room(line, prefix)) return { prefix, rule: line.rule };
    }
    return undefined;
  }

  /** The same for any branch of a transaction: which one runs is known only when it is applied. */
  exceededByTxn(txn: TxnRequest): Limited | undefined {
    const bytesMax = costOfTxn(txn);
    let checked: Set<string> | undefined;
    for (const { key } of putsOf(txn, [])) {
      for (const line of this.#lines) {
        const prefix = this.#prefixOf(line, key);
        if (prefix === undefined || checked?.has(prefix) === true) continue;
        const room = this.#room(line, prefix);
        if (bytesMax <= room) continue;
        if (this.#growthByTxn(txn, prefix, [], bytesMax) > room) return { prefix, rule: line.rule };
        (checked ??= new Set()).add(prefix);
      }
    }
    return undefined;
  }

  #growthByPut({ key, value, ignoreValue }: PutRequest): number {
    return ignoreValue ? 0 : key.length + value.length - this.#sizes.bytesOf(key);
  }

  /**
   * The growth of a prefix by the branch that adds more.
   *
   * @param freed the keys whose present bytes earlier operations may have subtracted; it gains those of both branches
   * @param enoughBytes what all puts together add at most
   */
  #growthByTxn({ success, failure }: Branches, prefix: string, freed: Set<number>[], enoughBytes: number): number {
    const ofBranches: [Set<number>[], Set<number>[]] = [[...freed], [...freed]];
    const growth = Math.max(
      this.#growthByBranch(success, prefix, ofBranches[0], enoughBytes),
      this.#growthByBranch(failure, prefix, ofBranches[1], enoughBytes),
    );
    freed.push(...ofBranches.flatMap((sets) => sets.slice(freed.length)));
    return growth;
  }

  #growthByBranch(operations: readonly RequestOp[], prefix: string, freed: Set<number>[], enoughBytes: number): number {
    const own = new Set<number>();
    freed.push(own);
    let growth = 0;
    const subtract = (span: KeySpan | undefined): void => {
      if (span === undefined) return;
      this.#sizes.visit(span, (bytes, row) => {
        if (freed.some((rows) => rows.has(row))) return true;
        own.add(row);
        return (growth -= bytes) > -enoughBytes;
      });
    };
    for (const { request } of operations) {
      if (request?.$case === "requestTxn") growth += this.#growthByTxn(request.value, prefix, freed, enoughBytes);
      else if (request?.$case === "requestDeleteRange")
        subtract(within(prefix, spanOf(request.value.key, request.value.rangeEnd)));
      else if (request?.$case === "requestPut" && !request.value.ignoreValue && hasPrefix(request.value.key, prefix)) {
        const { key, value } = request.value;
        growth += key.length + value.length;
        subtract({ key: latin1FromBytes(key), end: undefined });
      }
    }
    return growth;
  }

  /** The prefix of the key that a line limits, if there is one. */
  #prefixOf(line: Line, key: Uint8Array): string | undefined {
    if (line.lastChild !== undefined && hasPrefix(key, line.lastChild)) return line.lastChild;
    const { prefix, isPerChild } = line.rule;
    if (!hasPrefix(key, prefix)) return undefined;
    if (!isPerChild) return prefix;
    const last = prefix.length + NAME_BYTES_MAX - 1;
    let at = prefix.length;
    while (at < key.length && at < last && key[at] !== SLASH) at++;
    if (at === key.length) return undefined;
    const child = latin1FromBytes(key, 0, at + 1);
    return this.#named.has(child) ? undefined : (line.lastChild = child);
  }

  #room(line: Line, prefix: string): number {
    const used = line.sums.get(prefix) ?? (line.hasForgotten ? this.#addUp(prefix) : 0);
    return Math.max(0, line.rule.limitBytes - used);
  }

  #add(key: Uint8Array, bytes: number): void {
    for (const line of this.#lines) {
      const prefix = this.#prefixOf(line, key);
      if (prefix === undefined) continue;
      const { sums } = line;
      const before = sums.get(prefix);
      const sum = before === undefined && line.hasForgotten ? this.#addUp(prefix) : (before ?? 0) + bytes;
      if (sum === 0) sums.delete(prefix);
      else sums.set(prefix, sum);
      if (sums.size < SUMS_MAX) continue;
      for (const [small] of bySize(sums).slice(SUMS_MAX / 2)) sums.delete(small);
      line.hasForgotten = true;
    }
  }

  #addUp(prefix: string): number {
    let sum = 0;
    this.#sizes.visit({ key: prefix, end: endOf(prefix) }, (bytes) => (sum += bytes) >= 0);
    return sum;
  }
}

const bySize = (sums: ReadonlyMap<string, number>): [string, number][] => [...sums].sort((a, b) => b[1] - a[1]);

function hasPrefix(key: Uint8Array, prefix: string): boolean {
  if (key.length < prefix.length) return false;
  for (let at = 0; at < prefix.length; at++) if (key[at] !== prefix.charCodeAt(at)) return false;
  return true;
}

/** The first key after all that have the prefix; empty if there is none. */
function endOf(prefix: string): string {
  const stem = prefix.replace(/\xff+$/, "");
  return stem === "" ? "" : stem.slice(0, -1) + String.fromCharCode(stem.charCodeAt(stem.length - 1) + 1);
}

/** The part of a span that has the prefix. */
function within(prefix: string, span: KeySpan): KeySpan | undefined {
  if (span.end === undefined) return span.key.startsWith(prefix) ? span : undefined;
  const [key, last] = [span.key > prefix ? span.key : prefix, endOf(prefix)];
  const end = span.end === "" || (last !== "" && last < span.end) ? last : span.end;
  return end === "" || key < end ? { key, end } : undefined;
}

function putsOf({ success, failure }: Branches, puts: PutRequest[]): PutRequest[] {
  for (const { request } of success.concat(failure)) {
    if (request?.$case === "requestPut") puts.push(request.value);
    else if (request?.$case === "requestTxn") putsOf(request.value, puts);
  }
  return puts;
}
