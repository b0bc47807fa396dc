/**
 * `walnut undo` puts back the values that some requests have deleted or overwritten. This file
 * finds those old values, and hands them to the caller as a `Plan`.
 *
 * The request itself does not have them: a log entry says `delete app/`, but not which keys existed
 * or what they held. An old value survives only in a database, until a compaction removes it, and
 * in the earlier log entry that wrote it, until that segment is purged. So an undo rebuilds the
 * history of the keys in a scratch store. That is the _key history_, and its revisions are called
 * _steps_ (`key-history.ts`). The old value of a key is what that store has just before the first
 * selected request that changed the key. `key-changes.ts` finds that request, which can be a later
 * request if a filter leaves some out.
 *
 * There are two ways to rebuild the history:
 *
 * 1. Replay it (`replayed-history.ts`). The log is applied to a copy of a database that still has
 *    the state before the requests, or to an empty database if the log begins at entry 1. The
 *    result is exact, so this is tried first: from each database, newest first, and then from entry 1.
 * 2. Deduce it (`deduced/deduce.ts`). If the member's database, `db`, is compacted and the
 *    beginning of the log is purged, no replay has a starting point. The old value is then that of
 *    the last earlier put of the key in the log, or else the version in `db` or in an older backup.
 *    The reader of the log says whether that put took effect (`readers/log/entries/`).
 *
 * A guess is never passed off as a fact. A value that may be wrong carries a `Doubt`, and is
 * written only with `--include-uncertain`. A value that no source has is `unknown`, and its key is
 * skipped.
 *
 * Finding a plan changes neither the source nor the cluster. `same-history.ts` then checks that the
 * cluster has the source's history, and `put-back.ts` writes the old values with ordinary
 * transactions. An undo without any files reads a running cluster's own history instead, and does
 * not use this file (`server/server-plan.ts`).
 */
import { latin1FromBytes } from "../../base/binary/text.ts";
import { describeError } from "../../base/errors.ts";
import { decodeWalMetadata } from "../../base/proto/wal.ts";
import {
  type BaseFile,
  findDatabases,
  findingsOf,
  lastAppliedIndex,
  liveCopyOf,
  type Sources,
} from "../../recovery/replay/base-files.ts";
import { checkBaseKeys } from "../../recovery/replay/check-base.ts";
import { ReplayError } from "../../recovery/replay/errors.ts";
import { withHeldLog } from "../../recovery/replay/held-log.ts";
import type { ReplayDependencies } from "../../recovery/replay/replay.ts";
import { BoltError } from "../../storage/bolt/errors.ts";
import { MvccError } from "../../storage/mvcc/errors.ts";
import { WalError } from "../../storage/wal/errors.ts";
import { scanWal } from "../../storage/wal/scan.ts";
import { withDeducedHistory } from "./deduced/deduce.ts";
import { type ChangeFilter, withExceptions } from "./exceptions.ts";
import { findNamespaceDeletion } from "./kubernetes/namespace-deletion.ts";
import { Plan, type Gap } from "./plan.ts";
import { isOldEnough, withReplayedHistory } from "./replayed-history.ts";
import {
  FIRST_CHANGE_REVISION,
  type HistoryPosition,
  type LocatedRequests,
  type Points,
  type Steps,
  type KeyHistory,
} from "./key-history.ts";

export interface PlanOptions extends Sources, ChangeFilter {
  /**
   * The first and the last request to undo, each as an index or a revision. If they are undefined,
   * the last deletion of `namespace` is undone.
   */
  readonly points: Points | undefined;
  /** Limits the plan to the keys that begin with these bytes. */
  readonly prefix?: Uint8Array | undefined;
  /** Whether `prefix` is a whole key, so that longer keys are left out. */
  readonly isWholeKey?: boolean;
  /** Limits the plan to this Kubernetes namespace, its objects and its volumes. */
  readonly namespace?: string | undefined;
  /**
   * The path of an older database that the user has given with `--base`. It is used when the source
   * is itself a database, so that `base` is already taken.
   */
  readonly backup?: string | undefined;
  /** The paths of all temporary files begin with this path. The files are removed at the end. */
  readonly scratch: string;
}

