/**
 * Replays a log, to get the state of a member after any of its entries.
 *
 * The log has requests, but not their results, and `db` has only the newest state and the keys'
 * history since the last compaction. To go further back, a replay applies the committed entries in
 * order to a scratch database. It uses the server's own code for that (`state-machine.ts`), so the
 * result is what the member had: keys with their history, leases, users, alarms and members.
 *
 * If the log begins at entry 1, the scratch database can start empty. Otherwise it starts as a copy
 * of a base, which is a database whose consistent index the log continues without a gap.
 *
 * A replay never changes the log or the base, so both may belong to a running member. By default,
 * it applies only entries that are known to be committed (`committed-entries.ts`).
 */
import type { CodedError } from "../../base/errors.ts";
import type { Store } from "../../storage/mvcc/store.ts";
import type { Outcome } from "../../storage/outcomes/outcome.ts";
import type { Entry } from "../../base/proto/raft.ts";
import { decodeWalMetadata } from "../../base/proto/wal.ts";
import { copyBase } from "./base.ts";
import { describeGap, readCommitted, type LogEnd } from "./committed-entries.ts";
import { ReplayError } from "./errors.ts";
import { withHeldLog } from "./held-log.ts";
import { changesAt, type KeyChange } from "./key-change.ts";
import {
  StateMachine,
  type StateMachineDependencies,
  type StateMachineOptions,
} from "./state-machine.ts";

export type ReplayDependencies = StateMachineDependencies;

/** Where a replay stops: after the entry with this index, or the entry that made this revision. */
export type ReplayTarget = { readonly index: number } | { readonly revision: number };

/** How far a replay has come with copying the `base`, or with reading the `log`. */
export interface ReplayProgress {
  readonly phase: "base" | "log";
  readonly bytesDone: number;
  readonly bytesTotal: number;
}

export interface ReplayOptions {
  /** The directory of the log. */
  readonly walDir: string;
  /**
   * The path of the scratch database. An existing file is replaced. The database is complete when
   * `replay` has returned, and the caller removes it.
   */
  readonly database: string;
  /** The path of a database to start from. Without it, the log must begin at entry 1. */
  readonly base?: string;
  /** What to do if the base has a proven lost write. By default, it is used anyway. */
  readonly pageSum?: StateMachineOptions["pageSum"];
  /** The target. By default, all committed entries are applied. */
  readonly to?: ReplayTarget;
  /**
   * An index up to which entries are known to be committed, because some `db` has applied them. It
   * matters only for the last entries, which the log's own commit index does not cover.
   */
  readonly committedTo?: number;
  /**
   * If this is set, the entries that are not known to be committed are applied too, as by
   * `--force-new-cluster`, provided that they all come after this index. Give the last entry that
   * any database of the member has, because a leader may have replaced the entries up to there.
   */
  readonly uncommittedAfter?: number;
  /** Called before the first entry, with the state of the base. */
  readonly onStart?: (store: AppliedEntry["store"]) => Promise<void>;
  /**
   * Called after each entry. If it returns a promise, the replay waits for that. If it throws, the
   * replay ends with that error.
   */
  readonly onEntry?: (applied: AppliedEntry) => void | Promise<void>;
  /**
   * Continues to the end of the log after the target was reached. Compactions after the target then
   * keep the history since the target.
   */
  readonly continues?: boolean;
  /** Called after the last entry, unless the replay has missed its target. */
  readonly onEnd?: (store: Store) => Promise<void>;
  readonly onProgress?: (progress: ReplayProgress) => void;
}

/** An entry that was just applied. The object is valid until the next entry is applied. */
export interface AppliedEntry {
  readonly entry: Entry;
  /** The revision after the entry. */
  readonly revision: number;
  /** Whether the entry has changed keys, and so has made a new revision. */
  readonly hasChanges: boolean;
  /** The error with which the request was rejected, if it was. */
  readonly rejection: CodedError<string> | undefined;
  /** The response, if the request was carried out. */
  readonly response: unknown;
  /** Returns what the entry did, as a member records it. The result stays valid. */
  readonly outcome: () => Outcome;
  /** Lists the changed keys, with their old and new key-values. It costs nothing until called. */
  readonly changes: () => Iterable<KeyChange>;
  /** The state after the entry, for reads and hashes. */
  readonly store: Pick<Store, "revision" | "compactRevision" | "hashKv" | "find" | "range">;
}

