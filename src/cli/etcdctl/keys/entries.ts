/**
 * The command table's entries for `compaction`, `get`, `put`, `del`, `txn` and `watch`, with flags
 * and help.
 */
import type { Entry } from "../../command/command.ts";
import { parseRevisionOrZero } from "../../command/flag-values.ts";
import { CONSISTENCY, integerFlag } from "../../command/shared-flags.ts";

export const GET_ENTRY = {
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
    "--rev <revision>": integerFlag("read the keys as of this revision; 0 selects the current one"),
    "--min-create-rev <revision>": integerFlag("read only keys created at this revision or later"),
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
  load: async () => (await import("./get.ts")).get,
} as const satisfies Entry;

export const PUT_ENTRY = {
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
  load: async () => (await import("./put.ts")).put,
} as const satisfies Entry;

export const DEL_ENTRY = {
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
  load: async () => (await import("./del.ts")).del,
} as const satisfies Entry;

export const TXN_ENTRY = {
  summary: "Run a transaction that is read from standard input",
  examples: ["walnut txn --interactive", "walnut txn < transaction.txt"],
  usage: "[options]",
  flags: { "-i, --interactive": "prompt for each part of the transaction" },
  load: async () => (await import("./txn.ts")).txn,
} as const satisfies Entry;

export const WATCH_ENTRY = {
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
    "--rev <revision>": integerFlag("show events from this revision on; 0 selects new events only"),
    "--prev-kv": "show the previous key-value pair of each event",
    "--progress-notify": "show the server's progress notifications",
  },
  load: async () => (await import("./watch.ts")).watch,
} as const satisfies Entry;

export const COMPACTION_ENTRY = {
  summary: "Delete the history of keys up to a revision",
  examples: ["walnut compaction 1000", "walnut compaction --physical 1000"],
  alias: "compact",
  usage: "[options] <revision>",
  flags: { "--physical": "wait until the old revisions are removed from the database file" },
  load: async () => (await import("./compaction.ts")).compaction,
} as const satisfies Entry;
