/**
 * Finds out how two databases differ, for `walnut diff`. Each database may come from a member or
 * from a backup.
 *
 * A list of different keys does not tell the user whether something is wrong, because one database
 * may simply be behind. So the diff answers two questions:
 *
 * 1. Do the databases have the same history? `compare-histories.ts` compares them revision by
 *    revision.
 * 2. Which keys differ now? `compare-keys.ts` compares the newest versions, and reads only the
 *    values that step 1 has not already shown to be equal.
 */
import { changesAt, compareHistories, type HistoryComparison } from "./compare-histories.ts";
import { compareKeys, type KeyDifference } from "./compare-keys.ts";
import type { DatabaseFile, Version } from "../../../readers/database/database-file.ts";
import type { ReadOptions } from "../../../readers/database/key-value-source.ts";

/** How the histories of two databases relate. */
export interface HistoryRelation {
  /**
   * - `same`: both are at the same revision, and did the same at each revision.
   * - `a-ahead`, `b-ahead`: that database continues the history of the other database.
   * - `parted`: the histories have diverged. The databases did different things at `revision`, or
   *   only one of them has that revision although both have applied the same log entries.
   * - `unknown`: one database ends before the compaction of the other, so they cannot be compared.
   *
   * These words appear in the JSON of `walnut diff`.
   */
  readonly kind: "same" | "a-ahead" | "b-ahead" | "parted" | "unknown";
  /** For `parted`, the first revision that differs. Otherwise the last revision that both have. */
  readonly revision: number;
  /**
   * Set if both databases have applied the log up to this index, but are at different revisions.
   * One of them has then skipped or repeated entries.
   */
  readonly sameIndex?: number;
  /** For `parted`, the changes at `revision` that only `a` or only `b` has made. */
  readonly changes: { readonly a: readonly Version[]; readonly b: readonly Version[] } | undefined;
}

export interface DatabaseDifferences {
  readonly history: HistoryRelation;
  /** The keys that differ, in ascending order. Read them once, while the databases are open. */
  readonly keys: AsyncIterable<KeyDifference>;
}

/** Called with the work that is done and the total work, in the same unit. */
export type OnDiffProgress = (done: number, total: number) => void;

/** The progress has one unit for comparing the histories, and one for sorting each database. */
const PROGRESS_UNITS = 3;

/**
 * Compares the histories at once, and the keys when the caller reads them.
 *
 * @param options Limits the comparison to some keys. The relation then describes only the changes
 *   to these keys.
 */
export async function diffDatabases(
  a: DatabaseFile,
  b: DatabaseFile,
  options: ReadOptions = {},
  onProgress: OnDiffProgress = () => undefined,
): Promise<DatabaseDifferences> {
  const onHistoryProgress: OnDiffProgress = (done, total) =>
    onProgress(done / total, PROGRESS_UNITS);
  const onKeyProgress: OnDiffProgress = (done, total) =>
    onProgress(1 + (done / total) * 2, PROGRESS_UNITS);

  const comparison = await compareHistories(a, b, options, onHistoryProgress);
  const history = await relateHistories(a, b, comparison, options);
  const keys = comparison.isIdentical
    ? noDifferences()
    : compareKeys(a, b, comparison, options, onKeyProgress);
  return { history, keys };
}

/**
 * Whether two databases belong to different clusters, neither of which was restored from the other.
 * That is so if they share no member, and already differ in the first change that both still have.
 *
 * If they have no revision to compare, the result is false, because nothing is known: a restore
 * compacts all history that it shares with its origin.
 */
export async function areUnrelated(a: DatabaseFile, b: DatabaseFile): Promise<boolean> {
  const membersA = a.memberIds();
  const membersB = b.memberIds();
  const areMembersKnown = membersA.length > 0 && membersB.length > 0;
  if (!areMembersKnown || membersA.some((id) => membersB.includes(id))) return false;

  // A new database is at revision 1, so its first change has revision 2.
  const firstComparableRevision = Math.max(a.compactRevision, b.compactRevision, 1) + 1;
  const { history } = await diffDatabases(a, b);
  return history.kind === "parted" && history.revision <= firstComparableRevision;
}

async function relateHistories(
  a: DatabaseFile,
  b: DatabaseFile,
  comparison: HistoryComparison,
  options: ReadOptions,
): Promise<HistoryRelation> {
  const lastCommonRevision = Math.min(a.revision, b.revision);

  // The same entries must lead to the same revision, so neither database is merely ahead here. With
  // a prefix, that counts only if the keys with the prefix differ.
  const concernsSelectedKeys = options.prefix === undefined || !comparison.isIdentical;
  const hasRevisionMismatch =
    a.revision !== b.revision && haveAppliedSameEntries(a, b) && concernsSelectedKeys;

  if (comparison.divergedAt === undefined && !hasRevisionMismatch) {
    return { kind: kindWithoutConflict(a, b), revision: lastCommonRevision, changes: undefined };
  }

  const revision = comparison.divergedAt ?? lastCommonRevision + 1;
  const changes = await changesAt(a, b, revision, options);
  const relation = { kind: "parted", revision, changes } as const;
  return hasRevisionMismatch ? { ...relation, sameIndex: a.applied.consistentIndex } : relation;
}

/**
 * Whether both databases have applied the log up to the same entry. Index 0 means that no entry is
 * recorded as applied. Term 1 proves nothing either: every restored database is at the same entry
 * of that term, whatever its snapshot was.
 */
function haveAppliedSameEntries(
  { applied: a }: DatabaseFile,
  { applied: b }: DatabaseFile,
): boolean {
  const isSameEntry = a.consistentIndex === b.consistentIndex && a.term === b.term;
  return isSameEntry && a.consistentIndex > 0 && a.term !== 1;
}

/** Classifies two histories in which no conflict was found. */
function kindWithoutConflict(a: DatabaseFile, b: DatabaseFile): HistoryRelation["kind"] {
  const lastCommonRevision = Math.min(a.revision, b.revision);
  const latestCompaction = Math.max(a.compactRevision, b.compactRevision);
  if (lastCommonRevision < latestCompaction) return "unknown";
  if (a.revision === b.revision) return "same";
  return a.revision > b.revision ? "a-ahead" : "b-ahead";
}

async function* noDifferences(): AsyncGenerator<never> {}
