/**
 * `walnut open` lets the user browse the keys of a running server like directories. A listing is
 * one page of what is directly below a prefix. A key without a further `/` has a row of its own.
 * All keys below a longer prefix share one row, which shows how many they are.
 *
 * Rows are named by their keys or prefixes in Latin-1, so that the strings compare as the bytes do.
 *
 * Invariant: `#rows` has exactly the rows in `[#firstName, #nextPageName)`, and at most `ROWS_MAX`.
 */
import { bytesFromLatin1, latin1FromBytes } from "../../../../base/binary/text.ts";
import { prefixRange } from "../../../../base/key-ranges.ts";
import {
  type Event,
  Event_EventType,
  type KeyValue,
} from "../../../../base/proto/generated/mvccpb/kv.ts";
import type { Client } from "../../../../client/client.ts";
import type { KeyWording } from "../../dependencies.ts";
import { idOfBytes, nameOf, namesAbove, nextSlash } from "../../name.ts";
import type { PreviewView } from "../../views.ts";
import type { BrowseView, ChangeView, LeaseView, RowView } from "../views.ts";
import type { FollowedKeys } from "./key-follower.ts";
import { KeyScan } from "./key-scan.ts";

const ROWS_MAX = 100;
const RECENT_CHANGES_MAX = 15;
/** A request reads few keys, because etcd loads their values although it does not send them. */
const SCAN_PAGE_KEYS = 128;

type ChangeKind = ChangeView["what"];

/** How each kind of change alters the number of keys. */
const KEY_COUNT_DELTAS: Readonly<Record<ChangeKind, number>> = {
  created: 1,
  changed: 0,
  deleted: -1,
};

/** A `RowView` without the fields that are filled in only when the row is shown. */
type Row =
  | { readonly kind: "prefix"; keys: number; readonly changedAt: number | null }
  | {
      readonly kind: "key";
      readonly version: number;
      readonly revision: number;
      readonly lease: bigint;
      readonly changedAt: number | null;
    };

type RowsByName = Map<string, Row>;

/** A `ChangeView` whose key is not formatted yet, because most changes are never shown. */
interface RecentChange extends Omit<ChangeView, "key" | "others"> {
  readonly key: Uint8Array;
  others: number;
}

/** One page of rows below a prefix, and the latest changes of any key with that prefix. */
export class Listing implements FollowedKeys {
  readonly range: FollowedKeys["range"];
  readonly #wording: KeyWording;
  readonly #prefix: Uint8Array;

  #rows: RowsByName = new Map();
  readonly #firstName: string;
  /** The name of the first row of the next page; undefined if this is the last page. */
  #nextPageName: string | undefined;

  /** The number of all keys with the prefix, on any page; null before the first response. */
  #totalKeys: number | null = null;
  /** The newest change is last. */
  #recentChanges: RecentChange[] = [];

  /** @param from the name of the first row; empty for the first page */
  constructor(wording: KeyWording, prefix: Uint8Array, from: Uint8Array) {
    this.range = prefixRange(prefix);
    this.#wording = wording;
    this.#prefix = prefix;
    this.#firstName = latin1FromBytes(from);
  }

