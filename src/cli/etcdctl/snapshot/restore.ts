/**
 * The command `snapshot restore`, which creates a data directory from a snapshot file or from a
 * backup. `recovery/restore/` and `backup/continuous/` do the work. This file turns the flags into
 * their options, and tells the user how to start the member.
 *
 * Unlike etcdutl, the command bumps the revision by default. Clients may have seen later revisions
 * than the snapshot has, and their watches would otherwise miss that the keys went back.
 */
import { resolve } from "node:path";
import { parseInitialCluster } from "../../../base/addresses/initial-cluster.ts";
import { isBackupUrl } from "../../../base/addresses/url-as-path.ts";
import {
  maybeDatabaseFile,
  snapshotAdvice,
  wrongKindError,
} from "../../../readers/source/source-parts.ts";
import { memberIdText } from "../../../storage/membership/member.ts";
import type { Clock } from "../../../base/platform/clock.ts";
import type { Disk } from "../../../base/platform/disk.ts";
import { nodePlatform } from "../../../base/platform/node/node-platform.ts";
import { fileBumpFlagsWithToken } from "../../../recovery/revision-bump/bump-flags.ts";
import { type Restored, restoreSnapshot } from "../../../recovery/restore/restore.ts";
import { REVISION_BUMP } from "../../../recovery/revision-bump/revision-bump.ts";
import { withReadingBar } from "../../print/reading-bar.ts";
import { withRemovalAtExit } from "../../process/temporary-directories.ts";
import { maybeClusterDir, mustClusterDir, OWN_BACKUP } from "../../../config/cluster-dir/layout.ts";
import type { CommandContext, Run } from "../../command/command.ts";
import { badArguments, CommandFailure, ExitCode, localPath } from "../../io/failure.ts";
import { understoodTime } from "../../command/flag-values.ts";
import { note } from "../../print/print.ts";
import { parseUnsigned, quoteText } from "../../io/go-text.ts";
import { withPlainErrors } from "../../sources/file-access.ts";
import { emulatedVersion } from "../../../config/environment/emulated-version.ts";
import { copyAdvice, copyCluster, flagsToRepeat, restoredCluster } from "./restore-cluster.ts";
import type { RestoreFlags, RestoreSettings } from "./restore-flags.ts";
import { sourceAt } from "../../sources/source.ts";
import type { CommandIo } from "../../io/command-io.ts";
import { withRestoreGivenToOwner } from "../../command/file-owner.ts";
import { withSha256 } from "../../sources/with-sha256.ts";

/** About how many times a restore reads the snapshot or its copy, for the progress bar. */
const READING_PASSES = 2;

export const snapshotRestore: Run<RestoreFlags> = async (context, args, flags) => {
  const { io, globals } = context;
  const givenBump = maybeParseBump(flags);
  const clusterDir = maybeClusterDir(globals.clusterDirFlag, io.env);
  const source = await sourceArgument(context, args, clusterDir);
  const isBackup = isBackupUrl(source);

  if (!isBackup && (flags.to ?? flags.timeline) !== undefined) {
    throw badArguments(
      "--to and --timeline need the URL of a backup: for a file, use `walnut recover --to` first",
    );
  }
  const timeRemark = understoodTime("--to", flags.to);
  if (timeRemark !== undefined) note(timeRemark);
  // As in etcdutl, each of these two flags needs the other.
  const hasExplicitBump = givenBump !== undefined && givenBump > 0;
  if (!isBackup && hasExplicitBump !== (flags.markCompacted === true)) {
    throw badArguments("--mark-compacted required if --revision-bump > 0");
  }

  const dataDir = resolve(localPath("--data-dir", flags.dataDir || `${flags.name}.etcd`));
  const clusterSettings =
    flags.copy === true
      ? await copyCluster(flags, clusterDir)
      : await restoredCluster(flags, clusterDir);
  const bumpRevision = chooseBump(givenBump, clusterSettings, isBackup, io);
  const settings: RestoreSettings = {
    dataDir,
    name: flags.name,
    ...clusterSettings,
    // The flag overrides the WAL directory of the cluster directory's configuration.
    ...(flags.walDir ? { walDir: resolve(localPath("--wal-dir", flags.walDir)) } : {}),
    skipHashCheck: flags.skipHashCheck === true,
    acceptLoss: flags.acceptLoss,
    bumpRevision,
    emulate: emulatedVersion(globals.emulateFlag, io.env),
  };
  // This call only rejects a URL in place of a path.
  if (flags.backupIdentityFile) localPath("--backup-identity-file", flags.backupIdentityFile);

  await withRestoreGivenToOwner(settings, () =>
    isBackup
      ? restoreFromBackup(context, source, settings, flags)
      : restoreFromFile(io, source, settings),
  );
};

/** Parses `--bump-revision`. Returns undefined without the flag. */
function maybeParseBump({ bumpRevision }: RestoreFlags): number | undefined {
  if (bumpRevision === undefined) return undefined;
  const parsed = parseUnsigned(bumpRevision);
  if (typeof parsed === "number") return parsed;
  const quoted = quoteText(bumpRevision);
  throw new CommandFailure(
    ExitCode.error,
    `invalid argument ${quoted} for "--bump-revision" flag: ${parsed}`,
  );
}

