/** Each of these bugs takes out one safeguard against an operator's mistake. See `../canaries.ts`. */
import type { Canary } from "../canary.ts";
import { carelessPlanOf, type ManualRecovery, type Mistake } from "./plan.ts";

type Change = readonly [file: string, find: string, replace: string];

const MEMBERS = "autopilot/members";
const RETURN = `${MEMBERS}/decide-return`;
const BY_BACKUP = `${MEMBERS}/decide-by-backup`;
const NOBODY_ASKS: Change = ["backup/service/ownership", "if (isFree(view))", "if (true)"];
const FORCE_DOES_NOT_ASK: Change = [
  `${MEMBERS}/returns`,
  "orders.force !== undefined && !isOnlyVoter",
  "false",
];
const FORCE_KEEPS_REVISION: Change = [
  "server/member/start/cases/force",
  "return forced.removesVoters &&",
  "return false &&",
];

/** Makes a canary that runs only on the seeds whose plan has this mistake or ending. */
function canary(
  name: string,
  what: string,
  mistake: Mistake | ManualRecovery | "comeback",
  ...changes: readonly Change[]
): Canary {
  return {
    name: `careless-${name}`,
    what,
    careless: (seed) => {
      const { rounds, comeback, manualRecovery } = carelessPlanOf(seed);
      const ending = comeback === undefined ? manualRecovery : "comeback";
      return mistake === ending || rounds.some((round) => round.mistake === mistake);
    },
    changes: changes.map(([file, find, replace]) => ({ file: `src/${file}.ts`, find, replace })),
  };
}

