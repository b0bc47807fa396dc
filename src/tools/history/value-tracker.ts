/**
 * Works out what each put has changed in its value, for `walnut log --changes`. A request has only
 * the new value. So this file remembers the last value of each selected key as the log goes by.
 */
import { equalBytes } from "../../base/binary/bytes.ts";
import { latin1FromBytes } from "../../base/binary/text.ts";
import { isPut, type KeyRequest, pathOf, type Write } from "../../base/proto/txn-walk.ts";
import { mebibytes } from "../../base/units.ts";
import { madeRevision, type Statements } from "../../readers/log/entries/known-outcome.ts";
import { maybeWritesOf } from "./outcome-text.ts";
import { changeTexts } from "./value-text.ts";

/** When the remembered values reach this size, the older half is forgotten. */
const REMEMBERED_BYTES_MAX = mebibytes(64);
/** The memory that a remembered value takes besides its own bytes and its key. */
const ITEM_BYTES = 200;

/** Returns the value that a key had at a revision, if the source still has that. */
export type ReadValue = (key: Uint8Array, revision: number) => Promise<Uint8Array | undefined>;

/** A put that has, or may have, overwritten a value. */
export interface Overwrite {
  readonly key: Uint8Array;
  /** It is undefined if the old value is not known. */
  readonly before: Uint8Array | undefined;
  readonly after: Uint8Array;
}

/** The differences that a request has made to the value of one key. */
export interface ValueChange {
  readonly key: Uint8Array;
  /** It is undefined if the old value is not known. */
  readonly texts: readonly string[] | undefined;
}

interface RememberedValue {
  readonly value: Uint8Array;
  /** The value of `#blindDeletionCount` when the value was put. */
  readonly blindDeletionCount: number;
}

export class ValueTracker {
  readonly #isSelected: (write: Write) => boolean;
  /** The values by their keys, in two generations. */
  #newer = new Map<string, RememberedValue>();
  #older = new Map<string, RememberedValue>();
  #newerBytes = 0;
  /** Counts the deletions of ranges and leases, which may have removed any remembered key. */
  #blindDeletionCount = 0;

  constructor(isSelected: (write: Write) => boolean) {
    this.#isSelected = isSelected;
  }

  /** Forgets all values, because entries are missing. */
  clear(): void {
    this.#newer.clear();
    this.#older.clear();
  }

  /** Follows the next request of the log, and returns its overwrites of selected keys. */
  follow(request: KeyRequest, outcome: Statements): Overwrite[] {
    if (outcome.hasChanges === false) return [];
    if (request.leaseRevoke !== undefined) this.#blindDeletionCount++;

    const writes = maybeWritesOf(request, outcome);
    if (writes === undefined) {
      for (const write of pathOf(request).writes) this.#forget(write);
      return [];
    }

    const overwrites: Overwrite[] = [];
    for (const [position, write] of writes.entries()) {
      if (!isPut(write)) {
        this.#forget(write);
      } else if (!write.ignoreValue && this.#isSelected(write)) {
        const { key, value } = write;
        const foundCount = outcome.foundCounts[position];
        const before = this.#replace(key, value, foundCount === 1);
        if (foundCount !== 0) overwrites.push({ key, before, after: value });
      }
    }
    return overwrites;
  }

  /** Remembers a value, and returns the value that the key had, if that is certain. */
  #replace(key: Uint8Array, value: Uint8Array, hasExisted: boolean): Uint8Array | undefined {
    const name = latin1FromBytes(key);
    const old = this.#newer.get(name) ?? this.#older.get(name);
    const blindDeletionCount = this.#blindDeletionCount;

    this.#newerBytes += key.length + value.length + ITEM_BYTES;
    if (old !== undefined && !this.#older.delete(name)) {
      this.#newerBytes -= key.length + old.value.length + ITEM_BYTES;
    }
    // The value is copied, because it is a view of a large buffer.
    this.#newer.set(name, { value: value.slice(), blindDeletionCount });
    if (this.#newerBytes > REMEMBERED_BYTES_MAX / 2) {
      this.#older = this.#newer;
      this.#newer = new Map();
      this.#newerBytes = 0;
    }
    return hasExisted || old?.blindDeletionCount === blindDeletionCount ? old?.value : undefined;
  }

  #forget(write: Write): void {
    if (!isPut(write) && write.rangeEnd.length > 0) this.#blindDeletionCount++;
    const name = latin1FromBytes(write.key);
    this.#newer.delete(name);
    this.#older.delete(name);
  }
}

/** Describes the overwrites of a request. `readValue` supplies the old values that the log lacks. */
export async function describeOverwrites(
  overwrites: readonly Overwrite[],
  outcome: Statements,
  showSecrets: boolean,
  readValue: ReadValue | undefined,
): Promise<ValueChange[]> {
  const revision = madeRevision(outcome);
  const changes: ValueChange[] = [];
  for (const { key, before: remembered, after } of overwrites) {
    const before =
      remembered ?? (revision === undefined ? undefined : await readValue?.(key, revision - 1));
    if (before === undefined) {
      changes.push({ key, texts: undefined });
    } else if (equalBytes(before, after)) {
      changes.push({ key, texts: ["the same value"] });
    } else {
      changes.push({ key, texts: changeTexts(key, before, after, showSecrets) });
    }
  }
  return changes;
}