/** Returns the ID of the cluster that wrote a log, or undefined if the log has no intact head. */
export async function clusterIdOf(
  dependencies: ReplayDependencies,
  walDir: string,
): Promise<bigint | undefined> {
  for await (const record of scanWal(dependencies, walDir)) {
    if (record.kind === "metadata") return decodeWalMetadata(record.metadata).clusterId;
    if (record.kind === "entry") return undefined;
  }
  return undefined;
}

/**
 * Finds the plan and calls `visit` with it. The plan reads from a scratch store, so it is valid
 * only until `visit` has ended.
 *
 * @throws ReplayError `REPLAY_NOT_REACHED` if no source has the requests. Its text says which
 *   entries and revisions the sources do have
 */
export async function visitPlan(
  dependencies: ReplayDependencies,
  options: PlanOptions,
  visit: (plan: Plan) => Promise<void>,
): Promise<void> {
  const { base, backup, scratch, ...sources } = options;
  const { walDir } = sources;
  const liveCopyPath = liveCopyOf(scratch);
  if (options.points !== undefined) checkPoints(options.points);

  try {
    // The log may be read several times. Holding it keeps its segments readable, even if a running
    // server purges them meanwhile.
    await withHeldLog(dependencies, walDir, async (heldDependencies) => {
      // 1. Find the databases of the source, and the databases that the user has named.
      const own = await findDatabases(dependencies, sources, liveCopyPath);
      const named: BaseFile[] = [];
      for (const path of [base, backup]) {
        if (path === undefined) continue;
        const { found } = await findDatabases(
          dependencies,
          { ...sources, base: path },
          liveCopyPath,
        );
        named.push(...found);
      }

      // 2. Reject a named database that belongs to another history than the log.
      if (walDir !== undefined) {
        for (const database of named) await checkBaseKeys(heldDependencies, walDir, database);
      }

      // 3. Look for a key history that has the requests.
      const databases = [...own.found, ...named];
      await new PlanSearch(heldDependencies, options, databases, own.unusable, visit).run();
    });
  } finally {
    for (const path of [scratch, secondScratchOf(scratch), liveCopyPath]) {
      // The file may never have been created.
      await dependencies.disk.removeFile(path).catch(() => undefined);
    }
  }
}

/** Makes one key history after another, until one has the selected requests. */
class PlanSearch {
  readonly #dependencies: ReplayDependencies;
  readonly #options: PlanOptions;
  /** The prefix of the wanted keys, with one character for each byte. */
  readonly #prefix: string;
  readonly #visit: (plan: Plan) => Promise<void>;

  /** Why the attempts so far have failed. These texts become lines of the final error. */
  readonly #failures: Set<string>;
  /** The databases that have not proved unusable, newest first. */
  #databases: readonly BaseFile[];
  /**
   * Whether a plan was made. From then on, an error ends the whole search, and not only one
   * attempt.
   */
  #isFound = false;

