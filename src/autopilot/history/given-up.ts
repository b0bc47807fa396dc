/**
 * A cluster has split into two histories (see `own-history.ts`), and a person has given one up by
 * running `walnut autopilot set-aside` on a member. This file makes the other members and the
 * backup follow that decision.
 *
 * The member, which is now empty, records and reports whose files it had. So no other member
 * advises the person to give up the remaining history too. And if the backup has the history that
 * was given up, the member _hands the backup over_: it allows the remaining history to write to
 * it.
 */
import type { Disk } from "../../base/platform/disk.ts";
import { joinPath } from "../../base/platform/paths.ts";
import { writeJson } from "../../base/platform/publish.ts";
import { type Layout, layoutOf } from "../../storage/data-directory/layout.ts";
import type { BackupComparison } from "../../backup/service/contract.ts";
import { maybeForkFrom, relate } from "../../backup/service/histories.ts";
import { hasLeader } from "../members/waits.ts";
import { givenUp, type GivenUp, type MemberHistory } from "../report.ts";
import type { Run } from "../run.ts";
import { listDirectoriesAside } from "../set-aside.ts";
import { maybeReadJson } from "../setting-files.ts";
import { maybeHistoryOf } from "../survey.ts";
import { STORE_TIMEOUT_MS } from "./backup-check.ts";
import { maybeGivenUpOn } from "./other-history.ts";
import { ignoreFailure } from "../errors.ts";

/** Returns the path of the note that says whose files were given up. It lies among those files. */
function notePathOf({ memberDir }: Layout, suffix: string): string {
  return joinPath(memberDir + suffix, "given-up.json");
}

/**
 * Records whose files were given up. Call it after the files have moved to the directory with this
 * `suffix`. The note only affects the order in which choices are offered, so I/O errors are
 * ignored.
 */
export async function noteGivenUp(
  disk: Disk,
  layout: Layout,
  suffix: string,
  own: MemberHistory,
): Promise<void> {
  const note: GivenUp = {
    clusterId: own.clusterId,
    memberId: own.memberId,
    forkCount: own.forks?.length,
  };
  await writeJson(disk, notePathOf(layout, suffix), note).catch(ignoreFailure);
}

/**
 * Reads the note of `noteGivenUp`, for `Report.givenUp`. It returns undefined unless the files that
 * were last moved aside are those that a person has given up. Files that were never used do not
 * count.
 */
export async function maybeGivenUp(disk: Disk, layout: Layout): Promise<GivenUp | undefined> {
  const directories = await listDirectoriesAside(disk, layout).catch(ignoreFailure);
  const newest = directories?.findLast(({ cause }) => cause !== "unused");
  if (newest?.cause !== "kept") return undefined;
  return maybeReadJson(disk, notePathOf(layout, newest.suffix), givenUp).catch(ignoreFailure);
}

/**
 * This member's history is being given up, but the backup may contain it, and would then reject the
 * uploads of the remaining history. Returns true if the member must hand the backup over: all
 * members with a leader have another history of this cluster, and the backup has entries of this
 * member from after the two diverged.
 *
 * @param leaderHistories the histories of the members that have a leader
 * @param isDecided whether a person has kept the other history on one of its members. That side may
 *   have no leader yet, because this side has removed it.
 */
export function shouldHandOver(
  own: MemberHistory,
  leaderHistories: readonly (MemberHistory | undefined)[],
  { relation, end }: BackupComparison,
  isDecided = false,
): boolean {
  const [other] = leaderHistories;
  if (other === undefined && !isDecided) return false;
  if (leaderHistories.some((history) => relate(own, history) !== "forked")) return false;

  const logHasAllEntries = relation === "same" || relation === "ahead";
  if (!logHasAllEntries || end?.clusterId !== own.clusterId) return false;

  const fork =
    other === undefined
      ? own.forks?.at(-1)
      : (maybeForkFrom(own, other) ?? maybeForkFrom(other, own));
  return fork !== undefined && end.index > fork.index && end.index <= own.last.index;
}

/**
 * Hands the backup over to the other history, if `shouldHandOver` says so. A failure is ignored:
 * the other members then go on reporting that they are not backed up, with the command that
 * corrects it.
 *
 * @throws the cause of the run's end, if this start of the member (`../run.ts`) ends meanwhile
 */
export async function yieldBackup(run: Run, own: MemberHistory): Promise<void> {
  const { backup, lists, options, journal, orders } = run.context;
  if (backup === undefined) return;

  const others = lists.list.addresses.filter(({ name }) => name !== options.name);
  const responses = await run.ask(others, () => ({ id: run.self.process }));
  const leaderHistories = responses.filter(hasLeader).map(maybeHistoryOf);
  const isDecided = maybeGivenUpOn(own, orders.decision, responses) !== undefined;
  if (leaderHistories.length === 0 && !isDecided) return;

  const { walDir, memberDir } = layoutOf(options.dataDir, options.walDir);
  const handOver = async (): Promise<boolean> => {
    const comparison = await backup.compare({
      walDir,
      memberDir,
      clusterId: own.clusterId,
      last: own.last,
    });
    if (!shouldHandOver(own, leaderHistories, comparison, isDecided)) return false;
    await backup.handOver(own.clusterId);
    return true;
  };
  const isHandedOver = await run.within(STORE_TIMEOUT_MS, handOver().catch(ignoreFailure));
  if (isHandedOver === true) {
    journal.onAction(
      "members",
      "hand-over",
      `the side that an operator has chosen continues the backup at ${backup.url}`,
    );
  }
}
