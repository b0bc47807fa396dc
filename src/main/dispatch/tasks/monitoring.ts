/**
 * The entries of the command table for the task "Monitor": the commands that show or check the
 * state of a cluster or a data directory.
 */
import type { Entries, Flags } from "../../../cli/command/command.ts";
import {
  parseDepth,
  parsePid,
  parsePort,
  parseUsageSeconds,
} from "../../../cli/command/flag-values.ts";
import { addEndpoints } from "../../../config/environment/global-flag-table.ts";
import {
  ALL_MEMBERS,
  BACKUP_SOURCE,
  CONNECTION,
  endpointsFlag,
  FURTHER_SOURCES,
  HASH_REVISION,
  SALVAGE_MODE,
  SERVER_HEADING,
  SOURCE_HELP,
} from "../../../cli/command/shared-flags.ts";
import { CHECK_NAMES } from "../../../tools/doctor/cluster/check-names.ts";
import { collectChecks } from "../../../tools/doctor/command/skip-flag.ts";

/** The exit codes above 0 that `doctor --endpoints` and `check switch` share. */
const CHECK_EXIT_CODES = `  1  the command failed
  2  no problem was found, but something could not be checked
  3  a warning
  4  a critical problem`;

/** The flags that say how a load test cleans up after itself. */
const LOAD_CLEAN_UP = {
  "--auto-compact": "compact the history after the keys are deleted",
  "--auto-defrag": "defragment the endpoints at the end",
} satisfies Flags;

/** The flag that selects the size of a load test. */
const LOAD = {
  "--load <load>": {
    help: "size of the load: s (small), m (medium), l (large) or xl (xLarge)",
    default: "s",
    suggestions: ["s", "m", "l", "xl"],
  },
} satisfies Flags;

