/**
 * The flags and help texts that commands of several tasks share. An entry spreads a set of flags
 * into its own `flags`, at the position where the help is to list them.
 */
import { IDENTITY_VARIABLE } from "../../config/cluster-dir/layout.ts";
import { asFlags, type Flag, type Flags } from "./command.ts";
import {
  collect,
  parseInteger,
  parseRestorePoint,
  parseTimeline,
  parseTimeout,
  POINT_HELP,
} from "./flag-values.ts";
import {
  addEndpoints,
  CONNECTION_FLAGS,
  GLOBAL_FLAGS,
} from "../../config/environment/global-flag-table.ts";

/** The help of the argument that names a command's source, by what the command can read. */
export const SOURCE_HELP = {
  log: "a data directory or a part of it, or an archive",
  files: "a data directory or a part of it, a snapshot file, or an archive",
  logOrBackup: "a data directory or a part of it, an archive, or the URL of a backup",
  filesOrBackup:
    "a data directory or a part of it, a snapshot file, an archive, or the URL of a backup",
  any: "a data directory or a part of it, a snapshot file, an archive, or the URL of a backup or of a running server",
  keys: "a YAML or JSON map, JSON lines, - for standard input, a directory of files, a cluster directory, or what export reads",
};

/** Extends the help of a source whose default is the backup of the cluster directory. */
export const orOwnBackup = (help: string): string =>
  `${help}; by default the backup of --cluster-dir`;

export const LOCK_WAIT_HELP =
  "time to wait for a member to close the database file; 0 waits without a limit";

/** Declares a flag for a revision or a count, which is parsed as etcdctl parses integers. */
export const integerFlag = (help: string, defaultValue = 0) =>
  ({ help, parse: parseInteger, default: defaultValue }) satisfies Flag;

/** Declares `--endpoints` for one of Walnut's own commands. Repeated values add up. */
export const endpointsFlag = (help: string) => ({ help, parse: addEndpoints }) satisfies Flag;

/** The section of the help for the flags that concern a connection. */
export const SERVER_HEADING = "Flags for a running server:";

/** `--cluster-dir` for one of Walnut's own commands, which do not have the global flags. */
export const CLUSTER_DIR = {
  "--cluster-dir <dir>": GLOBAL_FLAGS.find(({ name }) => name === "cluster-dir")!.help,
} satisfies Flags;

/**
 * The flags with which one of Walnut's own commands connects to a server, except `--endpoints`.
 * They have the names and the variables of etcdctl's global flags.
 */
export const CONNECTION = {
  ...asFlags(CONNECTION_FLAGS, SERVER_HEADING),
  ...CLUSTER_DIR,
} satisfies Flags;

/** `--show-secrets` for a command that prints the values of keys. */
export const SHOW_SECRETS = {
  "--show-secrets": "print the values of Kubernetes Secrets and other credentials",
} satisfies Flags;

/** The flag that names the sources from which a salvage fills in lost data. */
export const FURTHER_SOURCES = {
  "--from <source>": {
    help: "a snapshot file, an archive or the directory of another member, from which lost data is filled in; may be repeated",
    parse: collect,
  },
} satisfies Flags;

/** The flags that say which pages a salvage uses if the page checksum of `db` is wrong. */
export const SALVAGE_MODE = {
  "--keep-db": "if the page checksum is wrong: keep the tree of db, and fill its gaps",
  "--all-pages": {
    help: "if the page checksum is wrong: take the keys from all pages, including free ones",
    conflicts: ["--keep-db"],
  },
} satisfies Flags;

/** The flag that says up to which revision the history of keys is hashed. */
export const HASH_REVISION = {
  "--rev <revision>": integerFlag(
    "hash the history up to this revision; 0 selects the current one",
  ),
} satisfies Flags;

/** etcdutl's `--timeout`, for a command that waits for the lock of a database file. */
export const LOCK_WAIT = {
  "--timeout <duration>": { help: LOCK_WAIT_HELP, parse: parseTimeout },
} satisfies Flags;

export const CONSISTENCY = {
  "--consistency <value>": {
    help: "l (linearizable) or s (serializable, served by one member alone)",
    default: "l",
    suggestions: ["l", "s"],
  },
} satisfies Flags;

export const ALL_MEMBERS = {
  "--cluster": "use the client URLs of all members as endpoints",
} satisfies Flags;

export const WAL_DIR = {
  "--wal-dir <dir>": "the directory of the log, if it is not in the data directory",
} satisfies Flags;

/** The flag that names the private keys which decrypt a backup. */
export const BACKUP_IDENTITY = {
  "--backup-identity-file <file>": `the private keys of an encrypted backup; by default $${IDENTITY_VARIABLE}`,
} satisfies Flags;

/** The flags of a command whose source may be a backup. */
export const BACKUP_SOURCE = {
  ...BACKUP_IDENTITY,
  "--timeline <number>": {
    help: "which timeline of the backup to read (a restore begins a new one); by default the newest, or the one that contains the given time",
    parse: parseTimeline,
  },
} satisfies Flags;

/** The flags with which the user accepts a risk of a recovery. */
export const RECOVERY_RISKS = {
  "--accept-loss": "use a snapshot that has lost a write, if no intact one reaches the point",
  "--restore-access":
    "for an earlier point, also give back the users, passwords and permissions that were withdrawn since",
} satisfies Flags;

/** The flags of a command that restores a snapshot file or a backup. */
export const RESTORE_SOURCE = {
  "--skip-hash-check":
    "do not verify the hash; needed for a file that was copied from a data directory",
  "--to <point>": {
    help: `for a backup, an earlier state: ${POINT_HELP}`,
    parse: parseRestorePoint,
  },
  ...RECOVERY_RISKS,
  ...BACKUP_SOURCE,
} satisfies Flags;

/** `--show-secrets` for a command that prints the requests in a log. */
export const SHOW_LOG_SECRETS = {
  "--show-secrets":
    "print passwords, tokens and the values of Kubernetes Secrets, which are masked by default",
} satisfies Flags;

/** The exit codes above 0 that `doctor --endpoints` and `check switch` share. */
export const CHECK_EXIT_CODES = `  1  the command failed
  2  no problem was found, but something could not be checked
  3  a warning
  4  a critical problem`;

/** The flags of a command that replays a log, from a data directory or from a backup. */
export const REPLAY_SOURCE = {
  "--base <file>": "a snapshot from which the log continues, if the log does not begin at entry 1",
  ...WAL_DIR,
  ...BACKUP_SOURCE,
} satisfies Flags;
