/** Prints the report of `walnut archive verify` for the URL of a continuous backup. */
import { join } from "node:path";
import { timeText } from "../../backup/continuous/reading/advice.ts";
import { Catalog } from "../../backup/continuous/reading/catalog.ts";
import type { TimelineReport } from "../../backup/continuous/reading/timeline-check.ts";
import { type BackupReport, verifyBackup } from "../../backup/continuous/reading/verify.ts";
import { isUnreadable } from "../../backup/service/errors.ts";
import type { Reach } from "../../readers/cluster/backup-reach.ts";
import type { ClientOptions } from "../../client/client.ts";
import { FILES } from "../../config/cluster-dir/layout.ts";
import type { NodePlatform } from "../../cli/command/command.ts";
import { humanBytes } from "../../base/display/human-bytes.ts";
import { ageClause } from "../../cli/print/backup-age.ts";
import { print } from "../../cli/print/print.ts";
import {
  type BackupPlatform,
  withBackupStorage,
  withPhaseBars,
} from "../../cli/sources/backup-storage.ts";
import { maybeClusterTip } from "../../cli/sources/cluster-tip.ts";
import { compareWithCluster } from "../../cli/sources/own-backup.ts";
import type { VerifyFlags } from "./flags.ts";

/** The end of a timeline's heading, which says why the timeline has begun. */
const CAUSE_TEXTS: Readonly<Record<TimelineReport["record"]["cause"], string>> = {
  first: "",
  restore: ", after a restore",
  "hand-over": ", after a hand-over",
  gap: ", after a gap",
  damage: ", after damage",
};

/**
 * How long the command waits for the backup to catch up with the cluster. A cluster that has just
 * restarted uploads nothing for 8 s, and its backup must not count as stale because of that.
 */
const CATCH_UP_MS = 20_000;

/**
 * Verifies the backup, and prints what can be restored from it. If the flags name a cluster, it
 * also prints whether the backup keeps up with that cluster.
 *
 * @param scratch an empty directory
 * @param client the options for connecting to the members, or undefined if they cannot be asked
 * @returns whether the backup is undamaged and, if the flags name a cluster, is proven to be
 *   current
 * @throws BackupError, DiskError
 */
export async function printBackupReport(
  platform: NodePlatform,
  url: string,
  scratch: string,
  flags: VerifyFlags,
  client: ClientOptions | undefined,
): Promise<boolean> {
  // A backup that is named only by its URL may belong to any cluster.
  const hasCluster = client !== undefined || flags.ownBackup !== undefined;
  const { report, reach } = await withBackupStorage(platform, url, flags, async (dependencies) => {
    // The comparison comes first, so that the test recovery includes the entries that it waits for.
    const reach = hasCluster ? await maybeCompareWithCluster(dependencies, client) : undefined;
    const catalog = await Catalog.open(dependencies);
    const database = join(scratch, "db");
    const report = await withPhaseBars((onProgress) =>
      verifyBackup(dependencies, catalog, { database, onProgress }),
    );
    return { report, reach };
  });
  print(...(flags.json === true ? jsonLines(url, report, reach) : textLines(url, report, reach)));

  const mayBeStale = reach !== undefined && reach.kind !== "current";
  return report.isComplete && report.recovered?.warnings === undefined && !mayBeStale;
}

/**
 * Returns whether the backup has all that the cluster has applied, or undefined if it is
 * unreadable.
 */
async function maybeCompareWithCluster(
  dependencies: BackupPlatform,
  client: ClientOptions | undefined,
): Promise<Reach | undefined> {
  const cluster = await maybeClusterTip(client);
  try {
    const { reach } = await compareWithCluster(dependencies, client, cluster, CATCH_UP_MS);
    return reach;
  } catch (error) {
    // The report locates the damage, which makes the command fail anyway.
    if (!isUnreadable(error)) throw error;
    return undefined;
  }
}

