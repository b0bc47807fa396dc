/** The command table's entry for `defrag`, with flags and help. */
import type { Entry } from "../../command/command.ts";
import { parseTimeout } from "../../command/flag-values.ts";
import { ALL_MEMBERS, LOCK_WAIT_HELP } from "../../command/shared-flags.ts";

export const DEFRAG_ENTRY = {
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
  load: async () => (await import("./defrag.ts")).defrag,
} as const satisfies Entry;
