/**
 * Prints the report of `walnut doctor DIRECTORY…`.
 *
 * The text has a part for each directory, followed by a summary of each cluster. The JSON has one
 * line for each directory, which repeats the summary of its cluster in the field `together`.
 */
import type { Incident } from "../../../server/reports/incidents/incidents.ts";
import { type ExaminedDirectory, inferOwner } from "../../../recovery/verdict/clusters.ts";
import type { ClusterVerdict } from "../../../recovery/verdict/members/judge-cluster.ts";
import type { DirectoryFacts } from "../../../recovery/verdict/read-directory.ts";
import type { JudgedTogether } from "../directory/members/judge-together.ts";
import { whyNotFixed } from "../directory/not-fixed.ts";
import { type WayOut, waysOut } from "../directory/ways-out.ts";
import { clusterWays } from "../directory/ways/new-cluster.ts";
import type { KnownBackup } from "../directory/ways/new-directory.ts";
import { withoutEndpointsVariable } from "../directory/ways/way-out.ts";
import { maybeAdministratorDir } from "../../../config/cluster-dir/layout.ts";
import type { NodePlatform } from "../../../cli/command/command.ts";
import { basisOf } from "../../db/salvage-flags.ts";
import { cleanEnvironment } from "../../../config/environment/environment.ts";
import { print } from "../../../cli/print/print.ts";
import { readIncidents, recordedIncidentLines } from "./directory-events.ts";
import { backupLines, verdictJson, verdictText } from "./directory-report.ts";
import type { DoctorFlags } from "./flags.ts";
import { clusterJson, clusterText } from "./members-report.ts";

/** What `--fix` has done. The keys of the maps are the paths of data directories. */
export interface FixResults {
  /** A sentence for each change. */
  readonly changes: Map<string, string[]>;
  /**
   * The salvages that were installed. The JSON still reports them, although the facts of the
   * repaired directory have no salvage.
   */
  readonly salvages: Map<string, NonNullable<DirectoryFacts["salvage"]>>;
  /** Whether any repair has ended with an error. */
  hasFailed: boolean;
}

/** All that is printed about one directory. */
interface DirectoryReport extends ExaminedDirectory {
  readonly ways: readonly WayOut[];
  /** The verdict on its cluster, or undefined if it was not judged together with others. */
  readonly cluster: ClusterVerdict | undefined;
  readonly backup: KnownBackup | undefined;
  readonly incidents: readonly Incident[];
  /** A sentence for each change that `--fix` has made. */
  readonly changes: readonly string[];
  /** Why `--fix` has changed nothing, or null if that needs no explanation. */
  readonly notFixed: string | null;
}

const AFTER_LOSS =
  "The report below is about the repaired files. It does not count what the repair has given up.";

/** Prints the verdicts with their ways out, as text or as JSON. */
export async function printDirectories(
  platform: NodePlatform,
  judged: JudgedTogether,
  fixes: FixResults,
  flags: DoctorFlags,
): Promise<void> {
  const { examined, clusters } = judged;
  const backups = await backupsOf(platform, judged, flags);
  const waysOfCluster = (cluster: ClusterVerdict): WayOut[] => {
    const [backup] = cluster.members.flatMap(({ facts }) => backups.get(facts) ?? []);
    return forThisShell(clusterWays(cluster, platform.clock, backup));
  };
  const wishes = {
    hasSources: (flags.from ?? []).length > 0,
    hasBasis: basisOf(flags) !== undefined,
  };

  for (const [position, member] of examined.entries()) {
    const { facts, verdict } = member;
    const cluster = clusters.find(({ members }) => members.includes(member));
    const backup = backups.get(facts);
    const changes = fixes.changes.get(facts.directory) ?? [];
    const isLeftUnchanged = flags.fix && changes.length === 0;
    const report: DirectoryReport = {
      facts,
      verdict,
      ways: forThisShell(waysOut(facts, verdict, inferOwner(facts, examined), backup)),
      cluster,
      backup,
      incidents: await readIncidents(platform.disk, cluster?.members ?? [member]),
      changes,
      notFixed: isLeftUnchanged ? whyNotFixed(member, fixes.hasFailed, wishes) : null,
    };

    if (flags.json) {
      const together = cluster && clusterJson(cluster, waysOfCluster(cluster));
      print(JSON.stringify(directoryJson(report, together, fixes, flags)));
    } else {
      if (position > 0) print("");
      print(...directoryText(report, flags));
    }
  }
  if (flags.json) return;

  for (const cluster of clusters) {
    const incidentLines = recordedIncidentLines(
      await readIncidents(platform.disk, cluster.members),
    );
    print(...incidentLines, "", ...clusterText(cluster, waysOfCluster(cluster)));
  }
}

/** @param together the summary of the directory's cluster, if there is one */
function directoryJson(
  { facts, verdict, ways, incidents, changes, notFixed }: DirectoryReport,
  together: object | undefined,
  fixes: FixResults,
  flags: DoctorFlags,
): object {
  const salvage = fixes.salvages.get(facts.directory);
  const shownFacts = salvage === undefined ? facts : { ...facts, salvage };
  return {
    ...verdictJson(shownFacts, verdict, ways),
    incidents,
    ...(together === undefined ? {} : { together }),
    ...(flags.fix ? { done: changes, notFixed } : {}),
  };
}

function directoryText(report: DirectoryReport, flags: DoctorFlags): string[] {
  const { facts, verdict, ways, cluster, backup, incidents, changes, notFixed } = report;
  const lines: string[] = [];
  if (notFixed !== null) lines.push(notFixed, "");
  if (changes.length > 0) {
    lines.push(...changes, "");
    if (flags.acceptLoss) lines.push(AFTER_LOSS, "");
  }

  // The incidents of a cluster are printed once, with its summary.
  const isCompared = cluster !== undefined;
  const furtherFacts = backupLines(backup);
  if (!isCompared) furtherFacts.push(...recordedIncidentLines(incidents));

  return [...lines, ...verdictText(facts, verdict, ways, isCompared, furtherFacts)];
}

/** Adapts the printed commands to a shell in which `ETCDCTL_ENDPOINTS` is set. */
function forThisShell(ways: WayOut[]): WayOut[] {
  const hasVariable = process.env["ETCDCTL_ENDPOINTS"] !== undefined;
  return hasVariable ? ways.map(withoutEndpointsVariable) : ways;
}

/**
 * Returns the backup of the cluster directory for each data directory that it fits. The backup
 * storage is contacted only if there are ways out among which a restore must be ranked.
 */
async function backupsOf(
  platform: NodePlatform,
  { examined, clusters }: JudgedTogether,
  flags: DoctorFlags,
): Promise<Map<DirectoryFacts, KnownBackup>> {
  const clusterDir = maybeAdministratorDir(flags.clusterDir, cleanEnvironment());
  const isNeeded =
    examined.some(({ verdict }) => verdict.kind === "rebuildable" || verdict.kind === "lossy") ||
    clusters.some((cluster) => clusterWays(cluster, platform.clock).length > 0);
  if (clusterDir === undefined || !isNeeded) return new Map();

  const { findBackups } = await import("./known-backup.ts");
  const directories = examined.map(({ facts }) => facts);
  return findBackups(platform, clusterDir, directories);
}
