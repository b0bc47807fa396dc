/**
 * The entries of the command table for the task "Monitor": the commands that show or check the
 * state of a cluster or a data directory.
 */
import type { Entries } from "../../../cli/command/command.ts";
import { CHECK_PERF_ENTRY, CHECK_DATASCALE_ENTRY } from "../../../cli/etcdctl/check/entries.ts";
import { ENDPOINT_ENTRY, STATUS_ENTRY, ALARM_ENTRY } from "../../../cli/etcdctl/cluster/entries.ts";
import { CHECK_V2STORE_ENTRY } from "../../../cli/etcdctl/migrate/entries.ts";
import { DOCTOR_ENTRY } from "../../../tools/doctor/command/entries.ts";
import { OPEN_ENTRY } from "../../../tools/explorer/command/entries.ts";
import { SIZES_ENTRY } from "../../../tools/sizes/command/entries.ts";
import { CHECK_SWITCH_ENTRY } from "../../../tools/switch/command/entries.ts";
import { TOP_ENTRY } from "../../../tools/top/command/entries.ts";

export const MONITORING_COMMANDS = {
  open: OPEN_ENTRY,
  top: TOP_ENTRY,
  doctor: DOCTOR_ENTRY,
  endpoint: ENDPOINT_ENTRY,
  status: STATUS_ENTRY,
  sizes: SIZES_ENTRY,
  alarm: ALARM_ENTRY,
  check: {
    summary:
      "Check the cluster's performance or memory use, a data directory for v2 data, or etcd before a switch",
    commands: {
      perf: CHECK_PERF_ENTRY,
      datascale: CHECK_DATASCALE_ENTRY,
      v2store: CHECK_V2STORE_ENTRY,
      switch: CHECK_SWITCH_ENTRY,
    },
  },
} as const satisfies Entries;
