/** The command table's entry for `archive`, with flags and help. */
import type { Entry } from "../../cli/command/command.ts";
import {
  checkDuration,
  checkDurationOrOff,
  checkFiniteDuration,
  checkNoPath,
  checkRate,
  collectRecipients,
  parseClusterId,
  parseIndex,
} from "../../cli/command/flag-values.ts";
import {
  BACKUP_IDENTITY,
  CLUSTER_DIR,
  CONNECTION,
  endpointsFlag,
  orOwnBackup,
} from "../../cli/command/shared-flags.ts";

export const ARCHIVE_ENTRY = {
  summary: "Back up a running etcd or Walnut continuously, or verify a backup",
  defaultCommand: "run",
  commands: {
    run: {
      summary:
        "Back up a running server continuously: upload its log as it grows, and regular snapshots",
      examples: [
        "walnut archive run /var/lib/etcd --to s3://bucket/prod --backup-identity-file backup.key",
        "walnut archive run /var/lib/etcd --to file:///backup/etcd --backup-recipient none",
      ],
      arguments: {
        "<data-dir>":
          "the data directory of a running etcd or Walnut, a part of it, or the directory of its log",
      },
      flags: {
        "--to <url>": {
          help: "the backup's URL: s3://bucket/prefix or file:///path",
          parse: checkNoPath,
          isRequired: true,
        },
        "--endpoints <urls>": endpointsFlag(
          "comma-separated endpoints of the server (default 127.0.0.1:2379)",
        ),
        "--snapshot-interval <time>": {
          help: "time between two snapshots",
          parse: checkDuration,
          default: "24h",
        },
        "--copy-interval <time>": {
          help: "interval between checks for new log entries",
          parse: checkFiniteDuration,
          default: "1s",
        },
        "--keep <time>": {
          help: "how long the backup keeps history, such as 30d, or forever",
          parse: checkDuration,
          default: "7d",
        },
        "--max-read-rate <MB/s>": {
          help: "maximum rate at which the log and snapshots are read",
          parse: checkRate,
          default: "50",
        },
        "--listen-metrics-url <url>":
          "serve metrics on this address, such as http://127.0.0.1:9109",
        "--backup-recipient <key>": {
          help: "encrypt the backup for this age public key; can be repeated. The value none chooses a backup without encryption",
          parse: collectRecipients,
        },
        "--backup-rehearsal-interval <time>": {
          help: "interval between rehearsals, which are test restores; 0 disables them",
          parse: checkDurationOrOff,
          default: "24h",
        },
        "--scratch <dir>":
          "a directory with space for one database; by default the system's temporary directory",
        ...BACKUP_IDENTITY,
        ...CONNECTION,
      },
      load: async () => (await import("./run.ts")).archiveRun,
    },
    "hand-over": {
      summary: "Let a new cluster take over the backup URL of the cluster that it replaces",
      examples: ["walnut archive hand-over s3://bucket/prod --cluster-id cdf818194e3a8c32"],
      arguments: { "[url]": orOwnBackup("the URL of the backup") },
      withoutSource: "backup",
      flags: {
        "--cluster-id <id>": {
          help: "ID of the cluster that writes to this backup from now on",
          parse: parseClusterId,
          isRequired: true,
        },
        ...CLUSTER_DIR,
      },
      load: async () => (await import("./archive.ts")).archiveHandOver,
    },
    verify: {
      summary: "Check a backup with a test restore, and list the states that can be recovered",
      examples: [
        "walnut archive verify --endpoints=127.0.0.1:2379    # asks the cluster for its backup, and compares the two",
        "walnut archive verify s3://bucket/prod",
      ],
      arguments: {
        "[url]":
          "the URL of a backup, or the directory of an archive in the older format; by default the backup of the cluster that the flags name",
      },
      withoutSource: "backup or cluster",
      flags: {
        ...BACKUP_IDENTITY,
        "--scratch <dir>":
          "a directory with space for two databases; by default the system's temporary directory",
        "--json": "print one JSON object per line",
        "--endpoints <urls>": endpointsFlag("compare the backup with this cluster"),
        ...CONNECTION,
      },
      load: async () => (await import("./verify.ts")).archiveVerify,
    },
    fetch: {
      summary: "Download an archive in the older directory format from other storage",
      examples: [
        "walnut archive fetch /backup/etcd --restore-command 'rclone copyto remote:etcd/%f %p'",
      ],
      arguments: { "<dir>": "the archive's directory; created if it does not exist" },
      flags: {
        "--restore-command <command>": {
          help: "shell command that downloads a file: %f is its name, %p the path to write it to",
          isRequired: true,
        },
        "--all":
          "also fetch the files that are needed to recover states before the newest snapshot",
        "--index <index>": {
          help: "fetch what is needed to recover the state after this entry, and later ones",
          parse: parseIndex,
        },
      },
      load: async () => (await import("./archive.ts")).archiveFetch,
    },
  },
} as const satisfies Entry;
