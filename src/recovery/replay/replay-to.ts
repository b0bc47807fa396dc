/**
 * Replays a log up to a target, which is an entry or a revision. This file chooses the base: the
 * database to whose copy the entries are applied (`replay.ts`).
 *
 * The newest database before the target is tried first, because it leaves the fewest entries to
 * apply. If it is damaged, or the log does not continue it, older databases are tried, and at last
 * the log alone. The reasons of all failures are collected for one error, which also tells the user
 * what can be reached instead.
 *
 * The whole log counts, as for `--force-new-cluster`. A commit is logged only with the next entry,
 * so a crashed member's last acknowledged write usually lies after its commit index.
 */
import { describeError } from "../../base/errors.ts";
import { BoltError } from "../../storage/bolt/errors.ts";
import { ACCEPT_LOSS, describeWrongSum } from "../restore/findings.ts";
import {
  lastAppliedIndex,
  type BaseFile,
  type FoundDatabases,
  type Sources,
} from "./base-files.ts";
import { isMalformed, withBaseAdvice } from "./base.ts";
import { describeGap } from "./committed-entries.ts";
import { ReplayError } from "./errors.ts";
import {
  replay,
  type Replayed,
  type ReplayDependencies,
  type ReplayOptions,
  type ReplayTarget,
} from "./replay.ts";

interface ReplayToOptions extends Pick<
  ReplayOptions,
  "database" | "onEntry" | "onEnd" | "continues" | "pageSum"
> {
  /** The target. Undefined means the end of the log. */
  readonly to: ReplayTarget | undefined;
  /** Whether the base may be at the target index already, so that no entry is applied. */
  readonly mayStartThere: boolean;
}

export type ReplayToResult =
  /** A replay has reached the target. `base` is undefined if it has used the log alone. */
  | { readonly replayed: Replayed; readonly base: BaseFile | undefined }
  /** No replay has reached the target. `failures` has the reason for each attempt. */
  | { readonly replayed: undefined; readonly failures: readonly string[] };

/** Replays the log to a target, from the first base with which that succeeds. */
export async function replayTo(
  dependencies: ReplayDependencies,
  sources: Sources,
  { found }: FoundDatabases,
  options: ReplayToOptions,
): Promise<ReplayToResult> {
  const { walDir, onProgress } = sources;
  if (walDir === undefined) return { replayed: undefined, failures: [] };

  // List the bases, newest first. Undefined stands for the log alone.
  const { to, mayStartThere, ...replayOptions } = options;
  const bases: (BaseFile | undefined)[] = found
    .filter((file) => isBeforeTarget(file, to, mayStartThere))
    .sort((a, b) => b.consistentIndex - a.consistentIndex);
  if (sources.base === undefined) bases.push(undefined);

  const failures: string[] = [];
  const committedTo = lastAppliedIndex(found);
  const uncommittedAfter = Math.max(0, ...found.map(({ consistentIndex }) => consistentIndex));
  for (const base of bases) {
    try {
      const replayed = await replay(dependencies, {
        ...replayOptions,
        walDir,
        committedTo,
        uncommittedAfter,
        ...(to === undefined ? {} : { to }),
        ...(base === undefined ? {} : { base: base.path }),
        ...(onProgress === undefined ? {} : { onProgress }),
      });
      if (replayed.reached) return { replayed, base };
      failures.push(describeEnd(replayed));
    } catch (error) {
      failures.push(reportFailure(error, base, sources));
    }
  }
  return { replayed: undefined, failures };
}

function isBeforeTarget(
  { consistentIndex, revision }: BaseFile,
  target: ReplayTarget | undefined,
  mayStartThere: boolean,
): boolean {
  // Without a consistent index, the file does not say where in the log it belongs.
  if (consistentIndex === 0) return false;
  if (target === undefined) return true;
  if ("revision" in target) return revision < target.revision;
  return mayStartThere ? consistentIndex <= target.index : consistentIndex < target.index;
}

