/**
 * The command table declares every command once: its name, its arguments, its flags and its help.
 * Dispatch, abbreviations, the help, completion, the man page and `docs/reference/flags.md` are all
 * derived from it. `cli/command/command.ts` explains the fields of an entry.
 *
 * The entry of a command is in the file `entries.ts` beside its code. The help lists the commands
 * by task, and `tasks/` has such a list for each task. Every command loads the whole table, so an
 * `entries.ts` never imports the code of a command statically. An entry's `load` imports it when
 * the command runs.
 */
import type { Entries } from "../../cli/command/command.ts";
import type { WithMatchingFlags } from "./flag-types.ts";
import { BACKUP_COMMANDS } from "./tasks/backup.ts";
import { INSPECTION_COMMANDS } from "./tasks/inspection.ts";
import { KEY_COMMANDS } from "./tasks/keys.ts";
import { MAINTENANCE_COMMANDS } from "./tasks/maintenance.ts";
import { MONITORING_COMMANDS } from "./tasks/monitoring.ts";
import { OTHER_COMMANDS } from "./tasks/other.ts";
import { RECOVERY_COMMANDS } from "./tasks/recovery.ts";
import { SECURITY_COMMANDS } from "./tasks/security.ts";

const TABLE = {
  "Use keys": KEY_COMMANDS,
  Secure: SECURITY_COMMANDS,
  Monitor: MONITORING_COMMANDS,
  Maintain: MAINTENANCE_COMMANDS,
  "Back up": BACKUP_COMMANDS,
  Recover: RECOVERY_COMMANDS,
  Inspect: INSPECTION_COMMANDS,
  Other: OTHER_COMMANDS,
} as const;

/**
 * The commands and groups, by the task under which the help lists them, in the order of the help.
 * The type check fails here if the code of a command reads a flag that its entry does not declare.
 */
export const COMMANDS_BY_TASK: Readonly<Record<string, Entries>> =
  TABLE satisfies WithMatchingFlags<typeof TABLE>;
