/**
 * The command `autopilot restore`, which gives the data of a snapshot or a backup to a running
 * member that waits for a restore.
 *
 * The command runs on the member's machine, and talks to the member through files
 * (`autopilot/restore/restore-receiver.ts`). It reads the member's name and peer URLs from the
 * member's notice, restores a cluster of that one member into temporary directories, and delivers
 * them. The other members then join.
 */
import { existsSync, createWriteStream, mkdtempSync, statSync } from "node:fs";
import { join, resolve } from "node:path";
import { pipeline } from "node:stream/promises";
import { AutopilotError } from "../../autopilot/errors.ts";
import {
  awaitDataDir,
  awaitReceiver,
  deliverRestore,
  PREPARING,
  receiverNoticePath,
} from "../../autopilot/restore/restore-receiver.ts";
import type { Platform } from "../../base/platform/platform.ts";
import { isBackupUrl } from "../../base/addresses/url-as-path.ts";
import { RestoreError } from "../../recovery/restore/errors.ts";
import { restoreSnapshot } from "../../recovery/restore/restore.ts";
import { isAuthEnabledIn } from "../../server/auth/auth-tables.ts";
import { tableOf, withDatabaseFile } from "../../storage/data-directory/database-file.ts";
import { layoutOf } from "../../storage/data-directory/layout.ts";
import { locateLayout } from "../../storage/data-directory/locate.ts";
import { maybeDataDirNear } from "../../cli/sources/source.ts";
import { withSha256 } from "../../cli/sources/with-sha256.ts";
import { emulatedVersion } from "../../config/environment/emulated-version.ts";
import { withTemporaryDirectory } from "../../cli/process/temporary-directories.ts";
import { restoreStateAt } from "../../cli/etcdctl/snapshot/restore-backup.ts";
import type { RestoreReport } from "../../cli/print/later-access.ts";
import { note, print } from "../../cli/print/print.ts";
import type { RestoreSettings, SourceFlags } from "../../cli/etcdctl/snapshot/restore-flags.ts";
import { findSnapshotFile } from "../../cli/etcdctl/snapshot/restore.ts";
import type { OwnContext } from "../../cli/command/command.ts";

interface AutopilotRestoreFlags extends SourceFlags {
  /** How many seconds to wait for the member to be ready for a restore. */
  readonly wait: number;
}

/** Where the data comes from. */
type RestoreSource =
  | { readonly kind: "backup"; readonly url: string }
  | { readonly kind: "file"; readonly path: string }
  | { readonly kind: "standard input" };

/** What a restore reports. */
interface Outcome {
  /** Sentences that say which state was restored. */
  readonly lines: readonly string[];
  /** What the user must do once the cluster runs. Only a restore from a backup has it. */
  readonly followUp?: RestoreReport;
}

/**
 * Runs the command. Its arguments are the member's data directory, and the source: a path, the URL
 * of a backup, or `-` for standard input.
 *
 * @throws CodedError; the member then goes on waiting
 */
export async function autopilotRestore(
  { platform, reject, rejectUrl }: OwnContext,
  [path, sourceArgument]: [string, string],
  flags: AutopilotRestoreFlags,
): Promise<void> {
  rejectUrl("<dir>", path);
  if (!isBackupUrl(sourceArgument) && (flags.to ?? flags.timeline) !== undefined) {
    reject(
      "--to and --timeline need the URL of a backup: for a file, use `walnut recover --to` first",
    );
  }
  const source = await findSource(platform, sourceArgument);
  const dataDir = await findDataDir(platform, resolve(path));

  const waitMs = flags.wait * 1000;
  await awaitDataDir(platform, dataDir, waitMs);
  await withDirectoryBeside(layoutOf(dataDir).memberDir, async (staging) => {
    const { id, name, peerUrls, walDir, emulate } = await awaitReceiver(platform, dataDir, waitMs);
    checkOwner(statSync(receiverNoticePath(dataDir)).uid);

    // A separate WAL directory may be on another file system, so it needs its own staging
    // directory.
    await withDirectoryBeside(walDir ?? join(staging, "wal"), async (walStaging) => {
      const settings: RestoreSettings = {
        dataDir: join(staging, "data"),
        walDir: walDir && join(walStaging, "wal"),
        name,
        initialCluster: peerUrls.map((url) => `${name}=${url}`).join(),
        // With this token, no earlier cluster at these URLs has the same IDs.
        initialClusterToken: id,
        initialAdvertisePeerUrls: peerUrls,
        skipHashCheck: flags.skipHashCheck === true,
        acceptLoss: flags.acceptLoss,
        bumpRevision: "auto",
        emulate: emulatedVersion(emulate),
      };
      const outcome = await restore(platform, source, settings, flags, staging);

      // The database must be read before it is delivered, because the member then takes it away.
      const hasAuth = await withDatabaseFile(platform, layoutOf(settings.dataDir).dbPath, (read) =>
        isAuthEnabledIn(tableOf(read)),
      );
      await deliverRestore(platform, dataDir, settings);
      printOutcome(outcome, name, hasAuth);
    });
  });
}

