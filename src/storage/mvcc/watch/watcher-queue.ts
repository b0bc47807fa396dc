/**
 * The unsynced watchers that wait for a scan of the history, in the order in which they are served.
 *
 * The queue has two levels: a queue of clients, and for each client a queue of its watchers. So a
 * client with thousands of watchers does not keep the other clients waiting.
 */
import type { Watcher } from "./watcher.ts";

export class WatcherQueue implements Iterable<Watcher> {
  /** The insertion orders of the map and of its sets are the two levels. No set is empty. */
  readonly #watchersByClient = new Map<string, Set<Watcher>>();
  #size = 0;

  get size(): number {
    return this.#size;
  }

  /** Adds a watcher behind the other watchers of its client, unless it is in the queue already. */
  add(watcher: Watcher): void {
    const client = clientOf(watcher);
    let watchers = this.#watchersByClient.get(client);
    if (watchers === undefined) {
      watchers = new Set();
      this.#watchersByClient.set(client, watchers);
    }

    if (watchers.has(watcher)) return;
    watchers.add(watcher);
    this.#size++;
  }

  /** Removes a watcher, if it is in the queue. */
  delete(watcher: Watcher): void {
    const client = clientOf(watcher);
    const watchers = this.#watchersByClient.get(client);
    if (watchers === undefined) return;

    const wasQueued = watchers.delete(watcher);
    if (!wasQueued) return;
    this.#size--;
    if (watchers.size === 0) this.#watchersByClient.delete(client);
  }

  /**
   * Moves each watcher that a scan serves behind the other watchers of its client. The client of
   * the first watcher, for which the scan was begun, also moves behind the other clients.
   */
  moveToEnd(servedWatchers: readonly Watcher[]): void {
    if (servedWatchers.length === 0) return;

    for (const watcher of servedWatchers) {
      const watchers = this.#watchersByClient.get(clientOf(watcher))!;
      watchers.delete(watcher);
      watchers.add(watcher);
    }

    const leadingClient = clientOf(servedWatchers[0]!);
    const leadingWatchers = this.#watchersByClient.get(leadingClient)!;
    this.#watchersByClient.delete(leadingClient);
    this.#watchersByClient.set(leadingClient, leadingWatchers);
  }

  /** Yields all watchers of the first client, then all watchers of the second client, and so on. */
  *[Symbol.iterator](): Iterator<Watcher> {
    for (const watchers of this.#watchersByClient.values()) yield* watchers;
  }
}

/** All receivers that name no client count as one client. */
function clientOf({ receiver }: Watcher): string {
  return receiver.client ?? "";
}
