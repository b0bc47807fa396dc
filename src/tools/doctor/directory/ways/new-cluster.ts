/** The ways out for a cluster that has no majority left. Pure. */
import type { Clock } from "../../../../base/platform/clock.ts";
import { bumpFlags } from "../../../../recovery/restore/bump-flags.ts";
import { inferOwner, type Examined } from "../../../../recovery/verdict/clusters.ts";
import { identityOf, membersOf, ownerOf } from "../../../../recovery/verdict/rules/membership.ts";
import { historyOf, ownContentOf } from "../../../../recovery/verdict/rules/own-files.ts";
import {
  isRunning,
  type ClusterVerdict,
} from "../../../../recovery/verdict/members/judge-cluster.ts";
import { usableContentOf } from "../../../../recovery/verdict/members/read-comparison.ts";
import { accessClause, endpointsFlag } from "./membership.ts";
import {
  recoverCommand,
  restoreCommands,
  UNKNOWN_SEAT,
  type KnownBackup,
  type SnapshotSource,
} from "./new-directory.ts";
import {
  behindBackup,
  byLoss,
  commandsOf,
  losing,
  stateLoss,
  type StatedLoss,
  type WayOut,
} from "./way-out.ts";

const ADD_OTHERS = "add the other members one at a time, each with an empty data directory";

/**
 * The way that loses least comes first. Empty unless the outlook is `check-others` or
 * `no-majority`.
 */
export function clusterWays(
  cluster: ClusterVerdict,
  clock: Pick<Clock, "wallNow">,
  backup?: KnownBackup,
): WayOut[] {
  const { outlook, members, sound } = cluster;
  if (outlook !== "check-others" && outlook !== "no-majority") return [];
  const byKept = (a: Examined, b: Examined): number => keptBy(cluster, b) - keptBy(cluster, a);
  const survivor = sound.toSorted(byKept)[0];
  const source = members
    .filter(
      (each) => each.verdict.kind !== "diverged" && (sound.includes(each) || usableContentOf(each)),
    )
    .sort(byKept)[0];
  const ways = survivor === undefined ? [] : [forceWay(cluster, survivor)];
  // The files of a running member must not be replaced.
  if (members.some(isRunning)) return ways;
  if (backup === undefined || (source !== undefined && backup.index <= keptBy(cluster, source))) {
    return byLoss([...ways, restoreWay(cluster, clock, source)]);
  }
  if (source !== undefined) ways.push(restoreWay(cluster, clock, source));
  const end = Math.max(...members.map(committedAt));
  return byLoss([
    ...ways.map((way) => behindBackup(way, end, backup.index)),
    restoreWay(cluster, clock, undefined, backup),
  ]);
}

/** The last entry that a member knows to be committed. */
function committedAt({ facts }: Examined): number {
  return Math.max(
    historyOf(facts)?.hardState.commit ?? 0,
    ownContentOf(facts)?.facts.consistentIndex ?? 0,
  );
}

/** The last entry that a new cluster gets from a member: its log counts only if it starts. */
function keptBy({ sound }: ClusterVerdict, member: Examined): number {
  return sound.includes(member)
    ? committedAt(member)
    : (usableContentOf(member)?.facts.consistentIndex ?? 0);
}

function lossFrom(cluster: ClusterVerdict, kept: number): StatedLoss {
  const committed = Math.max(...cluster.members.map(committedAt));
  if (kept < committed) return stateLoss({ entries: { low: kept + 1, high: committed } });
  return losing("possible", `the writes after entry ${kept}, if there were any`);
}

function forceWay(cluster: ClusterVerdict, survivor: Examined): WayOut {
  const self = [ownerOf(survivor.facts) ?? []].flat();
  const endpoints = endpointsFlag(self);
  const start = `${isRunning(survivor) ? "Restart" : "Start"} the member of ${survivor.facts.directory} once`;
  return {
    action: "force-new-cluster",
    title: `${start} with its usual flags and --force-new-cluster (with --autopilot, walnut autopilot continue on that directory does all of this). If its last start had that flag too, first delete member/autopilot.json. Check that it is the only member, then ${ADD_OTHERS}${accessClause(self)}`,
    ...lossFrom(cluster, keptBy(cluster, survivor)),
    needs: "running",
    commands: endpoints === "" ? [] : [`walnut member list ${endpoints}`],
  };
}

/**
 * A new cluster of the members that are at hand, with the same names and URLs. @param source
 * undefined for a backup
 */
function restoreWay(
  cluster: ClusterVerdict,
  clock: Pick<Clock, "wallNow">,
  source: Examined | undefined,
  backup?: KnownBackup,
): WayOut {
  const { members, memberCount, sound } = cluster;
  const listed = membersOf(
    (source ?? members.find(({ facts }) => membersOf(facts).length > 0) ?? members[0]!).facts,
  );
  const seats = members.flatMap(({ facts }) => {
    const self = listed.find(({ id }) => id === ownerOf(facts)?.id) ?? inferOwner(facts, members);
    // A member that has been removed stays out. One that is not identified is needed only if all
    // are at hand.
    const isWanted =
      self !== undefined || (identityOf(facts).member === null && members.length >= memberCount);
    return isWanted ? [{ facts, self }] : [];
  });
  if (seats.length === 0) seats.push({ facts: (source ?? members[0]!).facts, self: undefined });
  const isAll = seats.length >= listed.length && listed.length > 0;
  const founders = isAll ? listed : seats.map(({ self }) => self ?? UNKNOWN_SEAT);
  const recover =
    source !== undefined && sound.includes(source) ? recoverCommand(source.facts) : undefined;
  const file: SnapshotSource = backup ??
    recover?.source ?? {
      path: source?.facts.layout.dbPath ?? "BACKUP",
      hasHash: source === undefined,
    };
  // With the old token, an old member that comes back would be taken for one of the new cluster.
  const token = `restored-${cluster.id ?? "cluster"}`;
  // A single member works the number out itself. Several members need the same one from the clock.
  const revision = (source && usableContentOf(source)?.revision) ?? 0;
  const flags = [...(file.flags ?? []), ...bumpFlags(revision, clock)];
  const raised = founders.length > 1 ? { ...file, flags } : file;
  const steps = seats.map(({ facts, self }) =>
    restoreCommands(facts, raised, self ?? UNKNOWN_SEAT, founders, token),
  );
  const kept = source === undefined ? backup?.index : keptBy(cluster, source);
  const remarks = [
    ...(kept === undefined ? ["Replace BACKUP with the path of the newest backup."] : []),
    ...seats
      .filter(({ self }) => self === undefined)
      .map(
        ({ facts }) =>
          `Replace NAME and URLS with the name and the peer URLs of the member of ${facts.directory}.`,
      ),
  ];
  const lines = [
    ...(recover === undefined ? [] : [recover.command]),
    ...steps.flatMap(({ make }) => make),
    ...steps.flatMap(({ install }) => install),
  ];
  return {
    action: "new-cluster",
    title: `Make a new cluster from ${source?.facts.directory ?? backup?.path ?? "a backup"}, and start it as before${isAll ? "" : `. Then ${ADD_OTHERS}`}`,
    ...(kept === undefined
      ? { ...losing("since-backup", "all writes since that backup"), needs: "backup" }
      : lossFrom(cluster, kept)),
    ...commandsOf(remarks, lines),
  };
}
