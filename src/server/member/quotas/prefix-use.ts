/**
 * Keeps the total size of the live keys of each prefix that has a quota, and decides whether a
 * write would exceed a quota. A prefix is a string with one character per byte.
 *
 * The totals are kept only in memory. They are counted once in the background, and the store then
 * reports each change of a key's size.
 *
 * A rule with `*` may have millions of children. It keeps only the totals of its largest children.
 * The total of any other child is added up from the key index when it is needed.
 *
 * A quota has a reserve above its limit, which only small overwrites may use. Kubernetes deletes
 * many objects by first adding a field to them, and that must still work in a full prefix.
 */
import { hasLatin1Prefix } from "../../../base/key-ranges.ts";
import type { PutRequest, TxnRequest } from "../../../base/proto/generated/etcdserverpb/kv.ts";
import { latin1FromBytes } from "../../../base/binary/text.ts";
import { rangeOfPrefix } from "../../../storage/mvcc/key-index/text-ranges.ts";
import { bytesOfKeyValue, type LiveSizes } from "../../../storage/mvcc/sizes/live-sizes.ts";
import type { Store } from "../../../storage/mvcc/store.ts";
import type { QuotaRule } from "./quota-file.ts";
import { TxnGrowth } from "./txn-growth.ts";

/** When a rule has this many totals, it forgets the smaller half. */
export const TOTALS_MAX = 4_096;
/**
 * A child's name is cut off after this many bytes, so that no name takes much memory. Children
 * whose names agree that far share a quota.
 */
const NAME_BYTES_MAX = 256;
const SLASH = 0x2f;

/** An overwrite that adds at most this many bytes may use the reserve. */
const SMALL_GROWTH_BYTES = 1_024;
/** The size of the reserve, as a share of the limit. */
const RESERVE_SHARE = 0.25;
/**
 * The smallest reserve, because one large write through each member could use up the
 * `RESERVE_SHARE` of a small quota. In a small database, `spareBytes` replaces this minimum.
 */
const RESERVE_BYTES_MIN = 2 ** 20;
/** `spareBytes`, as a share of the database's quota. */
const SPARE_SHARE = 1 / 64;

/** A request that can add bytes to a prefix. Only a `PutRequest` has a field `key`. */
export type KeyWrite = PutRequest | TxnRequest;

/** A prefix that has a quota, and the rule that sets it. For a rule with `*`, it is one child. */
export interface LimitedPrefix {
  readonly prefix: string;
  readonly rule: QuotaRule;
}

/** What a write puts below one prefix, in all its branches together. */
export interface PutBytes extends LimitedPrefix {
  /** The size of the prefix before the write. */
  readonly usedBytes: number;
  /** The total size of the key-values that are put, without subtracting what they overwrite. */
  bytes: number;
}

/** What a write needs of one prefix's quota. */
interface Demand extends PutBytes {
  /** The bytes that the puts would add if all of them ran and nothing was deleted. */
  growthMax: number;
  /** Whether all puts are small overwrites. */
  mayUseReserve: boolean;
}

/** The largest prefixes of a rule. */
export interface LargestPrefixes {
  readonly rule: QuotaRule;
  /** The prefixes with their sizes, largest first. */
  readonly totals: [prefix: string, bytes: number][];
}

/** A rule, and the sizes of the prefixes that it limits. */
interface RuleState {
  rule: QuotaRule;
  /**
   * The size of each prefix. A total of 0 is kept only after the rule has forgotten totals, because
   * it then saves a scan of deleted keys.
   */
  readonly totals: Map<string, number>;
  /** Whether totals have been forgotten, so that a prefix without a total may still have keys. */
  hasForgotten: boolean;
  /**
   * The child of the last key, which is likely the child of the next key, too. It is cached because
   * a new string and its hash would cost more than the rest of a check.
   */
  lastChild: string | undefined;
}

export class PrefixUse {
  /**
   * Resolves when the keys that existed at the construction are counted. Rejects with `MVCC_CLOSED`
   * if the store closes first.
   */
  readonly counted: Promise<void>;
  /** True until the count ends. Meanwhile the totals are too low, and no write exceeds a quota. */
  isCounting = true;
  /** The bytes by which a prefix can exceed its quota without harm to the database as a whole. */
  readonly spareBytes: number;

  readonly #ruleStates: readonly RuleState[];
  /** The prefixes that have a rule without `*`. Such a rule replaces the `*` rule of the parent. */
  readonly #namedPrefixes: ReadonlySet<string>;
  readonly #sizes: LiveSizes;

