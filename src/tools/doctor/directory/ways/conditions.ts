/**
 * Builds the procedures that `walnut doctor DIR` offers for a data directory whose files are
 * intact, but which has a wrong owner, a full disk, or an alarm. Such a procedure is called a "way
 * out" (`../ways-out.ts`).
 */
import { joinPath } from "../../../../base/platform/paths.ts";
import { shellPath } from "../../../../base/display/shell-word.ts";
import { gibibytes } from "../../../../base/units.ts";
import { doctorCommand } from "../../../../server/member/start/doctor-advice.ts";
import { type Member, memberIdText } from "../../../../storage/membership/member.ts";
import { countReleased } from "../../../../storage/wal/retention.ts";
import type { Condition } from "../../../../recovery/verdict/conditions.ts";
import { membersOf } from "../../../../recovery/verdict/rules/membership.ts";
import { contentOf } from "../../../../recovery/verdict/rules/own-files.ts";
import type { Verdict } from "../../../../recovery/verdict/verdict.ts";
import type { DirectoryFacts } from "../../../../recovery/verdict/read-directory.ts";
import { accessClause, endpointsFlag } from "./membership.ts";
import { commandsOf, LOSES_NOTHING, lossOfKind, type WayOut } from "./way-out.ts";

/** etcd's default of `--quota-backend-bytes`. */
const QUOTA_BYTES_DEFAULT = gibibytes(2);

/** Returns the `walnut doctor` command that checks the directory again. */
export function checkCommand(facts: DirectoryFacts): string {
  return doctorCommand({ dataDir: facts.directory, walDir: facts.walDir }) + searchFlag(facts);
}

/**
 * Returns `--no-search` with a space before it if the user has given that flag, or else nothing.
 * The flag turns off the search for misplaced files (`../elsewhere/find.ts`).
 */
export function searchFlag({ skipsSearch }: DirectoryFacts): string {
  return skipsSearch ? " --no-search" : "";
}

/** Returns the way that gives the member's files to the owner of the data directory. */
export function ownerWay(facts: DirectoryFacts): WayOut {
  const { directory, layout, walDir, hasWalDir, fileSystem } = facts;
  const directories = [layout.memberDir];
  if (walDir !== undefined && hasWalDir) directories.push(walDir);
  const paths = directories.map(shellPath).join(" ");

  const { owner } = fileSystem;
  const user =
    owner === undefined ? `--reference=${shellPath(directory)}` : `${owner.uid}:${owner.gid}`;
  return {
    action: "change-owner",
    title: "As root, give the files to the owner of the directory, and check it again",
    ...LOSES_NOTHING,
    commands: [`chown -R ${user} ${paths}`, `chmod -R u+rwX ${paths}`, checkCommand(facts)],
  };
}

/**
 * Returns the ways out of a full disk.
 *
 * @param fullDirectory a directory on the file system that is full
 */
export function spaceWays(
  facts: DirectoryFacts,
  verdict: Verdict,
  fullDirectory: string,
): WayOut[] {
  return [freeSpaceWay(facts, fullDirectory), ...removeSegmentsWays(facts, verdict)];
}

function freeSpaceWay(facts: DirectoryFacts, fullDirectory: string): WayOut {
  const { leftovers } = facts.fileSystem;
  const hasLeftovers = leftovers.length > 0;
  const opening = hasLeftovers
    ? "Remove the temporary files that the server has left, free"
    : "Free";
  return {
    action: "free-space",
    title: `${opening} some space on the file system or enlarge it, and check it again`,
    ...LOSES_NOTHING,
    commands: [
      ...(hasLeftovers ? [removeCommand(leftovers)] : []),
      `df -h ${shellPath(fullDirectory)}`,
      checkCommand(facts),
    ],
  };
}

/**
 * Offers to remove the WAL segments that the next start does not need, because its snapshot covers
 * them.
 */
