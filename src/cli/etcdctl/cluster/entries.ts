/**
 * The command table's entries for `version`, `endpoint`, `status`, `alarm`, `member`, `move-leader`
 * and `downgrade`, with flags and help.
 */
import type { Entry } from "../../command/command.ts";
import { CONSISTENCY, ALL_MEMBERS, HASH_REVISION } from "../../command/shared-flags.ts";

export const MEMBER_ENTRY = {
  summary: "List, add, remove, update or promote members",
  commands: {
    list: {
      summary: "List all members of the cluster",
      examples: ["walnut member list -w table"],
      usage: "[options]",
      flags: CONSISTENCY,
      load: async () => (await import("./member.ts")).memberList,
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
      load: async () => (await import("./member.ts")).memberAdd,
    },
    remove: {
      summary: "Remove a member from the cluster",
      examples: ["walnut member remove 8e9e05c52164694d"],
      usage: "<memberID> [options]",
      load: async () => (await import("./member.ts")).memberRemove,
    },
    update: {
      summary: "Change the peer URLs of a member",
      examples: ["walnut member update 8e9e05c52164694d --peer-urls=http://10.0.0.9:2380"],
      usage: "<memberID> [options]",
      flags: { "--peer-urls <urls>": "comma-separated peer URLs of the member" },
      load: async () => (await import("./member.ts")).memberUpdate,
    },
    promote: {
      summary: "Promote a learner to a voting member",
      examples: ["walnut member promote 8e9e05c52164694d"],
      usage: "<memberID> [options]",
      load: async () => (await import("./member.ts")).memberPromote,
    },
  },
} as const satisfies Entry;

export const MOVE_LEADER_ENTRY = {
  summary: "Transfer leadership to another member",
  examples: ["walnut move-leader 8e9e05c52164694d"],
  usage: "<transferee-member-id> [options]",
  load: async () => (await import("./member.ts")).moveLeader,
} as const satisfies Entry;

export const DOWNGRADE_ENTRY = {
  summary: "Lower the version of the cluster by one minor version",
  commands: {
    validate: {
      summary: "Check whether the cluster can be downgraded to a version",
      examples: ["walnut downgrade validate 3.5"],
      usage: "<TARGET_VERSION> [options]",
      load: async () => (await import("./downgrade.ts")).downgradeValidate,
    },
    enable: {
      summary: "Start a downgrade, after which older members may join",
      examples: ["walnut downgrade enable 3.5"],
      usage: "<TARGET_VERSION> [options]",
      load: async () => (await import("./downgrade.ts")).downgradeEnable,
    },
    cancel: {
      summary: "Cancel the downgrade that is in progress",
      examples: ["walnut downgrade cancel"],
      usage: "[options]",
      load: async () => (await import("./downgrade.ts")).downgradeCancel,
    },
  },
} as const satisfies Entry;

export const ENDPOINT_ENTRY = {
  summary: "Show the health, the status or the hash of endpoints",
  commands: {
    health: {
      summary: "Check whether endpoints are healthy",
      examples: [
        "walnut endpoint health --cluster",
        "walnut endpoint health --endpoints=10.0.0.1:2379,10.0.0.2:2379",
      ],
      usage: "[options]",
      flags: ALL_MEMBERS,
      load: async () => (await import("./endpoint.ts")).endpointHealth,
    },
    status: {
      summary: "Show the status of endpoints",
      examples: ["walnut endpoint status --cluster -w table"],
      usage: "[options]",
      flags: ALL_MEMBERS,
      load: async () => (await import("./endpoint.ts")).endpointStatus,
    },
    hashkv: {
      summary: "Show the hash of the key history on each endpoint",
      examples: ["walnut endpoint hashkv --cluster", "walnut endpoint hashkv --cluster --rev=1000"],
      usage: "[options]",
      flags: { ...ALL_MEMBERS, ...HASH_REVISION },
      load: async () => (await import("./endpoint.ts")).endpointHashKv,
    },
  },
} as const satisfies Entry;

export const STATUS_ENTRY = {
  summary: "Show the status of endpoints; short for `endpoint status`",
  examples: ["walnut status -w table"],
  isShortName: true,
  usage: "[options]",
  flags: ALL_MEMBERS,
  load: async () => (await import("./endpoint.ts")).endpointStatus,
} as const satisfies Entry;

export const ALARM_ENTRY = {
  summary: "List or clear alarms",
  commands: {
    list: {
      summary: "List active alarms",
      examples: ["walnut alarm list"],
      usage: "[options]",
      load: async () => (await import("./alarm.ts")).alarmList,
    },
    disarm: {
      summary: "Clear all alarms",
      examples: ["walnut alarm disarm"],
      usage: "[options]",
      load: async () => (await import("./alarm.ts")).alarmDisarm,
    },
  },
} as const satisfies Entry;

export const VERSION_ENTRY = {
  summary: "Show the version of Walnut and of the etcd API",
  examples: ["walnut version", "walnut version --cluster"],
  usage: "[options]",
  flags: { "--cluster": "also show the version of each member" },
  isOffline: ({ cluster }) => cluster !== true,
  load: async () => (await import("./version.ts")).printVersion,
} as const satisfies Entry;
