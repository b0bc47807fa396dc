/** The command table's entry for `db`, with flags and help. */
import type { Entry } from "../../cli/command/command.ts";
import {
  FURTHER_SOURCES,
  SALVAGE_MODE,
  SOURCE_HELP,
  WAL_DIR,
} from "../../cli/command/shared-flags.ts";

export const DB_ENTRY = {
  summary: "Check or describe the database file of a stopped server",
  examples: ["walnut db check default.etcd", "walnut db salvage backup.db -o salvaged.db"],
  commands: {
    check: {
      summary: "Check the consistency of a database file; changes nothing",
      examples: ["walnut db check default.etcd"],
      arguments: { "<path>": SOURCE_HELP.files },
      load: async () => (await import("./db.ts")).dbCheck,
    },
    stats: {
      summary: "Show the size of a database file and of each bucket",
      examples: ["walnut db stats default.etcd"],
      arguments: { "<path>": SOURCE_HELP.files },
      load: async () => (await import("./db.ts")).dbStats,
    },
    salvage: {
      summary: "Write what is left of a damaged snapshot or database file to a new snapshot",
      examples: [
        "walnut db salvage backup.db -o salvaged.db",
        "walnut db salvage default.etcd -o salvaged.db --from backup.db --accept-loss",
      ],
      arguments: { "<path>": SOURCE_HELP.files },
      flags: {
        ...FURTHER_SOURCES,
        "-o, --output <file>": { help: "path of the snapshot file to write", isRequired: true },
        ...WAL_DIR,
        "--accept-loss": "write the file even if data is lost",
        ...SALVAGE_MODE,
        "--json": "print a JSON object",
      },
      load: async () => (await import("./salvage.ts")).dbSalvage,
    },
  },
} as const satisfies Entry;
