/** The flags of `snapshot restore`: etcdutl's, with its defaults, and those for a backup. */
import type { Command } from "commander";
import { addBackupFlags, type BackupFlags } from "../sources/backup-flags.js";
import { parsePoint, POINT_HELP, type Point } from "../sources/point.js";

/** The values of the flags that say how to read a snapshot or a backup. */
export interface SourceFlags extends BackupFlags {
  readonly skipHashCheck?: boolean;
  readonly to?: Point | "end";
}

/** The values of all flags. */
export interface RestoreFlags extends SourceFlags {
  readonly dataDir?: string;
  readonly walDir?: string;
  readonly name: string;
  readonly initialCluster: string;
  readonly initialClusterToken: string;
  readonly initialAdvertisePeerUrls: string;
  readonly bumpRevision: string;
  readonly markCompacted?: boolean;
  readonly copy?: boolean;
}

/** etcd's default, which a cluster directory replaces. */
export const PEER_URL_DEFAULT = "http://localhost:2380";

/** Adds the flags. */
export function addRestoreFlags(command: Command): Command {
  command
    .argument("[arguments...]")
    .usage("<filename or backup URL> --data-dir {output dir} [options]")
    .option("--data-dir <dir>", "path of the data directory to create")
    .option("--wal-dir <dir>", "path of a separate directory for the write-ahead log")
    .option("--name <name>", "name of the member", "default")
    .option(
      "--initial-cluster <cluster>",
      "all members of the new cluster with their peer URLs",
      `default=${PEER_URL_DEFAULT}`,
    )
    .option("--initial-cluster-token <token>", "token of the new cluster", "etcd-cluster")
    .option("--initial-advertise-peer-urls <urls>", "peer URLs of this member", PEER_URL_DEFAULT)
    .option(
      "--bump-revision <count>",
      "increase the revision by this number; for a backup, by at least 1000000000",
      "0",
    )
    .option("--mark-compacted", "mark the history up to the new revision as compacted; needed with --bump-revision")
    .option(
      "--copy",
      "make a copy for a drill or for staging: a cluster of one member with its own ID, which never writes to the source's backup",
    )
    .option("--initial-memory-map-size <bytes>", "accepted and ignored: files are not mapped into memory");
  return addSourceFlags(command);
}

/** Adds the flags that `autopilot restore` has, too. */
export function addSourceFlags(command: Command): Command {
  command
    .option("--skip-hash-check", "do not verify the hash; needed for a file that was copied from a data directory")
    .option("--to <point>", `for a backup, an earlier state: ${POINT_HELP}`, (text) =>
      text === "end" ? text : parsePoint(text),
    );
  return addBackupFlags(command);
}
