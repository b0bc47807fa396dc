/**
 * Judges the data directory of a stopped member: whether it starts, what is lost, and how it can be
 * repaired. `walnut doctor` prints this verdict, and autopilot acts on it.
 *
 * A wrong verdict does harm either way: it stops a sound member, or lets a damaged member serve. So
 * the work has three separate stages, and only the last stage changes any file:
 *
 * 1. `read-directory.ts` reads the facts.
 * 2. `judge` decides from these facts alone, without I/O. Its rules are in `rules/`.
 * 3. `recovery/repair/repair.ts` carries out the repair that the verdict names.
 *
 * Whether a start succeeds is decided by `planStart`, which the server calls, too. So the verdict
 * and the server cannot disagree.
 *
 * What can be saved follows from one rule. Take any state that has applied the entries up to some
 * index, and apply all later entries to it: the result is the member's newest state. `db` is such a
 * state. So are its previous transaction, a database that a leader has sent, and the empty state
 * before a log that is complete from entry 1. A repair begins with the state from which the log
 * reaches furthest. If the files show that later entries have existed, these are lost, unless other
 * voters have them.
 *
 * `members/` revises the verdicts when the directories of several members are at hand.
 * `docs/internals/recovery.md` lists what the files prove.
 */
import { reachOfLogAlone } from "../../storage/wal/history.ts";
import { findConditions, type Condition } from "./conditions.ts";
import type { DirectoryFacts } from "./read-directory.ts";
import type { Refusal } from "./refusal.ts";
import { areMembersInDoubt, chooseRecovery, maybeRepairForEtcd } from "./rules/choose-recovery.ts";
import { findLoss, findUnnoticedLoss, lossAfter } from "./rules/loss.ts";
import { countMembers } from "./rules/membership.ts";
import { contentOf, historyOf } from "./rules/own-files.ts";
import { predictStart, type StartPrediction } from "./rules/predict-start.ts";
import type { Verdict, VerdictKind } from "./verdict.ts";

/** The part of a verdict that says how bad things are, and what to do. */
type Conclusion = Pick<Verdict, "kind" | "lost" | "recovery">;

/** Matches the codes with which a start rejects a directory although its data is intact. */
export const INTACT_DATA_CODES =
  /^(DATA_DIR_LOCKED|DATA_DIR_UNUSABLE|DATA_DIR_NEWER|CLUSTER_DOWNGRADING)$/;

/** The kinds that a condition turns into `blocked`. All other kinds are at least as bad. */
const KINDS_BELOW_BLOCKED: readonly VerdictKind[] = ["healthy", "repairable", "doubtful"];

/** Returns the verdict on one data directory. */
export function judge(facts: DirectoryFacts): Verdict {
  const filesVerdict = judgeFiles(facts);

  // A wrong path looks like lost files, and a repair would give up data that still exists.
  if (facts.elsewhere !== undefined) {
    const conditions: Condition[] = [{ kind: "elsewhere", places: facts.elsewhere }];
    return { ...filesVerdict, kind: "blocked", conditions, lost: null, recovery: undefined };
  }

  const isRejectedThoughIntact = INTACT_DATA_CODES.test(filesVerdict.refusal?.code ?? "");
  const conditions = isRejectedThoughIntact ? [] : findConditions(facts);
  const verdict = withConditions(filesVerdict, conditions);

  const seemsSound = verdict.kind === "healthy" || verdict.kind === "repairable";
  if (seemsSound && facts.signs.length > 0) return { ...verdict, kind: "doubtful" };
  return verdict;
}

/** Adds conditions to a verdict. That makes it `blocked`, unless its kind is worse already. */
export function withConditions(verdict: Verdict, conditions: readonly Condition[]): Verdict {
  if (conditions.length === 0) return verdict;
  const kind = KINDS_BELOW_BLOCKED.includes(verdict.kind) ? "blocked" : verdict.kind;
  return { ...verdict, kind, conditions: [...verdict.conditions, ...conditions] };
}

/** Whether a start succeeds, but has to repair something first. */
export function repairsItself({ plan, fallsBack }: Pick<Verdict, "plan" | "fallsBack">): boolean {
  if (plan === undefined) return false;
  return fallsBack || plan.end !== "whole" || plan.rebuilds || plan.database === "received";
}

/** Judges the log, the snapshots and `db`, without the conditions around them. */
function judgeFiles(facts: DirectoryFacts): Verdict {
  const prediction = predictStart(facts);
  const { plan, refusal, fallsBack } = prediction;
  const memberCount = countMembers(facts);
  const conclusion =
    refusal === undefined
      ? judgeSuccessfulStart(facts, prediction, memberCount)
      : judgeFailedStart(facts, refusal, memberCount);

  const starts = refusal === undefined;
  return { starts, refusal, plan, fallsBack, conditions: [], memberCount, ...conclusion };
}

function judgeSuccessfulStart(
  facts: DirectoryFacts,
  prediction: StartPrediction,
  memberCount: number,
): Conclusion {
  // The start may lose writes without noticing it.
  const unnoticedLoss = findUnnoticedLoss(facts, memberCount);
  if (unnoticedLoss !== null) return { kind: "lossy", lost: unnoticedLoss, recovery: undefined };

  // Without a plan, the start takes the directory for that of a new member.
  const { plan, fallsBack } = prediction;
  if (plan === undefined) {
    const finding =
      facts.db.state === "ok"
        ? "there is no log, and db has no entries"
        : "there is neither a log nor a db";
    const reason =
      `${finding}: a start creates a new member without data. If it was part of a cluster, ` +
      "replace it there (member remove, member add)";
    return { kind: "lossy", lost: { entries: null, reason }, recovery: undefined };
  }

  return {
    kind: repairsItself(prediction) ? "repairable" : "healthy",
    lost: null,
    recovery: maybeRepairForEtcd(facts, plan, fallsBack),
  };
}

function judgeFailedStart(
  facts: DirectoryFacts,
  refusal: Refusal,
  memberCount: number,
): Conclusion {
  // A server is running.
  if (refusal.code === "DATA_DIR_LOCKED") {
    return { kind: "healthy", lost: null, recovery: undefined };
  }

  // The files need no repair, but for example other permissions or another version of the server.
  if (INTACT_DATA_CODES.test(refusal.code)) {
    return { kind: "rebuildable", lost: null, recovery: undefined };
  }

  // No repair is safe while it is unknown whether this member was the only voter.
  if (areMembersInDoubt(facts)) {
    const { consistentIndex } = contentOf(facts)!.facts;
    const reach = Math.max(consistentIndex, reachOfLogAlone(historyOf(facts)));
    return { kind: "lossy", lost: lossAfter(facts, reach), recovery: undefined };
  }

  const recovery = chooseRecovery(facts, refusal, memberCount);
  const lost = findLoss(facts, recovery, memberCount);
  return { kind: lost === null ? "rebuildable" : "lossy", lost, recovery };
}