  async read(client: Pick<Client, "range">, signal: AbortSignal): Promise<number> {
    const scan = new KeyScan(client, this.#prefix, bytesFromLatin1(this.#firstName), signal);
    const isFirstPage = this.#firstName === "";
    // The first read shows its rows as they arrive. A later read leaves the old rows until it ends.
    const showsPartialRows = this.#totalKeys === null;

    // Read at least one row beyond the page, to learn where the next page begins.
    const rows: RowsByName = new Map();
    let totalKeys: number | undefined;
    while (scan.nextKey !== undefined && rows.size <= ROWS_MAX) {
      const keyValues = await scan.readPage(SCAN_PAGE_KEYS);
      totalKeys ??= isFirstPage ? scan.keyCount : await scan.countWholePrefix();
      // A key that is read counts like a created key, but it has no time of change.
      for (const keyValue of keyValues) this.#updateRow(rows, keyValue, "created", null);

      // If the keys end within a prefix's row, count the rest of that row instead of reading it.
      const lastKey = keyValues.at(-1)?.key;
      if (lastKey !== undefined) {
        const lastName = this.#rowNameOf(lastKey);
        const lastRow = rows.get(lastName)!;
        if (lastRow.kind === "prefix") {
          lastRow.keys += await scan.skipPrefix(bytesFromLatin1(lastName));
        }
      }

      if (showsPartialRows) this.#replaceRows(structuredClone(rows), totalKeys);
    }

    this.#replaceRows(rows, totalKeys ?? 0);
    return scan.revision;
  }

  apply(events: readonly Event[], time: number): void {
    for (const { type, kv } of events) {
      if (kv === undefined) continue;
      const kind = changeKindOf(type, kv);
      this.#totalKeys = (this.#totalKeys ?? 0) + KEY_COUNT_DELTAS[kind];
      this.#recordChange(kv, kind, time);
      if (this.#isOnPage(kv.key)) this.#updateRow(this.#rows, kv, kind, time);
    }
    this.#dropRowsBeyondPage();
    this.#recentChanges = this.#recentChanges.slice(-RECENT_CHANGES_MAX);
  }

  /** Whether half the rows are gone. Only a read can fill the page with the rows of the next page. */
  get needsRead(): boolean {
    return this.#nextPageName !== undefined && this.#rows.size < ROWS_MAX / 2;
  }

  /**
   * @param leaseOf returns what is known of a lease
   * @param previewOf returns what is known of a value. It gets the key in Latin-1.
   */
  view(
    leaseOf: (id: bigint) => LeaseView,
    previewOf: (key: string, revision: number) => PreviewView | null,
  ): Omit<BrowseView, "following"> {
    const wording = this.#wording;
    const rows = this.#sortedNames().map((rowName): RowView => {
      const row = this.#rows.get(rowName)!;
      const name = nameOf(wording, bytesFromLatin1(rowName));
      if (row.kind === "prefix") return { ...row, name };

      const lease = row.lease === 0n ? null : leaseOf(row.lease);
      return { ...row, name, lease, preview: previewOf(rowName, row.revision) };
    });

    const nextPageName = this.#nextPageName;
    return {
      prefix: nameOf(wording, this.#prefix),
      above: namesAbove(wording, this.#prefix),
      total: this.#totalKeys,
      rows,
      next: nextPageName === undefined ? null : idOfBytes(bytesFromLatin1(nextPageName)),
      changes: this.#recentChanges
        .toReversed()
        .map((change) => ({ ...change, key: nameOf(wording, change.key) })),
    };
  }

  #replaceRows(rows: RowsByName, totalKeys: number): void {
    this.#rows = rows;
    this.#totalKeys = totalKeys;
    this.#nextPageName = undefined;
    this.#dropRowsBeyondPage();
  }

  /** Restores the invariant if there are too many rows. The next page then begins earlier. */
  #dropRowsBeyondPage(): void {
    if (this.#rows.size <= ROWS_MAX) return;
    const excessNames = this.#sortedNames().slice(ROWS_MAX);
    this.#nextPageName = excessNames[0];
    for (const name of excessNames) this.#rows.delete(name);
  }

  #sortedNames(): string[] {
    return [...this.#rows.keys()].sort((a, b) => (a < b ? -1 : 1));
  }

  /** Returns the key up to the first `/` after the listing's prefix, or else the whole key. */
  #rowNameOf(key: Uint8Array): string {
    const slash = nextSlash(key, this.#prefix.length);
    return latin1FromBytes(key, 0, slash < 0 ? key.length : slash + 1);
  }

  #isOnPage(key: Uint8Array): boolean {
    const name = this.#rowNameOf(key);
    if (name < this.#firstName) return false;
    return this.#nextPageName === undefined || name < this.#nextPageName;
  }

  /** Adds, updates or removes the row that a key belongs to. */
  #updateRow(
    rows: RowsByName,
    { key, version, modRevision, lease }: KeyValue,
    kind: ChangeKind,
    changedAt: number | null,
  ): void {
    const name = this.#rowNameOf(key);
    const hasOwnRow = nextSlash(key, this.#prefix.length) < 0;
    if (hasOwnRow) {
      if (kind === "deleted") {
        rows.delete(name);
      } else {
        rows.set(name, { kind: "key", version, revision: modRevision, lease, changedAt });
      }
      return;
    }

    const oldRow = rows.get(name);
    const keys = (oldRow?.kind === "prefix" ? oldRow.keys : 0) + KEY_COUNT_DELTAS[kind];
    if (keys > 0) {
      rows.set(name, { kind: "prefix", keys, changedAt });
    } else {
      rows.delete(name);
    }
  }

  /** Adds an event to the recent changes. Consecutive events of one revision and kind are merged. */
  #recordChange({ key, modRevision: revision }: KeyValue, what: ChangeKind, time: number): void {
    const lastChange = this.#recentChanges.at(-1);
    if (lastChange?.revision === revision && lastChange.what === what) {
      lastChange.others++;
    } else {
      // The key is copied, because a view would keep the whole response in memory.
      this.#recentChanges.push({ what, key: Uint8Array.from(key), revision, time, others: 0 });
    }
  }
}

function changeKindOf(type: Event["type"], { version }: KeyValue): ChangeKind {
  if (type === Event_EventType.DELETE) return "deleted";
  return version === 1 ? "created" : "changed";
}
