/**
 * Fills in the source of one of Walnut's own commands, if the command line leaves it out. The
 * source is what the command reads, such as a data directory, a backup or a running cluster. The
 * entry's `withoutSource` says which default applies.
 *
 * The default backup is that of the cluster directory. It is first represented by the word
 * `backup:`, which a user may also type as an argument. That word is then replaced by the backup's
 * URL.
 */
import {
  maybeAdministratorDir,
  maybeClusterDir,
  mustClusterDir,
  OWN_BACKUP,
  OWN_CLUSTER,
} from "../../config/cluster-dir/layout.ts";
import { cleanEnvironment } from "../../config/environment/environment.ts";
import { flagsOf, type OwnCommand, type OwnContext } from "../../cli/command/command.ts";

/**
 * Returns the arguments with the URL of the default backup in place. It also changes `flags`:
 *
 * - `endpoints` is set if the default source is a running cluster.
 * - `ownBackup` is set if the command reads the cluster directory's backup. It is `named` if the
 *   user has typed `backup:`, and `implied` if the source was left out.
 *
 * @throws ClusterDirError
 */
export async function fillInSource(
  command: OwnCommand,
  givenArgs: readonly string[],
  flags: Record<string, unknown>,
  context: OwnContext,
): Promise<string[]> {
  const { withoutSource } = command;
  const forms = Object.keys(command.arguments);
  const args = [...givenArgs];

  // 1. Add the default source.
  if (withoutSource === "backup" && args.length < forms.length) {
    rejectMissingArgument(forms, args.length, flags["clusterDir"], context);
    const sourcePosition = forms.findIndex((form) => form.startsWith("["));
    args.splice(sourcePosition, 0, OWN_BACKUP);
  } else if (withoutSource === "backup or cluster" && args.length === 0) {
    if (await hasOwnBackup(flags["clusterDir"])) args.push(OWN_BACKUP);
  } else if (withoutSource === "log") {
    await fillInLog(forms, args, flags, context);
  } else if (withoutSource === "cluster" && args.length === 0) {
    const { maybeNamedEndpoints } = await import("../../cli/connection/named-cluster.ts");
    flags["endpoints"] = await maybeNamedEndpoints(flags);
  }

  // 2. Replace `backup:` by the URL, unless the word is a key.
  const canReadBackup = withoutSource === "backup" || hasFlag(command, "--backup-identity-file");
  if (!canReadBackup) return args;
  for (const [position, word] of args.entries()) {
    if (word !== OWN_BACKUP || forms[position] === "<key>") continue;
    args[position] = await mustOwnBackupUrl(command, flags["clusterDir"]);
    flags["ownBackup"] = args.length > givenArgs.length ? "implied" : "named";
  }
  return args;
}

/**
 * Puts the source of a command that reads a log before its other arguments, unless it is there. A
 * backup reaches further back than the log of a member, so it is preferred, except where the flags
 * ask for the running cluster.
 */
async function fillInLog(
  forms: readonly string[],
  args: string[],
  flags: Record<string, unknown>,
  context: OwnContext,
): Promise<void> {
  const hasEndpoints = flags["endpoints"] !== undefined;
  if (args.length === forms.length) {
    if (hasEndpoints && args[0] !== OWN_CLUSTER) {
      context.reject(`name either ${args[0]!} or --endpoints as the source, not both`);
    }
    return;
  }

  const { namesCluster } = await import("../../cli/connection/named-cluster.ts");
  const names = forms.map((form) => form.slice(1, -1));
  if (!namesCluster(flags)) {
    const hint =
      args.length > 0
        ? `without --endpoints or --cluster-dir, the first argument is the ${names[0]!}`
        : "for a running cluster, give --endpoints or --cluster-dir";
    context.reject(`missing required argument '${names[args.length]!}'; ${hint}`);
  }
  if (args.length < forms.length - 1) {
    context.reject(`missing required argument '${names.at(-1)!}'`);
  }

  const wantsCluster = hasEndpoints || flags["follow"] === true;
  const readsBackup = !wantsCluster && (await hasOwnBackup(flags["clusterDir"]));
  args.unshift(readsBackup ? OWN_BACKUP : OWN_CLUSTER);
}

/**
 * Rejects a command line with too few arguments, unless only the source is missing and there is a
 * cluster directory to supply it.
 *
 * @param forms the command's arguments as the help shows them, such as `[dir]` and `<key>`
 */
function rejectMissingArgument(
  forms: readonly string[],
  givenCount: number,
  clusterDirFlag: unknown,
  context: OwnContext,
): void {
  const hasClusterDir = maybeClusterDir(clusterDirFlag, cleanEnvironment()) !== undefined;
  if (hasClusterDir && givenCount === forms.length - 1) return;

  const names = forms.map((form) => form.slice(1, -1));
  const missingName = hasClusterDir ? names.at(-1)! : names[givenCount]!;
  const hint =
    givenCount > 0 ? `; without --cluster-dir, the first argument is the ${names[0]!}` : "";
  context.reject(`missing required argument '${missingName}'${hint}`);
}

/**
 * Whether there is a cluster directory whose settings name a backup.
 *
 * @throws ClusterDirError, ArgumentError
 */
async function hasOwnBackup(clusterDirFlag: unknown): Promise<boolean> {
  const clusterDir = maybeAdministratorDir(clusterDirFlag, cleanEnvironment());
  if (clusterDir === undefined) return false;
  const { maybeSettingIn } = await import("../../config/cluster-dir/configuration.ts");
  return maybeSettingIn(clusterDir, "backup-url") !== undefined;
}

/** Returns the URL of the cluster directory's backup, or throws if there is none. */
async function mustOwnBackupUrl(command: OwnCommand, clusterDirFlag: unknown): Promise<string> {
  const { mustBackupUrlIn } = await import("../../config/cluster-dir/configuration.ts");
  const canReadDataDirectory = hasFlag(command, "--wal-dir");
  const advice = canReadDataDirectory
    ? "run the command on a member's machine with its data directory as the source, or name a backup's URL"
    : undefined;
  return mustBackupUrlIn(mustClusterDir(clusterDirFlag, cleanEnvironment()), advice);
}

function hasFlag(command: OwnCommand, name: string): boolean {
  return flagsOf(command).some(({ long }) => long === name);
}
