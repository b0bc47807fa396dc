/** The command table's entry for `check switch`, with flags and help. */
import type { Command } from "../../../cli/command/command.ts";
import { parsePid } from "../../../cli/command/flag-values.ts";
import { CHECK_EXIT_CODES } from "../../../cli/command/shared-flags.ts";

export const CHECK_SWITCH_ENTRY = {
  summary:
    "Check whether Walnut can replace the etcd that runs on this machine, and print the commands",
  examples: ["walnut check switch", "walnut check switch --unit=etcd --user=root --json"],
  usage: "[options]",
  flags: {
    "--pid <number>": {
      help: "the process of etcd; by default the only one on this machine",
      parse: parsePid,
      conflicts: ["--unit"],
    },
    "--unit <name>": "the systemd unit that runs etcd",
    "--base <file>": "an earlier snapshot from which to replay a log that has lost its beginning",
    "--json": "print a JSON object",
  },
  notes: `The endpoint and the certificates are those of etcd's own settings, unless you give others.

Exit codes:
  0  ready
${CHECK_EXIT_CODES}`,
  printsData: () => true,
  load: async () => (await import("./run.ts")).checkSwitch,
} as const satisfies Command;
