/**
 * Watchers by the keys that they watch: those of a single key in a map, those of a span in a tree. Watchers of the same key or span are in
 * one set, because there are often many of them.
 */
import { IntervalTree } from "./interval-tree.js";
import type { KeySpan } from "./key-index.js";

/** Most keys have one watcher, and a set is larger than a watcher: it is made when it is first needed. */
class Group<Watcher> {
  #first: Watcher | undefined;
  #all: Set<Watcher> | undefined = undefined;

  constructor(first: Watcher) {
    this.#first = first;
  }

  get watchers(): Set<Watcher> {
    if (this.#all === undefined) {
      this.#all = new Set<Watcher>().add(this.#first!);
      this.#first = undefined;
    }
    return this.#all;
  }
}

export class WatcherGroups<Watcher extends { readonly span: KeySpan }> {
  readonly #byKey = new Map<string, Group<Watcher>>();
  readonly #bySpan = new IntervalTree<Group<Watcher>>();
  #size = 0;

  get size(): number {
    return this.#size;
  }

  /** Adds a new watcher. */
  add(watcher: Watcher): void {
    const { key, end } = watcher.span;
    const group = end === undefined ? this.#byKey.get(key) : this.#bySpan.get(key, end);
    if (group !== undefined) group.watchers.add(watcher);
    else if (end === undefined) this.#byKey.set(key, new Group(watcher));
    else this.#bySpan.add(key, end, new Group(watcher));
    this.#size++;
  }

  /** Removes an existing watcher. */
  delete(watcher: Watcher): void {
    const { key, end } = watcher.span;
    const group = (end === undefined ? this.#byKey.get(key) : this.#bySpan.get(key, end))!.watchers;
    group.delete(watcher);
    this.#size--;
    if (group.size > 0) return;
    if (end === undefined) this.#byKey.delete(key);
    else this.#bySpan.delete(key, end);
  }

  /**
   * The groups that watch a key; undefined when there are none. Watchers may be removed from a group while it is iterated; one that is added
   * meanwhile may or may not be visited.
   */
  groupsOf(key: string): readonly ReadonlySet<Watcher>[] | undefined {
    const single = this.#byKey.get(key)?.watchers;
    if (this.#bySpan.size === 0) return single === undefined ? undefined : [single];
    const groups: Set<Watcher>[] = single === undefined ? [] : [single];
    this.#bySpan.visit(key, (group) => void groups.push(group.watchers));
    return groups.length === 0 ? undefined : groups;
  }

  /** A list of the current groups. */
  groups(): ReadonlySet<Watcher>[] {
    return [...this.#byKey.values(), ...this.#bySpan.values()].map(({ watchers }) => watchers);
  }

  /** A list of the current watchers. */
  all(): Watcher[] {
    return this.groups().flatMap((group) => [...group]);
  }

  /** Checks the invariants of the tree; for tests. */
  check(): void {
    this.#bySpan.check();
  }
}
