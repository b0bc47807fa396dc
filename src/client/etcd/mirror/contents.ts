/**
 * The entries of a mirror (`etcd.mirror`, a copy of a range of keys in memory), and the changes
 * that the mirror reports to its program. The contents change in two ways: watch events update
 * single keys, and a new read of the whole range replaces all of them. This file does no I/O.
 */
import { isDeepStrictEqual } from "node:util";
import type { Entry } from "../entries.ts";
import { textOf } from "../values.ts";
import type { Change } from "../watcher.ts";

/**
 * The new state of a key: it has a valid value, has an invalid value, or is deleted. The key does
 * not have the prefix of the namespace.
 */
export type KeyUpdate<Value> =
  | { readonly kind: "put"; readonly entry: Entry<Value> }
  | {
      readonly kind: "invalid" | "delete";
      readonly keyBytes: Uint8Array;
      readonly modRevision: number;
    };

/**
 * The keys of a range as they were at one revision. A key whose value is invalid keeps its last
 * valid entry.
 */
export class MirrorContents<Value> {
  /** The entries, by the ID that `keyIdOf` gives their keys. */
  readonly entries = new Map<string, Entry<Value>>();
  /** The store revision at which the range had these entries. `RangeFollower` advances it. */
  revision = 0;
  /** The IDs of the keys that exist at the server, but have no entry for lack of a valid value. */
  readonly #invalidKeyIds = new Set<string>();

  /** The number of keys that the server has in the range. */
  get storedCount(): number {
    return this.entries.size + this.#invalidKeyIds.size;
  }

  /** Applies an update. Returns the change to report, or undefined if no entry has changed. */
  apply(update: KeyUpdate<Value>): Change<Value> | undefined {
    const id = keyIdOf(update.kind === "put" ? update.entry.keyBytes : update.keyBytes);
    const previous = this.entries.get(id);

    switch (update.kind) {
      case "put":
        this.#invalidKeyIds.delete(id);
        this.entries.set(id, update.entry);
        return { type: "put", ...update.entry, previous };
      case "delete":
        this.#invalidKeyIds.delete(id);
        this.entries.delete(id);
        return previous === undefined ? undefined : deletionOf(previous, update.modRevision);
      case "invalid":
        if (previous === undefined) this.#invalidKeyIds.add(id);
        return undefined;
    }
  }
}

/**
 * Collects new contents while the range is read page by page, and finds their differences from the
 * old contents. The old contents stay unchanged, so the program can keep reading them meanwhile.
 */
export class Replacement<Value> {
  readonly contents = new MirrorContents<Value>();
  readonly #oldContents: MirrorContents<Value>;
  /** The changes for the keys that are new, or that differ from the old contents. */
  readonly #puts: Change<Value>[] = [];

  constructor(oldContents: MirrorContents<Value>) {
    this.#oldContents = oldContents;
  }

  /** Adds a key that the read has returned. */
  add(update: KeyUpdate<Value>): void {
    if (update.kind !== "put") {
      // A read has no deletions, so the value is invalid. The key keeps its last valid entry.
      const lastValid = this.#oldContents.entries.get(keyIdOf(update.keyBytes));
      this.contents.apply(lastValid === undefined ? update : { kind: "put", entry: lastValid });
      return;
    }

    const id = keyIdOf(update.entry.keyBytes);
    const previous = this.#oldContents.entries.get(id);
    if (previous !== undefined && isSameEntry(previous, update.entry)) {
      this.contents.entries.set(id, previous);
    } else {
      this.contents.entries.set(id, update.entry);
      this.#puts.push({ type: "put", ...update.entry, previous });
    }
  }

  /**
   * Returns the changes that turn the old contents into the new contents, deletions first. A read
   * does not show when a key was deleted, so each deletion gets the revision of the read.
   */
  changes(): Change<Value>[] {
    const { entries, revision } = this.contents;
    const deletions: Change<Value>[] = [];
    for (const [id, entry] of this.#oldContents.entries) {
      if (!entries.has(id)) deletions.push(deletionOf(entry, revision));
    }
    return deletions.concat(this.#puts);
  }
}

/**
 * Returns a string that identifies a key in a `Map`, which is normally the key's text.
 *
 * Different keys that are not UTF-8 can have the same text, because all invalid bytes become
 * U+FFFD. The ID of a key with that character is therefore its bytes as latin1, after a lone
 * surrogate. No decoded text has a lone surrogate, so such an ID cannot be the text of another
 * key.
 */
export function keyIdOf(key: string | Uint8Array): string {
  const text = typeof key === "string" ? key : textOf(key);
  return text.includes("\ufffd") ? `\ud800${Buffer.from(key).toString("latin1")}` : text;
}

/**
 * Whether two entries of a key are equal. The revisions alone do not show that: after a restore of
 * the cluster, the same revision may belong to another change.
 */
function isSameEntry<Value>(a: Entry<Value>, b: Entry<Value>): boolean {
  return (
    a.modRevision === b.modRevision &&
    a.createRevision === b.createRevision &&
    a.version === b.version &&
    a.leaseId === b.leaseId &&
    isDeepStrictEqual(a.value, b.value)
  );
}

function deletionOf<Value>(previous: Entry<Value>, modRevision: number): Change<Value> {
  const { key, keyBytes } = previous;
  return { type: "delete", key, value: undefined, keyBytes, modRevision, previous };
}
