/**
 * Collects the server's flags from all of their sources into one map.
 *
 * - Without a configuration file, the flags come from the command line and the environment.
 * - With a configuration file, the file replaces both, as in etcd. Only the flags that etcd does
 *   not have still apply beside it, unless the file sets them.
 * - `--cluster-dir` then supplies values for the flags that are still not set.
 *
 * A setting that has no effect causes a warning. If it was meant to protect data or to enable
 * authentication, it stops the start instead (see `mistakes/`).
 */
import { describeError } from "../base/errors.ts";
import { CONFIG_FILE, readLimitedFile } from "../base/platform/node/limited-file.ts";
import { cleanEnvironment, type Environment } from "./environment/environment.ts";
import { COMMENT_ADVICE, variablesWithComments } from "./environment/inline-comments.ts";
import { ArgumentError, rejectFlag } from "./environment/argument-error.ts";
import { parseEnvironment } from "./server/arguments.ts";
import { mustBeLocalPath } from "./server/canonical-value.ts";
import { decodeConfigText } from "./server/file/config-text.ts";
import { defaultClientUrl } from "./server/file/default-client-url.ts";
import {
  FLAG_NAMES,
  flagDescription,
  type FlagName,
  flagOfVariable,
  variableOf,
  variablesOf,
} from "./server/flags.ts";
import type {
  FlagsWithWarnings,
  GivenFlags,
  SettingsOrigin,
  Warning,
} from "./server/given-flags.ts";
import { warningsOfSettings } from "./server/mistakes/ignored-settings.ts";
import {
  protectionsOfSetting,
  rejectIgnoredProtections,
} from "./server/mistakes/protective-settings.ts";
import { warningsOfVariables } from "./server/mistakes/unknown-variables.ts";
import { rejectIgnoredPasswords } from "./server/settings/initial-root-password.ts";

/** The flags that are in effect, with the warnings about all sources. */
interface GatheredFlags extends FlagsWithWarnings {
  /** Whether the member is a copy that runs with the cluster directory of its source. */
  readonly isDrill?: boolean;
}

type FlagEntry = readonly [name: FlagName, value: string];

/**
 * Merges the command line with the other sources of flags.
 *
 * @param writtenEnvironment the variables as the process has received them, with any carriage
 *   returns and byte-order marks
 * @throws ArgumentError, ClusterDirError
 */
export async function gatherFlags(
  commandLine: GivenFlags,
  writtenEnvironment: Environment,
): Promise<GatheredFlags> {
  rejectMisreadVariables(writtenEnvironment);
  const environment = cleanEnvironment(writtenEnvironment);

  // 1. Read what the user has set.
  const configPath = commandLine.get("config-file") || environment["ETCD_CONFIG_FILE"] || undefined;
  const origin: SettingsOrigin = configPath === undefined ? "flags" : "file";
  const explicit =
    configPath === undefined
      ? { given: mergeWithVariables(commandLine, environment), warnings: [] }
      : await readWithConfigFile(configPath, commandLine, environment);

  // 2. Add the flags that follow from those settings.
  let completed: GatheredFlags;
  if (explicit.given.has("cluster-dir")) {
    const { withClusterDir } = await import("./cluster-dir/server.ts");
    completed = withClusterDir(explicit.given);
  } else {
    completed = withDefaultClientUrl(explicit.given, configPath);
  }
  const { given, isDrill = false } = completed;

  // 3. Stop if a setting without effect would leave the data unprotected.
  const variableWarnings = warningsOfVariables(environment, given, origin);
  rejectIgnoredPasswords([...explicit.warnings, ...variableWarnings], given);
  const sourceWarnings = [...explicit.warnings, ...completed.warnings, ...variableWarnings];
  const flagsInEffect =
    configPath === undefined ? given : new Map(given).set("config-file", configPath);
  rejectIgnoredProtections(sourceWarnings, flagsInEffect, origin);

  const warnings = [
    ...sourceWarnings,
    ...warningsOfComments(environment, given),
    ...warningsOfSettings(given, origin),
  ];
  return { given, isDrill, warnings };
}

/**
 * Rejects two defects of a file of variables. With either of them, the member could select another
 * data directory than the file names.
 */
function rejectMisreadVariables(environment: Environment): void {
  for (const [variable, value = ""] of Object.entries(environment)) {
    // The file's byte-order mark has become a part of its first name.
    if (/^\ufeffETCD_(NAME|DATA_DIR|WAL_DIR)$/.test(variable)) {
      const caution =
        "etcd ignores such a variable, so first check which data directory this member has used";
      rejectFlag(
        `${variable.slice(1)} follows a byte-order mark: save the file of variables without it. ${caution}`,
      );
    }

    // The file's lines end with CR alone, so a shell has read all of them as one variable.
    const swallowedVariable = /\r(ETCD_\w+)=/.exec(value)?.[1];
    if (swallowedVariable !== undefined && variable.includes("ETCD_")) {
      rejectFlag(
        `${variable} contains the line of ${swallowedVariable}: save the file of variables with LF at the end of each line`,
      );
    }
  }
}

