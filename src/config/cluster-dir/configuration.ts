/**
 * Reads `walnut.yml`, which has the settings that all members of a cluster directory share. It has
 * the format of etcd's configuration file, but an unknown key is an error here.
 */
import { resolve } from "node:path";
import { parseConfigFile } from "../server/file/config-file.ts";
import { decodeConfigText } from "../server/file/config-text.ts";
import type { FlagName } from "../server/flags.ts";
import type { FlagsWithWarnings } from "../server/given-flags.ts";
import { NO_ROOT_PASSWORD } from "../server/settings/initial-root-password.ts";
import { ClusterDir } from "./cluster-dir.ts";
import { FILES, rejectCommand, rejectDirectory } from "./layout.ts";

/**
 * Returns the settings as they are written.
 *
 * @throws ClusterDirError, ArgumentError
 */
export function parseConfiguration(directory: ClusterDir): FlagsWithWarnings {
  const path = directory.pathOf(FILES.configuration);
  const text = decodeConfigText(directory.read(FILES.configuration), path);
  const { given, warnings } = parseConfigFile(text, path);

  // A warning is not enough for an unknown key. With a mistyped `backup-url`, members that have
  // lost their disks would bootstrap an empty cluster.
  const unknownKeyFields = warnings.find(({ fields }) => "key" in fields)?.fields;
  if (unknownKeyFields !== undefined) {
    const advice = unknownKeyFields["advice"] ?? "correct or remove it";
    rejectDirectory(`${path} has the unknown key ${unknownKeyFields["key"]}: ${advice}`);
  }

  // `walnut init` always writes the token.
  if (!given.has("initial-cluster-token")) {
    rejectDirectory(
      `${path} has no initial-cluster-token, so it is incomplete: copy the file again`,
    );
  }
  return { given, warnings };
}

/**
 * Returns the settings with absolute paths of files. A relative path begins in the cluster
 * directory.
 *
 * @throws ClusterDirError, ArgumentError
 */
export function readConfiguration(directory: ClusterDir): FlagsWithWarnings {
  const { given, warnings } = parseConfiguration(directory);
  const resolvedFlags = new Map<FlagName, string>();
  for (const [name, value] of given) {
    const isNoPassword = name === "initial-root-password-file" && value === NO_ROOT_PASSWORD;
    const isPath = name.endsWith("-file") && !isNoPassword;
    resolvedFlags.set(name, isPath ? resolve(directory.path, value) : value);
  }
  return { given: resolvedFlags, warnings };
}

/**
 * Returns one setting, or undefined if the setting or the whole file is missing.
 *
 * @throws ClusterDirError, ArgumentError
 */
export function maybeSettingIn(clusterDir: string, name: FlagName): string | undefined {
  const directory = new ClusterDir(clusterDir);
  if (!directory.has(FILES.configuration)) return undefined;
  return readConfiguration(directory).given.get(name) || undefined;
}

/**
 * Returns the URL of the backup, or undefined if the cluster has no backup.
 *
 * @throws ClusterDirError, also if the file is missing; ArgumentError
 */
export function maybeBackupUrlIn(clusterDir: string): string | undefined {
  return readConfiguration(new ClusterDir(clusterDir)).given.get("backup-url") || undefined;
}

/**
 * Returns the URL of the backup.
 *
 * @param advice ends the error if there is no backup, and says what to do instead
 * @throws ClusterDirError, ArgumentError
 */
export function mustBackupUrlIn(
  clusterDir: string,
  advice = "name a backup's URL, or another source",
): string {
  const url = maybeBackupUrlIn(clusterDir);
  if (url !== undefined) return url;

  const path = new ClusterDir(clusterDir).pathOf(FILES.configuration);
  return rejectCommand(`${path} has no backup-url: ${advice}`);
}
