/** The command table's entry for `autopilot`, with flags and help. */
import type { Entry, Flags } from "../../cli/command/command.ts";
import { parseSeconds } from "../../cli/command/flag-values.ts";
import { CLUSTER_DIR, orOwnBackup, RESTORE_SOURCE } from "../../cli/command/shared-flags.ts";

/** The flags of the commands that give autopilot an order through a member's data directory. */
const AUTOPILOT_ORDER = {
  "--wal-dir <dir>": "the member's --wal-dir, if it has one and is stopped",
  "-y, --yes": "do not ask for confirmation",
} satisfies Flags;

export const AUTOPILOT_ENTRY = {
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
      load: async () => (await import("./autopilot.ts")).autopilotContinue,
    },
    "set-aside": {
      summary: "Move this member's data aside, so that it joins the others or restores the backup",
      examples: ["walnut autopilot set-aside /var/lib/etcd"],
      arguments: { "<dir>": "the member's --data-dir; the member may be waiting or stopped" },
      flags: AUTOPILOT_ORDER,
      load: async () => (await import("./autopilot.ts")).autopilotSetAside,
    },
    restore: {
      summary:
        "Start a cluster of empty, waiting members from a snapshot or from another cluster's backup",
      examples: ["walnut autopilot restore /var/lib/etcd backup.db"],
      arguments: {
        "<dir>": "the --data-dir of the first member of the list, which runs and is empty",
        "[source]": orOwnBackup("a snapshot, - for one on standard input, or the URL of a backup"),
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
      load: async () => (await import("./restore.ts")).autopilotRestore,
    },
  },
} as const satisfies Entry;
