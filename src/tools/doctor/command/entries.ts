/** The command table's entry for `doctor`, with flags and help. */
import type { Entry } from "../../../cli/command/command.ts";
import {
  CONNECTION,
  FURTHER_SOURCES,
  SALVAGE_MODE,
  SERVER_HEADING,
  CHECK_EXIT_CODES,
} from "../../../cli/command/shared-flags.ts";
import { addEndpoints } from "../../../config/environment/global-flag-table.ts";
import { CHECK_NAMES } from "../cluster/check-names.ts";
import { collectChecks } from "./skip-flag.ts";

export const DOCTOR_ENTRY = {
  summary:
    "Check a data directory or a running cluster; show what is wrong, what is lost and how to repair it",
  examples: ["walnut doctor default.etcd", "walnut doctor --endpoints http://127.0.0.1:2379"],
  arguments: {
    "[dir...]": "data directories of stopped members, of etcd or Walnut, or parts of them",
  },
  withoutSource: "cluster",
  flags: {
    "--wal-dir <dir>": "the separate directory of the write-ahead log, if the server has one",
    "--no-search": "do not look for missing files near the directory",
    "--json": "print a JSON object for each directory",
    "--fix": "repair the directory if nothing is lost by it; the old files are kept",
    "--accept-loss": "with --fix: also repair a directory that has lost data",
    ...SALVAGE_MODE,
    ...FURTHER_SOURCES,
    "--endpoints <urls>": {
      help: "check the running cluster of these comma-separated URLs instead",
      parse: addEndpoints,
      conflicts: [
        "--wal-dir",
        "--no-search",
        "--fix",
        "--accept-loss",
        "--keep-db",
        "--all-pages",
        "--from",
      ],
      heading: SERVER_HEADING,
    },
    "--all": {
      help: "show every check, step and event on a terminal, as in a pipe",
      heading: SERVER_HEADING,
    },
    "--skip <checks>": {
      help: `comma-separated checks to leave out: ${CHECK_NAMES.join(", ")}`,
      parse: collectChecks,
      heading: SERVER_HEADING,
    },
    ...CONNECTION,
  },
  notes: `Exit codes with --endpoints:
  0  healthy
${CHECK_EXIT_CODES}`,
  load: async () => (await import("./doctor.ts")).doctor,
} as const satisfies Entry;
