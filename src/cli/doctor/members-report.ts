/**
 * The verdict on several members of a cluster as text and as JSON: which one is the newest, and
 * what to do with the others. Pure.
 */
import type { Examined } from "../../recovery/verdict/clusters.ts";
import { identityOf, ownerOf } from "../../recovery/verdict/rules/membership.ts";
import {
  directoriesOf,
  isRunning,
  progressOf,
  type ClusterVerdict,
} from "../../recovery/verdict/members/judge-cluster.ts";
import type { WayOut } from "../../tools/doctor/directory/ways-out.ts";
import { waysText } from "./directory-report.ts";

const namesOf = (members: readonly Examined[]): string => directoriesOf(members).join(", ");

const isDiverged = ({ verdict }: Examined): boolean => verdict.kind === "diverged";

/** The field `together` of each of its directories. */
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

/** The same for a person. */
export function clusterText(cluster: ClusterVerdict, ways: readonly WayOut[]): string[] {
  const { id, members, memberCount, sound, newest, unknown, comparison } = cluster;
  const running = sound.filter(isRunning);
  const starting = sound.filter((each) => !isRunning(each));
  const line = (name: string, text: string, remark = ""): string[] =>
    text === "" ? [] : [`  ${name.padEnd(11)}${text}${remark}`];
  const isOversupplied = memberCount > 0 && members.length > memberCount;
  const progress = newest && progressOf(newest);
  const equal =
    comparison !== undefined && comparison.right.length > 1 ? comparison.right.join(", ") : "";
  return [
    `Cluster ${id ?? "with an unknown ID"}: ${members.length} ${isOversupplied ? "directories for" : "of"} ${memberCount} member${isOversupplied && memberCount === 1 ? "" : "s"}`,
    ...line(
      "newest",
      newest?.facts.directory ?? "",
      `, up to entry ${progress?.index} of term ${progress?.term}`,
    ),
    ...line("running", namesOf(running), " (db not checked)"),
    ...line("start", namesOf(starting) || (running.length === 0 ? "none" : "")),
    ...line("equal", equal, ` (after entry ${comparison?.index})`),
    ...line("diverged", namesOf(members.filter(isDiverged))),
    ...line(
      "damaged",
      namesOf(members.filter((each) => !sound.includes(each) && !isDiverged(each))),
    ),
    ...line("unknown", unknown.join(", "), " (may belong to this cluster)"),
    ...(comparison?.omitted ?? []).flatMap(({ directory, reason }) =>
      line("", `${directory} was not compared: ${reason}`),
    ),
    "",
    ...divergence(cluster),
    ...advice(cluster),
    ...waysText(ways),
  ];
}

function divergence({ comparison, members }: ClusterVerdict): string[] {
  if (comparison?.outcome !== "log" && comparison?.outcome !== "majority") return [];
  const right = comparison.right.join(" and ");
  const why =
    comparison.outcome === "log" ? `the log gives the content of ${right}` : `${right} agree`;
  return [
    `Do not start ${namesOf(members.filter(isDiverged))} before it is repaired or replaced as above: ${why}.`,
  ];
}

function advice({
  outlook,
  members,
  sound,
  unknown,
  majority,
  voterCount,
  copies,
}: ClusterVerdict): string[] {
  switch (outlook) {
    case "copies":
      return copiedMember(copies);
    case "undecided":
      return [
        "The members differ, and it cannot be told which one is right: no majority agrees, and no log is complete.",
        members.length < voterCount
          ? "Run this command again with the directories of all members."
          : "Compare their keys with walnut diff, start the right one once with --force-new-cluster, and add the others again.",
      ];
    case "majority": {
      const isAnyRunning = sound.some(isRunning);
      if (sound.length < members.length || unknown.length > 0) {
        const first = isAnyRunning ? "A majority is running or starts" : "A majority starts";
        return [
          `${first}. Keep these members and start them first; then repair or replace the others.`,
        ];
      }
      if (members.some(({ facts }) => facts.signs.length > 0)) {
        return [
          "These members start, but a db has a sign of damage. Members that are equal may lack the same write, so compare with a backup, too.",
        ];
      }
      if (members.some(({ verdict }) => verdict.kind === "blocked")) {
        return [
          "The files of these members are intact. Keep them all, and do what is printed above.",
        ];
      }
      return [
        isAnyRunning
          ? "Each of these members is running or starts. Keep them all."
          : "All of these members start. Keep them all.",
      ];
    }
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

/** Started together, they would break the cluster. */
function copiedMember(copies: readonly Examined[]): string[] {
  const { facts } = copies[0]!;
  const { member } = identityOf(facts);
  const name = ownerOf(facts)?.name ?? "";
  return [
    `${directoriesOf(copies).join(" and ")} have the log of the same member, ${name === "" ? member : `${name} (${member})`}.`,
    "Start only the one that is in its place. Put the log of the other member back from a copy, or replace that member.",
  ];
}
