/**
 * The entries of the command table for the task "Back up": the commands that save and restore
 * snapshots and backups, and that copy keys out of or into a cluster.
 */
import { MAKE_MIRROR_ENTRY } from "../../../cli/etcdctl/make-mirror/entries.ts";
import { SNAPSHOT_ENTRY } from "../../../cli/etcdctl/snapshot/entries.ts";
import type { Entries } from "../../../cli/command/command.ts";
import { ARCHIVE_ENTRY } from "../../../tools/archive/entries.ts";
import { EXPORT_ENTRY, IMPORT_ENTRY } from "../../../tools/import/command/entries.ts";

export const BACKUP_COMMANDS = {
  snapshot: SNAPSHOT_ENTRY,
  archive: ARCHIVE_ENTRY,
  export: EXPORT_ENTRY,
  import: IMPORT_ENTRY,
  "make-mirror": MAKE_MIRROR_ENTRY,
} as const satisfies Entries;
