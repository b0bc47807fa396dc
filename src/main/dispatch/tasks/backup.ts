/**
 * The entries of the command table for the task "Back up": the commands that save and restore
 * snapshots and backups, and that copy keys out of or into a cluster.
 */
import { PEER_URL_DEFAULT } from "../../../config/cluster-dir/layout.ts";
import type { Entries, Flags } from "../../../cli/command/command.ts";
import {
  checkDuration,
  checkDurationOrOff,
  checkFiniteDuration,
  checkNoPath,
  checkRate,
  collectRecipients,
  parseClusterId,
  parseIndex,
  parseOperations,
  parseRestorePoint,
  parseRevision,
  parseTimeout,
  POINT_HELP,
} from "../../../cli/command/flag-values.ts";
import {
  BACKUP_IDENTITY,
  BACKUP_SOURCE,
  CLUSTER_DIR,
  CONNECTION,
  endpointsFlag,
  integerFlag,
  orOwnBackup,
  RESTORE_SOURCE,
  SHOW_SECRETS,
  SOURCE_HELP,
} from "../../../cli/command/shared-flags.ts";

/** etcdutl's `--timeout`, for a command that does not wait for the lock of a file. */
const IGNORED_LOCK_WAIT = {
  "--timeout <duration>": {
    help: "accepted and ignored: this command does not wait for a file",
    parse: parseTimeout,
  },
} satisfies Flags;

