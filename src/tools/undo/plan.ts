/**
 * The plan of `walnut undo` lists the keys to put back, with their old values, in the order in
 * which they must be written.
 *
 * There may be millions of keys, so a plan does not hold their values, but reads them on demand
 * from its key history. Plain keys, which are not Kubernetes objects, come first and are not held
 * at all. Kubernetes objects must be sorted (`kubernetes/write-order.ts`), so the plan holds an
 * outline of each object: its change without the values.
 */
import type { CodedError } from "../../base/errors.ts";
import { hasLatin1Prefix } from "../../base/key-ranges.ts";
import type { KeyValue } from "../../base/proto/generated/mvccpb/kv.ts";
import { changeOf, changesIn, mapChangesIn } from "./key-changes.ts";
import { changesOfNamespace, unreadableVolumes, type Namespace } from "./kubernetes/namespace.ts";
import { objectKeyOf } from "../../readers/kubernetes/object-keys.ts";
import { DEFAULT_ROOT, isTerminating } from "./kubernetes/objects.ts";
import { pendingObjectOf, sortIntoStages } from "./kubernetes/write-order.ts";
import {
  keyValueAt,
  type ChangeOutline,
  type HistoryPosition,
  type KeyChange,
  type KeyState,
  type LocatedRequests,
  type Steps,
  type KeyHistory,
} from "./key-history.ts";

/** Selects the keys that a plan considers. */
export interface KeyFilter {
  /** The prefix of the keys, with one character for each byte. It is empty for all keys. */
  readonly prefix: string;
  /** Whether `prefix` is a whole key, so that longer keys are left out. */
  readonly isWholeKey: boolean;
  readonly namespace: Namespace | undefined;
}

/**
 * If the log cannot be replayed, the plan is deduced (`deduced/deduce.ts`). This describes the part
 * of the history that such a plan lacks: from the backup to the beginning of the log.
 */
export interface Gap {
  /** The first log entry that was read. */
  readonly firstIndex: number;
  /** The database from before that entry, if one was used. */
  readonly backup: { readonly name: string; readonly revision: number } | undefined;
  /** Whether the outcome of some write in the log is not known. */
  readonly hasOpenOutcomes: boolean;
  /** The number of deleted keys that the plan cannot name, if that is known. */
  readonly unlistedCount: number | undefined;
}

/** Something that the user should know about a Kubernetes object. */
export interface Warning {
  /**
   * - `terminating`: the old value is a namespace that is already being deleted.
   * - `deleted-volume`: the storage behind a PersistentVolume may be gone.
   * - `unreadable-volume`: a volume is left out, because it is not known to which namespace it was
   *   bound.
   */
  readonly kind: "terminating" | "deleted-volume" | "unreadable-volume";
  readonly key: Uint8Array;
}

/** The public part of a `Plan`. A plan from the history of a server has this shape, too. */
export type UndoPlan = Pick<Plan, keyof Plan>;

/** A plan is valid for as long as its key history is open. */
export class Plan {
  /** The first and the last request that is undone. */
  readonly from: HistoryPosition;
  readonly to: HistoryPosition;
  /** The error with which the first request was rejected, if that is known. */
  readonly rejection: CodedError<string> | undefined;
  /** Whether the requests may also have changed keys that the plan does not list. */
  readonly isIncomplete: boolean;
  /** Set if the plan was deduced. It is undefined for a replayed plan, which is exact. */
  readonly gap: Gap | undefined;
  /** The last revision of the source, or undefined if it is not known. */
  readonly newestRevision: number | undefined;

  readonly #keyHistory: KeyHistory;
  readonly #steps: Steps;
  readonly #filter: KeyFilter;
  readonly #warnings: Warning[] = [];
  /** The changes of Kubernetes objects, in the stages in which they are written. */
  readonly #objectStages: readonly (readonly ChangeOutline[])[];

