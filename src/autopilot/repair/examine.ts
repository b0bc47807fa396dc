/**
 * Examines and repairs the files of a damaged member for autopilot. It implements the interface
 * `Doctor` with the code of the command `walnut doctor`, which is in `recovery/verdict` and
 * `recovery/repair`. The rules for verdicts and repairs are all there; this file gathers the facts
 * and translates the result.
 */
import { silentLog } from "../../base/platform/log.ts";
import type { Platform } from "../../base/platform/platform.ts";
import type { Diagnosis, Directory, Doctor, Examination, MoveAside } from "./doctor.ts";
import { checkBolt } from "../../storage/bolt/check/offline.ts";
import { layoutOf } from "../../storage/data-directory/layout.ts";
import { parseMemberId } from "../../storage/membership/member.ts";
import { walExists } from "../../storage/wal/segment-files.ts";
import { INTACT_DATA_CODES, judge } from "../../recovery/verdict/judge.ts";
import { areMembersInDoubt } from "../../recovery/verdict/rules/choose-recovery.ts";
import {
  identityOf,
  membersOf,
  ownerOf,
  quorumOf,
} from "../../recovery/verdict/rules/membership.ts";
import { contentOf, historyOf, isDatabaseForeign } from "../../recovery/verdict/rules/own-files.ts";
import { maybePlan } from "../../recovery/verdict/rules/predict-start.ts";
import type { Verdict } from "../../recovery/verdict/verdict.ts";
import { copyRecovery, hasWholeLog } from "../../recovery/verdict/members/copy-recovery.ts";
import { readDatabase } from "../../recovery/verdict/read/read-database.ts";
import type { Refusal } from "../../recovery/verdict/refusal.ts";
import { readDirectory, type DirectoryFacts } from "../../recovery/verdict/read-directory.ts";
import {
  completeRepair,
  copyPathOf,
  repairDirectory,
  type RepairOptions,
} from "../../recovery/repair/repair.ts";
import { completeSalvage, installSalvage } from "../../recovery/repair/install-salvage.ts";
import { withSalvageFacts } from "../../recovery/verdict/salvage/read-salvage.ts";

export const autopilotDoctor: Doctor = {
  examine,

  async canRebuild(platform, { dataDir, ...options }) {
    const facts = await readDirectory(platform, dataDir, options);
    return facts.log.state === "ok" && maybePlan({ ...facts.start!, db: undefined }) !== undefined;
  },

  async complete({ disk }, { dataDir, walDir }) {
    const layout = layoutOf(dataDir, walDir);
    await completeRepair(disk, layout);
    await completeSalvage(disk, layout);
  },
};

async function examine(
  platform: Platform,
  directory: Directory,
  hasFailedToStart: boolean,
  appliedAtStop?: number,
): Promise<Examination> {
  const quietPlatform = { ...platform, log: silentLog };
  const { dataDir, walDir, segmentBytes } = directory;
  let facts = await readDirectory(platform, dataDir, { walDir, segmentBytes });
  facts = await withAllPages(platform, { ...facts, appliedAtStop }, hasFailedToStart);

  // The member may have to be repaired from its own files alone: if it is the only voter, or if
  // `db` would be rebuilt from the log. Then also find out what can be salvaged from the damaged
  // files.
  const firstVerdict = judge(facts);
  if (isOnlyVoter(facts, firstVerdict) || firstVerdict.recovery?.from === "without-db") {
    facts = await withSalvageFacts(quietPlatform, facts);
  }

  const verdict = judge(facts);
  const copyPath = copyPathOf(facts.layout);
  const optionsWith = (moveAside: MoveAside): RepairOptions => ({
    segmentBytes,
    moveAside: (_disk, path) => moveAside(path).then(() => `Moved ${path}.`),
  });
  return {
    diagnosis: diagnosisOf(facts, verdict, await isLogElsewhere(platform, facts)),
    copyPath,
    fix: async (moveAside) => {
      const options = optionsWith(moveAside);
      if (verdict.recovery!.from === "salvage") {
        await installSalvage(quietPlatform, facts, undefined, options.moveAside);
      } else {
        await repairDirectory(platform, facts, verdict.recovery!, options);
      }
    },
    checkCopy: async () => {
      const problem = await maybePageProblem(platform, copyPath);
      if (problem !== undefined) return problem.detail;
      const copy = await readDatabase(quietPlatform, copyPath);
      if (copy.state !== "ok") {
        return copy.state === "damaged" ? copy.refusal.detail : `it is ${copy.state}`;
      }
      const recovery = copyRecovery({ path: copyPath, content: copy.content, compared: [] }, facts);
      if (recovery === undefined) return "its member list lacks this member";
      return async (moveAside) => {
        await repairDirectory(platform, facts, recovery, optionsWith(moveAside));
      };
    },
  };
}

