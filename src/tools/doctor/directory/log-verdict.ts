/** What a start does with a log and the `db` beside it: for `walnut wal verify` and `wal repair`. */
import { CodedError, describeError } from "../../../base/errors.ts";
import {
  type DatabaseFacts,
  readDatabaseFacts,
} from "../../../storage/data-directory/database-facts.ts";
import type { Layout } from "../../../storage/data-directory/layout.ts";
import type { Disk } from "../../../base/platform/disk.ts";
import { silentLog } from "../../../base/platform/log.ts";
import { joinPath } from "../../../base/platform/paths.ts";
import type { Platform } from "../../../base/platform/platform.ts";
import type { LogHistory } from "../../../storage/wal/history/log-history.ts";
import { brokenName } from "../../../storage/wal/segment-names.ts";
import { doctorCommand } from "../../../server/member/start/doctor-advice.ts";
import {
  gatherStartFacts,
  type GatheredFacts,
} from "../../../server/member/start/plan/gather-facts.ts";
import { planStart, type StartPlan } from "../../../server/member/start/plan/start-plan.ts";
import { unlessRejected } from "../../../server/member/start/unless-rejected.ts";
import type { Refusal } from "../../../recovery/verdict/refusal.ts";

/** The decision of a start, and what it has read for it. */
export interface PlannedStart {
  readonly gathered: GatheredFacts;
  readonly plan: StartPlan;
}

/** The part of `planStart`'s decision that concerns the log. */
export interface LogVerdict {
  /**
   * `refused`: the start fails, with `refusal`. `repaired`: a torn end was cut off already. The
   * others are those of `EndVerdict`.
   */
  readonly end: "whole" | "torn" | "repaired" | "fetch" | "refused";
  readonly refusal: Refusal | undefined;
  /** Undefined without a readable `db`. */
  readonly consistentIndex: number | undefined;
  /**
   * Why the log was judged alone, as a clause: there is no `db` beside it, a server has it open, or
   * it is damaged.
   */
  readonly notCompared: string | undefined;
  /** Undefined if the start fails, or if the files do not show how it would begin. */
  readonly start: PlannedStart | undefined;
  /** The command that says more. */
  readonly doctor: string;
}

/** The `db` beside a log. `why` is a clause. */
export type DatabaseBeside =
  | { readonly kind: "read"; readonly facts: DatabaseFacts }
  /**
   * Its facts are those of a moment ago: they show where a start would begin, but cannot be
   * compared with the end of the log.
   */
  | { readonly kind: "running"; readonly recent: DatabaseFacts | undefined; readonly why: string }
  /** The directory has its folder, so a start would make it again. */
  | { readonly kind: "missing"; readonly why: string }
  | { readonly kind: "unknown"; readonly why: string };

type VerdictPlatform = Pick<Platform, "disk" | "clock">;

/**
 * Reads what a start needs to know of `db`. @param readRunning reads a file that a server has
 * locked
 */
export async function readDatabaseBeside(
  { disk, clock }: VerdictPlatform,
  { dbPath, snapDir }: Layout,
  readRunning?: (path: string) => Promise<DatabaseFacts>,
): Promise<DatabaseBeside> {
  const found = await disk.stat(dbPath);
  if (found?.kind !== "file" || found.size === 0) {
    return {
      kind: (await disk.stat(snapDir)) === undefined ? "unknown" : "missing",
      why: `there is no ${dbPath}`,
    };
  }
  try {
    return { kind: "read", facts: await readDatabaseFacts({ disk, clock }, dbPath) };
  } catch (error) {
    if (!(error instanceof CodedError)) throw error;
    if (error.code !== "BOLT_LOCKED") return { kind: "unknown", why: describeError(error) };
    const recent = readRunning && (await unlessRejected(() => readRunning(dbPath)));
    return { kind: "running", recent, why: "a server has it open" };
  }
}

/** @param log the strictly read log of this layout */
export async function judgeLog(
  { disk, clock }: VerdictPlatform,
  layout: Layout,
  log: LogHistory,
  database: DatabaseBeside,
): Promise<LogVerdict> {
  const facts = factsOf(database);
  const doctor = doctorCommand({ dataDir: layout.dataDir });
  const common = {
    consistentIndex: facts?.consistentIndex,
    refusal: undefined,
    notCompared: undefined,
    doctor,
  };
  const tornEnd = (await wasRepaired(disk, layout, log)) ? "repaired" : "torn";
  const gather = (): Promise<GatheredFacts> =>
    gatherStartFacts({ disk, clock, log: silentLog }, layout, log, facts);
  if (database.kind !== "read") {
    const mayStart = facts !== undefined || database.kind === "missing";
    const start = mayStart ? await unlessRejected(async () => planned(await gather())) : undefined;
    return {
      ...common,
      end: log.damagedTail === undefined ? "whole" : tornEnd,
      notCompared: database.why,
      start,
    };
  }
  const gathered = await gather();
  try {
    const start = planned(gathered);
    const ends = { whole: "whole", torn: tornEnd, fetch: "fetch", lost: "refused" } as const;
    return { ...common, end: ends[start.plan.end], start };
  } catch (error) {
    if (!(error instanceof CodedError)) throw error;
    return {
      ...common,
      end: "refused",
      refusal: { code: String(error.code), detail: error.detail },
      start: undefined,
    };
  }
}

function factsOf(database: DatabaseBeside): DatabaseFacts | undefined {
  if (database.kind === "running") return database.recent;
  return database.kind === "read" ? database.facts : undefined;
}

const planned = (gathered: GatheredFacts): PlannedStart => ({
  gathered,
  plan: planStart(gathered.facts),
});

/**
 * A repair leaves no zeros after the last record, so that the next start still learns of the loss.
 * Its copy has the bytes that were cut off.
 */
async function wasRepaired(
  disk: Disk,
  { walDir }: Layout,
  { damagedTail: tail }: LogHistory,
): Promise<boolean> {
  if (tail?.kind !== "short-file") return false;
  const copy = await disk.stat(joinPath(walDir, brokenName(tail.segment)));
  return copy !== undefined && copy.size > tail.offset;
}
