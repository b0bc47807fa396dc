/** The command table's entry for `open`, with flags and help. */
import type { Entry } from "../../../cli/command/command.ts";
import { parsePort } from "../../../cli/command/flag-values.ts";
import {
  BACKUP_SOURCE,
  CONNECTION,
  endpointsFlag,
  SOURCE_HELP,
} from "../../../cli/command/shared-flags.ts";

export const OPEN_ENTRY = {
  summary: "Browse a data directory or a running server in a local web browser",
  examples: ["walnut open default.etcd", "walnut open --endpoints=http://127.0.0.1:2379 --browser"],
  arguments: { "[path]": SOURCE_HELP.any },
  withoutSource: "cluster",
  flags: {
    "--endpoints <urls>": endpointsFlag(
      "open the running cluster of these comma-separated URLs instead",
    ),
    "--wal-dir <dir>": "the separate directory of the write-ahead log, if the server has one",
    "--port <port>": {
      help: "port of 127.0.0.1 to listen on; 0 for any free one",
      parse: parsePort,
      default: 0,
    },
    "--browser": "open the page in the default browser",
    ...BACKUP_SOURCE,
    ...CONNECTION,
  },
  load: async () => (await import("./open.ts")).open,
} as const satisfies Entry;
