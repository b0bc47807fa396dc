/** The command table's entry for `sizes`, with flags and help. */
import type { Entry } from "../../../cli/command/command.ts";
import { parseDepth } from "../../../cli/command/flag-values.ts";
import {
  BACKUP_SOURCE,
  CONNECTION,
  endpointsFlag,
  SOURCE_HELP,
} from "../../../cli/command/shared-flags.ts";

export const SIZES_ENTRY = {
  summary: "Show what fills a database, and what to do about it",
  examples: [
    "walnut sizes default.etcd",
    "walnut sizes --endpoints=http://127.0.0.1:2379 --prefix=/registry/",
  ],
  arguments: { "[path]": SOURCE_HELP.any },
  withoutSource: "cluster",
  flags: {
    "--endpoints <urls>": endpointsFlag(
      "read the running cluster of these comma-separated URLs instead",
    ),
    "--prefix <prefix>": "list only keys that begin with it",
    "--depth <number>": {
      help: "group keys by this many levels of their path; by default the levels are chosen by size",
      parse: parseDepth,
    },
    "--json": "print a JSON object for each line, with keys in base64",
    ...BACKUP_SOURCE,
    ...CONNECTION,
  },
  load: async () => (await import("./sizes.ts")).sizes,
} as const satisfies Entry;