  /** Begins to count the keys. The store has only one listener for sizes, which this replaces. */
  constructor(store: Store, rules: readonly QuotaRule[], databaseBytesMax = Infinity) {
    this.spareBytes = SPARE_SHARE * databaseBytesMax;
    this.#ruleStates = rules.map((rule) => ({
      rule,
      totals: new Map(),
      hasForgotten: false,
      lastChild: undefined,
    }));
    this.#namedPrefixes = new Set(
      rules.filter((rule) => !rule.isPerChild).map((rule) => rule.prefix),
    );
    this.#sizes = store.keepSizes((key, addedBytes) => this.#onKeyResized(key, addedBytes));
    this.counted = store.countSizes().finally(() => {
      this.isCounting = false;
    });
  }

  /**
   * Replaces the rules without a new count, which is possible if their patterns are the same.
   * Otherwise it changes nothing, and returns false.
   */
  tryUpdate(rules: readonly QuotaRule[]): boolean {
    const newRules = this.#ruleStates.map((state) =>
      rules.find(({ pattern }) => pattern === state.rule.pattern),
    );
    if (rules.length !== newRules.length || newRules.includes(undefined)) return false;
    for (const [position, state] of this.#ruleStates.entries()) state.rule = newRules[position]!;
    return true;
  }

  /** Returns up to `countMax` of the largest prefixes of each rule. Empty prefixes are left out. */
  largest(countMax: number): LargestPrefixes[] {
    return this.#ruleStates.map(({ rule, totals }) => ({
      rule,
      totals: largestFirst(totals)
        .slice(0, countMax)
        .filter(([, bytes]) => bytes > 0),
    }));
  }

  /** Returns an item for each prefix with a quota below which the write puts something. */
  putBytesOf(write: KeyWrite): PutBytes[] {
    if ("key" in write) return this.#putBytesOfPut(write);

    const byPrefix = new Map<string, PutBytes>();
    for (const put of collectPuts(write, [])) {
      for (const putBytes of this.#putBytesOfPut(put)) {
        putBytes.bytes += byPrefix.get(putBytes.prefix)?.bytes ?? 0;
        byPrefix.set(putBytes.prefix, putBytes);
      }
    }
    return [...byPrefix.values()];
  }

  /**
   * Returns a prefix that the write would grow beyond its limit, if there is one. Any branch of a
   * transaction counts, because it is not known which branch runs until the entry is applied.
   *
   * @param bytesInFlight returns further bytes that count as used
   */
  exceededBy(
    write: KeyWrite,
    bytesInFlight?: (prefix: string) => number,
  ): LimitedPrefix | undefined {
    if (this.isCounting) return undefined;
    let txnGrowth: TxnGrowth | undefined;

    for (const demand of this.#demandsOf(write)) {
      const { prefix, rule, usedBytes } = demand;
      const reserveBytes = this.#reserveBytesOf(rule);
      const allowedBytes = rule.limitBytes + (demand.mayUseReserve ? reserveBytes : 0);
      const freeBytes = Math.max(0, allowedBytes - usedBytes - (bytesInFlight?.(prefix) ?? 0));
      if (demand.growthMax <= freeBytes) continue;

      // The puts alone do not fit. Only a transaction can make up for that, by what it deletes.
      if ("key" in write) return { prefix, rule };

      // Concurrent transactions may all subtract the same deletion, so deletions no longer count
      // once the reserve is used up.
      if (usedBytes > rule.limitBytes + reserveBytes) return { prefix, rule };

      txnGrowth ??= new TxnGrowth(this.#sizes, write);
      if (txnGrowth.growthOf(prefix, demand.bytes) > freeBytes) return { prefix, rule };
    }
    return undefined;
  }

  #reserveBytesOf({ limitBytes }: QuotaRule): number {
    return Math.max(RESERVE_SHARE * limitBytes, Math.min(RESERVE_BYTES_MIN, this.spareBytes));
  }

  #putBytesOfPut({ key, value, ignoreValue }: PutRequest): PutBytes[] {
    const result: PutBytes[] = [];
    for (const state of this.#ruleStates) {
      const prefix = this.#maybeLimitedPrefix(state, key);
      if (prefix === undefined) continue;
      // A put with `ignoreValue` stores the current value again, if the key exists.
      const keptBytes = ignoreValue ? this.#sizes.bytesOf(key) : 0;
      const bytes = keptBytes > 0 ? keptBytes : bytesOfKeyValue(key, value);
      result.push({ prefix, rule: state.rule, usedBytes: this.#usedBytes(state, prefix), bytes });
    }
    return result;
  }

  #demandsOf(write: KeyWrite): Iterable<Demand> {
    const demands = new Map<string, Demand>();
    const puts = "key" in write ? [write] : collectPuts(write, []);
    for (const put of puts) {
      // Such a put does not change the size of its key.
      if (put.ignoreValue) continue;

      for (const { prefix, rule, usedBytes, bytes } of this.#putBytesOfPut(put)) {
        const demand = demands.getOrInsert(prefix, {
          prefix,
          rule,
          usedBytes,
          bytes: 0,
          growthMax: 0,
          mayUseReserve: true,
        });
        const bytesBefore = this.#sizes.bytesOf(put.key);
        const growth = bytes - bytesBefore;
        const isSmallOverwrite = bytesBefore > 0 && growth <= SMALL_GROWTH_BYTES;
        demand.bytes += bytes;
        demand.growthMax += Math.max(0, growth);
        if (!isSmallOverwrite) demand.mayUseReserve = false;
      }
    }
    return demands.values();
  }

  /**
   * Returns the prefix of `key` that a rule limits, or undefined if the rule does not cover the
   * key.
   */
  #maybeLimitedPrefix(state: RuleState, key: Uint8Array): string | undefined {
    if (state.lastChild !== undefined && hasLatin1Prefix(key, state.lastChild)) {
      return state.lastChild;
    }
    const { prefix, isPerChild } = state.rule;
    if (!hasLatin1Prefix(key, prefix)) return undefined;
    if (!isPerChild) return prefix;

    // The child ends with the next slash, or where its name is cut off. A key that ends before
    // either belongs to no child.
    const lastOffsetMax = prefix.length + NAME_BYTES_MAX - 1;
    let lastOffset = prefix.length;
    while (lastOffset < key.length && lastOffset < lastOffsetMax && key[lastOffset] !== SLASH) {
      lastOffset++;
    }
    if (lastOffset === key.length) return undefined;

    const child = latin1FromBytes(key, 0, lastOffset + 1);
    if (this.#namedPrefixes.has(child)) return undefined;
    state.lastChild = child;
    return child;
  }

  #usedBytes(state: RuleState, prefix: string): number {
    const total = state.totals.get(prefix);
    if (total !== undefined) return total;
    return state.hasForgotten ? this.#recount(state, prefix) : 0;
  }

  #onKeyResized(key: Uint8Array, addedBytes: number): void {
    for (const state of this.#ruleStates) {
      const prefix = this.#maybeLimitedPrefix(state, key);
      if (prefix === undefined) continue;
      const total = state.totals.get(prefix);
      if (total === undefined && state.hasForgotten) {
        // The key already has its new size, so the recount includes `addedBytes`.
        this.#recount(state, prefix);
      } else {
        storeTotal(state, prefix, (total ?? 0) + addedBytes);
      }
    }
  }

  /** Adds up the size of a child that may have been forgotten. Stores the total, and returns it. */
  #recount(state: RuleState, prefix: string): number {
    let total = 0;
    this.#sizes.visit(rangeOfPrefix(prefix), (bytes) => {
      total += bytes;
      return true;
    });
    storeTotal(state, prefix, total);
    return total;
  }
}

/** Stores the total of a prefix. If the rule then has too many totals, it forgets the smaller half. */
function storeTotal(state: RuleState, prefix: string, total: number): void {
  const { totals } = state;
  if (total === 0 && !state.hasForgotten) {
    totals.delete(prefix);
  } else {
    totals.set(prefix, total);
  }
  if (totals.size < TOTALS_MAX) return;

  const smallerHalf = largestFirst(totals).slice(TOTALS_MAX / 2);
  for (const [smallPrefix] of smallerHalf) totals.delete(smallPrefix);
  state.hasForgotten = true;
}

function largestFirst(totals: ReadonlyMap<string, number>): [prefix: string, bytes: number][] {
  return [...totals].sort((a, b) => b[1] - a[1]);
}

/** Appends the puts of all branches and nested transactions to `puts`, and returns that array. */
function collectPuts({ success, failure }: TxnRequest, puts: PutRequest[]): PutRequest[] {
  for (const { request } of success.concat(failure)) {
    if (request?.$case === "requestPut") {
      puts.push(request.value);
    } else if (request?.$case === "requestTxn") {
      collectPuts(request.value, puts);
    }
  }
  return puts;
}