export const MONITORING_COMMANDS = {
  open: {
    summary: "Browse a data directory or a running server in a local web browser",
    examples: [
      "walnut open default.etcd",
      "walnut open --endpoints=http://127.0.0.1:2379 --browser",
    ],
    arguments: { "[path]": SOURCE_HELP.any },
    withoutSource: "cluster",
    flags: {
      "--endpoints <urls>": endpointsFlag(
        "open the running cluster of these comma-separated URLs instead",
      ),
      "--wal-dir <dir>": "the separate directory of the write-ahead log, if the server has one",
      "--port <port>": {
        help: "port of 127.0.0.1 to listen on; 0 for any free one",
        parse: parsePort,
        default: 0,
      },
      "--browser": "open the page in the default browser",
      ...BACKUP_SOURCE,
      ...CONNECTION,
    },
    load: async () => (await import("../../../tools/explorer/command/open.ts")).open,
  },
  top: {
    summary: "Show which clients load a running server",
    examples: ["walnut top --endpoints=http://127.0.0.1:2379 --cluster"],
    arguments: {},
    flags: {
      "--endpoints <urls>": endpointsFlag(
        "comma-separated URLs of the members to ask (default 127.0.0.1:2379)",
      ),
      "--cluster": "also ask all other members; each member counts only its own clients",
      "--seconds <number>": {
        help: "number of seconds over which the rates are averaged, 1 to 60",
        parse: parseUsageSeconds,
        default: 2,
      },
      "--json": "print one JSON object, and exit",
      ...CONNECTION,
    },
    load: async () => (await import("../../../tools/top/command/top.ts")).showTop,
  },
  doctor: {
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
    load: async () => (await import("../../../tools/doctor/command/doctor.ts")).doctor,
  },
  endpoint: {
    summary: "Show the health, the status or the hash of endpoints",
    commands: {
      health: {
        summary: "Check whether endpoints are healthy",
        examples: [
          "walnut endpoint health --cluster",
          "walnut endpoint health --endpoints=10.0.0.1:2379,10.0.0.2:2379",
        ],
        usage: "[options]",
        flags: ALL_MEMBERS,
        load: async () => (await import("../../../cli/etcdctl/cluster/endpoint.ts")).endpointHealth,
      },
      status: {
        summary: "Show the status of endpoints",
        examples: ["walnut endpoint status --cluster -w table"],
        usage: "[options]",
        flags: ALL_MEMBERS,
        load: async () => (await import("../../../cli/etcdctl/cluster/endpoint.ts")).endpointStatus,
      },
      hashkv: {
        summary: "Show the hash of the key history on each endpoint",
        examples: [
          "walnut endpoint hashkv --cluster",
          "walnut endpoint hashkv --cluster --rev=1000",
        ],
        usage: "[options]",
        flags: { ...ALL_MEMBERS, ...HASH_REVISION },
        load: async () => (await import("../../../cli/etcdctl/cluster/endpoint.ts")).endpointHashKv,
      },
    },
  },
  status: {
    summary: "Show the status of endpoints; short for `endpoint status`",
    examples: ["walnut status -w table"],
    isShortName: true,
    usage: "[options]",
    flags: ALL_MEMBERS,
    load: async () => (await import("../../../cli/etcdctl/cluster/endpoint.ts")).endpointStatus,
  },
  sizes: {
    summary: "Show what fills a database, and what to do about it",
    examples: [
      "walnut sizes default.etcd",
      "walnut sizes --endpoints=http://127.0.0.1:2379 --prefix=/registry/",
    ],
    arguments: { "[path]": SOURCE_HELP.any },
    withoutSource: "cluster",
    flags: {
      "--endpoints <urls>": endpointsFlag(
        "read the running cluster of these comma-separated URLs instead",
      ),
      "--prefix <prefix>": "list only keys that begin with it",
      "--depth <number>": {
        help: "group keys by this many levels of their path; by default the levels are chosen by size",
        parse: parseDepth,
      },
      "--json": "print a JSON object for each line, with keys in base64",
      ...BACKUP_SOURCE,
      ...CONNECTION,
    },
    load: async () => (await import("../../../tools/sizes/command/sizes.ts")).sizes,
  },
  alarm: {
    summary: "List or clear alarms",
    commands: {
      list: {
        summary: "List active alarms",
        examples: ["walnut alarm list"],
        usage: "[options]",
        load: async () => (await import("../../../cli/etcdctl/cluster/alarm.ts")).alarmList,
      },
      disarm: {
        summary: "Clear all alarms",
        examples: ["walnut alarm disarm"],
        usage: "[options]",
        load: async () => (await import("../../../cli/etcdctl/cluster/alarm.ts")).alarmDisarm,
      },
    },
  },
  check: {
    summary:
      "Check the cluster's performance or memory use, a data directory for v2 data, or etcd before a switch",
    commands: {
      perf: {
        summary: "Write for a minute and check throughput and latency",
        examples: ["walnut check perf", "walnut check perf --load=m --auto-compact --auto-defrag"],
        usage: "[options]",
        flags: {
          ...LOAD,
          "--prefix <prefix>": {
            help: "prefix of the keys that are written; no key may have it yet",
            default: "/etcdctl-check-perf/",
          },
          ...LOAD_CLEAN_UP,
        },
        load: async () => (await import("../../../cli/etcdctl/check/perf.ts")).checkPerf,
      },
      datascale: {
        summary: "Write keys and measure the memory that they take on the first endpoint",
        examples: ["walnut check datascale --load=s --auto-compact"],
        usage: "[options]",
        flags: {
          ...LOAD,
          "--prefix <prefix>": {
            help: "prefix of the keys that are written; no key may have it yet",
            default: "/etcdctl-check-datascale/",
          },
          ...LOAD_CLEAN_UP,
        },
        load: async () => (await import("../../../cli/etcdctl/check/datascale.ts")).checkDatascale,
      },
      v2store: {
        summary:
          "Check that a data directory has no data of the v2 API, before an upgrade to etcd 3.6",
        examples: ["walnut check v2store --data-dir=default.etcd"],
        usage: "--data-dir <dir> [options]",
        flags: {
          "--data-dir <dir>": "path of the data directory",
          "--wal-dir <dir>": "path of a separate directory of the write-ahead log",
        },
        isOffline: () => true,
        load: async () =>
          (await import("../../../cli/etcdctl/migrate/check-v2store.ts")).checkV2Store,
      },
      switch: {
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
          "--base <file>":
            "an earlier snapshot from which to replay a log that has lost its beginning",
          "--json": "print a JSON object",
        },
        notes: `The endpoint and the certificates are those of etcd's own settings, unless you give others.

Exit codes:
  0  ready
${CHECK_EXIT_CODES}`,
        printsData: () => true,
        load: async () => (await import("../../../tools/switch/command/run.ts")).checkSwitch,
      },
    },
  },
} as const satisfies Entries;
