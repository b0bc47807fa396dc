/**
 * A source is a further database that the user names for the salvage of a damaged `db`
 * (`salvage.ts`): a backup, or the `db` of another member. It may be damaged, too.
 *
 * A source can serve in two ways. As a donor, it supplies single leaves and buckets. As a base, it
 * replaces the damaged file: the log is applied to it. Either is right only if the source has the
 * same history as the damaged file, which is checked here.
 */
import { equalBytes } from "../../base/binary/bytes.ts";
import type { DiskFile } from "../../base/platform/disk.ts";
import { DamagedFile } from "../../storage/bolt/salvage/damaged-file.ts";
import { memberIdText } from "../../storage/membership/member.ts";
import { BUCKETS } from "../../storage/mvcc/backend/backend.ts";
import { compareBase } from "../replay/check-base.ts";
import type { ReplayDependencies } from "../replay/replay.ts";
import type { KnownCluster } from "./bucket-repair.ts";
import { SalvageError } from "./errors.ts";
import { isRoot, readRoot } from "./file/root.ts";
import { borrowLeaf, readState, type State } from "./file/state.ts";
import { logRangeAround, type SalvageLog } from "./log/requests.ts";
import type { Pace } from "./pace.ts";
import { compareRevisions, rowsOf, type Row } from "./row.ts";

/**
 * The most rows in which a source may differ from the damaged file. A flipped bit in a value shows
 * only as such a difference, so a few are tolerated. More differences mean another history.
 */
const DIFFERENT_ROWS_MAX = 2;

/**
 * Reads the newest state of a source, and checks it against the state of the damaged file.
 *
 * @throws SalvageError `SALVAGE_SOURCE` if the source is not a database, or has another history
 */
export async function readSource(
  diskFile: DiskFile,
  damagedState: State,
  cluster: KnownCluster | undefined,
  pace: Pace,
): Promise<State> {
  const { path } = diskFile;
  const file = new DamagedFile(diskFile, path, await diskFile.size());
  const root = file.metas.map((meta) => readRoot(file, meta.root)).find(isRoot);
  if (root === undefined) {
    throw new SalvageError(
      "SALVAGE_SOURCE",
      `${path} is no database, or its first pages are damaged: name another source`,
    );
  }

  const source = await readState(file, root, pace, "sources");
  const { equalCount, differentCount, isLastEqual } = await compareRows(damagedState, source, pace);
  const isRelated = equalCount > 0 || mayBeSameCluster(damagedState, source, cluster);
  const hasDiverged = differentCount > DIFFERENT_ROWS_MAX || !isLastEqual;
  if (isRelated && !hasDiverged) return source;

  const reason =
    differentCount > 0
      ? `${differentCount} of the revisions in both are different`
      : "they share neither a revision nor a member";
  throw new SalvageError(
    "SALVAGE_SOURCE",
    `${path} does not have the history of ${damagedState.file.path}: ${reason}. Name a backup or a member of the same cluster`,
  );
}

/** Whether the source knows a member of the damaged file's cluster, or no such member is known. */
function mayBeSameCluster(
  damagedState: State,
  source: State,
  cluster: KnownCluster | undefined,
): boolean {
  const clusterIds = cluster?.members.map(({ id }) => memberIdText(id)) ?? [];
  const knownIds = [...memberIdsOf(damagedState), ...clusterIds];
  return knownIds.length === 0 || memberIdsOf(source).some((id) => knownIds.includes(id));
}

/** Returns the IDs of the current and the removed members. */
function memberIdsOf({ smallBuckets }: State): string[] {
  return [BUCKETS.members, BUCKETS.membersRemoved].flatMap((name) => [
    ...(smallBuckets.get(name)?.rows.keys() ?? []),
  ]);
}

/** Yields the rows of a state's intact leaves. The bytes of each row are a borrowed view. */
export function* reachableRows({ file, leaves }: State): Generator<Row, undefined> {
  for (const leaf of leaves) yield* rowsOf(borrowLeaf(file, leaf), "stored");
}

/** The result of comparing two states at the revisions for which both have a row. */
interface RowComparison {
  equalCount: number;
  differentCount: number;
  /** Whether the newest common revision has the same row in both. True if there is none. */
  isLastEqual: boolean;
}

async function compareRows(damagedState: State, source: State, pace: Pace): Promise<RowComparison> {
  const comparison: RowComparison = { equalCount: 0, differentCount: 0, isLastEqual: true };
  const sourceRows = reachableRows(source);
  let sourceRow = sourceRows.next().value;

  for (const row of reachableRows(damagedState)) {
    while (sourceRow !== undefined && compareRevisions(sourceRow, row) < 0) {
      sourceRow = sourceRows.next().value;
    }
    if (sourceRow === undefined) break;
    if (pace.isDue()) await pace.pause("sources", row.main, damagedState.revision);
    if (compareRevisions(sourceRow, row) > 0) continue;

    comparison.isLastEqual = equalBytes(sourceRow.stored, row.stored);
    if (comparison.isLastEqual) comparison.equalCount++;
    else comparison.differentCount++;
  }
  return comparison;
}

/**
 * Returns the newest source that can serve as a base: it is intact, and the log continues it at
 * least up to the entry `targetIndex`.
 */
export async function findBase(
  dependencies: ReplayDependencies,
  sources: readonly State[],
  log: SalvageLog,
  targetIndex: number,
): Promise<State | undefined> {
  const candidates = sources
    .filter((source) => isIntact(source) && fitsLog(source, log, targetIndex))
    .sort((a, b) => b.appliedIndex - a.appliedIndex);
  for (const source of candidates) {
    const { file, appliedIndex } = source;
    const match = await compareBase(dependencies, log.walDir, file.path, appliedIndex);
    if (match === "accepted") return source;
  }
  return undefined;
}

function isIntact({ damage, file }: State): boolean {
  return damage.length === 0 && file.metas.length >= 2;
}

/** Whether the log leads from a source to `targetIndex`, to judge by indexes and terms alone. */
function fitsLog({ appliedIndex, term }: State, log: SalvageLog, targetIndex: number): boolean {
  if (appliedIndex === 0 || appliedIndex < log.history.restoredAt) return false;

  const range = logRangeAround(log, appliedIndex);
  if (range === undefined || range.high < targetIndex) return false;

  const loggedTerm = log.history.termAt(appliedIndex);
  return term === 0 || loggedTerm === undefined || loggedTerm === term;
}
