/** `--cluster-dir` for the commands that also work on files. */
import type { Argument, Command } from "commander";
import { maybeClusterDir, mustClusterDir, OWN_BACKUP } from "../cluster-dir/layout.js";
import { GLOBAL_FLAGS } from "../connection/global-flag-table.js";
import { cleanEnvironment } from "../environment.js";
import { globalsOf } from "../connection/client-flags.js";

/** Adds the flag to each command that connects to a cluster or opens a backup. */
export function addClusterDirFlag(command: Command): void {
  const source = maybeDefaultedSource(command);
  if (source !== undefined) {
    source.required = false;
    source.description += "; by default the backup of --cluster-dir";
  }
  if (opensBackup(command) || command.options.some(({ long }) => long === "--cacert"))
    command.option("--cluster-dir <dir>", GLOBAL_FLAGS.find(({ name }) => name === "cluster-dir")!.help);
  for (const each of command.commands) addClusterDirFlag(each);
}

/** Commands whose last argument may be left out for the backup of `--cluster-dir`. The others need `backup:` in its place. */
const READ_BACKUP_BY_DEFAULT: readonly string[] = ["hand-over", "log", "recover", "restore", "undo", "verify"];

function opensBackup(command: Command): boolean {
  return command.name() === "hand-over" || command.options.some(({ long }) => long === "--backup-identity-file");
}

function maybeDefaultedSource(command: Command): Argument | undefined {
  const isDefaulted = opensBackup(command) && READ_BACKUP_BY_DEFAULT.includes(command.name());
  return isDefaulted ? command.registeredArguments.at(-1) : undefined;
}

/** Puts the URL of the cluster directory's backup among the arguments, where they stand for it. @throws ClusterDirError, ArgumentError */
export async function defaultBackupUrl(command: Command): Promise<void> {
  if (!opensBackup(command)) return;
  const [flag, environment] = [command.opts()["clusterDir"], cleanEnvironment()];
  const words = command.processedArgs;
  const source = maybeDefaultedSource(command);
  if (source !== undefined && words.at(-1) === undefined) {
    if (maybeClusterDir(flag, environment) === undefined)
      command.error(`error: missing required argument '${source.name()}'`, { code: "commander.missingArgument" });
    words[words.length - 1] = OWN_BACKUP;
  }
  for (const [at, argument] of command.registeredArguments.entries()) {
    if (words[at] !== OWN_BACKUP || argument.name() === "key") continue;
    const { mustBackupUrlIn } = await import("../cluster-dir/backup-url.js");
    words[at] = mustBackupUrlIn(mustClusterDir(flag, environment));
  }
}

/** Commands that read either a path or `--endpoints`, and how many members they ask. `undo` is missing, because `--endpoints` makes it write. */
const MEMBERS_ASKED: Readonly<Record<string, "all" | "one">> = {
  doctor: "all",
  open: "all",
  export: "one",
  sizes: "one",
};

/** Lets such a command read the cluster of `--cluster-dir` if it was given neither. */
export async function defaultEndpoints(command: Command): Promise<void> {
  const flags = command.opts();
  const asked = MEMBERS_ASKED[command.name()];
  if (asked === undefined || command.args.length > 0 || flags["endpoints"] !== undefined) return;
  if (maybeClusterDir(flags["clusterDir"], cleanEnvironment()) === undefined) return;
  const globals = await globalsOf({ clusterDir: flags["clusterDir"] });
  const endpoints =
    asked === "all"
      ? globals.endpoints.join(",")
      : await (await import("../cluster/cluster.js")).currentEndpoint(globals);
  command.setOptionValue("endpoints", endpoints);
}