  constructor(
    dependencies: ReplayDependencies,
    options: PlanOptions,
    databases: readonly BaseFile[],
    failures: readonly string[],
    visit: (plan: Plan) => Promise<void>,
  ) {
    this.#dependencies = dependencies;
    this.#options = options;
    this.#prefix = options.prefix === undefined ? "" : latin1FromBytes(options.prefix);
    this.#visit = visit;
    this.#failures = new Set(failures);
    this.#databases = databases.toSorted(
      (a, b) => b.revision - a.revision || b.consistentIndex - a.consistentIndex,
    );
  }

  async run(): Promise<void> {
    const { walDir, points, onFindings } = this.#options;

    // 1. Replay from each database that is old enough.
    const [newest] = this.#databases;
    const bases = this.#databases.filter((database) => isOldEnough(database, points));
    for (const base of bases) {
      // Findings are the evidence of damage in a database. Those of a member's own files are
      // already reported, but a backup is examined only when it is used.
      if (base.findings === undefined) {
        onFindings?.(base.name, await findingsOf(this.#dependencies, base, walDir));
      }
      // A consistent index of 0 does not show at which entry the log would continue the database.
      let isContinuedByLog = false;
      if (walDir !== undefined && base.consistentIndex > 0) {
        isContinuedByLog = await this.#tryReplay(base, walDir);
      }

      // A database has a history of its own. But beside a log, only the newest database is used
      // alone, because an older database would not show what has happened since.
      const mayBeUsedAlone = base === newest || walDir === undefined;
      if (!isContinuedByLog && mayBeUsedAlone) await this.#tryReplay(base, undefined);
      if (this.#isFound) return;
    }

    // 2. Replay from entry 1.
    if (walDir !== undefined) await this.#tryReplay(undefined, walDir);

    // 3. Deduce the history. That needs a log, or two databases to compare.
    const canDeduce = walDir !== undefined || this.#databases.length > 1;
    if (!this.#isFound && canDeduce) await this.#tryDeduction(walDir);

    if (!this.#isFound) throw this.#notFoundError();
  }

  /**
   * Looks for the requests in a replayed key history.
   *
   * @returns whether the replay has worked, even if it did not have the requests. It fails if the
   *   log does not continue the base, or if one of them cannot be read
   */
  async #tryReplay(base: BaseFile | undefined, walDir: string | undefined): Promise<boolean> {
    const { points, scratch, onProgress = ignoreProgress } = this.#options;
    const committedTo = lastAppliedIndex(this.#databases);
    try {
      const failure = await withReplayedHistory(
        this.#dependencies,
        { walDir, base, points, committedTo, scratch, onProgress },
        (keyHistory, located) => this.#tryKeyHistory(keyHistory, located, undefined),
      );
      if (failure !== undefined && points !== undefined) this.#failures.add(failure);
      return true;
    } catch (error) {
      if (this.#isFound) throw error;

      // A mismatch means that the log and the base belong to different histories. That ends the
      // search if the user has named this base. Any other database is only dropped.
      const isMismatch = error instanceof ReplayError && error.code === "REPLAY_BASE_MISMATCH";
      const isNamedByUser = base?.path === this.#options.base;
      if (isMismatch && isNamedByUser) throw error;

      if (base !== undefined && (isMismatch || isDatabaseDamage(error))) {
        this.#dropDatabase(base, error);
        return false;
      }
      if (error instanceof ReplayError || error instanceof WalError) return false;
      throw error;
    }
  }

  /** Looks for the requests in a deduced key history. It does without a damaged database. */
  async #tryDeduction(walDir: string | undefined): Promise<void> {
    const { points, scratch, onProgress = ignoreProgress } = this.#options;
    const databases = this.#databases;
    const options = {
      walDir,
      snapDir: this.#options.snapDir,
      databases,
      index: points !== undefined && "index" in points.from ? points.from.index : undefined,
      scratch: [scratch, secondScratchOf(scratch)] as const,
      onProgress,
    };
    try {
      await withDeducedHistory(this.#dependencies, options, async (keyHistory) => {
        // The stretch is the part of the log that was used. It is noted among the failures in
        // advance, because they are shown only if the whole search fails.
        const { stretch, backup, hasOpenOutcomes } = keyHistory;
        if (walDir !== undefined) {
          this.#failures.add(
            `the log has the entries ${stretch.first} to ${stretch.last} as committed`,
          );
        }
        const located = points === undefined ? undefined : keyHistory.locate(points, this.#prefix);
        const unlistedCount = located?.unlistedCount;
        const gap = { firstIndex: stretch.first, backup, hasOpenOutcomes, unlistedCount };
        await this.#tryKeyHistory(keyHistory, located, gap);
      });
    } catch (error) {
      const damaged = databases.find(({ path }) => isDatabaseDamage(error) && error.path === path);
      if (this.#isFound || damaged === undefined) throw error;
      this.#dropDatabase(damaged, error);
      await this.#tryDeduction(walDir);
    }
  }

  /**
   * Makes the plan and visits it, if the key history has the requests. `gap` describes the part of
   * the history that a deduced key history lacks, and is undefined for a replayed key history.
   *
   * @param located undefined if the user has named no points, but only a namespace
   */
  async #tryKeyHistory(
    keyHistory: KeyHistory,
    located: LocatedRequests | undefined,
    gap: Gap | undefined,
  ): Promise<void> {
    const { namespace: name, isWholeKey = false } = this.#options;
    const prefix = this.#prefix;

    let requests = located;
    // The root is the key prefix of the API server that has deleted the namespace, if known.
    let root: string | undefined;
    if (requests === undefined) {
      const deletion = findNamespaceDeletion(keyHistory, name!, prefix);
      if (deletion === undefined) return;
      requests = requestsOfSteps(keyHistory, deletion.steps);
      root = deletion.root;
    }
    requests = { ...requests, steps: withExceptions(keyHistory, requests.steps, this.#options) };

    const namespace = name === undefined ? undefined : { name, root };
    const plan = new Plan(keyHistory, requests, { prefix, isWholeKey, namespace }, gap);
    this.#isFound = true;

    // If one point is an index and the other a revision, only the key history shows their order.
    if (isReversed(requests.from, requests.to)) throw reversedPointsError();
    await this.#visit(plan);
  }

  #dropDatabase(database: BaseFile, error: unknown): void {
    this.#failures.add(`${database.name} cannot be used: ${describeError(error)}`);
    this.#databases = this.#databases.filter((other) => other !== database);
  }

  #notFoundError(): ReplayError {
    const { points, namespace, walDir } = this.#options;
    const headline =
      points === undefined
        ? `no deletion of the namespace ${JSON.stringify(namespace)} was found whose beginning is still in the source`
        : "the requests cannot be reached";
    const lines = [headline, ...this.#failures, ...this.#databases.map(describeHistory)];

    if (walDir === undefined) {
      lines.push(
        "a database has no log: give the data directory of a member or an archive, or an older backup with --base",
      );
    } else if (points === undefined) {
      lines.push("with --base, a backup from before the deletion is searched, too");
    }
    return new ReplayError("REPLAY_NOT_REACHED", lines.join("\n  "));
  }
}

/** Returns the path of the scratch file with which a deduction reads the log. */
function secondScratchOf(scratch: string): string {
  return `${scratch}.2`;
}

function describeHistory({ name, revision, compactRevision }: BaseFile): string {
  if (compactRevision >= revision) {
    return `${name} is compacted up to its last revision, ${revision}`;
  }
  const oldestRevision = Math.max(FIRST_CHANGE_REVISION, compactRevision + 1);
  return `${name} has the changes of revisions ${oldestRevision} to ${revision}`;
}

/** Rejects points that no log can have, before any file is read. */
function checkPoints({ from, to }: Points): void {
  const isTooLow = "index" in from ? from.index < 1 : from.revision < FIRST_CHANGE_REVISION;
  if (isTooLow) {
    const detail =
      "the first entry is 1, and the first request that changes a key makes revision 2";
    throw new ReplayError("REPLAY_NOT_REACHED", detail);
  }
  if (to !== "end" && isReversed(from, to)) throw reversedPointsError();
}

/** Whether `from` is known to be after `to`, by their indexes or by their revisions. */
function isReversed(from: Partial<HistoryPosition>, to: Partial<HistoryPosition>): boolean {
  const hasLaterIndex = (from.index ?? 0) > (to.index ?? Infinity);
  const hasLaterRevision = (from.revision ?? 0) > (to.revision ?? Infinity);
  return hasLaterIndex || hasLaterRevision;
}

function reversedPointsError(): ReplayError {
  return new ReplayError(
    "REPLAY_NOT_REACHED",
    "--from is after --to: give the earlier point to --from, and times with their date",
  );
}

function requestsOfSteps(keyHistory: KeyHistory, steps: Steps): LocatedRequests {
  const from = keyHistory.historyPositionOf(steps.first);
  const to = keyHistory.historyPositionOf(steps.last);
  return { steps, from, to, rejection: undefined, isIncomplete: false };
}

function isDatabaseDamage(error: unknown): error is BoltError | MvccError {
  return error instanceof BoltError || error instanceof MvccError;
}

function ignoreProgress(): void {
  // The caller shows no progress.
}