/** Finds the source before any waiting, so that a missing file is reported at once. */
async function findSource(platform: Platform, argument: string): Promise<RestoreSource> {
  if (argument === "-") return { kind: "standard input" };
  if (isBackupUrl(argument)) return { kind: "backup", url: argument };
  return { kind: "file", path: await mustFindSnapshot(platform, argument) };
}

/**
 * Returns the data directory that `path` means. If `path` has neither a notice nor a member's data,
 * a waiting member near it is chosen. Without such a member, the result is `path`, which may yet be
 * created.
 */
async function findDataDir({ disk }: Platform, path: string): Promise<string> {
  // A member that waits for a restore has a notice instead of data. A directory that this user may
  // not read counts as having no notice.
  const hasNotice = (directory: string): Promise<boolean> =>
    Promise.resolve(existsSync(receiverNoticePath(directory)));
  const isDataDir = (await hasNotice(path)) || (await locateLayout(disk, path)) !== undefined;
  if (isDataDir) return path;
  return (await maybeDataDirNear(disk, path, "existing", hasNotice)) ?? path;
}

/** Creates the data directory of `settings`. A snapshot from standard input is saved in `staging`. */
async function restore(
  platform: Platform,
  source: RestoreSource,
  settings: RestoreSettings,
  flags: SourceFlags,
  staging: string,
): Promise<Outcome> {
  if (source.kind === "backup") return restoreStateAt(source.url, settings, flags);
  const snapshot = source.kind === "file" ? source.path : await saveInput(staging);
  return { lines: await restoreFile(platform, snapshot, settings) };
}

function printOutcome({ lines, followUp }: Outcome, memberName: string, hasAuth: boolean): void {
  print(...lines, `${memberName} has taken the data, and the other members now join it`);
  if (hasAuth) {
    print(
      "authentication is enabled in this data: to join, members need peer certificates or --autopilot-root-password-file",
    );
  }
  if (followUp !== undefined && followUp.lines.length > 0) {
    print(...followUp.lines, ...followUp.commands.map((command) => `  ${command}`));
  }
}

async function mustFindSnapshot({ disk }: Platform, given: string): Promise<string> {
  const path = await findSnapshotFile(disk, given);
  if ((await disk.stat(path))?.kind === "file") return path;
  throw new RestoreError(
    "RESTORE_SNAPSHOT_MISSING",
    `there is no file ${given} on this machine: to read a snapshot from standard input, give - as the source`,
  );
}

/**
 * Fails unless this process runs as the member's user, whose ID is `uid`. A system without user IDs
 * passes.
 */
function checkOwner(uid: number): void {
  if (uid === (process.getuid?.() ?? uid)) return;
  throw new AutopilotError(
    "AUTOPILOT_NO_CHOICE",
    `the member would not own the restored files: run this command as its user, ${uid}`,
  );
}

/**
 * Runs `work` with a temporary directory beside `path`. Both are on the same file system, so that
 * files can be moved from that directory to `path`.
 */
function withDirectoryBeside(
  path: string,
  work: (directory: string) => Promise<void>,
): Promise<void> {
  return withTemporaryDirectory(work, () => mkdtempSync(path + PREPARING));
}

/** Saves standard input as a file in `directory`, and returns its path. */
async function saveInput(directory: string): Promise<string> {
  const path = join(directory, "standard-input");
  await pipeline(process.stdin, createWriteStream(path));
  if (statSync(path).size > 0) return path;
  throw new RestoreError(
    "RESTORE_SNAPSHOT_MISSING",
    "standard input is empty: redirect it from a snapshot, and give `kubectl exec` the flag -i",
  );
}

/** Restores a snapshot file, and returns the sentences that describe the result. */
async function restoreFile(
  platform: Platform,
  snapshot: string,
  settings: RestoreSettings,
): Promise<string[]> {
  const { warnings, bump } = await restoreSnapshot(withSha256(platform), {
    ...settings,
    snapshot,
  }).catch((error: unknown) => {
    // The error has etcd's text, which only suggests skipping the check. So name the likely cause.
    if (error instanceof RestoreError && error.flag === "skip-hash-check") {
      note("the snapshot is incomplete or compressed, unless it is a copy of a member's db");
    }
    throw error;
  });
  return [
    ...warnings,
    `restored the snapshot; its revision is bumped by ${bump!.by}, and marked as compacted`,
  ];
}