/** Decides how the revision is bumped. `givenBump` is the number in `--bump-revision`. */
function chooseBump(
  givenBump: number | undefined,
  { initialCluster, copyOf }: Pick<RestoreSettings, "initialCluster" | "copyOf">,
  isBackup: boolean,
  io: CommandIo,
): RestoreSettings["bumpRevision"] {
  const hasPeers = parseInitialCluster(initialCluster).size > 1;
  if (isBackup) {
    // A backup is always bumped, and a small number could be the revision of a discarded write.
    if (givenBump !== undefined && givenBump >= REVISION_BUMP) return givenBump;
  } else {
    // With the flag, the result is etcdutl's.
    if (givenBump !== undefined) return givenBump;
    // No client has seen a revision of a copy.
    if (copyOf !== undefined) return 0;
  }

  // Installers run etcd's tools on each machine, and cannot carry a number from one to the next.
  return hasPeers && io.isNamedEtcdctl === true ? "fixed" : "auto";
}

/**
 * Returns the path of the snapshot or the URL of the backup. With a cluster directory, the argument
 * may be left out, and then means the backup in that directory's configuration.
 */
async function sourceArgument(
  { io, globals }: CommandContext,
  args: readonly string[],
  clusterDir: string | undefined,
): Promise<string> {
  const defaultSource = clusterDir === undefined ? undefined : OWN_BACKUP;
  const source = args[0] ?? defaultSource;
  if (source === undefined || args.length > 1) {
    throw badArguments("snapshot restore requires exactly one argument");
  }
  if (source !== OWN_BACKUP) return source;

  const { mustBackupUrlIn } = await import("../../../config/cluster-dir/configuration.ts");
  return mustBackupUrlIn(mustClusterDir(globals.clusterDirFlag, io.env));
}

async function restoreFromBackup(
  { io, globals }: CommandContext,
  url: string,
  settings: RestoreSettings,
  flags: RestoreFlags,
): Promise<void> {
  // The backup's code is loaded only here, because a restore from a file does not need it.
  const { restoreFromUrl } = await import("./restore-backup.ts");
  const sourceFlags = { ...flags, clusterDir: globals.clusterDirFlag };
  const { lines, commands } = await withPlainErrors(restoreFromUrl(url, settings, sourceFlags));

  const report = [
    ...lines.map((line) => `walnut: ${line}\n`),
    ...commands.map((command) => `  ${command}\n`),
  ];
  io.err(report.join(""));
}

async function restoreFromFile(
  io: CommandIo,
  path: string,
  settings: RestoreSettings,
): Promise<void> {
  const platform = nodePlatform({ log: { level: "warn" } });
  const snapshot = await withPlainErrors(findSnapshotFile(platform.disk, path));
  const restoring = withRemovalAtExit((onDirectory) =>
    withReadingBar("Restoring", READING_PASSES, (disk) =>
      restoreSnapshot(withSha256({ ...platform, disk }), { ...settings, snapshot, onDirectory }),
    ),
  );
  const { memberId, clusterId, bump, warnings } = await withPlainErrors(restoring);

  const lines = [...warnings];
  if (typeof settings.bumpRevision !== "number") {
    lines.push(...describeAutomaticBump(bump!, settings, platform.clock));
  }
  const isCopy = settings.copyOf !== undefined;
  const startAdvice = isCopy
    ? copyAdvice(settings)
    : `start it with the same ${flagsToRepeat(settings)}`;
  lines.push(
    `${settings.dataDir} is member ${memberIdText(memberId)} of cluster ${memberIdText(clusterId)}; ${startAdvice}`,
  );
  for (const line of lines) io.err(`walnut: ${line}\n`);
}

/** Explains a revision bump that the user has not asked for, and the limits of the fixed bump. */
function describeAutomaticBump(
  { revision, by }: NonNullable<Restored["bump"]>,
  { bumpRevision, initialClusterToken }: RestoreSettings,
  clock: Clock,
): string[] {
  const bumpLine =
    `the revision ${revision - by} is bumped to ${revision}, and marked as compacted, so that watchers read their keys again; ` +
    "--bump-revision=0 keeps the revision and its history";
  if (bumpRevision === "auto") return [bumpLine];

  const flags = fileBumpFlagsWithToken(revision - by, initialClusterToken, clock);
  return [
    bumpLine,
    "restore the other members with this program, too: the etcdutl of etcd would give them another cluster ID",
    `if the cluster has had a restore or a forced start since the file was saved, restore all members with ${flags.join(" ")} instead`,
  ];
}

/**
 * Returns the path of the file to restore. The user must name the file itself. A data directory or
 * an archive is rejected, because its database may lack the last writes of its log.
 */
export async function findSnapshotFile(disk: Disk, given: string): Promise<string> {
  const source = await sourceAt(disk, given, "never");
  const file = source.kind === "unknown" ? source.path : maybeDatabaseFile(source);
  if (file === undefined) throw wrongKindError(source, "a snapshot file", snapshotAdvice(source));
  return file;
}
