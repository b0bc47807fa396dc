/** `hashkv`: the hash of the key history in a snapshot or in the `db` of a stopped member. Loaded only for this command. */
import { nodePlatform } from "../../base/platform/node/index.js";
import { snapshotHashKv } from "../../recovery/restore/index.js";
import type { Run } from "../command-line/command-context.js";
import { CommandFailure, ExitCode } from "../command-line/failure.js";
import { findDatabaseFile, whenUnlocked, withPlainErrors } from "../sources/file-access.js";
import type { HashKvFlags } from "../command-line/file-flags.js";

/** `hashkv` */
export const hashKv: Run<HashKvFlags> = async ({ io, printer }, args, { rev, timeout }) => {
  const [path] = args;
  if (path === undefined || args.length !== 1) {
    throw new CommandFailure(ExitCode.error, `accepts 1 arg(s), received ${args.length}`);
  }
  const platform = nodePlatform({ log: { level: "warn" } });
  const file = await withPlainErrors(findDatabaseFile(platform.disk, path, io));
  printer.fileHash(await withPlainErrors(whenUnlocked(() => snapshotHashKv(platform, file, rev), timeout)));
};
