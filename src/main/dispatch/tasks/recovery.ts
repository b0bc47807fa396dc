/**
 * The entries of the command table for the task "Recover": the commands that undo a mistake,
 * rebuild an earlier state, or tell autopilot how to recover.
 */
import { OWN_CLUSTER } from "../../../config/cluster-dir/layout.ts";
import type { Entries, Flags } from "../../../cli/command/command.ts";
import {
  checkNamespace,
  parseIndex,
  parsePoint,
  parsePointOrEnd,
  parseRestorePoint,
  parseSeconds,
  POINT_HELP,
  RECOVERY_POINT_HELP,
} from "../../../cli/command/flag-values.ts";
import {
  BACKUP_SOURCE,
  CLUSTER_DIR,
  CONNECTION,
  endpointsFlag,
  orOwnBackup,
  RECOVERY_RISKS,
  RESTORE_SOURCE,
  SOURCE_HELP,
  WAL_DIR,
} from "../../../cli/command/shared-flags.ts";

/** The flags of the commands that give autopilot an order through a member's data directory. */
const AUTOPILOT_ORDER = {
  "--wal-dir <dir>": "the member's --wal-dir, if it has one and is stopped",
  "-y, --yes": "do not ask for confirmation",
} satisfies Flags;

/** The flags of a command that replays a log, from a data directory or from a backup. */
const REPLAY_SOURCE = {
  "--base <file>": "a snapshot from which the log continues, if the log does not begin at entry 1",
  ...WAL_DIR,
  ...BACKUP_SOURCE,
} satisfies Flags;

export const RECOVERY_COMMANDS = {
  undo: {
    summary:
      "List the keys that requests deleted or overwrote, and restore them in a running cluster",
    examples: [
      "walnut undo default.etcd --from=rev:880 --to=rev:957 --endpoints=127.0.0.1:2379",
      "walnut undo /var/lib/etcd --namespace=shop    # only lists what a deleted Kubernetes namespace had",
    ],
    arguments: {
      "[dir]": `${orOwnBackup(SOURCE_HELP.any)} if there is one, or else ${OWN_CLUSTER} for the history of the running cluster`,
    },
    withoutSource: "backup or cluster",
    flags: {
      ...REPLAY_SOURCE,
      "--index <index>": {
        help: "index of the request's entry in the log",
        parse: parseIndex,
      },
      "--revision <revision>": {
        help: "the revision that the request made, instead of --index",
        parse: parseIndex,
      },
      "--from <point>": {
        help: `the first of several requests: ${POINT_HELP}`,
        parse: parsePoint,
      },
      "--to <point>": {
        help: "the last request, in the same forms as --from, or end for the end of the log",
        parse: parsePointOrEnd,
      },
      "--except <requests>":
        "leave out these requests of the range: indexes such as 14,20-23, or revisions such as rev:14,20-23 if --from is one",
      "--prefix <prefix>": "only keys with this prefix",
      "--only-key <key>": "only this key",
      "--only-key-hex <digits>": "only the key with these bytes, for one that is not text",
      "--namespace <name>": {
        help: "only this Kubernetes namespace and its volumes; if no request is given, undo the last deletion of the namespace",
        parse: checkNamespace,
      },
      "--endpoints <urls>": endpointsFlag(
        "put the old values back into this cluster; without this flag nothing is written",
      ),
      "--delete-created":
        "delete the keys that the requests created, too, except those with a lease",
      "--force": "overwrite keys that were changed again later, too",
      "--skip-expired": {
        help: "leave out keys whose lease is gone (default true); --skip-expired=false restores them without a lease",
        isOnByDefault: true,
      },
      "--include-uncertain":
        "write old values that are not certain, too: those of an older backup, or of a request that may have failed",
      "--skip-history-check":
        "write even if the keys of the source differ from those of the cluster, as after a restore",
      "--show-values": "include the old values, which may be secrets, in the JSON output",
      "--json": "print a JSON object for each key, and one for the requests",
      "--max-request-bytes <bytes>":
        "the members' limit for a request, if it is above the default of 1.5 MiB",
      ...CONNECTION,
    },
    load: async () => (await import("../../../tools/undo/command/undo.ts")).undo,
  },
  recover: {
    summary:
      "Write a snapshot of the database as it was at an earlier point, from a backup or a data directory",
    examples: [
      'walnut recover s3://bucket/prod --to="2026-12-21 14:02" -o before.db',
      "walnut recover default.etcd --before=1419 -o before.db         # the state before the request of entry 1419",
    ],
    arguments: { "[dir]": orOwnBackup(SOURCE_HELP.filesOrBackup) },
    withoutSource: "backup",
    flags: {
      ...REPLAY_SOURCE,
      "--to <point>": {
        help: `the point to recover: ${RECOVERY_POINT_HELP}`,
        parse: parseRestorePoint,
      },
      "--before <index>": {
        help: "recover the state just before the entry with this index",
        parse: parseIndex,
      },
      "-o, --output <file>": { help: "path of the snapshot file to write", isRequired: true },
      ...RECOVERY_RISKS,
      "--json": "print a JSON object",
      ...CLUSTER_DIR,
    },
    load: async () => (await import("../../../tools/recover/recover.ts")).recoverPoint,
  },
  autopilot: {
    summary: "Tell autopilot how to recover when it waits for a decision, as after a lost quorum",
    examples: [
      "walnut autopilot continue /var/lib/etcd",
      "walnut autopilot restore /var/lib/etcd backup.db",
    ],
    commands: {
      continue: {
        summary:
          "Recover from a lost quorum: make this member the only voter, so that the others join it",
        examples: ["walnut autopilot continue /var/lib/etcd"],
        arguments: { "<dir>": "the member's --data-dir; the member may be waiting or stopped" },
        flags: AUTOPILOT_ORDER,
        load: async () => (await import("../../../tools/autopilot/autopilot.ts")).autopilotContinue,
      },
      "set-aside": {
        summary:
          "Move this member's data aside, so that it joins the others or restores the backup",
        examples: ["walnut autopilot set-aside /var/lib/etcd"],
        arguments: { "<dir>": "the member's --data-dir; the member may be waiting or stopped" },
        flags: AUTOPILOT_ORDER,
        load: async () => (await import("../../../tools/autopilot/autopilot.ts")).autopilotSetAside,
      },
      restore: {
        summary:
          "Start a cluster of empty, waiting members from a snapshot or from another cluster's backup",
        examples: ["walnut autopilot restore /var/lib/etcd backup.db"],
        arguments: {
          "<dir>": "the --data-dir of the first member of the list, which runs and is empty",
          "[source]": orOwnBackup(
            "a snapshot, - for one on standard input, or the URL of a backup",
          ),
        },
        withoutSource: "backup",
        flags: {
          "--wait <seconds>": {
            help: "how long to wait for all members to confirm that they have no data",
            parse: parseSeconds,
            default: 60,
          },
          ...RESTORE_SOURCE,
          ...CLUSTER_DIR,
        },
        load: async () => (await import("../../../tools/autopilot/restore.ts")).autopilotRestore,
      },
    },
  },
} as const satisfies Entries;
