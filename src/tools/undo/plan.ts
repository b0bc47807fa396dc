/** The keys to put back, with their old values, in the order in which they are written. */
import type { CodedError } from "../../base/errors.js";
import { latin1FromBytes } from "../../base/binary/text.js";
import { changesOfNamespace, unreadableVolumes, type Namespace } from "./kubernetes/namespace.js";
import { DEFAULT_ROOT, isTerminating, objectKeyOf } from "./kubernetes/objects.js";
import { WriteOrder, type OrderedKey } from "./kubernetes/write-order.js";
import { changeOf, changesIn, type KeyChange, type Located, type HistoryPosition, type Timeline } from "./timeline.js";

/** Which keys to consider. */
export interface KeyFilter {
  /** One character per byte; empty for all keys. */
  readonly prefix: string;
  readonly namespace: Namespace | undefined;
}

/** What is missing where the log cannot be replayed. */
export interface Gap {
  /** The first entry that was read. */
  readonly firstIndex: number;
  /** The database from before it that was used. */
  readonly backup: { readonly name: string; readonly revision: number } | undefined;
}

/** Something that the user should know about a key. */
export interface Warning {
  /**
   * - `terminating`: the old value is a namespace that is being deleted;
   * - `deleted-volume`: the storage behind a PersistentVolume may be gone;
   * - `unreadable-volume`: a volume is left out, because it is not known to which namespace it was bound.
   */
  readonly kind: "terminating" | "deleted-volume" | "unreadable-volume";
  readonly key: Uint8Array;
}

/** Valid as long as its timeline is. */
export class Plan {
  readonly from: HistoryPosition;
  readonly to: HistoryPosition;
  /** Why the first request was rejected. */
  readonly refusal: CodedError<string> | undefined;
  /** Whether the requests may have changed keys that are not listed. */
  readonly isIncomplete: boolean;
  /** Undefined if the log was replayed, so that everything is certain. */
  readonly gap: Gap | undefined;
  /** The last revision of the source; undefined if it is not known. */
  readonly newestRevision: number | undefined;
  readonly #timeline: Timeline;
  readonly #located: Located;
  readonly #filter: KeyFilter;
  readonly #warnings: Warning[] = [];
  readonly #objects: readonly (readonly OrderedKey[])[];

  constructor(timeline: Timeline, located: Located, filter: KeyFilter, gap: Gap | undefined) {
    this.from = located.from;
    this.to = located.to;
    this.refusal = located.refusal;
    this.isIncomplete = located.isIncomplete;
    this.gap = gap;
    this.newestRevision = timeline.placeOf(timeline.store.revision).revision;
    this.#timeline = timeline;
    this.#located = located;
    this.#filter = filter;
    const order = new WriteOrder();
    for (const change of this.#changesOfObjects()) {
      order.add(change);
      this.#warnOf(change);
    }
    this.#objects = order.stages();
    for (const key of filter.namespace === undefined
      ? []
      : unreadableVolumes(timeline, filter.namespace, located.steps)) {
      this.#warnings.push({ kind: "unreadable-volume", key });
    }
  }

  get warnings(): readonly Warning[] {
    return this.#warnings;
  }

  /** The changes, in stages: the controllers of Kubernetes should have seen one before the next is written. Each call reads them anew: there may be millions. */
  stages(): Iterable<KeyChange>[] {
    const [first = [], ...others] = this.#objects;
    return [this.#firstStage(first), ...others.map((objects) => this.#read(objects))];
  }

  *#firstStage(objects: readonly OrderedKey[]): Generator<KeyChange> {
    const { prefix, namespace } = this.#filter;
    if (namespace === undefined) {
      yield* changesIn(
        this.#timeline,
        this.#located.steps,
        (key) => hasPrefix(key, prefix) && !hasPrefix(key, DEFAULT_ROOT),
      );
    }
    yield* this.#read(objects);
  }

  *#read(objects: readonly OrderedKey[]): Generator<KeyChange> {
    for (const { key, steps } of objects) yield changeOf(this.#timeline, key, steps);
  }

  *#changesOfObjects(): Generator<KeyChange> {
    const { prefix, namespace } = this.#filter;
    const { steps } = this.#located;
    const changes =
      namespace === undefined
        ? changesIn(this.#timeline, steps, (key) => hasPrefix(key, DEFAULT_ROOT))
        : changesOfNamespace(this.#timeline, namespace, steps);
    for (const change of changes) if (hasPrefix(change.key, prefix)) yield change;
  }

  #warnOf({ key, before, after }: KeyChange): void {
    const resource = objectKeyOf(key)?.resource;
    if (resource === "namespaces" && isTerminating(before) === true) this.#warnings.push({ kind: "terminating", key });
    if (resource === "persistentvolumes" && after === "missing") this.#warnings.push({ kind: "deleted-volume", key });
  }
}

/** Whether Kubernetes relies on the key's lease to remove it, as it does for Events. */
export function isMeantToExpire(key: Uint8Array): boolean {
  const resource = objectKeyOf(key)?.resource;
  return (resource === "events" || resource === "masterleases") && hasPrefix(key, DEFAULT_ROOT);
}

function hasPrefix(key: Uint8Array, prefix: string): boolean {
  return key.length >= prefix.length && latin1FromBytes(key, 0, prefix.length) === prefix;
}
