/**
 * Finds the old values for an undo. A replay is exact, so it is tried first: from each database,
 * the newest first, and from entry 1. If none has the requests, the values are deduced from what is
 * left of the log, from `db` and from a backup.
 */
import { describeError } from "../../base/errors.ts";
import { decodeWalMetadata } from "../../base/proto/wal.ts";
import { latin1FromBytes } from "../../base/binary/text.ts";
import { BoltError } from "../../storage/bolt/errors.ts";
import { MvccError } from "../../storage/mvcc/errors.ts";
import { WalError } from "../../storage/wal/errors.ts";
import { scanWal } from "../../storage/wal/scan.ts";
import { checkBaseKeys } from "../../recovery/replay/check-base.ts";
import { withHeldLog } from "../../recovery/replay/held-log.ts";
import { ReplayError } from "../../recovery/replay/errors.ts";
import type { ReplayDependencies } from "../../recovery/replay/replay.ts";
import {
  lastAppliedIndex,
  type BaseFile,
  findDatabases,
  findingsOf,
  liveCopyOf,
  type Sources,
} from "../../recovery/replay/base-files.ts";
import { withDeducedTimeline } from "./deduced/deduced-timeline.ts";
import { type Exceptions, withExceptions } from "./exceptions.ts";
import { findDeletion } from "./kubernetes/namespace.ts";
import { Plan, type Gap } from "./plan.ts";
import { precedes, withReplayedTimeline } from "./replayed-timeline.ts";
import type { Located, HistoryPosition, Points, Timeline } from "./timeline.ts";

export interface PlanOptions extends Sources {
  /** The requests to undo; undefined for those of the last deletion of `namespace`. */
  readonly points: Points | undefined;
  /** Requests between the points that are not undone. */
  readonly exceptions?: Exceptions | undefined;
  /** Only keys that begin with these bytes. */
  readonly prefix?: Uint8Array | undefined;
  /** Whether `prefix` is a whole key, so that longer keys are left out. */
  readonly isWholeKey?: boolean;
  /** Only this namespace of Kubernetes, its objects and its volumes. */
  readonly namespace?: string | undefined;
  /** An older database, where `base` is the source itself. */
  readonly backup?: string | undefined;
  /** Path for temporary files, whose names begin with it. They are removed at the end. */
  readonly scratch: string;
}

/** The ID of the cluster that wrote a log; undefined if the log has no intact head. */
export async function clusterIdOf(
  d: ReplayDependencies,
  walDir: string,
): Promise<bigint | undefined> {
  for await (const record of scanWal(d, walDir)) {
    if (record.kind === "metadata") return decodeWalMetadata(record.metadata).clusterId;
    if (record.kind === "entry") return undefined;
  }
  return undefined;
}

/**
 * Calls `visit` with the plan, which is valid until that has ended.
 *
 * @throws ReplayError `REPLAY_NOT_REACHED` with what can be reached
 */
export async function visitPlan(
  d: ReplayDependencies,
  options: PlanOptions,
  visit: (plan: Plan) => Promise<void>,
): Promise<void> {
  const { base, backup, scratch, ...sources } = options;
  if (options.points !== undefined) checkPoints(options.points);
  try {
    await withHeldLog(d, sources.walDir, async (held) => {
      const own = await findDatabases(d, sources, liveCopyOf(scratch));
      const given: BaseFile[] = [];
      for (const path of [base, backup].filter((each) => each !== undefined)) {
        given.push(
          ...(await findDatabases(d, { ...sources, base: path }, liveCopyOf(scratch))).found,
        );
      }
      if (sources.walDir !== undefined) {
        for (const each of given) await checkBaseKeys(held, sources.walDir, each);
      }
      await new Search(held, options, [...own.found, ...given], own.unusable, visit).run();
    });
  } finally {
    for (const path of [scratch, secondOf(scratch), liveCopyOf(scratch)]) {
      await d.disk.removeFile(path).catch(() => undefined); // they may not exist
    }
  }
}

const secondOf = (scratch: string): string => `${scratch}.2`;

class Search {
  readonly #d: ReplayDependencies;
  readonly #options: PlanOptions;
  readonly #prefix: string;
  readonly #visit: (plan: Plan) => Promise<void>;
  readonly #failures: Set<string>;
  /** Newest first. */
  #databases: readonly BaseFile[];
  #isFound = false;

