/**
 * Describes the history on this member's disk. Autopilot compares histories to find out whether a
 * member may safely start or serve. This is the main file of `history/`.
 *
 * The danger: raft assumes that a cluster ID, a term and an index identify an entry. A forced start
 * breaks that assumption, because it forks the history: the forced member and the members that it
 * has removed can go on with the same ID, terms and indexes, but with different writes. Raft would
 * mix their logs. An old copy of a disk is as dangerous: it looks like an ordinary restart, but
 * lacks acknowledged writes.
 *
 * The mechanism: each member reports a `MemberHistory`. Besides the IDs and the end of the log, it
 * has the forced starts that the history has gone through, and a random name that a member draws
 * when it starts as the only member. etcd's files have no place for these facts, so
 * `server/notes/notes.ts` stores them. `other-history.ts` compares the reports of the members, and
 * `backup-check.ts` compares the log with the backup.
 *
 * A comparison ends in a `Relation`. With `same`, `ahead` or `behind` there is one history, and a
 * side may merely lack entries. With `forked` or `replaced` there are two, and a person must keep
 * one of them: `sides.ts` and `write-counts.ts` tell the person what each side has, and
 * `given-up.ts` helps to carry the decision to the other members and to the backup.
 *
 * Two histories are never merged, and no history is given up without a person's order. The
 * decisions about a start are in `members/decide-return.ts`; this directory supplies their facts.
 */
import { silentLog } from "../../base/platform/log.ts";
import type { Platform } from "../../base/platform/platform.ts";
import { decodeWalMetadata } from "../../base/proto/wal.ts";
import { readDatabasePoint } from "../../storage/data-directory/database-facts.ts";
import { layoutOf } from "../../storage/data-directory/layout.ts";
import { forksAmong } from "../../storage/membership/forks.ts";
import { memberIdText } from "../../storage/membership/member.ts";
import { readHistory } from "../../storage/wal/history.ts";
import { salvageHistory } from "../../storage/wal/history/salvage-history.ts";
import type { Member } from "../../server/member/member.ts";
import type { MemberOptions } from "../../server/member/options.ts";
import type { MemberHistory } from "../report.ts";
import { Notes } from "../../server/notes/notes.ts";
import { ignoreFailure } from "../errors.ts";

/** Stands for a cluster ID or a member ID that the files do not show. */
export const UNKNOWN_ID = "0";

/** Returns the history of a member that has booted. */
export function historyOfMember(member: Member, notes: Notes): MemberHistory {
  const { committed, last } = member.log;
  return {
    clusterId: memberIdText(member.clusterId),
    memberId: memberIdText(member.memberId),
    index: committed.index,
    last,
    revision: member.observe().revision,
    ...originOf(notes),
  };
}

/**
 * Reads the history of a stopped member from its files, which may be damaged. A file that cannot be
 * read contributes nothing, so the IDs may be `UNKNOWN_ID`, and the indexes 0.
 */
export async function historyOfFiles(
  platform: Pick<Platform, "disk" | "clock">,
  options: Pick<MemberOptions, "dataDir" | "walDir"> & { readonly segmentBytes?: number },
): Promise<MemberHistory> {
  const dependencies = { disk: platform.disk, clock: platform.clock, log: silentLog };
  const { walDir, dbPath } = layoutOf(options.dataDir, options.walDir);
  const { segmentBytes } = options;

  // Read the WAL. If it is damaged, take what can be salvaged.
  let log = await readHistory(dependencies, walDir, { segmentBytes }).catch(ignoreFailure);
  if (log === undefined) {
    const salvaged = await salvageHistory(dependencies, walDir).catch(ignoreFailure);
    log = salvaged?.history;
  }

  // An entry that `db` has applied is committed, even if the WAL does not show that.
  const databasePoint = await readDatabasePoint(dependencies, dbPath).catch(ignoreFailure);
  const { consistentIndex = 0, term = 0, revision = 0 } = databasePoint ?? {};
  const commitIndex = Math.max(log?.hardState.commit ?? 0, consistentIndex);
  const lastIndex = Math.max(log?.lastIndex ?? 0, commitIndex);

  // The log may show a forced start that the notes do not have yet.
  const notes = await Notes.read(dependencies, options.dataDir);
  const { clusterId = 0n, nodeId = 0n } = log === undefined ? {} : decodeWalMetadata(log.metadata);
  const committedChanges = log?.changes.filter(({ index }) => index <= commitIndex) ?? [];
  const forks = log === undefined ? [] : forksAmong(committedChanges, log.termAt);
  notes.learnOwn(memberIdText(nodeId), forks);

  const last = { index: lastIndex, term: log?.termAt(lastIndex) ?? term };
  return {
    clusterId: memberIdText(clusterId),
    memberId: memberIdText(nodeId),
    index: commitIndex,
    last,
    revision,
    ...originOf(notes),
  };
}

/**
 * Returns the index of the last entry that `db` has applied, or 0 if `db` cannot be read. The
 * revision from `historyOfFiles` includes the writes up to that entry.
 */
export async function consistentIndexOfFiles(
  { disk, clock }: Pick<Platform, "disk" | "clock">,
  { dataDir, walDir }: Pick<MemberOptions, "dataDir" | "walDir">,
): Promise<number> {
  const pendingRead = readDatabasePoint(
    { disk, clock, log: silentLog },
    layoutOf(dataDir, walDir).dbPath,
  );
  return (await pendingRead.catch(ignoreFailure))?.consistentIndex ?? 0;
}

/** Returns the fields of a history that come from the notes. */
function originOf({ content }: Notes): Partial<MemberHistory> {
  const { forks, raises, replaced, history, conflict, takesOver } = content;
  return { forks, raises, replaced, historyName: history?.name, conflict, takesOver };
}

/**
 * Adopts the random name that the cluster's history has, unless this member already has a name for
 * it. The caller stores the name with `Notes.save`.
 */
export function adoptName(member: Member, notes: Notes, name: string | undefined): void {
  if (name === undefined || notes.content.history !== undefined) return;
  notes.nameHistory(memberIdText(member.memberId), name);
  member.steering.historyName = name;
}

/**
 * Whether a member that has just booted is the only member of its cluster, as after a forced start
 * or a restore on one machine. Only such a member may draw a name for its history, because no other
 * member can have drawn a different name.
 */
export function isAlone({ steering, log, memberId }: Member): boolean {
  return [log.committed, log.last].every(({ index }) => {
    const { members } = steering.loggedMembership(index);
    return members.length === 1 && members[0]!.id === memberId;
  });
}