/**
 * Adds the result of a check of all pages of `db` to the facts. Doctor reads only the pages that a
 * start reads, but the member may have failed on a page that is read later.
 */
async function withAllPages(
  platform: Platform,
  facts: DirectoryFacts,
  hasFailedToStart: boolean,
): Promise<DirectoryFacts> {
  const { db, layout } = facts;
  // Doctor expects that a start gets past this damage by using the previous transaction of `db`.
  // But a start has just failed, so rule that transaction out.
  if (db.state === "damaged" && hasFailedToStart && judge(facts).starts) {
    return { ...facts, previous: undefined };
  }
  const refusal = db.state === "ok" ? await maybePageProblem(platform, layout.dbPath) : undefined;
  if (refusal === undefined) return facts;
  return {
    ...facts,
    db: { state: "damaged", bytes: db.bytes, refusal, content: contentOf(facts) },
  };
}

/**
 * Checks all pages of a database, and returns the first problem. The meta pages 0 and 1 do not
 * count, because a crash may tear one of them, and the other meta page is then used.
 */
async function maybePageProblem(platform: Platform, path: string): Promise<Refusal | undefined> {
  return (await checkBolt(platform, path)).find(({ page }) => page !== 0 && page !== 1);
}

/**
 * Whether a member with `--wal-dir` may be looking in the wrong place. A missing log, a missing
 * `member` directory or a second log inside that directory suggests a wrong flag, or a volume that
 * is not mounted.
 */
async function isLogElsewhere(
  { disk }: Platform,
  { walDir, layout, log }: DirectoryFacts,
): Promise<boolean> {
  if (walDir === undefined || walDir === layoutOf(layout.dataDir).walDir) return false;
  if (log.state === "missing" || (await disk.stat(layout.memberDir)) === undefined) return true;
  return walExists(disk, layoutOf(layout.dataDir).walDir);
}

function isOnlyVoter(facts: DirectoryFacts, verdict: Verdict): boolean {
  return (
    quorumOf(facts, verdict).voters === 1 && ownerOf(facts)?.isLearner !== true && !isJoining(facts)
  );
}

/**
 * Whether the files name members, but not their owner. A member that has only just joined may know
 * only the first member of the cluster, and must not take itself for the only voter.
 */
function isJoining(facts: DirectoryFacts): boolean {
  return membersOf(facts).length > 0 && ownerOf(facts) === undefined;
}

function logStateOf(facts: DirectoryFacts): Diagnosis["log"] {
  if (facts.log.state === "missing") return "missing";
  return hasWholeLog(facts) ? "whole" : "damaged";
}

function maybeLosslessRepair({ refusal, recovery, lost }: Verdict): Diagnosis["losslessRepair"] {
  const isLossless = refusal !== undefined && recovery !== undefined && lost === null;
  if (!isLossless) return undefined;
  return recovery.from === "without-db" ? "rebuild" : "fix";
}

function diagnosisOf(facts: DirectoryFacts, verdict: Verdict, isMisplaced: boolean): Diagnosis {
  const { refusal, conditions } = verdict;
  const { cluster, member } = identityOf(facts);
  const hasDiskOrOwnerProblem = conditions.some(
    ({ kind }) => kind === "disk-full" || kind === "owner",
  );
  const isIntact = INTACT_DATA_CODES.test(refusal?.code ?? "") || refusal?.code === "BOLT_VERSION";
  const mayHaveOtherVoters = isOnlyVoter(facts, verdict) && areMembersInDoubt(facts);
  return {
    refusal: refusal?.detail,
    isBlocked: hasDiskOrOwnerProblem || isIntact || isMisplaced || mayHaveOtherVoters,
    isMixed: isDatabaseForeign(facts, refusal),
    log: logStateOf(facts),
    lastIndex: historyOf(facts)?.lastIndex ?? 0,
    hasDatabase: facts.db.state === "ok",
    isOnlyVoter: isOnlyVoter(facts, verdict),
    losslessRepair: maybeLosslessRepair(verdict),
    clusterId: cluster === null ? undefined : parseMemberId(cluster),
    memberId: member === null ? undefined : parseMemberId(member),
    members: membersOf(facts),
  };
}