export const BACKUP_COMMANDS = {
  snapshot: {
    summary: "Save, restore or describe snapshots",
    commands: {
      save: {
        summary: "Save a snapshot of a member's database to a file, or with - to standard output",
        examples: ["walnut snapshot save backup.db"],
        usage: "[options] <filename>",
        flags: {
          "--allow-stale":
            "succeed even if the member cannot confirm its state with a quorum, as a survivor or a learner",
        },
        printsData: ([path]) => path === "-",
        load: async () => (await import("../../../cli/etcdctl/snapshot/save.ts")).snapshotSave,
      },
      restore: {
        summary: "Create the data directory of a new member from a snapshot or a backup",
        examples: [
          "walnut snapshot restore backup.db --data-dir=restored.etcd",
          "walnut snapshot restore s3://bucket/prod --to=14:02 --data-dir=restored.etcd",
        ],
        usage: "<filename or backup URL> [options]",
        flags: {
          "--data-dir <dir>": "path of the data directory to create; without it, NAME.etcd",
          "--wal-dir <dir>": "path of a separate directory for the write-ahead log",
          "--name <name>": { help: "name of the member", default: "default" },
          "--initial-cluster <cluster>": {
            help: "all members of the new cluster with their peer URLs",
            default: `default=${PEER_URL_DEFAULT}`,
          },
          "--initial-cluster-token <token>": {
            help: "token of the new cluster",
            default: "etcd-cluster",
          },
          "--initial-advertise-peer-urls <urls>": {
            help: "peer URLs of this member",
            default: PEER_URL_DEFAULT,
          },
          "--bump-revision <count>":
            "the number that gives several members the same revision; a restore without it prints it. It is added to the revision of a file, where 0 keeps the revision, as etcdutl does. For a backup, it is the least new revision",
          "--mark-compacted":
            "mark the history up to the new revision as compacted; needed with --bump-revision",
          "--copy":
            "make a copy for a drill or for staging: a cluster of one member with its own ID, which never writes to the source's backup",
          "--initial-memory-map-size <bytes>":
            "accepted and ignored: files are not mapped into memory",
          ...RESTORE_SOURCE,
          ...IGNORED_LOCK_WAIT,
        },
        isOffline: () => true,
        load: async () =>
          (await import("../../../cli/etcdctl/snapshot/restore.ts")).snapshotRestore,
      },
      status: {
        summary: "Show the hash, revision and size of a snapshot file",
        examples: ["walnut snapshot status backup.db -w table"],
        usage: "<filename> [options]",
        flags: IGNORED_LOCK_WAIT,
        isOffline: () => true,
        load: async () =>
          (await import("../../../cli/etcdctl/snapshot/inspect.ts")).snapshotStatusOf,
      },
    },
  },
  archive: {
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
        load: async () => (await import("../../../tools/archive/run.ts")).archiveRun,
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
        load: async () => (await import("../../../tools/archive/archive.ts")).archiveHandOver,
      },
      verify: {
        summary: "Check a backup with a test restore, and list the states that can be recovered",
        examples: [
          "walnut archive verify s3://bucket/prod",
          "walnut archive verify file:///backup/etcd",
        ],
        arguments: {
          "[url]": orOwnBackup(
            "the URL of a backup, or the directory of an archive in the older format",
          ),
        },
        withoutSource: "backup",
        flags: {
          ...BACKUP_IDENTITY,
          "--scratch <dir>":
            "a directory with space for two databases; by default the system's temporary directory",
          "--json": "print one JSON object per line",
          ...CLUSTER_DIR,
        },
        load: async () => (await import("../../../tools/archive/verify.ts")).archiveVerify,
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
        load: async () => (await import("../../../tools/archive/archive.ts")).archiveFetch,
      },
    },
  },
  export: {
    summary: "Print keys and values; decode Kubernetes objects to YAML",
    examples: [
      "walnut export default.etcd --format=yaml --prefix=/registry/deployments/",
      "walnut export backup.db > keys.jsonl",
    ],
    arguments: { "[path]": SOURCE_HELP.any },
    withoutSource: "cluster",
    flags: {
      "--endpoints <urls>": endpointsFlag(
        "read the running cluster of these comma-separated URLs instead",
      ),
      "--prefix <prefix>": "export only keys that begin with it",
      "--revision <number>": {
        help: "export the keys as they were at this revision",
        parse: parseRevision,
      },
      "--to <point>": {
        help: `for a backup, an earlier state: ${POINT_HELP}`,
        parse: parseRestorePoint,
      },
      "--format <format>": {
        help: "JSON lines, a YAML document for each value, or one map from keys to values; import reads all but yaml",
        default: "jsonl",
        choices: ["jsonl", "yaml", "yaml-map", "json-map"],
      },
      "--raw":
        "print Kubernetes objects as they are stored, as import needs them; a map always does",
      "--json": "the same as --format=jsonl",
      ...SHOW_SECRETS,
      ...BACKUP_SOURCE,
      ...CONNECTION,
    },
    load: async () => (await import("../../../tools/import/command/export/export.ts")).exportKeys,
  },
  import: {
    summary: "Make the keys of a cluster equal to a file, a directory or another cluster",
    examples: [
      "walnut import flags.yaml --prefix=/app/ --prune --dry-run",
      "walnut import flags.yaml files=/app/files/ --prefix=/app/ --prune --cluster-dir=prod    # a file and a directory",
    ],
    arguments: {
      "<source...>": `${SOURCE_HELP.keys}; PATH=PREFIX puts the keys of a file or a directory below a prefix`,
    },
    flags: {
      "--dry-run": "print the plan and its fingerprint, and write nothing",
      "--fingerprint <value>":
        "write only if the plan is still the one for which --dry-run printed this",
      "--prefix <prefix>": "import only the keys of the source that begin with it",
      "--dest-prefix <prefix>":
        "replace --prefix with this one in the cluster, or put it before each key",
      "--prune": "also delete the keys below the prefix that the source lacks",
      "--json": "print a JSON object for each line, with keys in base64",
      ...SHOW_SECRETS,
      "--max-txn-ops <count>": {
        help: "maximum number of keys in a transaction; a lower limit of the server is noticed",
        parse: parseOperations,
        default: 128,
      },
      "--max-request-bytes <bytes>":
        "the members' limit for a request, if it is above the default of 1.5 MiB",
      "--to <point>": {
        help: `for a backup, an earlier state: ${POINT_HELP}`,
        parse: parseRestorePoint,
      },
      ...BACKUP_SOURCE,
      "--endpoints <urls>": endpointsFlag(
        "the cluster to write to; by default that of --cluster-dir, or 127.0.0.1:2379",
      ),
      ...CONNECTION,
    },
    notes: `Several sources make one plan, and all are checked before the first write. Keys with a lease are left out.
The exit code is 0 only if the cluster was equal to the sources after the last write.
It ends with the undo command that takes its writes back.`,
    load: async () => (await import("../../../tools/import/command/import.ts")).importKeys,
  },
  "make-mirror": {
    summary: "Copy keys to another cluster and keep them up to date",
    examples: [
      "walnut make-mirror other.example.com:2379 --prefix=app/",
      "walnut make-mirror other.example.com:2379 --prefix=app/ --dest-prefix=copy/",
    ],
    usage: "[options] <destination>",
    flags: {
      "--prefix <prefix>": { help: "copy only the keys with this prefix", default: "" },
      "--dest-prefix <prefix>": {
        help: "replace the prefix with this one at the destination",
        default: "",
      },
      "--no-dest-prefix": "remove the prefix at the destination",
      "--rev <revision>": integerFlag(
        "copy only the changes from this revision on; 0 copies all keys first",
      ),
      "--max-txn-ops <count>": integerFlag(
        "maximum number of changes in a transaction at the destination",
        128,
      ),
      "--dest-cert <file>": {
        help: "path of the client certificate for the destination",
        default: "",
      },
      "--dest-key <file>": { help: "path of the private key of --dest-cert", default: "" },
      "--dest-cacert <file>": {
        help: "path of the CA certificates that the destination is verified against",
        default: "",
      },
      "--dest-insecure-transport": {
        help: "do not use TLS for a destination without https:// (default true)",
        isOnByDefault: true,
      },
      "--dest-user <user>": {
        help: "user name at the destination, or USER:PASSWORD",
        default: "",
      },
      "--dest-password <password>": {
        help: "password at the destination, if --dest-user contains none",
        default: "",
      },
    },
    load: async () => (await import("../../../cli/etcdctl/make-mirror/make-mirror.ts")).makeMirror,
  },
} as const satisfies Entries;