function removeSegmentsWays(facts: DirectoryFacts, { plan }: Verdict): WayOut[] {
  const segments = facts.start?.log.segments ?? [];
  // A start begins at a `.snap` file, or else at a snapshot's record in the log. With neither, or
  // if the start fails, the index is 0, which releases no segment.
  const snapshotIndex = (plan?.snapshot ?? plan?.record)?.index ?? 0;
  const released = segments.slice(0, countReleased(segments, snapshotIndex));
  if (released.length === 0) return [];

  const firstKeptIndex = segments[released.length]!.index;
  const paths = released.map(({ name }) => joinPath(facts.layout.walDir, name));
  return [
    {
      action: "remove-segments",
      title: "Or remove the segments of the log that a start does not read, and check it again",
      ...lossOfKind(
        "history",
        `no key, but the entries before ${firstKeptIndex} for undo and recover`,
      ),
      commands: [removeCommand(paths), checkCommand(facts)],
    },
  ];
}

function removeCommand(paths: readonly string[]): string {
  return `rm ${paths.map(shellPath).join(" ")}`;
}

/** Returns the ways out of an alarm. Alarms are replicated, so only a running cluster clears them. */
export function alarmWays(
  facts: DirectoryFacts,
  { alarm, members: alarmedIds }: Extract<Condition, { kind: "alarm" }>,
): WayOut[] {
  const members = membersOf(facts);
  if (alarm === "CORRUPT") return [corruptAlarmWay(members, alarmedIds)];
  return [largerQuotaWay(facts, members), shrinkDatabaseWay(facts, members)];
}

function corruptAlarmWay(members: readonly Member[], alarmedIds: readonly string[]): WayOut {
  const suspects = members
    .filter(({ id }) => alarmedIds.includes(memberIdText(id)))
    .map(({ name }) => name);
  const hint = suspects.length === 0 ? "" : ` (the alarm names ${suspects.join(", ")})`;
  const title =
    members.length > 1
      ? `Give walnut doctor the directories of all members, and repair the one that differs${hint}. Then start them, and clear the alarm`
      : "Start the member, and clear the alarm";
  return { action: "disarm", ...disarmAfter(members, title, []), ...LOSES_NOTHING };
}

/** Suggests a quota of twice the size of `db` in whole GiB, and at least twice the default. */
function largerQuotaWay(facts: DirectoryFacts, members: readonly Member[]): WayOut {
  const doubleSizeGibibytes = Math.ceil((2 * facts.db.bytes) / gibibytes(1));
  const quotaBytes = Math.max(2 * QUOTA_BYTES_DEFAULT, gibibytes(doubleSizeGibibytes));
  const title = `Start ${allMembersText(members)} with a larger quota, such as --quota-backend-bytes=${quotaBytes}, then clear the alarm`;
  return { action: "raise-quota", ...disarmAfter(members, title, []), ...LOSES_NOTHING };
}

/** Compacts the history, if there is any, and defragments `db`. */
function shrinkDatabaseWay(facts: DirectoryFacts, members: readonly Member[]): WayOut {
  const { revision = 0, compactRevision = 0 } = contentOf(facts) ?? {};
  const hasHistory = revision > compactRevision;

  // With gigabytes of data, the work takes longer than the default timeout of five seconds.
  const commands: string[] = [];
  if (hasHistory) commands.push(`walnut compact ${revision} --physical --command-timeout=30m`);
  commands.push("walnut defrag --command-timeout=30m");

  const title = `Or start ${allMembersText(members)} as before, ${hasHistory ? "compact the history, " : ""}free the unused space, and clear the alarm`;
  const loss = hasHistory
    ? lossOfKind("history", `no key, but the revisions before ${revision}`)
    : LOSES_NOTHING;
  return { action: "compact", ...disarmAfter(members, title, commands), ...loss };
}

function allMembersText(members: readonly Member[]): string {
  return members.length > 1 ? "all members" : "the member";
}

/** Returns the part of a way that sends `commands` to the running members, and clears the alarm. */
function disarmAfter(
  members: readonly Member[],
  title: string,
  commands: readonly string[],
): Pick<WayOut, "title" | "needs" | "commands"> {
  let endpoints = endpointsFlag(members);
  const remarks: string[] = [];
  if (endpoints === "") {
    endpoints = "--endpoints=CLIENT_URLS";
    remarks.push("Replace CLIENT_URLS with the client URLs of the members.");
  }
  const lines = [...commands, "walnut alarm disarm"].map((command) => `${command} ${endpoints}`);
  return { title: title + accessClause(members), needs: "running", ...commandsOf(remarks, lines) };
}