function textLines(url: string, report: BackupReport, reach: Reach | undefined): string[] {
  const { timelines, recovered, isComplete } = report;
  const lines = [
    url,
    ...timelines.flatMap(timelineLines),
    "",
    describeTestRecovery(report),
    ...(recovered?.warnings ?? []),
  ];

  const unopenedCount = timelines.reduce((total, { unopened }) => total + unopened, 0);
  if (unopenedCount > 0) {
    lines.push(
      `Only the checksums of ${unopenedCount} encrypted snapshots and frames were compared: to open them, give --backup-identity-file their key. A cluster directory has its replaced keys in ${FILES.oldBackupKeys}.`,
    );
  }
  const newest = timelines.flatMap(({ reachable }) => reachable).at(-1);
  if (newest !== undefined) {
    lines.push(`The newest entry that can be recovered ${ageClause(newest.toTime, Date.now())}.`);
  }
  if (!isComplete) lines.push("Points in time outside of the ranges above cannot be recovered.");
  if (reach !== undefined) lines.push(`Compared with the cluster: ${reach.text}.`);
  if (reach?.kind === "unchecked") {
    lines.push(
      "So the check fails. Repeat it on a machine that reaches the leader, or give the backup's URL to check the backup alone.",
    );
  }
  return lines;
}

function timelineLines(timeline: TimelineReport): string[] {
  const { record, snapshots, parts, reachable, missing, damage } = timeline;
  const ranges = parts.map(({ first, last }) => `${first} to ${last}`).join(", ");
  const bytes = parts.reduce((total, part) => total + part.bytes, 0);
  const logText = parts.length === 0 ? "none" : `entries ${ranges}; ${humanBytes(bytes)}`;
  const newest = snapshots.at(-1);
  const snapshotsText =
    newest === undefined ? "none" : `${snapshots.length}, the newest after entry ${newest.index}`;

  return [
    "",
    `Timeline ${record.number}, of cluster ${record.clusterId}${CAUSE_TEXTS[record.cause]}`,
    `  log        ${logText}`,
    `  snapshots  ${snapshotsText}`,
    ...reachable.map(
      ({ from, to, fromTime, toTime }) =>
        `  Can be recovered: the state after each entry from ${from} to ${to} (${timeText(fromTime)} to ${timeText(toTime)}).`,
    ),
    ...missing.map(({ low, high }) =>
      high === undefined
        ? `  Missing: the entries from ${low} on.`
        : `  Missing: entries ${low} to ${high}.`,
    ),
    ...damage.map((detail) => `  Damaged: ${detail}.`),
  ];
}

function describeTestRecovery({ timelines, recovered }: BackupReport): string {
  if (recovered === undefined) {
    const isLost = timelines.every(({ reachable }) => reachable.length === 0);
    return isLost
      ? "Nothing can be recovered: no snapshot can be used."
      : "No recovery was tested.";
  }
  const { timeline, index, revision, hash, bases, agree } = recovered;
  const entry = `entry ${index} of timeline ${timeline}`;
  if (!agree) {
    return `The log and the snapshots contradict each other: those of the entries ${bases.join(" and ")} lead to different states after ${entry}.`;
  }

  const origins = bases.map((base) => `from the snapshot of entry ${base}`).join(" and ");
  const agreement = bases.length > 1 ? ", with the same result" : "";
  return `Recovered as a test: the state after ${entry} (revision ${revision}, hash ${hash}), ${origins}${agreement}.`;
}

/** Returns one line of JSON for each fact. A `kind` means the same as in `verify-archive.ts`. */
function jsonLines(url: string, report: BackupReport, reach: Reach | undefined): string[] {
  const { timelines, recovered, isComplete } = report;
  const facts: object[] = [
    { kind: "archive", url, clusterId: timelines.at(-1)?.record.clusterId, isComplete },
    ...timelines.flatMap(timelineFacts),
  ];
  if (recovered !== undefined) facts.push({ kind: "recovered", ...recovered });
  if (reach !== undefined) facts.push({ kind: "cluster", state: reach.kind, detail: reach.text });
  return facts.map((fact) => JSON.stringify(fact));
}

/** Returns the facts about one timeline, each with the timeline's number. */
function timelineFacts(timeline: TimelineReport): object[] {
  const { record, snapshots, parts, reachable, missing, damage, unopened } = timeline;
  const fact = (kind: string, fields: object): object => ({
    kind,
    timeline: record.number,
    ...fields,
  });
  return [
    fact("timeline", { clusterId: record.clusterId, cause: record.cause, unopened }),
    ...parts.map((part) => fact("log", part)),
    ...snapshots.map(({ index, revision, at, isIntact }) =>
      fact("snapshot", { index, revision, at, isIntact }),
    ),
    ...reachable.map((range) => fact("reachable", range)),
    ...missing.map((range) => fact("missing", range)),
    ...damage.map((detail) => fact("damage", { detail })),
  ];
}
