/** What a start does with a log and the `db` beside it: for `walnut wal verify` and `wal repair`. */
import { CodedError, describeError } from "../../../base/errors.js";
import { readDatabaseFacts, type DatabaseFacts, type Layout } from "../../../storage/data-directory/index.js";
import { silentLog, type Platform } from "../../../base/platform/index.js";
import type { LogHistory } from "../../../storage/wal/history.js";
import { doctorCommand } from "../../../server/member/start/refusal.js";
import { gatherStartFacts } from "../../../server/member/start/start-facts.js";
import { planStart } from "../../../server/member/start/start-plan.js";
import type { Refusal } from "../../../recovery/verdict/read-database.js";

/** The part of `planStart`'s decision that concerns the log. */
export interface LogVerdict {
  /** `refused`: the start fails, with `refusal`. The others are those of `EndVerdict`. */
  readonly end: "whole" | "torn" | "fetch" | "refused";
  readonly refusal: Refusal | undefined;
  readonly consistentIndex: number;
  /** Why the log was judged alone, as a clause: there is no `db` beside it, a server has it open, or it is damaged. */
  readonly notCompared: string | undefined;
  /** The command that says more. */
  readonly doctor: string;
}

/** The `db` beside a log. `unknown` is a clause with the reason. */
export type DatabaseBeside = { readonly facts: DatabaseFacts } | { readonly unknown: string };

type VerdictPlatform = Pick<Platform, "disk" | "clock">;

/** Reads what a start needs to know of `db`. */
export async function readDatabaseBeside(
  { disk, clock }: VerdictPlatform,
  { dbPath }: Layout,
): Promise<DatabaseBeside> {
  const found = await disk.stat(dbPath);
  if (found?.kind !== "file" || found.size === 0) return { unknown: `there is no ${dbPath}` };
  try {
    return { facts: await readDatabaseFacts({ disk, clock }, dbPath) };
  } catch (error) {
    if (!(error instanceof CodedError)) throw error;
    return { unknown: describeError(error) };
  }
}

/** @param log the strictly read log of this layout */
export async function judgeLog(
  { disk, clock }: VerdictPlatform,
  layout: Layout,
  log: LogHistory,
  database: DatabaseBeside,
): Promise<LogVerdict> {
  const doctor = doctorCommand({ dataDir: layout.dataDir });
  if ("unknown" in database) {
    const end = log.damagedTail === undefined ? "whole" : "torn";
    return { end, refusal: undefined, consistentIndex: 0, notCompared: database.unknown, doctor };
  }
  const common = { consistentIndex: database.facts.consistentIndex, notCompared: undefined, doctor };
  const { facts } = await gatherStartFacts({ disk, clock, log: silentLog }, layout, log, database.facts);
  try {
    const { end } = planStart(facts);
    return { ...common, end: end === "lost" ? "refused" : end, refusal: undefined };
  } catch (error) {
    if (!(error instanceof CodedError)) throw error;
    return { ...common, end: "refused", refusal: { code: String(error.code), detail: error.detail } };
  }
}
