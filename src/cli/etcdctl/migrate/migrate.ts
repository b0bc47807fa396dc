/**
 * The command `migrate`, which changes the storage version in the data directory of a stopped
 * member, so that another version of etcd can open it.
 */
import { nodePlatform } from "../../../base/platform/node/node-platform.ts";
import { migrateStorage } from "../../../recovery/restore/migrate.ts";
import { isOlderVersion, minorVersion } from "../../../base/versions/compare.ts";
import { OLDEST_VERSION } from "../../../base/versions/server.ts";
import type { Run } from "../../command/command.ts";
import { badArguments, requiredFlags, rejectArguments } from "../../io/failure.ts";
import { quoteText, parseInteger64 } from "../../io/go-text.ts";
import {
  findDataDir,
  whenUnlocked,
  withPlainErrors,
  type TimeoutFlag,
} from "../../sources/file-access.ts";

export interface MigrateFlags extends TimeoutFlag {
  readonly dataDir?: string;
  readonly targetVersion?: string;
  readonly force?: boolean;
}

export const migrate: Run<MigrateFlags> = async ({ io, globals }, args, flags) => {
  rejectArguments(args, "migrate command accepts no arguments: name the directory with --data-dir");
  const required = requiredFlags({
    "data-dir": flags.dataDir,
    "target-version": flags.targetVersion,
  });
  const target = parseTargetVersion(required["target-version"]);

  const platform = nodePlatform({ log: { level: "warn" } });
  const options = {
    dataDir: await withPlainErrors(findDataDir(platform.disk, required["data-dir"])),
    target,
    newest: globals.behaviour.newestStorageVersion,
    force: flags.force === true,
  };
  const migration = whenUnlocked(() => migrateStorage(platform, options), flags.timeout);
  const { before, overridden } = await withPlainErrors(migration);

  if (overridden !== undefined) io.err(`walnut: ignored because of --force: ${overridden}\n`);
  const change =
    before === options.target ? "already" : `now, changed from ${minorVersion(before)}`;
  io.err(
    `walnut: the storage version of ${options.dataDir} is ${minorVersion(options.target)} ${change}\n`,
  );
};

/**
 * Parses `--target-version`, such as `3.6`, and returns the full version, such as `3.6.0`.
 *
 * @throws CommandFailure with etcdutl's text, if the version is malformed or too old
 */
function parseTargetVersion(text: string): string {
  const parts = text.split(".");
  if (parts.length !== 2) {
    throw badArguments(`wrong target version format, expected "X.Y", got ${quoteText(text)}`);
  }

  // etcd reads what follows a `+` or `-` as the suffix of a version, so the part before it is too
  // short.
  const [core = ""] = text.split(/[+-]/);
  if (core !== text) {
    throw badArguments(`failed to parse target version: ${core} is not in dotted-tri format`);
  }

  const numbers = parts.map((part) => parseInteger64(part, 10));
  const fault = numbers.find((number) => typeof number === "string");
  if (fault !== undefined) throw badArguments(`failed to parse target version: ${fault}`);
  const target = numbers.join(".");
  if (!isOlderVersion(target, OLDEST_VERSION)) return `${target}.0`;
  throw badArguments(`target version "${target}" not supported. Minimal "${OLDEST_VERSION}"`);
}
