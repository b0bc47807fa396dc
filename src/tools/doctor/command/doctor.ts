/**
 * `walnut doctor` has two forms, and this file chooses between them:
 *
 * - Given data directories, it says whether a member starts on each of them, and if not, why, what
 *   is lost, and what to do (`directories.ts`). Only `--fix` writes.
 * - Given endpoints, it checks a running cluster (`cluster.ts`).
 *
 * The verdicts come from `recovery/verdict` and `tools/doctor`. The files here read the flags, call
 * those modules, and print the results.
 */
import type { OwnContext } from "../../../cli/command/command.ts";
import { basisOf } from "../../db/salvage-flags.ts";
import { doctorOfCluster } from "./cluster.ts";
import { doctorOfDirectories } from "./directories.ts";
import type { DoctorFlags } from "./flags.ts";

/**
 * The flags that apply only to data directories. The parser rejects them beside `--endpoints`, but
 * it does not see the endpoints that `--cluster-dir` supplies.
 */
const DIRECTORY_FLAGS = [
  "--wal-dir",
  "--no-search",
  "--fix",
  "--accept-loss",
  "--keep-db",
  "--all-pages",
  "--from",
];

/** Runs the command, and returns its exit code. */
export function doctor(
  { platform, givenFlags, reject }: OwnContext,
  directories: string[],
  flags: DoctorFlags,
): Promise<number> {
  const hasEndpoints = flags.endpoints !== undefined;
  const hasDirectories = directories.length > 0;
  if (hasEndpoints === hasDirectories) {
    reject(
      "name either data directories, or a running cluster with --endpoints URL or --cluster-dir",
    );
  }

  if (hasEndpoints) {
    if (givenFlags.some((flag) => DIRECTORY_FLAGS.includes(flag))) {
      reject("a running cluster is only checked; name a data directory for flags such as --fix");
    }
    return doctorOfCluster(flags);
  }

  if (flags.skip !== undefined) reject("--skip needs --endpoints");
  if (basisOf(flags) !== undefined && directories.length > 1) {
    reject("--keep-db and --all-pages need exactly one directory");
  }
  return doctorOfDirectories(platform, directories, flags);
}
