/** The command table's entries for `hashkv` and `snapshot`, with flags and help. */
import { PEER_URL_DEFAULT } from "../../../config/cluster-dir/layout.ts";
import type { Entry, Flags } from "../../command/command.ts";
import { parseTimeout } from "../../command/flag-values.ts";
import { RESTORE_SOURCE, HASH_REVISION, LOCK_WAIT } from "../../command/shared-flags.ts";

/** etcdutl's `--timeout`, for a command that does not wait for the lock of a file. */
const IGNORED_LOCK_WAIT = {
  "--timeout <duration>": {
    help: "accepted and ignored: this command does not wait for a file",
    parse: parseTimeout,
  },
} satisfies Flags;

export const SNAPSHOT_ENTRY = {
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
      load: async () => (await import("./save.ts")).snapshotSave,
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
      load: async () => (await import("./restore.ts")).snapshotRestore,
    },
    status: {
      summary: "Show the hash, revision and size of a snapshot file",
      examples: ["walnut snapshot status backup.db -w table"],
      usage: "<filename> [options]",
      flags: IGNORED_LOCK_WAIT,
      isOffline: () => true,
      load: async () => (await import("./inspect.ts")).snapshotStatusOf,
    },
  },
} as const satisfies Entry;

export const HASHKV_ENTRY = {
  summary: "Show the hash of the key history in a snapshot or a database file; changes nothing",
  examples: ["walnut hashkv backup.db", "walnut hashkv default.etcd/member/snap/db --rev=1000"],
  usage: "<filename> [options]",
  flags: { ...LOCK_WAIT, ...HASH_REVISION },
  isOffline: () => true,
  load: async () => (await import("./inspect.ts")).hashKv,
} as const satisfies Entry;
