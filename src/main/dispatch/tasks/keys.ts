/**
 * The entries of the command table for the task "Use keys": the commands that read, write and watch
 * keys, and that use leases, locks and elections.
 */
import type { Entries } from "../../../cli/command/command.ts";
import {
  GET_ENTRY,
  PUT_ENTRY,
  DEL_ENTRY,
  TXN_ENTRY,
  WATCH_ENTRY,
} from "../../../cli/etcdctl/keys/entries.ts";
import { LEASE_ENTRY } from "../../../cli/etcdctl/lease/entries.ts";
import { LOCK_ENTRY, ELECT_ENTRY } from "../../../cli/etcdctl/lock/entries.ts";

export const KEY_COMMANDS = {
  get: GET_ENTRY,
  put: PUT_ENTRY,
  del: DEL_ENTRY,
  txn: TXN_ENTRY,
  watch: WATCH_ENTRY,
  lease: LEASE_ENTRY,
  lock: LOCK_ENTRY,
  elect: ELECT_ENTRY,
} as const satisfies Entries;
