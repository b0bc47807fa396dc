/**
 * The entries of the command table for the task "Use keys": the commands that read, write and watch
 * keys, and that use leases, locks and elections.
 */
import type { Entries } from "../../../cli/command/command.ts";
import { parseRevisionOrZero } from "../../../cli/command/flag-values.ts";
import { CONSISTENCY, integerFlag } from "../../../cli/command/shared-flags.ts";

export const KEY_COMMANDS = {
  get: {
    summary: "Read a key or a range of keys",
    examples: ["walnut get greeting", "walnut get --prefix app/ --keys-only"],
    usage: "[options] <key> [range_end]",
    keyArguments: [0, Infinity],
    flags: {
      ...CONSISTENCY,
      "--order <value>": {
        help: "sort order: ASCEND or DESCEND",
        default: "",
        suggestions: ["ASCEND", "DESCEND"],
      },
      "--sort-by <value>": {
        help: "sort by CREATE, KEY, MODIFY, VALUE or VERSION",
        default: "",
        suggestions: ["CREATE", "KEY", "MODIFY", "VALUE", "VERSION"],
      },
      "--limit <count>": integerFlag("maximum number of keys; 0 disables the limit"),
      "--rev <revision>": integerFlag(
        "read the keys as of this revision; 0 selects the current one",
      ),
      "--min-create-rev <revision>": integerFlag(
        "read only keys created at this revision or later",
      ),
      "--max-create-rev <revision>": integerFlag(
        "read only keys created up to this revision; 0 disables the limit",
      ),
      "--min-mod-rev <revision>": integerFlag(
        "read only keys last modified at this revision or later",
      ),
      "--max-mod-rev <revision>": integerFlag(
        "read only keys last modified up to this revision; 0 disables the limit",
      ),
      "--stream": "receive the keys in several messages; needs a member of version 3.7",
      "--prefix": "read all keys with this prefix",
      "--from-key": "read all keys from this key on, in byte order",
      "--keys-only": "show only the keys",
      "--count-only": "show only the number of keys; needs -w fields",
      "--print-value-only": "show only the values; needs -w simple",
    },
    load: async () => (await import("../../../cli/etcdctl/keys/get.ts")).get,
  },
  put: {
    summary: "Store a value under a key",
    examples: ["walnut put greeting hello", "walnut put config < config.json"],
    usage: "[options] <key> <value> (<value> can also be given from stdin)",
    keyArguments: [0, Infinity],
    flags: {
      "--lease <id>": {
        help: "ID of a lease to attach to the key, in hexadecimal",
        default: "0",
      },
      "--prev-kv": "show the previous key-value pair",
      "--ignore-value": "keep the current value of the key",
      "--ignore-lease": "keep the current lease of the key",
      "--if-revision <revision>": {
        help: "write only if this is the revision of the key's last change, or with 0 if the key does not exist",
        parse: parseRevisionOrZero,
      },
    },
    load: async () => (await import("../../../cli/etcdctl/keys/put.ts")).put,
  },
  del: {
    summary: "Delete a key or a range of keys",
    examples: ["walnut del greeting", "walnut del --prefix app/"],
    usage: "[options] <key> [range_end]",
    keyArguments: [0, Infinity],
    flags: {
      "--prefix": "delete all keys with this prefix",
      "--prev-kv": "show the deleted key-value pairs",
      "--from-key": "delete all keys from this key on, in byte order",
      "--range": "delete all keys from key up to range_end; needed with two arguments",
    },
    load: async () => (await import("../../../cli/etcdctl/keys/del.ts")).del,
  },
  txn: {
    summary: "Run a transaction that is read from standard input",
    examples: ["walnut txn --interactive", "walnut txn < transaction.txt"],
    usage: "[options]",
    flags: { "-i, --interactive": "prompt for each part of the transaction" },
    load: async () => (await import("../../../cli/etcdctl/keys/txn.ts")).txn,
  },
  watch: {
    summary: "Watch keys for changes",
    examples: [
      "walnut watch greeting",
      "walnut watch --prefix app/ -- sh -c 'echo $ETCD_WATCH_EVENT_TYPE $ETCD_WATCH_KEY'",
    ],
    usage: "[options] [key or prefix] [range_end] [--] [exec-command arg1 arg2 ...]",
    keyArguments: [0, Infinity],
    flags: {
      "-i, --interactive": "read watch commands from standard input",
      "--prefix": "watch all keys with this prefix",
      "--rev <revision>": integerFlag(
        "show events from this revision on; 0 selects new events only",
      ),
      "--prev-kv": "show the previous key-value pair of each event",
      "--progress-notify": "show the server's progress notifications",
    },
    load: async () => (await import("../../../cli/etcdctl/keys/watch.ts")).watch,
  },
  lease: {
    summary: "Grant, renew, revoke or list leases",
    commands: {
      grant: {
        summary: "Grant a lease with a time to live in seconds",
        examples: ["walnut lease grant 60"],
        usage: "<ttl> [options]",
        load: async () => (await import("../../../cli/etcdctl/lease/lease.ts")).leaseGrant,
      },
      revoke: {
        summary: "Revoke a lease and delete its keys",
        examples: ["walnut lease revoke 32695410dcc0ca06"],
        usage: "<leaseID> [options]",
        load: async () => (await import("../../../cli/etcdctl/lease/lease.ts")).leaseRevoke,
      },
      timetolive: {
        summary: "Show the remaining time of a lease",
        examples: [
          "walnut lease timetolive 32695410dcc0ca06",
          "walnut lease timetolive --keys 32695410dcc0ca06",
        ],
        usage: "<leaseID> [options]",
        flags: { "--keys": "show the keys that are attached to the lease" },
        load: async () => (await import("../../../cli/etcdctl/lease/lease.ts")).leaseTimeToLive,
      },
      list: {
        summary: "List all active leases",
        examples: ["walnut lease list"],
        usage: "[options]",
        load: async () => (await import("../../../cli/etcdctl/lease/lease.ts")).leaseList,
      },
      "keep-alive": {
        summary: "Renew a lease until interrupted",
        examples: [
          "walnut lease keep-alive 32695410dcc0ca06",
          "walnut lease keep-alive --once 32695410dcc0ca06",
        ],
        usage: "<leaseID> [options]",
        flags: { "--once": "renew the lease once and exit" },
        load: async () => (await import("../../../cli/etcdctl/lease/lease.ts")).leaseKeepAlive,
      },
    },
  },
  lock: {
    summary: "Hold a lock until interrupted, or while a command runs",
    examples: ["walnut lock nightly", "walnut lock nightly -- ./job.sh"],
    usage: "[options] <lockname> [--] [exec-command arg1 arg2 ...]",
    keyArguments: [0, 1],
    flags: {
      "--ttl <seconds>": integerFlag(
        "time after which the lock is released if this process ends or is cut off; the command is ended before that",
        10,
      ),
    },
    load: async () => (await import("../../../cli/etcdctl/lock/lock.ts")).lock,
  },
  elect: {
    summary: "Take part in an application's leader election, or observe it",
    examples: ['walnut elect scheduler "$(hostname)"', "walnut elect --listen scheduler"],
    usage: "[options] <election-name> [proposal]",
    keyArguments: [0, Infinity],
    flags: { "-l, --listen": "observe the election without taking part" },
    load: async () => (await import("../../../cli/etcdctl/lock/elect.ts")).elect,
  },
} as const satisfies Entries;
