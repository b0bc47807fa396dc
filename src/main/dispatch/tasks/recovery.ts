/**
 * The entries of the command table for the task "Recover": the commands that undo a mistake,
 * rebuild an earlier state, or tell autopilot how to recover.
 */
import type { Entries } from "../../../cli/command/command.ts";
import { AUTOPILOT_ENTRY } from "../../../tools/autopilot/entries.ts";
import { RECOVER_ENTRY } from "../../../tools/recover/entries.ts";
import { UNDO_ENTRY } from "../../../tools/undo/command/entries.ts";

export const RECOVERY_COMMANDS = {
  undo: UNDO_ENTRY,
  recover: RECOVER_ENTRY,
  autopilot: AUTOPILOT_ENTRY,
} as const satisfies Entries;
