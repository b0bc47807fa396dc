/**
 * A cache of the events that scans of the history have found for watchers that are behind, but
 * could not send because the client's watch stream was full.
 *
 * A stream accepts only a few events at a time. Without this cache, a stream with many watchers
 * would make scans read the same history again and again, and each scan would serve only a few.
 *
 * The cache has a memory limit. It drops the oldest events first, and a later scan reads them from
 * the history again.
 */
import type { PackedEvents } from "../packed-events.ts";
import type { WatcherBatch } from "./watcher-batch.ts";
import type { Watcher } from "../watcher.ts";

/** An estimate of the memory that an entry takes apart from the bytes of its events. */
const ENTRY_OVERHEAD_BYTES = 768;

/** A full cache drops entries until it has shrunk to this share of its limit. */
const SHARE_AFTER_EVICTION = 0.75;

/** All events of a watcher from its next revision up to, but not including, `endRevision`. */
export interface UnsentBatch {
  readonly events: PackedEvents;
  readonly endRevision: number;
}

interface CacheEntry extends UnsentBatch {
  /** The watchers that wait for these events. The entry is removed with its last watcher. */
  readonly watchers: Set<Watcher>;
}

export class UnsentEvents {
  readonly #bytesMax: number;
  /** All entries, oldest first. */
  readonly #entryByEvents = new Map<PackedEvents, CacheEntry>();
  readonly #entryByWatcher = new Map<Watcher, CacheEntry>();
  #bytes = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /**
   * Keeps the events of a batch, a group of watchers that need the same events, for one of those
   * watchers. They are kept packed: encoded into blocks (`packed-events.ts`). Nothing is kept if
   * they would take more than half of the cache, or if the previous key-value of an event cannot be
   * read.
   *
   * @param endRevision the first revision that the scan has not read
   */
  add(watcher: Watcher, batch: WatcherBatch, endRevision: number): void {
    if (batch.bytes > this.#bytesMax / 2) return;
    const events = batch.maybePack();
    if (events === undefined) return;

    let entry = this.#entryByEvents.get(events);
    if (entry === undefined) entry = this.#addEntry(events, endRevision);
    entry.watchers.add(watcher);
    this.#entryByWatcher.set(watcher, entry);
  }

  /** Removes the events that are kept for a watcher, and returns them. */
  take(watcher: Watcher): UnsentBatch | undefined {
    const entry = this.#entryByWatcher.get(watcher);
    if (entry === undefined) return undefined;

    this.#entryByWatcher.delete(watcher);
    entry.watchers.delete(watcher);
    if (entry.watchers.size === 0) {
      this.#entryByEvents.delete(entry.events);
      this.#bytes -= entry.events.bytes + ENTRY_OVERHEAD_BYTES;
    }
    return entry;
  }

  clear(): void {
    this.#entryByEvents.clear();
    this.#entryByWatcher.clear();
    this.#bytes = 0;
  }

  #addEntry(events: PackedEvents, endRevision: number): CacheEntry {
    this.#bytes += events.bytes + ENTRY_OVERHEAD_BYTES;
    if (this.#bytes > this.#bytesMax) this.#evictOldest();

    const entry = { events, endRevision, watchers: new Set<Watcher>() };
    this.#entryByEvents.set(events, entry);
    return entry;
  }

  /**
   * Drops many entries at once, because finding the oldest entry of a `Map` gets slower with each
   * entry that was deleted before it.
   */
  #evictOldest(): void {
    for (const { watchers } of this.#entryByEvents.values()) {
      if (this.#bytes <= SHARE_AFTER_EVICTION * this.#bytesMax) return;
      for (const watcher of watchers) this.take(watcher);
    }
  }
}
