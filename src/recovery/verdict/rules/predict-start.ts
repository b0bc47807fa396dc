/**
 * Predicts for `walnut doctor` whether a member would start, from the facts that
 * `../read-directory.ts` has read in its data directory.
 *
 * A start stops at its first error. To name the same error, this file checks the facts in the order
 * in which `boot` reads the files, and leaves the decision itself to `planStart`.
 */
import { CodedError } from "../../../base/errors.ts";
import type { StartFacts } from "../../../server/member/start/plan/start-facts.ts";
import {
  checkUnused,
  planStart,
  type StartPlan,
} from "../../../server/member/start/plan/start-plan.ts";
import type { DirectoryFacts } from "../read-directory.ts";
import { refusalOf, type Refusal } from "../refusal.ts";
import { contentOf } from "./own-files.ts";

/** The outcome of a start. With neither a plan nor an error, the start creates a new member. */
export interface StartPrediction {
  readonly plan: StartPlan | undefined;
  readonly refusal: Refusal | undefined;
  /** Whether `plan` goes back to the previous transaction of `db`. */
  readonly fallsBack: boolean;
}

const CREATES_NEW_MEMBER: StartPrediction = {
  plan: undefined,
  refusal: undefined,
  fallsBack: false,
};

export function predictStart(facts: DirectoryFacts): StartPrediction {
  const { db, log, previous, markerError } = facts;
  const firstAttempt = predictFromNewestTransaction(facts);

  // If only the damage in `db` stops the start, `boot` tries again with the previous transaction.
  const isStoppedByDatabase = db.state === "damaged" && firstAttempt.refusal === db.refusal;
  if (!isStoppedByDatabase || log.state !== "ok" || previous === undefined) return firstAttempt;

  const plan = maybePlan(previous.start);
  if (plan === undefined) return firstAttempt;
  if (markerError !== undefined) return failsWith(markerError);
  return { plan, refusal: undefined, fallsBack: true };
}

/** Returns the plan of a start, or undefined if `planStart` rejects the facts. */
export function maybePlan(start: StartFacts): StartPlan | undefined {
  try {
    return planStart(start);
  } catch (error) {
    if (error instanceof CodedError) return undefined;
    throw error;
  }
}

function predictFromNewestTransaction(facts: DirectoryFacts): StartPrediction {
  const { db, layout, start } = facts;
  if (db.state === "locked") {
    const detail = `${layout.dbPath} is locked: a server uses the directory`;
    return failsWith({ code: "DATA_DIR_LOCKED", detail });
  }
  try {
    return start === undefined ? predictWithoutLog(facts) : predictWithLog(facts, start);
  } catch (error) {
    return failsWith(refusalOf(error));
  }
}

/**
 * Without a log, a start creates a new member, unless a file shows that a member has run here.
 *
 * @throws MemberError if a file shows that
 */
function predictWithoutLog(facts: DirectoryFacts): StartPrediction {
  const { db, layout, snapshots } = facts;

  // The `.snap` files are checked before `db` is opened.
  const snapshotIndexes = snapshots.map(({ index }) => index);
  checkUnused(layout, 0, snapshotIndexes);
  if (db.state === "damaged" && db.content === undefined) return failsWith(db.refusal);

  checkUnused(layout, contentOf(facts)?.facts.consistentIndex ?? 0, snapshotIndexes);
  if (db.state === "damaged") return failsWith(db.refusal);
  return CREATES_NEW_MEMBER;
}

/** @throws the error of `planStart` */
function predictWithLog(
  { db, log, markerError }: DirectoryFacts,
  start: StartFacts,
): StartPrediction {
  // 1. The start opens `db`, and reads the log.
  if (db.state === "damaged" && db.content === undefined) return failsWith(db.refusal);
  if (log.state === "damaged") return failsWith(log.refusal);

  // 2. It makes its plan, and reads the file `damaged-end`.
  const plan = planStart(start);
  if (markerError !== undefined) return failsWith(markerError);

  // 3. It loads all tables of `db`, unless a database from the leader replaces that file.
  if (db.state === "damaged" && plan.database !== "received") return failsWith(db.refusal);
  return { plan, refusal: undefined, fallsBack: false };
}

function failsWith(refusal: Refusal): StartPrediction {
  return { plan: undefined, refusal, fallsBack: false };
}
