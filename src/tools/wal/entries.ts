/** The command table's entry for `wal`, with flags and help. */
import { SEGMENTS_KEPT } from "../../base/limits.ts";
import type { Entry } from "../../cli/command/command.ts";
import { parseFileCount, parseIndex } from "../../cli/command/flag-values.ts";
import { SOURCE_HELP, WAL_DIR, SHOW_LOG_SECRETS } from "../../cli/command/shared-flags.ts";

export const WAL_ENTRY = {
  summary: "Verify, print or repair the write-ahead log in a data directory",
  commands: {
    verify: {
      summary:
        "Check a whole log as strictly as a server does, and show what each file is for; changes nothing",
      examples: [
        "walnut wal verify default.etcd",
        "walnut wal verify default.etcd --max-wals=10 --all",
      ],
      arguments: { "<dir>": SOURCE_HELP.log },
      flags: {
        ...WAL_DIR,
        "--max-wals <count>": {
          help: "the member's --max-wals, which decides what a purge removes",
          parse: parseFileCount,
          default: SEGMENTS_KEPT,
        },
        "--all": "list all files of a large log, not only the oldest and the newest",
        "--json": "print one JSON object, with all files",
      },
      load: async () => (await import("./wal.ts")).walVerify,
    },
    dump: {
      summary: "Print a line for each record: segment, offset, kind, term, index, request",
      examples: [
        "walnut wal dump default.etcd",
        "walnut wal dump default.etcd --from=100 --to=120 --json",
      ],
      arguments: {
        "<dir>": `${SOURCE_HELP.log}; or one segment or .broken file, to print only that`,
      },
      flags: {
        "--from <index>": {
          help: "index of the first entry to print",
          parse: parseIndex,
        },
        "--to <index>": { help: "index of the last entry to print", parse: parseIndex },
        "--json": "print a JSON object for each record, with all bytes in base64",
        ...SHOW_LOG_SECRETS,
      },
      load: async () => (await import("./wal.ts")).walDump,
    },
    repair: {
      summary:
        "Remove a torn record from the end of a log, as the next start would; keeps a copy of the segment as NAME.wal.broken",
      examples: ["walnut wal repair default.etcd"],
      arguments: { "<dir>": SOURCE_HELP.log },
      load: async () => (await import("./wal.ts")).walRepair,
    },
  },
} as const satisfies Entry;