  constructor(
    keyHistory: KeyHistory,
    requests: LocatedRequests,
    filter: KeyFilter,
    gap: Gap | undefined,
  ) {
    this.from = requests.from;
    this.to = requests.to;
    this.rejection = requests.rejection;
    this.isIncomplete = requests.isIncomplete;
    this.gap = gap;
    this.newestRevision = keyHistory.historyPositionOf(keyHistory.store.revision).revision;
    this.#keyHistory = keyHistory;
    this.#steps = requests.steps;
    this.#filter = filter;

    // Each old object is read only once, both for the order of the writes and for the warnings.
    const objects = this.#mapObjectChanges((change) => ({
      pending: pendingObjectOf(change),
      warning: maybeWarning(change),
    }));
    this.#objectStages = sortIntoStages(objects.map(({ pending }) => pending));

    for (const { pending, warning } of objects) {
      if (warning !== undefined) this.#warnings.push({ kind: warning, key: pending.change.key });
    }
    if (filter.namespace !== undefined) {
      for (const key of unreadableVolumes(keyHistory, filter.namespace, requests.steps)) {
        this.#warnings.push({ kind: "unreadable-volume", key });
      }
    }
  }

  get warnings(): readonly Warning[] {
    return this.#warnings;
  }

  /**
   * Whether a current key-value of the cluster confirms that its key is no older than the requests.
   * A deduced plan may wrongly take a key for new, so this is checked before the key is deleted.
   */
  isCreation({ createRevision, version }: KeyValue): boolean {
    const { revision } = this.#keyHistory.historyPositionOf(this.#steps.first);
    // If the revision of the first request is not known, only a key that was written just once is
    // accepted.
    return revision === undefined ? version === 1 : createRevision >= revision;
  }

  /** Returns the state of a key at the end of the source. */
  newestStateOf(key: Uint8Array): KeyState {
    const { store } = this.#keyHistory;
    return this.#keyHistory.stateOf(keyValueAt(store, key, store.revision));
  }

  /**
   * Returns the changes in stages. Kubernetes' controllers should have seen one stage before the
   * next stage is written. Each call reads the changes from the key history again.
   */
  stages(): Iterable<KeyChange>[] {
    const [firstStage = [], ...laterStages] = this.#objectStages;
    return [this.#readFirstStage(firstStage), ...laterStages.map((stage) => this.#read(stage))];
  }

  /**
   * Yields the changes of all stages, for a printed list. Kubernetes objects are not read again, so
   * their changes have no values.
   */
  *outlines(): Generator<ChangeOutline> {
    yield* this.#changesOfPlainKeys();
    for (const stage of this.#objectStages) yield* stage;
  }

  *#readFirstStage(objects: readonly ChangeOutline[]): Generator<KeyChange> {
    yield* this.#changesOfPlainKeys();
    yield* this.#read(objects);
  }

  /** Reads the values that belong to outlines. */
  *#read(outlines: readonly ChangeOutline[]): Generator<KeyChange> {
    for (const { key, steps } of outlines) yield changeOf(this.#keyHistory, key, steps);
  }

  /** Returns the changes of the wanted keys that are not Kubernetes objects. */
  #changesOfPlainKeys(): Iterable<KeyChange> {
    if (this.#filter.namespace !== undefined) return [];
    const isPlainKey = (key: Uint8Array): boolean =>
      this.#isWanted(key) && !hasLatin1Prefix(key, DEFAULT_ROOT);
    return changesIn(this.#keyHistory, this.#steps, isPlainKey);
  }

  /** Calls `map` for the change of each wanted Kubernetes object, and returns the results. */
  #mapObjectChanges<Result extends object>(map: (change: KeyChange) => Result): Result[] {
    const { namespace } = this.#filter;
    if (namespace === undefined) {
      const isObject = (key: Uint8Array): boolean =>
        this.#isWanted(key) && hasLatin1Prefix(key, DEFAULT_ROOT);
      return mapChangesIn(this.#keyHistory, this.#steps, isObject, map);
    }

    const results: Result[] = [];
    for (const change of changesOfNamespace(this.#keyHistory, namespace, this.#steps)) {
      if (this.#isWanted(change.key)) results.push(map(change));
    }
    return results;
  }

  #isWanted(key: Uint8Array): boolean {
    const { prefix, isWholeKey } = this.#filter;
    return hasLatin1Prefix(key, prefix) && (!isWholeKey || key.length === prefix.length);
  }
}

/** Whether Kubernetes relies on the key's lease to remove the key, as it does for Events. */
export function isMeantToExpire(key: Uint8Array): boolean {
  const resource = objectKeyOf(key)?.resource;
  return (
    (resource === "events" || resource === "masterleases") && hasLatin1Prefix(key, DEFAULT_ROOT)
  );
}

function maybeWarning({ key, before, after }: KeyChange): Warning["kind"] | undefined {
  const resource = objectKeyOf(key)?.resource;
  if (resource === "namespaces" && isTerminating(before) === true) return "terminating";
  if (resource === "persistentvolumes" && after === "missing") return "deleted-volume";
  return undefined;
}
