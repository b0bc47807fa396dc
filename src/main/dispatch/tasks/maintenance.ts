/**
 * The entries of the command table for the task "Maintain": the commands that change the members or
 * the version of a cluster, and that free space.
 */
import type { Entries } from "../../../cli/command/command.ts";
import {
  MEMBER_ENTRY,
  MOVE_LEADER_ENTRY,
  DOWNGRADE_ENTRY,
} from "../../../cli/etcdctl/cluster/entries.ts";
import { DEFRAG_ENTRY } from "../../../cli/etcdctl/defrag/entries.ts";
import { COMPACTION_ENTRY } from "../../../cli/etcdctl/keys/entries.ts";
import { MIGRATE_ENTRY } from "../../../cli/etcdctl/migrate/entries.ts";

export const MAINTENANCE_COMMANDS = {
  member: MEMBER_ENTRY,
  "move-leader": MOVE_LEADER_ENTRY,
  compaction: COMPACTION_ENTRY,
  defrag: DEFRAG_ENTRY,
  downgrade: DOWNGRADE_ENTRY,
  migrate: MIGRATE_ENTRY,
} as const satisfies Entries;
