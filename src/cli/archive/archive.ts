/** `walnut archive run|hand-over|verify|fetch`: the arguments. The modules that do the work are loaded when a command runs. */
import { type Command, InvalidArgumentError } from "commander";
import { isBackupUrl } from "../../backup/continuous/node/url.js";
import { type ArchiveFlags, type FetchFlags, parseInterval, parseRate, parseTime, type VerifyFlags } from "./flags.js";
import { addIdentityFlag } from "../sources/backup-flags.js";
import { addRecipients, parseClusterId, rejectOtherKind } from "./writer-flags.js";
import { addClientFlags } from "../connection/client-flags.js";
import { addCommand, type OfflineContext, parseIndex } from "../command-line/offline-command.js";
import { rejectUrl } from "../command-line/path-flags.js";

/** Adds `archive run`, which is also `archive` without a second word, and the other commands of the group. */
export function registerArchive(program: Command, { platform, exit }: OfflineContext): void {
  const archive = addCommand(program, "archive");
  const run = addCommand(archive, "run", true)
    .argument("<data-dir>", "the data directory of a running etcd or Walnut, a part of it, or the folder of its log")
    .requiredOption(
      "--to <url>",
      "the backup's URL: s3://bucket/prefix or file:///path. A path without file:// selects the older archive format, which is not encrypted and which autopilot cannot restore",
    )
    .option("--endpoints <urls>", "comma-separated endpoints of the server (default 127.0.0.1:2379)")
    .option("--snapshot-interval <time>", "time between two snapshots (default 24h; 1h in the older format)", checkTime)
    .option("--copy-interval <time>", "interval between checks for new log entries", checkInterval, "1s")
    .option("--keep <time>", "how long the backup keeps history, such as 30d, or forever", checkTime, "7d")
    .option("--max-read-rate <MB/s>", "maximum rate at which the log and snapshots are read", checkRate, "50")
    .option(
      "--archive-command <command>",
      "older format only: shell command that uploads each finished file; %p is its path, %f its name",
    )
    .option(
      "--archive-timeout <time>",
      "older format only: interval between uploads of the unfinished log file; 0 disables them",
      checkTimeout,
      "1m",
    )
    .option("--listen-metrics-url <url>", "serve metrics on this address, such as http://127.0.0.1:9109")
    .option("--backup-recipient <key>", "encrypt the backup for this age public key; can be repeated", addRecipients)
    .option(
      "--backup-rehearsal-interval <time>",
      "interval between rehearsals, which are test restores; 0 disables them",
      checkTimeout,
      "24h",
    )
    .option(
      "--scratch <folder>",
      "a folder with space for one database; by default the system's folder for temporary files",
    )
    .action(async (dataDir: string, given: ArchiveFlags, command: Command) => {
      const isUrl = isBackupUrl(given.to);
      if (!isUrl) rejectUrl(command, "--to", given.to);
      rejectOtherKind(command, isUrl);
      const flags = Object.assign({ snapshotInterval: isUrl ? "24h" : "1h" }, given);
      if (isUrl) await (await import("./run-backup.js")).backUpServer(dataDir, flags);
      else await (await import("./run.js")).runArchiver(dataDir, flags);
    });
  addClientFlags(addIdentityFlag(run));
  addCommand(archive, "hand-over")
    .argument("<url>", "the URL of the backup")
    .requiredOption("--cluster-id <id>", "ID of the cluster that writes to this backup from now on", parseClusterId)
    .action(async (url: string, { clusterId }: { readonly clusterId: string }) => {
      const { printHandOver } = await import("./hand-over.js");
      await printHandOver(platform, url, clusterId);
    });
  addIdentityFlag(addCommand(archive, "verify"))
    .argument("<url>", "the URL of a backup, or the folder of an archive in the older format")
    .option(
      "--scratch <folder>",
      "a folder with space for two databases; by default the system's folder for temporary files",
    )
    .option("--json", "print one JSON object per line")
    .action(async (path: string, flags: VerifyFlags) => {
      const { printVerification } = await import("./verify.js");
      exit(await printVerification(path, flags));
    });
  addCommand(archive, "fetch")
    .argument("<folder>", "the archive's folder; created if it does not exist")
    .requiredOption(
      "--restore-command <command>",
      "shell command that downloads a file: %f is its name, %p the path to write it to",
    )
    .option("--all", "also fetch the files that are needed to recover states before the newest snapshot")
    .option("--index <index>", "fetch what is needed to recover the state after this entry, and later ones", parseIndex)
    .action(async (path: string, flags: FetchFlags, command: Command) => {
      rejectUrl(command, "<folder>", path);
      const { fetchFiles } = await import("./fetch.js");
      await fetchFiles(path, flags);
    });
}

function checkTime(text: string): string {
  if (parseTime(text) === undefined) throw new InvalidArgumentError("It must be a time such as 30s, 1h or 7d.");
  return text;
}

function checkInterval(text: string): string {
  if (parseTime(text) === Infinity) throw new InvalidArgumentError("It must be a time such as 100ms or 1s.");
  return checkTime(text);
}

function checkTimeout(text: string): string {
  return parseInterval(text) === 0 ? text : checkTime(text);
}

function checkRate(text: string): string {
  if (parseRate(text) === undefined)
    throw new InvalidArgumentError("It must be a number of MB per second, or a rate such as 20MiB/s.");
  return text;
}
