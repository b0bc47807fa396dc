/**
 * Predicts what the next start of a member does with its write-ahead log, for `walnut wal verify`
 * and `walnut wal repair`.
 *
 * The log alone cannot show whether its damaged end is harmless, because `db` may have applied
 * entries that the log has lost. So this file also reads the `db` beside the log, and asks
 * `planStart`, as the server does.
 */
import { CodedError, describeError } from "../../../base/errors.ts";
import {
  type DatabaseFacts,
  readDatabaseFacts,
} from "../../../storage/data-directory/database-facts.ts";
import type { Layout } from "../../../storage/data-directory/layout.ts";
import { silentLog } from "../../../base/platform/log.ts";
import type { Platform } from "../../../base/platform/platform.ts";
import type { LogHistory } from "../../../storage/wal/history/log-history.ts";
import { doctorCommand } from "../../../server/member/start/doctor-advice.ts";
import {
  gatherStartFacts,
  type GatheredFacts,
} from "../../../server/member/start/plan/gather-facts.ts";
import { planStart, type StartPlan } from "../../../server/member/start/plan/start-plan.ts";
import { unlessRejected } from "../../../server/member/start/unless-rejected.ts";
import type { Refusal } from "../../../recovery/verdict/refusal.ts";
import { wasRepaired } from "../../../storage/wal/repair.ts";

/** The plan of a start, and the facts that were read to make it. */
export interface PlannedStart {
  readonly gathered: GatheredFacts;
  readonly plan: StartPlan;
}

/** The part of `planStart`'s decision that concerns the log. */
export interface LogVerdict {
  /**
   * How the log ends.
   *
   * - `whole`: The log is complete.
   * - `torn`: The end looks like a write that a crash has interrupted. The start cuts it off.
   * - `repaired`: A torn end has been cut off already.
   * - `fetch`: The log lacks entries that `db` has applied, and the leader sends them again.
   * - `refused`: The start fails.
   */
  readonly end: "whole" | "torn" | "repaired" | "fetch" | "refused";
  /** The error with which `planStart` rejects the directory, if it does. */
  readonly refusal: Refusal | undefined;
  /** The consistent index of `db`, or undefined if `db` cannot be read. */
  readonly consistentIndex: number | undefined;
  /**
   * A clause that says why the log was not compared with `db`: the file is missing, a server has it
   * open, or it is damaged. It is undefined if the two were compared.
   */
  readonly notCompared: string | undefined;
  /**
   * The planned start. It is undefined if the start fails, or if the files do not show how it would
   * begin.
   */
  readonly start: PlannedStart | undefined;
  /** The `walnut doctor` command that examines the whole directory. */
  readonly doctor: string;
}

/** What is known of the `db` beside a log. `why` is a clause that says why it was not read. */
export type DatabaseBeside =
  | { readonly kind: "read"; readonly facts: DatabaseFacts }
  /**
   * A server has the file open. The `recent` facts show where a start would begin, but may be out
   * of date already, so they cannot be compared with the end of the log.
   */
  | { readonly kind: "running"; readonly recent: DatabaseFacts | undefined; readonly why: string }
  /** The file is missing or empty. The directory `snap` exists, so a start would create it again. */
  | { readonly kind: "missing"; readonly why: string }
  /** The file is damaged, or there is no directory `snap`. */
  | { readonly kind: "unknown"; readonly why: string };

type VerdictPlatform = Pick<Platform, "disk" | "clock">;

/**
 * Reads what a start needs to know of `db`.
 *
 * @param readRunning reads the facts of a file that a server has locked
 */
export async function readDatabaseBeside(
  { disk, clock }: VerdictPlatform,
  { dbPath, snapDir }: Layout,
  readRunning?: (path: string) => Promise<DatabaseFacts>,
): Promise<DatabaseBeside> {
  const status = await disk.stat(dbPath);
  if (status?.kind !== "file" || status.size === 0) {
    const hasSnapDir = (await disk.stat(snapDir)) !== undefined;
    return { kind: hasSnapDir ? "missing" : "unknown", why: `there is no ${dbPath}` };
  }

  try {
    return { kind: "read", facts: await readDatabaseFacts({ disk, clock }, dbPath) };
  } catch (error) {
    if (!(error instanceof CodedError)) throw error;
    if (error.code !== "BOLT_LOCKED") return { kind: "unknown", why: describeError(error) };
    const recent =
      readRunning === undefined ? undefined : await unlessRejected(() => readRunning(dbPath));
    return { kind: "running", recent, why: "a server has it open" };
  }
}

/**
 * Judges the end of a log, and plans the start that would follow.
 *
 * @param log the log of `layout`, as `readHistoryBySegment` has read it without error
 */
export async function judgeLog(
  { disk, clock }: VerdictPlatform,
  layout: Layout,
  log: LogHistory,
  database: DatabaseBeside,
): Promise<LogVerdict> {
  const databaseFacts = maybeFactsOf(database);
  const defaults = {
    consistentIndex: databaseFacts?.consistentIndex,
    refusal: undefined,
    notCompared: undefined,
    doctor: doctorCommand({ dataDir: layout.dataDir }),
  };
  const tornEnd = (await wasRepaired(disk, layout.walDir, log.damagedTail)) ? "repaired" : "torn";
  const gather = (): Promise<GatheredFacts> =>
    gatherStartFacts({ disk, clock, log: silentLog }, layout, log, databaseFacts);

  // Without a `db` to compare with, the end of the log is judged alone.
  if (database.kind !== "read") {
    const canPlanStart = databaseFacts !== undefined || database.kind === "missing";
    const start = canPlanStart
      ? await unlessRejected(async () => plannedStartOf(await gather()))
      : undefined;
    return {
      ...defaults,
      end: log.damagedTail === undefined ? "whole" : tornEnd,
      notCompared: database.why,
      start,
    };
  }

  const gathered = await gather();
  try {
    const start = plannedStartOf(gathered);
    const ends = { whole: "whole", torn: tornEnd, fetch: "fetch", lost: "refused" } as const;
    return { ...defaults, end: ends[start.plan.end], start };
  } catch (error) {
    if (!(error instanceof CodedError)) throw error;
    return {
      ...defaults,
      end: "refused",
      refusal: { code: String(error.code), detail: error.detail },
      start: undefined,
    };
  }
}

function maybeFactsOf(database: DatabaseBeside): DatabaseFacts | undefined {
  if (database.kind === "running") return database.recent;
  return database.kind === "read" ? database.facts : undefined;
}

function plannedStartOf(gathered: GatheredFacts): PlannedStart {
  return { gathered, plan: planStart(gathered.facts) };
}
