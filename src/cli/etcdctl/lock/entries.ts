/** The command table's entries for `lock` and `elect`, with flags and help. */
import type { Entry } from "../../command/command.ts";
import { integerFlag } from "../../command/shared-flags.ts";

export const LOCK_ENTRY = {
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
  load: async () => (await import("./lock.ts")).lock,
} as const satisfies Entry;

export const ELECT_ENTRY = {
  summary: "Take part in an application's leader election, or observe it",
  examples: ['walnut elect scheduler "$(hostname)"', "walnut elect --listen scheduler"],
  usage: "[options] <election-name> [proposal]",
  keyArguments: [0, Infinity],
  flags: { "-l, --listen": "observe the election without taking part" },
  load: async () => (await import("./elect.ts")).elect,
} as const satisfies Entry;
