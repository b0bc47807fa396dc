/**
 * The commands `snapshot status` and `hashkv`, which read a database file without a running member.
 * Their output is etcdutl's. After it, they report any evidence of damage in the file.
 */
import type { Platform } from "../../../base/platform/platform.ts";
import { snapshotHashKv, snapshotStatus } from "../../../recovery/restore/status.ts";
import { withReadingBar } from "../../print/reading-bar.ts";
import type { Run } from "../../command/command.ts";
import { CommandFailure, ExitCode } from "../../io/failure.ts";
import {
  findDatabaseFile,
  withPlainErrors,
  whenUnlocked,
  type TimeoutFlag,
} from "../../sources/file-access.ts";
import { offlinePlatform } from "../../sources/offline-platform.ts";
import {
  describeFindings,
  readFindings,
  type FindingsOptions,
} from "../../../recovery/restore/findings.ts";
import type { CommandIo } from "../../io/command-io.ts";
import { withSha256 } from "../../sources/with-sha256.ts";
import { onlyArgument } from "../../command/only-argument.ts";

/** The flags of `hashkv`. */
export interface HashKvFlags extends TimeoutFlag {
  readonly rev: number;
}

export const snapshotStatusOf: Run<object> = async ({ io, printer, globals }, args) => {
  const path = onlyArgument(args, "snapshot status requires exactly one argument");
  const platform = offlinePlatform();
  const file = await withPlainErrors(findDatabaseFile(platform.disk, path, io));

  const { snapshotCounts } = globals.behaviour;
  const passes = snapshotCounts === "rows" ? 2 : 3;
  const status = withReadingBar("Checking", passes, (disk) =>
    snapshotStatus({ ...platform, disk }, file, snapshotCounts),
  );
  printer.snapshotStatus(await withPlainErrors(status));
  await reportFindings(io, platform, { path: file, isChecked: true });
};

/** Runs `hashkv`, which hashes the history of the keys up to `--rev`. */
export const hashKv: Run<HashKvFlags> = async ({ io, printer }, args, { rev, timeout }) => {
  const [path] = args;
  if (path === undefined || args.length !== 1) {
    throw new CommandFailure(ExitCode.error, `accepts 1 arg(s), received ${args.length}`);
  }
  const platform = offlinePlatform();
  const file = await withPlainErrors(findDatabaseFile(platform.disk, path, io));

  const hash = withReadingBar("Hashing", 2, (disk) =>
    whenUnlocked(() => snapshotHashKv({ ...platform, disk }, file, rev), timeout),
  );
  printer.fileHash(await withPlainErrors(hash));
  await reportFindings(io, platform, { path: file });
};

/**
 * Reports damage on standard error. Scripts rely on etcdutl's exit code, so suspected corruption is
 * only a warning. The command fails only if a checksum proves the damage.
 */
async function reportFindings(
  { err }: CommandIo,
  platform: Platform,
  options: FindingsOptions,
): Promise<void> {
  const passes = options.isChecked === true ? 1 : 2;
  const findings = await withReadingBar("Verifying", passes, (disk) =>
    readFindings(withSha256({ ...platform, disk }), options),
  );

  const lines = describeFindings(options.path, findings);
  const isDamageProven = findings.wrongSum !== undefined || findings.digestFault !== undefined;
  if (isDamageProven) {
    throw new CommandFailure(ExitCode.error, lines.join("\n"));
  }
  for (const line of lines) err(`walnut: ${line}\n`);
}