function mergeWithVariables(commandLine: GivenFlags, environment: Environment): GivenFlags {
  return new Map([...parseEnvironment(environment, commandLine), ...commandLine]);
}

/**
 * Reads the configuration file, and adds Walnut's own flags from the command line and the
 * environment. Warns of the flags and variables that the file makes ineffective.
 */
async function readWithConfigFile(
  path: string,
  commandLine: GivenFlags,
  environment: Environment,
): Promise<FlagsWithWarnings> {
  // A path from the command line has been checked already, so an error can only be the variable's.
  mustBeLocalPath(path, { where: "ETCD_CONFIG_FILE" });
  // Loading the YAML parser takes a tenth of a start, so only a start with a file does it.
  const { parseConfigFile } = await import("./server/file/config-file.ts");
  const file = parseConfigFile(decodeConfigText(readConfigBytes(path), path), path);

  const appliesBesideFile = ([name]: FlagEntry): boolean =>
    flagDescription(name).isOwn === true && !file.given.has(name);
  const variableEntries = uncheckedFlagsOf(environment);
  const ownVariables = variableEntries
    .filter(appliesBesideFile)
    .map(([name, value]) => [variableOf(name), value] as const);
  const ownFlags = mergeWithVariables(
    new Map([...commandLine].filter(appliesBesideFile)),
    Object.fromEntries(ownVariables),
  );

  // A flag that only repeats the value of the file loses nothing, and needs no warning.
  const isIgnored = (entry: FlagEntry): boolean => {
    const [name, value] = entry;
    return name !== "config-file" && !appliesBesideFile(entry) && file.given.get(name) !== value;
  };
  return {
    given: new Map([...file.given, ...ownFlags]),
    warnings: [
      ...file.warnings,
      ...warningsBesideFile("flags", [...commandLine].filter(isIgnored), path),
      ...warningsBesideFile("variables", variableEntries.filter(isIgnored), path),
    ],
  };
}

function readConfigBytes(path: string): Uint8Array {
  try {
    return readLimitedFile(path, CONFIG_FILE);
  } catch (cause) {
    const detail = `--config-file=${path} cannot be read: ${describeError(cause)}`;
    throw new ArgumentError("CONFIG_FILE_INVALID", detail, { cause });
  }
}

/**
 * Returns the flags that have a variable with a value. The values are not checked, because a
 * configuration file makes most of them irrelevant.
 */
function uncheckedFlagsOf(environment: Environment): FlagEntry[] {
  const entries: FlagEntry[] = [];
  for (const name of FLAG_NAMES) {
    const values = variablesOf(name).map((variable) => environment[variable] ?? "");
    const firstValue = values.find((value) => value !== "");
    if (firstValue !== undefined) entries.push([name, firstValue]);
  }
  return entries;
}

/**
 * Returns one warning for all flags, or all variables, that a configuration file makes ineffective.
 * The warning leaves out their values, which may be secrets.
 */
function warningsBesideFile(
  kind: "flags" | "variables",
  ignoredEntries: readonly FlagEntry[],
  path: string,
): Warning[] {
  if (ignoredEntries.length === 0) return [];

  const spell = (name: FlagName): string => (kind === "flags" ? `--${name}` : variableOf(name));
  const message = `${kind} are ignored because there is a configuration file`;
  const fields = { path, [kind]: ignoredEntries.map(([name]) => spell(name)).join(",") };
  const protections = ignoredEntries.flatMap(([name, value]) =>
    protectionsOfSetting(`${spell(name)} beside the configuration file ${path}`, name, value),
  );
  return [{ message, fields, ...(protections.length > 0 && { protections }) }];
}

/**
 * Adds `advertise-client-urls`, with a warning, if a configuration file sets only
 * `listen-client-urls`. Without a file, `settingsOf` rejects that combination.
 */
function withDefaultClientUrl(
  given: GivenFlags,
  configPath: string | undefined,
): FlagsWithWarnings {
  const listenUrls = given.get("listen-client-urls");
  if (configPath === undefined || listenUrls === undefined || given.has("advertise-client-urls")) {
    return { given, warnings: [] };
  }

  const url = defaultClientUrl(listenUrls);
  const message =
    "the configuration file has no advertise-client-urls; set it if clients cannot reach the default";
  return {
    given: new Map(given).set("advertise-client-urls", url),
    warnings: [{ message, fields: { path: configPath, url } }],
  };
}

/** Warns of each variable that the server reads and whose value seems to end with a comment. */
function warningsOfComments(environment: Environment, given: GivenFlags): Warning[] {
  const isRead = (variable: string): boolean => {
    const isReadByBackup = variable.startsWith("AWS_") && given.has("backup-url");
    return flagOfVariable(variable) !== undefined || isReadByBackup;
  };
  return variablesWithComments(environment, isRead).map((variable) => ({
    message: "environment variable seems to end with a comment, which is used as part of its value",
    fields: { "environment-variable": variable, advice: COMMENT_ADVICE },
  }));
}
