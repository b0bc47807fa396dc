/** The ways out of a full disk, a wrong owner and an alarm. Pure. */
import { joinPath } from "../../../../base/platform/paths.ts";
import { shellPath } from "../../../../base/display/shell-word.ts";
import { gibibytes } from "../../../../base/units.ts";
import { doctorCommand } from "../../../../server/member/start/doctor-advice.ts";
import { memberIdText } from "../../../../storage/membership/member.ts";
import { countReleased } from "../../../../storage/wal/retention.ts";
import type { Condition } from "../../../../recovery/verdict/conditions.ts";
import { membersOf } from "../../../../recovery/verdict/rules/membership.ts";
import { contentOf } from "../../../../recovery/verdict/rules/own-files.ts";
import type { Verdict } from "../../../../recovery/verdict/verdict.ts";
import type { DirectoryFacts } from "../../../../recovery/verdict/read-directory.ts";
import { accessClause, endpointsFlag } from "./membership.ts";
import { commandsOf, LOSES_NOTHING, losing, type WayOut } from "./way-out.ts";

/** etcd's default of `--quota-backend-bytes`. */
const QUOTA_BYTES_DEFAULT = gibibytes(2);

/** The command that checks the directory again. */
export const checkCommand = (facts: DirectoryFacts): string =>
  doctorCommand({ dataDir: facts.directory, walDir: facts.walDir }) + searchFlag(facts);

/** Empty, or with a space before it. */
export const searchFlag = ({ skipsSearch }: DirectoryFacts): string =>
  skipsSearch ? " --no-search" : "";

export function ownerWay(facts: DirectoryFacts): WayOut {
  const { directory, layout, walDir, hasWalDir, fileSystem } = facts;
  const paths = [layout.memberDir, ...(walDir === undefined || !hasWalDir ? [] : [walDir])]
    .map(shellPath)
    .join(" ");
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

export function spaceWays(facts: DirectoryFacts, { plan }: Verdict, folder: string): WayOut[] {
  const { layout, fileSystem, start } = facts;
  const remove = (paths: readonly string[]): string => `rm ${paths.map(shellPath).join(" ")}`;
  const { leftovers } = fileSystem;
  const first =
    leftovers.length === 0 ? "Make" : "Remove the temporary files that the server has left, make";
  const ways: WayOut[] = [
    {
      action: "free-space",
      title: `${first} room on the file system or enlarge it, and check it again`,
      ...LOSES_NOTHING,
      commands: [
        ...(leftovers.length === 0 ? [] : [remove(leftovers)]),
        `df -h ${shellPath(folder)}`,
        checkCommand(facts),
      ],
    },
  ];
  const segments = start?.log.segments ?? [];
  const old = segments.slice(
    0,
    countReleased(segments, (plan?.snapshot ?? plan?.record)?.index ?? 0),
  );
  if (old.length === 0) return ways;
  return [
    ...ways,
    {
      action: "remove-segments",
      title: "Or remove the segments of the log that a start does not read, and check it again",
      ...losing(
        "history",
        `no key, but the entries before ${segments[old.length]!.index} for undo and recover`,
      ),
      commands: [remove(old.map(({ name }) => joinPath(layout.walDir, name))), checkCommand(facts)],
    },
  ];
}

/** An alarm is replicated, so only the running cluster can clear it. */
export function alarmWays(
  facts: DirectoryFacts,
  { alarm, members: named }: Extract<Condition, { kind: "alarm" }>,
): WayOut[] {
  const members = membersOf(facts);
  const known = endpointsFlag(members);
  const endpoints = known === "" ? "--endpoints=CLIENT_URLS" : known;
  const remarks = known === "" ? ["Replace CLIENT_URLS with the client URLs of the members."] : [];
  const running = (
    title: string,
    lines: readonly string[],
  ): Pick<WayOut, "title" | "needs" | "commands"> => ({
    title: title + accessClause(members),
    needs: "running",
    ...commandsOf(
      remarks,
      [...lines, "walnut alarm disarm"].map((line) => `${line} ${endpoints}`),
    ),
  });
  const all = members.length > 1 ? "all members" : "the member";
  if (alarm === "CORRUPT") {
    const suspects = members
      .filter(({ id }) => named.includes(memberIdText(id)))
      .map(({ name }) => name);
    const suspect = suspects.length === 0 ? "" : ` (the alarm names ${suspects.join(", ")})`;
    const title =
      members.length > 1
        ? `Give walnut doctor the directories of all members, and repair the one that differs${suspect}. Then start them, and clear the alarm`
        : "Start the member, and clear the alarm";
    return [{ action: "disarm", ...running(title, []), ...LOSES_NOTHING }];
  }
  const quota = Math.max(
    2 * QUOTA_BYTES_DEFAULT,
    gibibytes(Math.ceil((2 * facts.db.bytes) / gibibytes(1))),
  );
  // A defragmentation of gigabytes takes longer than the default timeout of five seconds.
  const defrag = "walnut defrag --command-timeout=30m";
  const raise = `Start ${all} with a larger quota, such as --quota-backend-bytes=${quota}, then clear the alarm`;
  const { revision = 0, compactRevision = 0 } = contentOf(facts) ?? {};
  const compact =
    revision > compactRevision
      ? [`walnut compact ${revision} --physical --command-timeout=30m`]
      : [];
  const shrink = `Or start ${all} as before, ${compact.length > 0 ? "compact the history, " : ""}free the unused space, and clear the alarm`;
  return [
    { action: "raise-quota", ...running(raise, []), ...LOSES_NOTHING },
    {
      action: "compact",
      ...running(shrink, [...compact, defrag]),
      ...(compact.length === 0
        ? LOSES_NOTHING
        : losing("history", `no key, but the revisions before ${revision}`)),
    },
  ];
}