/** The state of the scratch database at the end of a replay. */
export interface Replayed {
  /** The last applied entry. If no entry was applied, `index` and `term` are those of the base. */
  readonly index: number;
  readonly term: number;
  readonly revision: number;
  /** The revision of the last compaction, or -1 if there was none. */
  readonly compactRevision: number;
  /** Whether the target was reached. It is true for a replay without a target. */
  readonly reached: boolean;
  /** Why there were no further entries. It is undefined if the replay has stopped at its target. */
  readonly end: LogEnd | undefined;
  /** Set if entries were applied that are not known to be committed. See `uncommittedAfter`. */
  readonly uncommitted?: UncommittedEnd;
}

/** The last entries of a replay, whose commit the log does not show. */
interface UncommittedEnd {
  readonly count: number;
  /** The revision before these entries. */
  readonly afterRevision: number;
}

/** How the application of the log has ended. */
type AppliedLog = Pick<Replayed, "end" | "uncommitted">;

/**
 * Replays a log into `options.database`. That file may also exist after a failure.
 *
 * @throws ReplayError `REPLAY_BASE_MISSING`, `REPLAY_BASE_IN_USE`, `REPLAY_BASE_MISMATCH`
 * @throws WalError `WAL_NOT_FOUND`
 * @throws BoltError, MvccError for a damaged base
 */
export function replay(
  dependencies: ReplayDependencies,
  options: ReplayOptions,
): Promise<Replayed> {
  return withHeldLog(dependencies, options.walDir, (held) => replayHeldLog(held, options));
}

async function replayHeldLog(
  dependencies: ReplayDependencies,
  options: ReplayOptions,
): Promise<Replayed> {
  const { disk } = dependencies;
  const { base, database, onProgress } = options;

  // 1. Prepare the scratch database. Usually there is no old file to remove.
  await disk.removeFile(database).catch(() => undefined);
  if (base !== undefined) {
    await copyBase(disk, base, database, (bytesDone, bytesTotal) =>
      onProgress?.({ phase: "base", bytesDone, bytesTotal }),
    );
  }

  const machine = await StateMachine.open(dependencies, database, options);
  try {
    // 2. Apply the entries.
    const { store } = machine.tables;
    await options.onStart?.(store);
    const tracker = new TargetTracker(machine, options);
    const applied = await applyLog(dependencies, machine, options, tracker);

    // 3. Let the caller read the final state, and store how far the database has come.
    const { index, term, revision } = machine;
    const { compactRevision } = store;
    const reached = options.to === undefined || tracker.isReached;
    machine.expectReads();
    if (reached) await options.onEnd?.(store);
    machine.saveProgress();
    return { index, term, revision, compactRevision, reached, ...applied };
  } finally {
    await machine.close();
  }
}

/** Applies entries up to the target or the end of the log. */
async function applyLog(
  dependencies: ReplayDependencies,
  machine: StateMachine,
  { walDir, committedTo, uncommittedAfter = Infinity, onEntry, onProgress }: ReplayOptions,
  tracker: TargetTracker,
): Promise<AppliedLog> {
  if (tracker.checkStop()) return { end: undefined };

  const baseIndex = machine.index;
  const batches = readCommitted(dependencies, walDir, {
    after: { index: baseIndex, term: machine.term },
    ...(committedTo === undefined ? {} : { committedTo }),
    onProgress: (bytesDone, bytesTotal) => onProgress?.({ phase: "log", bytesDone, bytesTotal }),
    ...(baseIndex === 0 ? { onRestored: rejectRestoredLog } : {}),
  });

  // 1. Apply the committed entries. `for await` would drop what the generator returns at its end.
  let next = await batches.next();
  while (next.done !== true) {
    const hasStopped = await applyEntries(machine, next.value, onEntry, tracker);
    if (hasStopped) {
      // This closes the log. The argument is not used.
      await batches.return({
        end: { kind: "end" },
        uncommitted: [],
        mayBeReplaced: false,
        metadata: undefined,
      });
      return { end: undefined };
    }
    next = await batches.next();
  }
  const { end, uncommitted, mayBeReplaced, metadata } = next.value;
  checkLogContinuesBase(baseIndex, end);

  // 2. Apply the entries after the logged commit index. For an only voter, every durable entry is
  //    committed. For any other member, these entries count only on request.
  const { index: commitIndex, revision: afterRevision } = machine;
  const areCommitted = isOnlyVoter(machine, metadata);
  const areWanted = commitIndex >= uncommittedAfter && !mayBeReplaced;
  if (!areCommitted && !areWanted) return { end };

  const hasStopped = await applyEntries(machine, uncommitted, onEntry, tracker);
  const count = areCommitted ? 0 : machine.index - commitIndex;
  return {
    end: hasStopped ? undefined : end,
    ...(count === 0 ? {} : { uncommitted: { count, afterRevision } }),
  };
}

