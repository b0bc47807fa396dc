/** The command table's entry for `recover`, with flags and help. */
import type { Entry } from "../../cli/command/command.ts";
import {
  parseIndex,
  parseRestorePoint,
  RECOVERY_POINT_HELP,
} from "../../cli/command/flag-values.ts";
import {
  CLUSTER_DIR,
  orOwnBackup,
  RECOVERY_RISKS,
  SOURCE_HELP,
  REPLAY_SOURCE,
} from "../../cli/command/shared-flags.ts";

export const RECOVER_ENTRY = {
  summary:
    "Write a snapshot of the database as it was at an earlier point, from a backup or a data directory",
  examples: [
    'walnut recover s3://bucket/prod --to="2026-12-21 14:02" -o before.db',
    "walnut recover default.etcd --before=1419 -o before.db         # the state before the request of entry 1419",
  ],
  arguments: { "[dir]": orOwnBackup(SOURCE_HELP.filesOrBackup) },
  withoutSource: "backup",
  flags: {
    ...REPLAY_SOURCE,
    "--to <point>": {
      help: `the point to recover: ${RECOVERY_POINT_HELP}`,
      parse: parseRestorePoint,
    },
    "--before <index>": {
      help: "recover the state just before the entry with this index",
      parse: parseIndex,
    },
    "-o, --output <file>": { help: "path of the snapshot file to write", isRequired: true },
    ...RECOVERY_RISKS,
    "--json": "print a JSON object",
    ...CLUSTER_DIR,
  },
  load: async () => (await import("./recover.ts")).recoverPoint,
} as const satisfies Entry;