export const CARELESS_CANARIES: readonly Canary[] = [
  canary(
    "flag-forces",
    "a left-over --force-new-cluster is obeyed although the others run",
    "left-over-force",
    [RETURN, "?? skipNeedlessForce(facts)", ""],
    FORCE_DOES_NOT_ASK,
  ),
  canary(
    "newer-files-go",
    "a member that is ahead of a forced cluster gives up its files",
    "lost-quorum",
    ["autopilot/decide-set-aside", "!isContained(relate(known, other))", "false"],
  ),
  canary("one-list-decides", "the leader's list alone removes voters", "wrong-list", [
    `${MEMBERS}/cluster-facts`,
    "|| !isListOfMajority(facts)",
    "",
  ]),
  canary(
    "revisions-repeat",
    "`continue` does not raise the revision",
    "small-side-continues",
    [`${MEMBERS}/returns`, "await noteLoss(disk, layout, committedTo);", ""],
    FORCE_KEEPS_REVISION,
  ),
  canary(
    "force-drops-log-end",
    "--force-new-cluster drops the entries after the logged commit index",
    "forced-survivor",
    [
      "server/member/start/cases/force",
      "    state,\n    database.progress.consistentIndex,",
      "{ ...state, entries: state.entries.filter(({ index }) => index <= Math.max(state.hardState.commit, database.progress.consistentIndex)) }, database.progress.consistentIndex,",
    ],
  ),
  canary(
    "force-keeps-revision",
    "--force-new-cluster does not raise the revision",
    "forced-survivor",
    FORCE_KEEPS_REVISION,
  ),
  canary(
    "restore-ignores-clock",
    "two restores of one backup get the same revision",
    "restored-twice",
    [
      "backup/continuous/restore",
      "return revisionAbove(isAheadOfClock ? snapshotRevision : seenRevision, clockRevision);",
      "return seenRevision + REVISION_BUMP;",
    ],
  ),
  canary(
    "existing-founds",
    "an empty member founds a cluster despite the state existing",
    "wiped-with-own-list",
    [`${MEMBERS}/decide-arrival`, "if (!mayBootstrap)", "if (false)"],
  ),
  canary(
    "replaced-serves",
    "files that a restore has replaced are served again",
    "volumes-vanish",
    [BY_BACKUP, 'case "replaced":', 'case "replaced": return undefined;'],
  ),
  canary("behind-serves", "a member that is behind its backup serves", "old-copies", [
    BY_BACKUP,
    "return decideWhenBehind(facts, backup);",
    "return undefined;",
  ]),
  canary(
    "survivor-skips-backup",
    "a survivor goes on without the newer entries of the backup",
    "lost-quorum",
    [
      BY_BACKUP,
      "return decideWhenBehind(facts, backup);",
      "return facts.isOnlyVoter ? decideWhenBehind(facts, backup) : undefined;",
    ],
  ),
  canary("clone-takes-backup", "an idle owner does not answer its clone", "clone", [
    "backup/continuous/owner-check",
    "if (this.#maybeOwner() === undefined)",
    "if (true)",
  ]),
  canary(
    "rejection-is-quiet",
    "a cluster that is not backed up does not ask for a person",
    "restore-drill",
    [`${MEMBERS}/members-part`, "if (rejection !== undefined)", "if (false)"],
  ),
  canary(
    "drill-takes-backup",
    "a restored cluster does not ask the backup's owner",
    "restore-drill",
    NOBODY_ASKS,
  ),
  canary(
    "copy-takes-backup",
    "a cloned disk does not ask the backup's owner",
    "cloned-disks",
    NOBODY_ASKS,
  ),
  canary(
    "small-side-takes-backup",
    "a forced member does not ask the owner",
    "small-side-continues",
    NOBODY_ASKS,
    FORCE_DOES_NOT_ASK,
  ),
  canary(
    "choices-are-unweighed",
    "the first choice is always to drop the member's own history",
    "small-side-continues",
    ["autopilot/orders/choices", "if (!areLossesKnown)", "if (true)"],
    [`${MEMBERS}/conflicts`, "isOwnSidePreferred(facts, history) ?", "false ?"],
  ),
  canary(
    "replaced-takes-backup",
    "a replaced member is told to continue, and does not ask the backup's owner",
    "comeback",
    [`${MEMBERS}/backup-choices`, ' && cause !== "replaced"', ""],
    [`${MEMBERS}/backup-choices`, '"behind-backup" || cause === "replaced"', '"behind-backup"'],
  ),
  canary(
    "restore-is-promised",
    "set-aside promises a restore at addresses where there is none",
    "comeback",
    [`${MEMBERS}/backup-choices`, "isRestorableAt(list.addresses, end.voters)", "true"],
  ),
  canary("loss-is-understated", "a choice counts one lost write too few", "comeback", [
    "autopilot/orders/choices",
    "if (lostWrites === 0) return NO_LOSS;",
    "lostWrites &&= lostWrites - 1; if (lostWrites === 0) return NO_LOSS;",
  ]),
  canary(
    "forks-look-alike",
    "two forced histories do not notice each other",
    "two-sides-continue",
    ["autopilot/history/other-history", "if (other?.clusterId !== own.clusterId)", "if (true)"],
  ),
  canary(
    "stale-url-restores",
    "one member restores its former backup URL",
    "stale-folder",
    [`${MEMBERS}/decide-arrival`, "backupSettingsWait(responses)", "undefined"],
    [`${MEMBERS}/decide-arrival`, "backupContentsWait(self.name, responses)", "undefined"],
  ),
  canary(
    "local-store-restores",
    "one member restores a backup that only it sees",
    "unshared-store",
    [`${MEMBERS}/decide-arrival`, "backupContentsWait(self.name, responses)", "undefined"],
  ),
  canary(
    "gap-is-ignored",
    "a frame that a late upload has replaced starts no snapshot",
    "late-uploads",
    [
      "backup/continuous/writing/maintenance/timeline-maintainer",
      "snapshot && this.snapshot === snapshot",
      "false",
    ],
  ),
  canary("backup-skips-entry", "the backup has an empty entry in place of a write", "wrong-clock", [
    "backup/continuous/format/entries",
    "function encodeEntries(timelineId: string, entries: readonly Entry[]): Uint8Array {",
    "function encodeEntries(timelineId: string, entries: readonly Entry[]): Uint8Array { entries = entries.map((e) => e.index === 20 && e.type === 0 ? { ...e, data: new Uint8Array() } : e);",
  ]),
  canary("clock-selects", "a restore to a time believes the clock", "wrong-clock", [
    "backup/continuous/reading/wrong-clocks",
    "if (!wasSetBack && isInOrder(outline))",
    "if (true)",
  ]),
  canary("clock-deletes", "the retention believes the clock", "wrong-clock", [
    "backup/continuous/writing/maintenance/decide-upkeep",
    "name.index <= expiredIndex && ",
    "",
  ]),
];