/** Applies entries in order. Returns true if it has stopped at the target. */
async function applyEntries(
  machine: StateMachine,
  entries: readonly Entry[],
  onEntry: ReplayOptions["onEntry"],
  tracker: TargetTracker,
): Promise<boolean> {
  // Most entries need no waiting, and an `await` for each would slow the replay down.
  for (const entry of entries) {
    const revisionBefore = machine.revision;
    const applying = machine.apply(entry);
    if (applying !== undefined) await applying;

    if (onEntry !== undefined) {
      const reading = onEntry(describeApplied(machine, entry, revisionBefore));
      if (reading !== undefined) await reading;
    }
    if (tracker.checkStop()) return true;
  }
  return false;
}

/** Notices when a replay reaches its target. */
class TargetTracker {
  isReached = false;
  readonly #machine: StateMachine;
  readonly #target: ReplayTarget | undefined;
  readonly #continues: boolean;

  constructor(machine: StateMachine, { to, continues = false }: ReplayOptions) {
    this.#machine = machine;
    this.#target = to;
    this.#continues = continues;
  }

  /**
   * Compares the state with the target, and returns whether the replay must stop. Call it before
   * the first entry, and after each entry.
   */
  checkStop(): boolean {
    const target = this.#target;
    if (target === undefined) return false;
    if (this.isReached) return !this.#continues;

    const { index, revision } = this.#machine;
    this.isReached = "index" in target ? index >= target.index : revision >= target.revision;
    if (!this.isReached) return false;
    if (!this.#continues) return true;

    // A target revision may be below the current revision, because the base may be past it.
    this.#machine.keepHistory("index" in target ? revision : target.revision);
    return false;
  }
}

function describeApplied(
  machine: StateMachine,
  entry: Entry,
  revisionBefore: number,
): AppliedEntry {
  const { revision, outcome, tables } = machine;
  const hasChanges = revision > revisionBefore;
  return {
    entry,
    revision,
    hasChanges,
    rejection: outcome?.kind === "rejected" ? outcome.error : undefined,
    response: outcome?.kind === "response" ? outcome.response : undefined,
    outcome: () => machine.recordedOutcome,
    changes: () => (hasChanges ? changesAt(tables.store, revision) : []),
    store: tables.store,
  };
}

/** Whether the member that the log's metadata names is the only voter in the replayed state. */
function isOnlyVoter({ confState }: StateMachine, metadata: Uint8Array | undefined): boolean {
  const { voters, votersOutgoing } = confState;
  if (metadata === undefined || voters.length !== 1 || votersOutgoing.length > 0) return false;
  return voters[0] === decodeWalMetadata(metadata).nodeId;
}

function rejectRestoredLog(): never {
  throw new ReplayError(
    "REPLAY_BASE_MISSING",
    "this directory was made from a snapshot, so its log does not have all keys: a later database of this directory is needed to start from",
  );
}

/** Throws if the reading has ended at a gap right after the base. */
function checkLogContinuesBase(baseIndex: number, end: LogEnd): void {
  if (end.kind !== "gap" || end.low !== baseIndex + 1) return;

  const beginning = `the log begins at entry ${end.high + 1}`;
  throw new ReplayError(
    "REPLAY_BASE_MISSING",
    baseIndex === 0
      ? `${beginning}: a database with at least the entries up to ${end.high} is needed to start from`
      : `${beginning}, and the base ends at entry ${baseIndex}: ${describeGap(end)}`,
  );
}