/**
 * Returns the reason why a replay has failed, and calls `onPassedOver` if a damaged base is
 * skipped. It throws any error after which no other base should be tried.
 */
function reportFailure(error: unknown, base: BaseFile | undefined, sources: Sources): string {
  if (error instanceof ReplayError) {
    return base === undefined ? error.detail : `from ${base.name}: ${error.detail}`;
  }
  if (base === undefined) throw error;

  const isNamedByUser = sources.base !== undefined;
  if (isWrongSum(error)) {
    if (!isNamedByUser) sources.onPassedOver?.(describeWrongSum(base.name));
    return wrongSumFailure(base);
  }
  if (isMalformed(error) && !isNamedByUser) {
    const reason = `a replay from a copy of ${base.name} has failed: ${describeError(error)}`;
    sources.onPassedOver?.(reason);
    return `${reason}. \`walnut doctor DIR\` repairs a damaged db`;
  }
  throw withBaseAdvice(error, base.name);
}

/** Whether an error says that the sum of the page checksums proves a lost write. */
export function isWrongSum(error: unknown): boolean {
  return error instanceof BoltError && error.code === "BOLT_PAGE_SUM";
}

/** Says why a database with a lost write was not used, as a failure for `notReachedError`. */
export function wrongSumFailure({ name }: BaseFile): string {
  return `${describeWrongSum(name)}. ${ACCEPT_LOSS}`;
}

/** Says why a replay has found no further entries, as a clause. */
export function describeEnd({ index, revision, end }: Replayed): string {
  const lastEntry = `entry ${index} (revision ${revision})`;
  if (end?.kind === "damaged") {
    return `the log is damaged after ${lastEntry}: ${end.segment}, byte ${end.offset}: ${end.why}`;
  }
  if (end?.kind === "gap") return `${describeGap(end)} in the log, after ${lastEntry}`;
  return `the log ends with ${lastEntry}`;
}

/**
 * Returns the error for a target that neither a replay nor the key history of a database reaches.
 * It lists the failures, and what can be reached instead.
 *
 * @param target undefined for the end of the log
 */
export function notReachedError(
  target: ReplayTarget | undefined,
  failures: readonly string[],
  { found, unusable }: FoundDatabases,
): ReplayError {
  const histories = found.map(
    ({ name, revision, compactRevision }) =>
      `${name} has the history of revisions ${Math.max(1, compactRevision)} to ${revision}`,
  );
  const lines = [
    `${describeTarget(target)} cannot be reached`,
    ...new Set([...failures, ...unusable]),
    ...histories,
    ...adviceOnPastTarget(target, found, failures),
    "with --base, a replay starts from an older snapshot whose next entries are in this log",
  ];
  return new ReplayError("REPLAY_NOT_REACHED", lines.join("\n  "));
}

/** Names other commands that may help if a database is too new to be a base for the target. */
function adviceOnPastTarget(
  target: ReplayTarget | undefined,
  databases: readonly BaseFile[],
  failures: readonly string[],
): string[] {
  if (target === undefined) return [];
  const isPassed = databases.some(({ consistentIndex, revision }) =>
    "index" in target ? consistentIndex >= target.index : revision > target.revision,
  );
  if (!isPassed) return [];

  const advice: string[] = [];
  if ("index" in target) {
    // The database may have the entry's revision, but does not record which entry has made it.
    advice.push(
      "`walnut history DIR KEY` shows the revision N of each entry that changed the key",
      "if N is in that history, `walnut recover DIR --to rev:N -o FILE` has the keys after the entry; subtract 1 from N for those before it",
    );
  }
  if (failures.length > 0) {
    const next = "index" in target ? target.index + 1 : `rev:${target.revision + 1}`;
    advice.push(
      `\`walnut undo DIR --from ${next} --to end\` lists the old values that the log still has`,
    );
  }
  return advice;
}

function describeTarget(target: ReplayTarget | undefined): string {
  if (target === undefined) return "the end of the log";
  return "index" in target ? `entry ${target.index}` : `revision ${target.revision}`;
}
