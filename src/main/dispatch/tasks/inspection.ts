/**
 * The entries of the command table for the task "Inspect": the commands that read, compare and
 * repair logs and database files.
 */
import type { Entries } from "../../../cli/command/command.ts";
import { HASHKV_ENTRY } from "../../../cli/etcdctl/snapshot/entries.ts";
import { DB_ENTRY } from "../../../tools/db/entries.ts";
import { LOG_ENTRY, HISTORY_ENTRY } from "../../../tools/history/command/entries.ts";
import { DIFF_ENTRY } from "../../../tools/import/command/entries.ts";
import { WAL_ENTRY } from "../../../tools/wal/entries.ts";

export const INSPECTION_COMMANDS = {
  log: LOG_ENTRY,
  history: HISTORY_ENTRY,
  diff: DIFF_ENTRY,
  hashkv: HASHKV_ENTRY,
  db: DB_ENTRY,
  wal: WAL_ENTRY,
} as const satisfies Entries;
