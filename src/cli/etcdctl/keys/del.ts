/** The command `del`, and the request that it shares with the `del` lines of `txn`. */
import { setTimeout as pause } from "node:timers/promises";
import { DeleteRangeRequest } from "../../../base/proto/generated/etcdserverpb/kv.ts";
import { badArguments, CommandFailure, ExitCode } from "../../io/failure.ts";
import { quoteText } from "../../io/go-text.ts";
import type { CommandContext, Run } from "../../command/command.ts";
import { parseKeyRange, rejectBothFlags, type RangeFlags, type ToBytes } from "./key-arguments.ts";

export interface DelOptions extends RangeFlags {
  readonly prevKv?: boolean;
  /** Confirms that two arguments are meant as a range. */
  readonly range?: boolean;
}

/**
 * Is called before a range is deleted without `--range`. It throws to forbid the deletion, or warns
 * and lets it go ahead.
 */
export type RangeGuard = (key: string, end: string) => Promise<void> | void;

export const del: Run<DelOptions> = async (context, args, options) => {
  const { io, client, printer } = context;
  const request = await delRequest(args, options, io.argumentBytes, rangeGuard(context));
  printer.del(await client.deleteRange(request));
};

/**
 * Builds the request of `del`.
 *
 * @throws CommandFailure for invalid arguments or flags, or if `guard` forbids the range
 */
export async function delRequest(
  args: readonly string[],
  options: DelOptions,
  toBytes: ToBytes,
  guard: RangeGuard,
): Promise<DeleteRangeRequest> {
  if (args.length === 0 || args.length > 2) {
    throw badArguments(
      "del command needs one argument as key and an optional argument as range_end",
    );
  }
  rejectBothFlags(["prefix", options.prefix], ["from-key", options.fromKey]);
  const range = parseKeyRange(args, options, toBytes);
  if (args.length > 1 && options.range !== true) await guard(args[0]!, args[1]!);
  return { ...DeleteRangeRequest.create(), ...range, prevKv: options.prevKv === true };
}

/**
 * Returns the guard against a range that is deleted by mistake. `del A B` looks like `rm A B`, but
 * deletes every key from A up to B, so Walnut demands `--range`. Existing scripts call the program
 * under the name `etcdctl`. There, the guard only warns, as etcdctl does.
 */
export function rangeGuard({ io, globals }: CommandContext): RangeGuard {
  const delayMs = globals.behaviour.rangeDeleteDelayMs;
  return async (key, end) => {
    if (io.isNamedEtcdctl !== true) {
      throw new CommandFailure(
        ExitCode.badArguments,
        `this would delete all keys from ${quoteText(key)} up to ${quoteText(end)}; nothing was deleted`,
        { advice: "add --range to delete that range. To delete two keys, run `del` once for each" },
      );
    }
    if (delayMs === 0) {
      io.err(
        "In etcd v3.6, the operation will be suspended for a few seconds to provide the user time to verify range.\n",
      );
      return;
    }
    io.err(
      `Warning: Keys between ${quoteText(key)} and ${quoteText(end)} will be deleted. Please interrupt the command within next ` +
        `${delayMs / 1000} seconds to cancel. You can provide \`--range\` flag to avoid the delay.\n`,
    );
    await pause(delayMs);
  };
}
