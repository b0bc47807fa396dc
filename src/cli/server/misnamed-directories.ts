/**
 * etcd and earlier releases take a carriage return in a setting for a part of the directory's name, and ignore a variable that follows a byte order mark.
 * A member that has its data in such a directory keeps using it: in the one that was meant, it would start empty.
 */
import { readdirSync } from "node:fs";
import { resolve } from "node:path";
import { describeError } from "../../base/errors.js";
import { layoutOf } from "../../storage/data-directory/layout.js";
import type { MemberOptions } from "../../server/member/options.js";
import type { Environment } from "../environment.js";
import { ArgumentError, type GivenFlags, type Warning } from "./arguments.js";
import { flagDescription, variableOf, type FlagName } from "./flags.js";

type Directories = Pick<MemberOptions, "dataDir" | "walDir">;

/**
 * The directories that have the member's data.
 *
 * @param commandLine with its values as they were written, and so `environment`
 * @throws ArgumentError `FLAG_INVALID` if both the directory that was meant and the misnamed one have data
 */
export function directoriesInUse(
  meant: Directories,
  commandLine: GivenFlags,
  environment: Environment,
): Directories & { readonly warnings: readonly Warning[] } {
  const written = (name: FlagName): string => commandLine.get(name) ?? environment[variableOf(name)] ?? "";
  if (written("config-file") + written("cluster-dir") !== "")
    return { dataDir: meant.dataDir, walDir: meant.walDir, warnings: [] };
  const warnings: Warning[] = [];
  const choose = (flag: FlagName, right: string, misnamed: string, hasData: (path: string) => boolean): string => {
    if (misnamed === right || !hasData(misnamed)) return right;
    if (hasData(right)) throw ambiguous(flag, right, misnamed);
    const advice = `stop the member, rename the directory to ${right}, and save the file of variables with LF and without a byte order mark`;
    const message =
      "using the directory that a carriage return or a byte order mark in the settings has selected before";
    warnings.push({ message, fields: { [flag]: misnamed, advice } });
    return misnamed;
  };
  const name = commandLine.get("name") ?? (written("name") || flagDescription("name").default);
  const dataDir = choose("data-dir", meant.dataDir, resolve(written("data-dir") || `${name}.etcd`), hasMember);
  const inside = layoutOf(dataDir).walDir;
  const walDir = choose("wal-dir", meant.walDir ?? inside, resolve(written("wal-dir") || inside), hasLog);
  return { dataDir, walDir: walDir === inside ? undefined : walDir, warnings };
}

function ambiguous(flag: FlagName, right: string, misnamed: string): ArgumentError {
  return new ArgumentError(
    "FLAG_INVALID",
    `--${flag}: both ${JSON.stringify(right)} and ${JSON.stringify(misnamed)} have a member's data. A carriage return or a byte order mark in the ` +
      "settings has selected the second at an earlier start. Move away the one that you do not need; `walnut doctor DIR` shows what each has",
  );
}

function hasMember(dataDir: string): boolean {
  const { snapDir, walDir } = layoutOf(dataDir);
  return namesIn(snapDir).length > 0 || hasLog(walDir);
}

function hasLog(walDir: string): boolean {
  return namesIn(walDir).some((name) => name.endsWith(".wal"));
}

/** A directory that this user cannot read is not one that the member has used. */
function namesIn(path: string): string[] {
  try {
    return readdirSync(path);
  } catch (error) {
    if (["ENOENT", "ENOTDIR", "EACCES"].includes((error as NodeJS.ErrnoException).code ?? "")) return [];
    throw new ArgumentError("FLAG_INVALID", `${JSON.stringify(path)} cannot be read: ${describeError(error)}`, {
      cause: error,
    });
  }
}
