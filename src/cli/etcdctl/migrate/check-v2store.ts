/**
 * The command `check v2store`, which looks for keys of the v2 API in the data directory of a
 * stopped member. etcd 3.6 does not start on a directory that has such keys.
 */
import { resolve } from "node:path";
import { nodePlatform } from "../../../base/platform/node/node-platform.ts";
import { readV2Content } from "../../../recovery/restore/v2-content.ts";
import type { Run } from "../../command/command.ts";
import {
  CommandFailure,
  ExitCode,
  localPath,
  requiredFlags,
  rejectArguments,
} from "../../io/failure.ts";
import { quoteText } from "../../io/go-text.ts";
import { findDataDir, withPlainErrors } from "../../sources/file-access.ts";

/** The command names at most this many keys, and only counts the rest. */
const SHOWN_PATHS_MAX = 5;

/** The flags of `check v2store`. */
export interface V2StoreFlags {
  readonly dataDir?: string;
  readonly walDir?: string;
}

export const checkV2Store: Run<V2StoreFlags> = async ({ io }, args, { dataDir, walDir }) => {
  rejectArguments(
    args,
    "check v2store command accepts no arguments: name the directory with --data-dir",
  );
  const required = requiredFlags({ "data-dir": dataDir });

  const platform = nodePlatform({ log: { level: "warn" } });
  const separateWalDir = walDir ? resolve(localPath("--wal-dir", walDir)) : undefined;
  const directory = await withPlainErrors(findDataDir(platform.disk, required["data-dir"]));
  const { paths, pathsInSnapshot } = await withPlainErrors(
    readV2Content(platform, directory, separateWalDir),
  );
  if (paths.length + pathsInSnapshot.length === 0) {
    io.out("No custom content found in v2store.\n");
    return;
  }

  if (paths.length === 0) {
    io.err("walnut: the keys of the v2 API were deleted, but the newest snapshot still has them\n");
  } else {
    io.err(`walnut: keys of the v2 API: ${listKeys(paths)}\n`);
  }
  const advice =
    "etcd 3.6 does not start on it: copy the v2 keys to v3, then delete them with etcd 3.5";
  throw new CommandFailure(ExitCode.error, "detected custom content in v2store", { advice });
};

/** Lists the first keys as a client knows them: without the store's internal directory `/1`. */
function listKeys(paths: readonly string[]): string {
  const keys = paths
    .slice(0, SHOWN_PATHS_MAX)
    .map((path) => quoteText(path.replace(/^\/1\//, "/")));
  const hiddenCount = paths.length - keys.length;
  return hiddenCount > 0 ? `${keys.join(", ")} and ${hiddenCount} more` : keys.join(", ");
}
