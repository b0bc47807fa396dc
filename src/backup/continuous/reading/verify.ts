/**
 * Verifies a whole backup, for `walnut archive verify`.
 *
 * This file checks every object of every timeline (`timeline-check.ts`). Checksums only show that
 * the objects are as they were written, so it then restores the newest state twice, from two
 * snapshots. If both results have the same hash, the log leads exactly from one state of the
 * cluster to the next.
 */
import type { KeysHash } from "../../service/contract.ts";
import { BackupError } from "../../service/errors.ts";
import type { BackupDependencies } from "../dependencies.ts";
import { KEY_ADVICE } from "./advice.ts";
import type { Catalog } from "./catalog.ts";
import type { OpenedTimeline } from "./opened-timeline.ts";
import { rebuildFromTimeline, type RebuildOptions } from "./rebuild-from-timeline.ts";
import { checkTimeline, type TimelineReport } from "./timeline-check.ts";

/** The newest state, as the test restores have made it. */
export interface TestRestore extends Pick<KeysHash, "hash" | "revision"> {
  readonly timeline: number;
  readonly index: number;
  /** The last entry of each snapshot from which the state was restored, newest first. */
  readonly bases: readonly number[];
  /** Whether all restores have given the same keys. */
  readonly agree: boolean;
  /**
   * Warnings that these snapshots show a write that a member's disk had lost. Left out if they show
   * none.
   */
  readonly warnings?: readonly string[];
}

export interface BackupReport {
  /** A report for each timeline, oldest first. */
  readonly timelines: readonly TimelineReport[];
  /** Undefined if nothing can be restored, or if an identity is needed and there is none. */
  readonly recovered: TestRestore | undefined;
  /** Whether no object is damaged, and the test restores do not disagree. */
  readonly isComplete: boolean;
}

export type VerifyOptions = Pick<RebuildOptions, "database" | "onProgress">;

/**
 * Verifies a backup. Damage is listed in the report, and is not thrown.
 *
 * @throws BackupError, with `BACKUP_WRONG_KEY` if there is an identity and it does not open the
 *   newest state
 * @throws DiskError
 */
export async function verifyBackup(
  dependencies: BackupDependencies,
  catalog: Catalog,
  options: VerifyOptions,
): Promise<BackupReport> {
  const timelines: TimelineReport[] = [];
  for (const number of await catalog.numbers()) {
    const opened = await catalog.timeline(number);
    timelines.push(await checkTimeline(dependencies, opened, options.onProgress));
  }

  let recovered: TestRestore | undefined;
  const newest = timelines.findLast(({ reachable }) => reachable.length > 0);
  const canRestore =
    newest !== undefined && (newest.unopened === 0 || dependencies.codec.canDecrypt);
  if (canRestore) {
    const opened = await catalog.timeline(newest.record.number);
    recovered = await restoreTwice(dependencies, opened, newest, options);
  }

  const isIntact = timelines.every(({ damage }) => damage.length === 0);
  return { timelines, recovered, isComplete: isIntact && recovered?.agree !== false };
}

/**
 * Restores the newest restorable state of a timeline from each of the last two snapshots that reach
 * it, and compares the results. If only one snapshot can be used, there is only one restore.
 */
async function restoreTwice(
  dependencies: BackupDependencies,
  { timeline, end }: OpenedTimeline,
  { reachable, snapshots }: TimelineReport,
  options: VerifyOptions,
): Promise<TestRestore> {
  const { from, to } = reachable.at(-1)!;
  const bases = snapshots
    .filter(({ isIntact, index }) => isIntact && from <= index && index <= to)
    .slice(-2);

  const results: Record<"hash" | "revision" | "baseIndex", number>[] = [];
  const warnings: string[] = [];
  for (const base of bases.toReversed()) {
    try {
      const { findings } = await rebuildFromTimeline(dependencies, timeline, {
        ...options,
        end,
        index: to,
        candidates: [base],
        // A wrong page checksum must not stop the check, which reports it as a warning.
        acceptLoss: true,
        onEnd: async ({ tables: { store } }) => {
          const { hash } = await store.hashKv(0);
          results.push({ hash, revision: store.revision, baseIndex: base.index });
        },
      });
      warnings.push(...findings);
    } catch (error) {
      if (!(error instanceof BackupError) || error.code !== "BACKUP_WRONG_KEY") throw error;
      // The older snapshot may be encrypted for an earlier key. Only the newest state must open.
      if (results.length > 0) continue;
      const { code, detail, finding = detail } = error;
      throw new BackupError(code, { finding, advice: KEY_ADVICE });
    }
  }

  const { hash, revision } = results[0]!;
  return {
    timeline: timeline.number,
    index: to,
    revision,
    hash,
    bases: results.map(({ baseIndex }) => baseIndex),
    agree: results.every((result) => result.hash === hash && result.revision === revision),
    ...(warnings.length === 0 ? {} : { warnings }),
  };
}
