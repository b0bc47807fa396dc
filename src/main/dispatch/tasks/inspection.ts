/**
 * The entries of the command table for the task "Inspect": the commands that read, compare and
 * repair logs and database files.
 */
import { SEGMENTS_KEPT } from "../../../base/limits.ts";
import type { Entries, Flags } from "../../../cli/command/command.ts";
import {
  parseFileCount,
  parseIndex,
  parseLeaseId,
  parsePoint,
  parseRestorePoint,
  POINT_HELP,
} from "../../../cli/command/flag-values.ts";
import {
  BACKUP_SOURCE,
  CLUSTER_DIR,
  CONNECTION,
  endpointsFlag,
  FURTHER_SOURCES,
  HASH_REVISION,
  LOCK_WAIT,
  orOwnBackup,
  SALVAGE_MODE,
  SHOW_SECRETS,
  SOURCE_HELP,
  WAL_DIR,
} from "../../../cli/command/shared-flags.ts";

/** `--show-secrets` for a command that prints the requests in a log. */
const SHOW_LOG_SECRETS = {
  "--show-secrets":
    "print passwords, tokens and the values of Kubernetes Secrets, which are masked by default",
} satisfies Flags;

export const INSPECTION_COMMANDS = {
  log: {
    summary: "List the write requests in a data directory, with time and user",
    examples: [
      "walnut log default.etcd --prefix app/ --from 14:00 --to 14:05",
      "walnut log default.etcd --follow",
    ],
    arguments: { "[dir]": orOwnBackup(SOURCE_HELP.logOrBackup) },
    withoutSource: "backup",
    flags: {
      ...WAL_DIR,
      "--key <key>": "only requests that can change this key",
      "--prefix <prefix>": "only requests that can change a key with this prefix",
      "--user <name>": "only requests of this user",
      "--lease <id>": {
        help: "only requests that concern this lease",
        parse: parseLeaseId,
      },
      "--member <name>": "only requests that this member received; its name or ID",
      "--from <point>": { help: `where to begin: ${POINT_HELP}`, parse: parsePoint },
      "--to <point>": {
        help: "where to end, in the same forms as --from",
        parse: parsePoint,
      },
      "--revisions": "print the revision that each request made; replays the log",
      "--all-outcomes":
        "work out the outcomes that depend on keys in a long log, too; this is slower",
      "--base <file>":
        "for revisions and outcomes: a snapshot from which the log continues, if it does not begin at entry 1",
      "--follow": "continue with what a running member appends",
      "--json": "print a JSON object for each request",
      ...SHOW_LOG_SECRETS,
      ...BACKUP_SOURCE,
      ...CLUSTER_DIR,
    },
    load: async () => (await import("../../../tools/history/command/log.ts")).log,
  },
  history: {
    summary: "Show each retained version of a key, and who wrote it",
    examples: [
      "walnut history default.etcd app/config",
      "walnut history app/config --cluster-dir prod",
    ],
    arguments: { "[dir]": orOwnBackup(SOURCE_HELP.filesOrBackup), "<key>": "the key" },
    withoutSource: "backup",
    flags: {
      ...WAL_DIR,
      "--json": "print a JSON object for each version",
      ...SHOW_SECRETS,
      ...BACKUP_SOURCE,
      ...CLUSTER_DIR,
    },
    load: async () => (await import("../../../tools/history/command/history.ts")).history,
  },
  diff: {
    summary: "Show where two members, backups, clusters or files of keys differ",
    examples: [
      "walnut diff backup.db default.etcd",
      "walnut diff flags.yaml prod --prefix=/app/    # a file, and the cluster of a cluster directory",
    ],
    arguments: {
      "<a>": SOURCE_HELP.keys,
      "[b...]":
        "the same, after any further sources as for import; by default the cluster of --endpoints or --cluster-dir",
    },
    flags: {
      "--prefix <prefix>": "compare only keys that begin with it",
      "--dest-prefix <prefix>": "b has the keys below this prefix instead; compares only values",
      "--values":
        "compare only values, as for files and unrelated clusters, and not histories and revisions",
      ...SHOW_SECRETS,
      "--to <point>": {
        help: `an earlier state of the first backup that is named: ${POINT_HELP}`,
        parse: parseRestorePoint,
      },
      "--json": "print a JSON object for each line, with keys in base64",
      ...BACKUP_SOURCE,
      "--endpoints <urls>": endpointsFlag(
        "compare with the running cluster of these comma-separated URLs, in place of b",
      ),
      ...CONNECTION,
    },
    notes: `Exit codes, as for diff(1):
  0  no difference
  1  the keys or the histories differ
  2  the command failed`,
    exitCodeOfFailure: 2,
    load: async () => (await import("../../../tools/import/command/diff/diff.ts")).diff,
  },
  hashkv: {
    summary: "Show the hash of the key history in a snapshot or a database file; changes nothing",
    examples: ["walnut hashkv backup.db", "walnut hashkv default.etcd/member/snap/db --rev=1000"],
    usage: "<filename> [options]",
    flags: { ...LOCK_WAIT, ...HASH_REVISION },
    isOffline: () => true,
    load: async () => (await import("../../../cli/etcdctl/snapshot/inspect.ts")).hashKv,
  },
  db: {
    summary: "Check or describe the database file of a stopped server",
    examples: ["walnut db check default.etcd", "walnut db salvage backup.db -o salvaged.db"],
    commands: {
      check: {
        summary: "Check the consistency of a database file; changes nothing",
        examples: ["walnut db check default.etcd"],
        arguments: { "<path>": SOURCE_HELP.files },
        load: async () => (await import("../../../tools/db/db.ts")).dbCheck,
      },
      stats: {
        summary: "Show the size of a database file and of each bucket",
        examples: ["walnut db stats default.etcd"],
        arguments: { "<path>": SOURCE_HELP.files },
        load: async () => (await import("../../../tools/db/db.ts")).dbStats,
      },
      salvage: {
        summary: "Write what is left of a damaged snapshot or database file to a new snapshot",
        examples: [
          "walnut db salvage backup.db -o salvaged.db",
          "walnut db salvage default.etcd -o salvaged.db --from backup.db --accept-loss",
        ],
        arguments: { "<path>": SOURCE_HELP.files },
        flags: {
          ...FURTHER_SOURCES,
          "-o, --output <file>": { help: "path of the snapshot file to write", isRequired: true },
          ...WAL_DIR,
          "--accept-loss": "write the file even if data is lost",
          ...SALVAGE_MODE,
          "--json": "print a JSON object",
        },
        load: async () => (await import("../../../tools/db/salvage.ts")).dbSalvage,
      },
    },
  },
  wal: {
    summary: "Verify, print or repair the write-ahead log in a data directory",
    commands: {
      verify: {
        summary:
          "Check a whole log as strictly as a server does, and show what each file is for; changes nothing",
        examples: [
          "walnut wal verify default.etcd",
          "walnut wal verify default.etcd --max-wals=10 --all",
        ],
        arguments: { "<dir>": SOURCE_HELP.log },
        flags: {
          ...WAL_DIR,
          "--max-wals <count>": {
            help: "the member's --max-wals, which decides what a purge removes",
            parse: parseFileCount,
            default: SEGMENTS_KEPT,
          },
          "--all": "list all files of a large log, not only the oldest and the newest",
          "--json": "print one JSON object, with all files",
        },
        load: async () => (await import("../../../tools/wal/wal.ts")).walVerify,
      },
      dump: {
        summary: "Print a line for each record: segment, offset, kind, term, index, request",
        examples: [
          "walnut wal dump default.etcd",
          "walnut wal dump default.etcd --from=100 --to=120 --json",
        ],
        arguments: {
          "<dir>": `${SOURCE_HELP.log}; or one segment or .broken file, to print only that`,
        },
        flags: {
          "--from <index>": {
            help: "index of the first entry to print",
            parse: parseIndex,
          },
          "--to <index>": { help: "index of the last entry to print", parse: parseIndex },
          "--json": "print a JSON object for each record, with all bytes in base64",
          ...SHOW_LOG_SECRETS,
        },
        load: async () => (await import("../../../tools/wal/wal.ts")).walDump,
      },
      repair: {
        summary:
          "Remove a torn record from the end of a log, as the next start would; keeps a copy of the segment as NAME.wal.broken",
        examples: ["walnut wal repair default.etcd"],
        arguments: { "<dir>": SOURCE_HELP.log },
        load: async () => (await import("../../../tools/wal/wal.ts")).walRepair,
      },
    },
  },
} as const satisfies Entries;
