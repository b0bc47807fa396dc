/** The command `get`, and the request that it shares with the `get` lines of `txn`. */
import {
  RangeRequest,
  RangeRequest_SortOrder,
  RangeRequest_SortTarget,
} from "../../../base/proto/generated/etcdserverpb/kv.ts";
import { RpcError } from "../../../client/errors.ts";
import { badArguments, CommandFailure, ExitCode } from "../../io/failure.ts";
import type { Run } from "../../command/command.ts";
import { fitsIntoMemory } from "../../process/large-memory.ts";
import { streamedRange } from "./streamed-range.ts";
import {
  isSerializable,
  parseKeyRange,
  rejectBothFlags,
  type RangeFlags,
  type ToBytes,
} from "./key-arguments.ts";

export interface GetOptions extends RangeFlags {
  readonly consistency: string;
  readonly order: string;
  readonly sortBy: string;
  readonly limit: number;
  readonly rev: number;
  readonly minCreateRev: number;
  readonly maxCreateRev: number;
  readonly minModRev: number;
  readonly maxModRev: number;
  readonly stream?: boolean;
  readonly keysOnly?: boolean;
  readonly countOnly?: boolean;
  readonly printValueOnly?: boolean;
}

const SORT_ORDERS = new Map<string, RangeRequest_SortOrder>([
  ["", RangeRequest_SortOrder.NONE],
  ["ASCEND", RangeRequest_SortOrder.ASCEND],
  ["DESCEND", RangeRequest_SortOrder.DESCEND],
]);

const SORT_TARGETS = new Map<string, RangeRequest_SortTarget>([
  ["", RangeRequest_SortTarget.KEY],
  ["KEY", RangeRequest_SortTarget.KEY],
  ["CREATE", RangeRequest_SortTarget.CREATE],
  ["MODIFY", RangeRequest_SortTarget.MOD],
  ["VALUE", RangeRequest_SortTarget.VALUE],
  ["VERSION", RangeRequest_SortTarget.VERSION],
]);

const INCOMPLETE_OUTPUT_ADVICE =
  "the output is incomplete. The response is too large for this command's memory, so it was printed as it arrived. " +
  "Repeat the command with a longer --command-timeout, and write to a file instead of a pager";

/**
 * Runs `get`. A response that fits into memory is received whole before it is printed. A failed
 * call then prints nothing, and a slow reader of the output does not hold up the server. A larger
 * response is printed as it arrives.
 */
export const get: Run<GetOptions> = async ({ io, client, printer }, args, options) => {
  const request = getRequest(args, options, io.argumentBytes);
  const response = await (options.stream === true
    ? streamedRange(client, request, fitsIntoMemory)
    : client.rangeChunks(request, fitsIntoMemory));

  if (options.countOnly === true && printer.format !== "fields") {
    throw badArguments("--count-only is only for `--write-out=fields`");
  }
  if (options.printValueOnly === true && printer.format !== "simple") {
    throw badArguments("print-value-only is only for `--write-out=simple`");
  }

  try {
    await printer.getEncoded(response, options.printValueOnly === true);
  } catch (error) {
    // Only a response that is still arriving can fail with an RpcError here.
    if (!(error instanceof RpcError)) throw error;
    throw new CommandFailure(ExitCode.error, error.message, {
      cause: error,
      advice: INCOMPLETE_OUTPUT_ADVICE,
    });
  }
};

/**
 * Builds the request of `get`.
 *
 * @throws CommandFailure for invalid arguments or flags
 */
export function getRequest(
  args: readonly string[],
  options: GetOptions,
  toBytes: ToBytes,
): RangeRequest {
  if (args.length === 0 || args.length > 2) {
    throw badArguments(
      "get command needs one argument as key and an optional argument as range_end",
    );
  }
  rejectBothFlags(["prefix", options.prefix], ["from-key", options.fromKey]);
  rejectBothFlags(["keys-only", options.keysOnly], ["count-only", options.countOnly]);
  const serializable = isSerializable(options.consistency);
  const range = parseKeyRange(args, options, toBytes);

  const sortOrder = SORT_ORDERS.get(options.order.toUpperCase());
  if (sortOrder === undefined) {
    throw new CommandFailure(ExitCode.badFeature, `bad sort order ${options.order}`);
  }
  const sortTarget = SORT_TARGETS.get(options.sortBy.toUpperCase());
  if (sortTarget === undefined) {
    throw new CommandFailure(ExitCode.badFeature, `bad sort target ${options.sortBy}`);
  }

  const [minCreateRevision, maxCreateRevision] = revisionBounds(
    "Create",
    options.minCreateRev,
    options.maxCreateRev,
  );
  const [minModRevision, maxModRevision] = revisionBounds(
    "Mod",
    options.minModRev,
    options.maxModRev,
  );

  return {
    ...RangeRequest.create(),
    ...range,
    limit: options.limit,
    revision: Math.max(0, options.rev),
    sortOrder: requestedOrder(sortTarget, sortOrder),
    sortTarget,
    serializable,
    keysOnly: options.keysOnly === true,
    countOnly: options.countOnly === true,
    minCreateRevision,
    maxCreateRevision,
    minModRevision,
    maxModRevision,
  };
}

/**
 * Checks a lower and an upper bound for revisions. A bound of 0 or less is not set, and becomes 0.
 *
 * @param name `Create` or `Mod`, as in etcdctl's error
 */
function revisionBounds(name: string, min: number, max: number): [min: number, max: number] {
  if (max > 0 && min > max) {
    throw new CommandFailure(
      ExitCode.badFeature,
      `getMin${name}Rev(=${min}) > getMax${name}Rev(=${max})`,
    );
  }
  return [Math.max(0, min), Math.max(0, max)];
}

/**
 * Returns the sort order to send. The server returns keys in ascending order anyway, and need not
 * sort them if the request names no order. etcd's client does the same.
 */
function requestedOrder(
  target: RangeRequest_SortTarget,
  order: RangeRequest_SortOrder,
): RangeRequest_SortOrder {
  const isNaturalOrder =
    target === RangeRequest_SortTarget.KEY && order === RangeRequest_SortOrder.ASCEND;
  return isNaturalOrder ? RangeRequest_SortOrder.NONE : order;
}
