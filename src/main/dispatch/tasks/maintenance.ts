/**
 * The entries of the command table for the task "Maintain": the commands that change the members or
 * the version of a cluster, and that free space.
 */
import { ETCD_VERSIONS } from "../../../base/versions/server.ts";
import type { Entries } from "../../../cli/command/command.ts";
import { parseTimeout } from "../../../cli/command/flag-values.ts";
import {
  ALL_MEMBERS,
  CONSISTENCY,
  LOCK_WAIT,
  LOCK_WAIT_HELP,
} from "../../../cli/command/shared-flags.ts";

export const MAINTENANCE_COMMANDS = {
  member: {
    summary: "List, add, remove, update or promote members",
    commands: {
      list: {
        summary: "List all members of the cluster",
        examples: ["walnut member list -w table"],
        usage: "[options]",
        flags: CONSISTENCY,
        load: async () => (await import("../../../cli/etcdctl/cluster/member.ts")).memberList,
      },
      add: {
        summary: "Add a member to the cluster",
        examples: [
          "walnut member add m4 --peer-urls=http://10.0.0.4:2380",
          "walnut member add m4 --peer-urls=http://10.0.0.4:2380 --learner",
        ],
        usage: "<memberName> [options]",
        flags: {
          "--peer-urls <urls>": "comma-separated peer URLs of the member",
          "--learner": "add the member as a learner, which has no vote",
        },
        load: async () => (await import("../../../cli/etcdctl/cluster/member.ts")).memberAdd,
      },
      remove: {
        summary: "Remove a member from the cluster",
        examples: ["walnut member remove 8e9e05c52164694d"],
        usage: "<memberID> [options]",
        load: async () => (await import("../../../cli/etcdctl/cluster/member.ts")).memberRemove,
      },
      update: {
        summary: "Change the peer URLs of a member",
        examples: ["walnut member update 8e9e05c52164694d --peer-urls=http://10.0.0.9:2380"],
        usage: "<memberID> [options]",
        flags: { "--peer-urls <urls>": "comma-separated peer URLs of the member" },
        load: async () => (await import("../../../cli/etcdctl/cluster/member.ts")).memberUpdate,
      },
      promote: {
        summary: "Promote a learner to a voting member",
        examples: ["walnut member promote 8e9e05c52164694d"],
        usage: "<memberID> [options]",
        load: async () => (await import("../../../cli/etcdctl/cluster/member.ts")).memberPromote,
      },
    },
  },
  "move-leader": {
    summary: "Transfer leadership to another member",
    examples: ["walnut move-leader 8e9e05c52164694d"],
    usage: "<transferee-member-id> [options]",
    load: async () => (await import("../../../cli/etcdctl/cluster/member.ts")).moveLeader,
  },
  compaction: {
    summary: "Delete the history of keys up to a revision",
    examples: ["walnut compaction 1000", "walnut compaction --physical 1000"],
    alias: "compact",
    usage: "[options] <revision>",
    flags: { "--physical": "wait until the old revisions are removed from the database file" },
    load: async () => (await import("../../../cli/etcdctl/keys/compaction.ts")).compaction,
  },
  defrag: {
    summary: "Return the free space of database files to the file system",
    examples: ["walnut defrag --cluster", "walnut defrag --data-dir=default.etcd"],
    usage: "[options]",
    flags: {
      ...ALL_MEMBERS,
      "--timeout <duration>": {
        help: `with --data-dir: ${LOCK_WAIT_HELP}`,
        parse: parseTimeout,
      },
      "--data-dir <dir>": {
        help: "defragment the database file of a stopped member instead",
        default: "",
      },
    },
    isOffline: ({ dataDir }) => dataDir !== "",
    load: async () => (await import("../../../cli/etcdctl/defrag/defrag.ts")).defrag,
  },
  downgrade: {
    summary: "Lower the version of the cluster by one minor version",
    commands: {
      validate: {
        summary: "Check whether the cluster can be downgraded to a version",
        examples: ["walnut downgrade validate 3.5"],
        usage: "<TARGET_VERSION> [options]",
        load: async () =>
          (await import("../../../cli/etcdctl/cluster/downgrade.ts")).downgradeValidate,
      },
      enable: {
        summary: "Start a downgrade, after which older members may join",
        examples: ["walnut downgrade enable 3.5"],
        usage: "<TARGET_VERSION> [options]",
        load: async () =>
          (await import("../../../cli/etcdctl/cluster/downgrade.ts")).downgradeEnable,
      },
      cancel: {
        summary: "Cancel the downgrade that is in progress",
        examples: ["walnut downgrade cancel"],
        usage: "[options]",
        load: async () =>
          (await import("../../../cli/etcdctl/cluster/downgrade.ts")).downgradeCancel,
      },
    },
  },
  migrate: {
    summary: "Change the storage version in the data directory of a stopped member",
    examples: ["walnut migrate --data-dir=default.etcd --target-version=3.5"],
    usage: "--data-dir <dir> --target-version <X.Y> [options]",
    flags: {
      ...LOCK_WAIT,
      "--data-dir <dir>": "path of the data directory of a stopped member",
      "--target-version <X.Y>": {
        help: "storage version to convert to: 3.5 or later",
        suggestions: ETCD_VERSIONS,
      },
      "--force":
        "store the version even if the conversion is rejected; a member may then fail to start",
    },
    isOffline: () => true,
    load: async () => (await import("../../../cli/etcdctl/migrate/migrate.ts")).migrate,
  },
} as const satisfies Entries;
