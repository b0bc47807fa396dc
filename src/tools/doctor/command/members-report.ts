/**
 * Formats the verdict on several data directories of one cluster as text and as JSON. It says which
 * member is the newest, whether a majority starts, and what to do with the other members. Nothing
 * here does I/O.
 */
import type { ExaminedDirectory } from "../../../recovery/verdict/clusters.ts";
import {
  type ClusterVerdict,
  directoriesOf,
  isRunning,
  progressOf,
} from "../../../recovery/verdict/members/judge-cluster.ts";
import { identityOf, ownerOf } from "../../../recovery/verdict/rules/membership.ts";
import type { WayOut } from "../directory/ways-out.ts";
import { labelledLine, waysText } from "./directory-report.ts";

/** Returns the field `together`, which is in the JSON of each of the cluster's directories. */
export function clusterJson(cluster: ClusterVerdict, ways: readonly WayOut[]): object {
  const { outlook, memberCount, voterCount, newest, comparison, members } = cluster;
  return {
    outlook,
    memberCount,
    voterCount,
    newest: newest?.facts.directory ?? null,
    comparison: comparison ?? null,
    replace: comparison?.outcome === "undecided" ? [] : directoriesOf(members.filter(isDiverged)),
    waysOut: ways,
  };
}

/** Returns the summary of a cluster, which follows the texts of its directories. */
export function clusterText(cluster: ClusterVerdict, ways: readonly WayOut[]): string[] {
  return [
    heading(cluster),
    ...groupLines(cluster),
    "",
    ...divergenceLines(cluster),
    ...adviceLines(cluster),
    ...waysText(ways),
  ];
}

function heading({ id, members, memberCount }: ClusterVerdict): string {
  const name = `Cluster ${id ?? "with an unknown ID"}`;
  const hasTooManyDirectories = memberCount > 0 && members.length > memberCount;
  if (!hasTooManyDirectories) return `${name}: ${members.length} of ${memberCount} members`;
  const noun = memberCount === 1 ? "member" : "members";
  return `${name}: ${members.length} directories for ${memberCount} ${noun}`;
}

/** Lists the directories in groups, such as `running` and `damaged`. Empty groups are left out. */
function groupLines({ members, sound, newest, unknown, comparison }: ClusterVerdict): string[] {
  const lines: string[] = [];
  const addGroup = (label: string, directories: readonly string[], remark = ""): void => {
    if (directories.length > 0) lines.push(labelledLine(label, directories.join(", ") + remark));
  };

  if (newest !== undefined) {
    const progress = progressOf(newest);
    const remark = `, up to entry ${progress?.index} of term ${progress?.term}`;
    addGroup("newest", [newest.facts.directory], remark);
  }

  const stopped = sound.filter((member) => !isRunning(member));
  addGroup("running", directoriesOf(sound.filter(isRunning)), " (db not checked)");
  addGroup("start", sound.length === 0 ? ["none"] : directoriesOf(stopped));

  if (comparison !== undefined && comparison.right.length > 1) {
    addGroup("equal", comparison.right, ` (after entry ${comparison.index})`);
  }

  const damaged = members.filter((member) => !sound.includes(member) && !isDiverged(member));
  addGroup("diverged", directoriesOf(members.filter(isDiverged)));
  addGroup("damaged", directoriesOf(damaged));
  addGroup("unknown", unknown, " (may belong to this cluster)");

  for (const { directory, reason } of comparison?.omitted ?? []) {
    lines.push(labelledLine("", `${directory} was not compared: ${reason}`));
  }
  return lines;
}

/** Warns against starting the diverged members, if the comparison has shown which are right. */
function divergenceLines({ comparison, members }: ClusterVerdict): string[] {
  if (comparison?.outcome !== "log" && comparison?.outcome !== "majority") return [];
  const right = comparison.right.join(" and ");
  const evidence =
    comparison.outcome === "log" ? `the log gives the content of ${right}` : `${right} agree`;
  const diverged = directoriesOf(members.filter(isDiverged)).join(", ");
  return [`Do not start ${diverged} before it is repaired or replaced as above: ${evidence}.`];
}

/** Says what to do with the cluster as a whole. */
function adviceLines(cluster: ClusterVerdict): string[] {
  const { outlook, members, majority, voterCount, copies } = cluster;
  switch (outlook) {
    case "copies":
      return copiesAdvice(copies);
    case "undecided":
      return [
        "The members differ, and it cannot be told which one is right: no majority agrees, and no log is complete.",
        members.length < voterCount
          ? "Run this command again with the directories of all members."
          : "Compare their keys with walnut diff, start the right one once with --force-new-cluster, and add the others again.",
      ];
    case "majority":
      return [majorityAdvice(cluster)];
    case "after-repair":
      return ["No majority starts. Repair these members as above before you start the cluster."];
    case "elsewhere":
      return [
        "No majority starts from these paths, but more files were found near them. Use those files, and run this command again.",
        "If they are of no use, add --no-search for the other ways out.",
      ];
    case "check-others":
      return [
        `Check the other members first: if ${majority} of all ${voterCount} start, keep them, and repair or replace the rest as above.`,
        "The following applies only if they do not.",
      ];
    case "no-majority":
      return [
        `The majority is lost: ${majority} of the ${voterCount} voting members are needed. If the others cannot be brought back, make sure`,
        "that they never start again with their old files, and go on as follows.",
      ];
  }
}

/** Returns the advice for a cluster in which a majority runs or starts. */
function majorityAdvice({ members, sound, unknown }: ClusterVerdict): string {
  const isAnyRunning = sound.some(isRunning);
  const needsRepairs = sound.length < members.length || unknown.length > 0;
  if (needsRepairs) {
    const state = isAnyRunning ? "A majority is running or starts" : "A majority starts";
    return `${state}. Keep these members and start them first; then repair or replace the others.`;
  }
  if (members.some(({ facts }) => facts.signs.length > 0)) {
    return "These members start, but a db has a sign of damage. Members that are equal may lack the same write, so compare with a backup, too.";
  }
  if (members.some(({ verdict }) => verdict.kind === "blocked")) {
    return "The files of these members are intact. Keep them all, and do what is printed above.";
  }
  return isAnyRunning
    ? "Each of these members is running or starts. Keep them all."
    : "All of these members start. Keep them all.";
}

/**
 * Returns the advice for directories that have the log of the same member. If they were started
 * together, they would break the cluster.
 */
function copiesAdvice(copies: readonly ExaminedDirectory[]): string[] {
  const { facts } = copies[0]!;
  const { member: id } = identityOf(facts);
  const name = ownerOf(facts)?.name ?? "";
  const member = name === "" ? id : `${name} (${id})`;
  return [
    `${directoriesOf(copies).join(" and ")} have the log of the same member, ${member}.`,
    "Start only the one that is in its place. Put the log of the other member back from a copy, or replace that member.",
  ];
}

function isDiverged({ verdict }: ExaminedDirectory): boolean {
  return verdict.kind === "diverged";
}