  constructor(
    d: ReplayDependencies,
    options: PlanOptions,
    databases: readonly BaseFile[],
    unusable: readonly string[],
    visit: (plan: Plan) => Promise<void>,
  ) {
    this.#d = d;
    this.#options = options;
    this.#prefix = options.prefix === undefined ? "" : latin1FromBytes(options.prefix);
    this.#visit = visit;
    this.#failures = new Set(unusable);
    this.#databases = databases.toSorted(
      (a, b) => b.revision - a.revision || b.consistentIndex - a.consistentIndex,
    );
  }

  async run(): Promise<void> {
    const { walDir, points, onFindings } = this.#options;
    const [newest] = this.#databases;
    for (const base of this.#databases.filter((each) => precedes(each, points))) {
      if (base.findings === undefined) {
        onFindings?.(base.name, await findingsOf(this.#d, base, walDir));
      }
      const canContinue = walDir !== undefined && base.consistentIndex > 0;
      const isContinued = canContinue && (await this.#replay(base, walDir));
      // An older database alone would not show what happened since.
      if (!isContinued && (base === newest || walDir === undefined)) {
        await this.#replay(base, undefined);
      }
      if (this.#isFound) return;
    }
    if (walDir !== undefined) await this.#replay(undefined, walDir);
    if (!this.#isFound && (walDir !== undefined || this.#databases.length > 1)) {
      await this.#deduce(walDir);
    }
    if (!this.#isFound) throw this.#notFound();
  }

  /** @returns false if the base and the log do not go together, or cannot be read */
  async #replay(base: BaseFile | undefined, walDir: string | undefined): Promise<boolean> {
    const { points, scratch, onProgress = ignore } = this.#options;
    const committedTo = lastAppliedIndex(this.#databases);
    try {
      const options = { walDir, base, points, committedTo, scratch, onProgress };
      const why = await withReplayedTimeline(this.#d, options, (timeline, located) =>
        this.#offer(timeline, located, undefined),
      );
      if (why !== undefined && points !== undefined) this.#failures.add(why);
      return true;
    } catch (error) {
      const isMismatch = error instanceof ReplayError && error.code === "REPLAY_BASE_MISMATCH";
      if (this.#isFound || (isMismatch && base?.path === this.#options.base)) throw error;
      if (base !== undefined && (isMismatch || isDamage(error))) this.#drop(base, error);
      else if (!(error instanceof ReplayError) && !(error instanceof WalError)) throw error;
      return false;
    }
  }

  async #deduce(walDir: string | undefined): Promise<void> {
    const { points, scratch, onProgress = ignore } = this.#options;
    const index = points !== undefined && "index" in points.from ? points.from.index : undefined;
    const databases = this.#databases;
    const options = {
      walDir,
      databases,
      index,
      scratch: [scratch, secondOf(scratch)] as const,
      onProgress,
    };
    try {
      await withDeducedTimeline(this.#d, options, async (timeline) => {
        const { stretch, backup } = timeline;
        if (walDir !== undefined) {
          this.#failures.add(
            `the log has the entries ${stretch.first} to ${stretch.last} as committed`,
          );
        }
        const located = points === undefined ? undefined : timeline.locate(points, this.#prefix);
        await this.#offer(timeline, located, { firstIndex: stretch.first, backup });
      });
    } catch (error) {
      const damaged = databases.find(({ path }) => isDamage(error) && error.path === path);
      if (this.#isFound || damaged === undefined) throw error;
      this.#drop(damaged, error);
      await this.#deduce(walDir);
    }
  }

  /** Makes the plan, if the timeline has what was asked for. */
  async #offer(
    timeline: Timeline,
    located: Located | undefined,
    gap: Gap | undefined,
  ): Promise<void> {
    const { namespace: name, exceptions, isWholeKey = false } = this.#options;
    const deletion =
      located === undefined ? findDeletion(timeline, name!, this.#prefix) : undefined;
    const found = deletion === undefined ? located : locatedAt(timeline, deletion.steps);
    if (found === undefined) return;
    const namespace = name === undefined ? undefined : { name, root: deletion?.root };
    const steps =
      exceptions === undefined ? found.steps : withExceptions(timeline, found.steps, exceptions);
    const plan = new Plan(
      timeline,
      { ...found, steps },
      { prefix: this.#prefix, isWholeKey, namespace },
      gap,
    );
    this.#isFound = true;
    if (isReversed(found.from, found.to)) throw reversed();
    await this.#visit(plan);
  }

  #drop(base: BaseFile, error: unknown): void {
    this.#failures.add(`${base.name} cannot be used: ${describeError(error)}`);
    this.#databases = this.#databases.filter((other) => other !== base);
  }

  #notFound(): ReplayError {
    const { points, namespace, walDir } = this.#options;
    const histories = this.#databases.map(({ name, revision, compactRevision }) =>
      compactRevision < revision
        ? `${name} has the changes of revisions ${Math.max(2, compactRevision + 1)} to ${revision}`
        : `${name} is compacted up to its last revision, ${revision}`,
    );
    const advice =
      walDir === undefined
        ? "a database has no log: give the data directory of a member or an archive, or an older backup with --base"
        : "with --base, a backup from before the deletion is searched, too";
    const what =
      points === undefined
        ? `no deletion of the namespace ${JSON.stringify(namespace)} was found from its beginning on`
        : "the requests cannot be reached";
    const lines = [
      what,
      ...this.#failures,
      ...histories,
      ...(points === undefined || walDir === undefined ? [advice] : []),
    ];
    return new ReplayError("REPLAY_NOT_REACHED", lines.join("\n  "));
  }
}

function checkPoints({ from, to }: Points): void {
  if ("index" in from ? from.index < 1 : from.revision < 2) {
    const detail =
      "the first entry is 1, and the first request that changes a key makes revision 2";
    throw new ReplayError("REPLAY_NOT_REACHED", detail);
  }
  if (to !== "end" && isReversed(from, to)) throw reversed();
}

function isReversed(from: Partial<HistoryPosition>, to: Partial<HistoryPosition>): boolean {
  return (
    (from.index ?? 0) > (to.index ?? Infinity) || (from.revision ?? 0) > (to.revision ?? Infinity)
  );
}

function reversed(): ReplayError {
  return new ReplayError(
    "REPLAY_NOT_REACHED",
    "--from is after --to: give the earlier point to --from, and times with their date",
  );
}

function locatedAt(timeline: Timeline, steps: Located["steps"]): Located {
  const [from, to] = [timeline.placeOf(steps.first), timeline.placeOf(steps.last)];
  return { steps, from, to, refusal: undefined, isIncomplete: false };
}

function isDamage(error: unknown): error is BoltError | MvccError {
  return error instanceof BoltError || error instanceof MvccError;
}

function ignore(): void {
  // Nobody shows the progress.
}
