/** `walnut archive run|verify|fetch`: the arguments. The modules that do the work are loaded when a command runs. */
import { type Command, InvalidArgumentError } from "commander";
import { type ArchiveFlags, type FetchFlags, parseTime, type VerifyFlags } from "./archive-flags.js";
import { addClientFlags } from "./client-flags.js";
import { addCommand, type OfflineContext, parseIndex } from "./offline-command.js";
import { rejectUrl } from "./path-flags.js";

/** Adds `archive run`, which is also `archive` without a second word, `archive verify` and `archive fetch`. */
export function registerArchive(program: Command, { exit }: OfflineContext): void {
  const archive = addCommand(program, "archive");
  const folder = "the archive's folder";
  const run = addCommand(archive, "run", true)
    .argument("<data-dir>", "the data directory of a running etcd or Walnut, a part of it, or the folder of its log")
    .requiredOption("--to <folder>", `${folder}; created if it does not exist`)
    .option("--endpoints <urls>", "comma-separated endpoints of the server (default 127.0.0.1:2379)")
    .option("--snapshot-interval <time>", "time between two snapshots", checkTime, "1h")
    .option("--copy-interval <time>", "time between two looks at the log", checkTime, "1s")
    .option("--keep <time>", "how far back each moment can be recovered, or forever", checkTime, "7d")
    .option("--max-read-rate <MB/s>", "limit for reading the log, and for snapshots", checkRate, "50")
    .option("--archive-command <command>", "carries each finished file away: %p is its path, %f its name")
    .option(
      "--archive-timeout <time>",
      "time between two runs of the archive command for the open segment; 0 disables them",
      checkTimeout,
      "1m",
    )
    .option("--listen-metrics-url <url>", "serves metrics on this address, such as http://127.0.0.1:9109")
    .action(async (dataDir: string, flags: ArchiveFlags) => {
      const { runArchiver } = await import("./run-archiver.js");
      await runArchiver(dataDir, flags);
    });
  addClientFlags(run);
  addCommand(archive, "verify")
    .argument("<folder>", folder)
    .option(
      "--scratch <folder>",
      "a folder with space for two databases; by default the system's folder for temporary files",
    )
    .option("--json", "print one JSON object a line")
    .action(async (path: string, flags: VerifyFlags) => {
      const { printVerification } = await import("./verify-archive.js");
      exit(await printVerification(path, flags));
    });
  addCommand(archive, "fetch")
    .argument("<folder>", `${folder}; created if it does not exist`)
    .requiredOption("--restore-command <command>", "gets a file back: %f is its name, %p the path to write it to")
    .option("--all", "also fetch what only points before the newest snapshot need")
    .option("--index <index>", "fetch what is needed to recover the state after this entry, and later ones", parseIndex)
    .action(async (path: string, flags: FetchFlags, command: Command) => {
      rejectUrl(command, "<folder>", path);
      const { fetchFiles } = await import("./fetch-archive.js");
      await fetchFiles(path, flags);
    });
}

function checkTime(text: string): string {
  if (parseTime(text) === undefined) throw new InvalidArgumentError("It must be a time such as 30s, 1h or 7d.");
  return text;
}

function checkTimeout(text: string): string {
  return text === "0" ? text : checkTime(text);
}

function checkRate(text: string): string {
  if (!(Number(text) > 0)) throw new InvalidArgumentError("It must be a number of MB per second.");
  return text;
}
