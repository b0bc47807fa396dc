/** Creates the requests of get, put and del, for the commands and for the lines of a transaction. */
import { type Command, InvalidArgumentError, Option } from "commander";
import { parseGoInteger } from "../../base/go-values.js";
import {
  DeleteRangeRequest,
  type PutRequest,
  RangeRequest,
  RangeRequest_SortOrder,
  RangeRequest_SortTarget,
} from "../../base/proto/index.js";
import { EVERYTHING_FROM, prefixEnd } from "../../client/index.js";
import { badArguments, CommandFailure, ExitCode } from "../command-line/failure.js";
import { quoteText } from "../command-line/go-text.js";

/** Converts an argument to bytes. The command line and the lines of a transaction are encoded differently. */
export type ToBytes = (text: string) => Uint8Array;

/** Parses a whole number as Go does (decimal, 0x, 0o, 0b). Larger ones are reduced to 2^53-1, which is above every revision. */
export function parseInteger(text: string): number {
  const value = goInteger(text);
  if (value === undefined)
    throw new InvalidArgumentError(`strconv.ParseInt: parsing ${quoteText(text)}: invalid syntax`);
  return clampInteger(value);
}

/** Parses a 64-bit number as Go does; undefined for an invalid one. */
export function goInteger(text: string): bigint | undefined {
  const value = parseGoInteger(text);
  return value !== undefined && BigInt.asIntN(64, value) === value ? value : undefined;
}

/** Converts a number, and limits it to the exact ones. */
export function clampInteger(value: bigint): number {
  const max = BigInt(Number.MAX_SAFE_INTEGER);
  return Number(value > max ? max : value < -max ? -max : value);
}

// ---- get ------------------------------------------------------------------------------------------------------------

/** The flags of `get`. */
export interface GetOptions {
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
  readonly prefix?: boolean;
  readonly fromKey?: boolean;
  readonly keysOnly?: boolean;
  readonly countOnly?: boolean;
  readonly printValueOnly?: boolean;
}

/** Adds the flags of `get`. */
export function addGetFlags(command: Command): Command {
  return command
    .argument("[arguments...]")
    .usage("[options] <key> [range_end]")
    .addOption(consistencyOption())
    .option("--order <value>", "sort order: ASCEND or DESCEND", "")
    .option("--sort-by <value>", "sort by CREATE, KEY, MODIFY, VALUE or VERSION", "")
    .option("--limit <count>", "maximum number of keys; 0 disables the limit", parseInteger, 0)
    .option("--rev <revision>", "read the keys as of this revision; 0 selects the current one", parseInteger, 0)
    .option("--min-create-rev <revision>", "read only keys created at this revision or later", parseInteger, 0)
    .option(
      "--max-create-rev <revision>",
      "read only keys created up to this revision; 0 disables the limit",
      parseInteger,
      0,
    )
    .option("--min-mod-rev <revision>", "read only keys last modified at this revision or later", parseInteger, 0)
    .option(
      "--max-mod-rev <revision>",
      "read only keys last modified up to this revision; 0 disables the limit",
      parseInteger,
      0,
    )
    .option("--stream", "receive the keys in several messages; needs a member of version 3.7")
    .option("--prefix", "read all keys with this prefix")
    .option("--from-key", "read all keys from this key on, in byte order")
    .option("--keys-only", "show only the keys")
    .option("--count-only", "show only the number of keys; needs -w fields")
    .option("--print-value-only", "show only the values; needs -w simple");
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

/** The request of `get`. */
export function getRequest(args: readonly string[], options: GetOptions, toBytes: ToBytes): RangeRequest {
  if (args.length === 0) {
    throw badArguments("get command needs one argument as key and an optional argument as range_end");
  }
  onlyOneOf(options.prefix, options.fromKey, "prefix", "from-key");
  onlyOneOf(options.keysOnly, options.countOnly, "keys-only", "count-only");
  const serializable = isSerializable(options.consistency);
  const range = keyRange(args, options, toBytes);
  const sortOrder = SORT_ORDERS.get(options.order.toUpperCase());
  if (sortOrder === undefined) throw new CommandFailure(ExitCode.badFeature, `bad sort order ${options.order}`);
  const sortTarget = SORT_TARGETS.get(options.sortBy.toUpperCase());
  if (sortTarget === undefined) throw new CommandFailure(ExitCode.badFeature, `bad sort target ${options.sortBy}`);
  const [minCreateRevision, maxCreateRevision] = revisionBounds("Create", options.minCreateRev, options.maxCreateRev);
  const [minModRevision, maxModRevision] = revisionBounds("Mod", options.minModRev, options.maxModRev);
  return {
    ...RangeRequest.create(),
    ...range,
    limit: options.limit,
    revision: Math.max(0, options.rev),
    // The server returns keys in ascending order anyway, and need not sort them then.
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

/** Bounds up to 0 are not set. @param name as in etcdctl's error */
function revisionBounds(name: string, min: number, max: number): [min: number, max: number] {
  if (max > 0 && min > max) {
    throw new CommandFailure(ExitCode.badFeature, `getMin${name}Rev(=${min}) > getMax${name}Rev(=${max})`);
  }
  return [Math.max(0, min), Math.max(0, max)];
}

/** `--consistency`, of `get` and `member list`. */
export function consistencyOption(): Option {
  const help = "l (linearizable) or s (serializable, answered by one member alone)";
  return new Option("--consistency <value>", help).default("l");
}

/** Parses `--consistency`. */
export function isSerializable(consistency: string): boolean {
  if (consistency === "s" || consistency === "l") return consistency === "s";
  throw new CommandFailure(ExitCode.badFeature, `unknown consistency flag ${quoteText(consistency)}`);
}

/** Requests no order where it is the default one, as etcd's client does. */
function requestedOrder(target: RangeRequest_SortTarget, order: RangeRequest_SortOrder): RangeRequest_SortOrder {
  const { KEY } = RangeRequest_SortTarget;
  return target === KEY && order === RangeRequest_SortOrder.ASCEND ? RangeRequest_SortOrder.NONE : order;
}

// ---- put ------------------------------------------------------------------------------------------------------------

/** The flags of `put`. */
export interface PutOptions {
  readonly lease: string;
  readonly prevKv?: boolean;
  readonly ignoreValue?: boolean;
  readonly ignoreLease?: boolean;
}

/** Adds the flags of `put`. */
export function addPutFlags(command: Command): Command {
  return command
    .argument("[arguments...]")
    .usage("[options] <key> <value> (<value> can also be given from stdin)")
    .option("--lease <id>", "ID of a lease to attach to the key, in hexadecimal", "0")
    .option("--prev-kv", "show the previous key-value pair")
    .option("--ignore-value", "keep the current value of the key")
    .option("--ignore-lease", "keep the current lease of the key");
}

/** The request of `put`. @param fromStdin reads the value where it is not an argument */
export async function putRequest(
  args: readonly string[],
  options: PutOptions,
  toBytes: ToBytes,
  fromStdin: () => Promise<Uint8Array>,
): Promise<PutRequest> {
  const [key, value] = args;
  const usage = "put command needs 1 argument and input from stdin or 2 arguments";
  if (key === undefined) throw badArguments(usage);
  if (options.ignoreValue === true && args.length > 1) {
    throw badArguments("put command needs only 1 argument when 'ignore-value' is set");
  }
  let bytes: Uint8Array = new Uint8Array(0);
  if (options.ignoreValue !== true) {
    bytes = value === undefined ? await fromStdin() : toBytes(value);
    if (value === undefined && bytes.length === 0) throw badArguments(usage);
  }
  return {
    key: toBytes(key),
    value: bytes,
    lease: parseLease(options.lease),
    prevKv: options.prevKv === true,
    ignoreValue: options.ignoreValue === true,
    ignoreLease: options.ignoreLease === true,
  };
}

/** Parses a lease ID. @throws CommandFailure for an invalid one */
export function parseLease(text: string): bigint {
  const id = parseInteger64(text, 16);
  if (typeof id === "bigint") return id;
  throw badArguments(`bad lease ID (${id}), expecting ID in Hex`);
}

/** Parses a signed 64-bit number as Go's ParseInt does: the number, or the error message. */
export function parseInteger64(text: string, base: 10 | 16): bigint | string {
  const fault = (why: string): string => `strconv.ParseInt: parsing ${quoteText(text)}: ${why}`;
  const pattern = base === 16 ? /^[+-]?[0-9a-fA-F]+$/ : /^[+-]?\d+$/;
  if (!pattern.test(text)) return fault("invalid syntax");
  const digits = BigInt(`${base === 16 ? "0x" : ""}${text.replace(/^[+-]/, "")}`);
  const value = text.startsWith("-") ? -digits : digits;
  return BigInt.asIntN(64, value) === value ? value : fault("value out of range");
}

// ---- del ------------------------------------------------------------------------------------------------------------

/** The flags of `del`. */
export interface DelOptions {
  readonly prefix?: boolean;
  readonly prevKv?: boolean;
  readonly fromKey?: boolean;
  readonly range?: boolean;
}

/** Adds the flags of `del`. */
export function addDelFlags(command: Command): Command {
  return command
    .argument("[arguments...]")
    .usage("[options] <key> [range_end]")
    .option("--prefix", "delete all keys with this prefix")
    .option("--prev-kv", "show the deleted key-value pairs")
    .option("--from-key", "delete all keys from this key on, in byte order")
    .option("--range", "confirm that a range of keys is deleted; suppresses a warning and its delay");
}

/** Warns that a range is deleted without `--range`. The request is sent when it resolves. */
export type WarnOfRange = (key: string, end: string) => Promise<void> | void;

/** The request of `del`. */
export async function delRequest(
  args: readonly string[],
  options: DelOptions,
  toBytes: ToBytes,
  warn: WarnOfRange,
): Promise<DeleteRangeRequest> {
  if (args.length === 0 || args.length > 2) {
    throw badArguments("del command needs one argument as key and an optional argument as range_end");
  }
  onlyOneOf(options.prefix, options.fromKey, "prefix", "from-key");
  const range = keyRange(args, options, toBytes);
  if (args.length > 1 && options.range !== true) await warn(args[0]!, args[1]!);
  return { ...DeleteRangeRequest.create(), ...range, prevKv: options.prevKv === true };
}

// ---- shared ---------------------------------------------------------------------------------------------------------

function onlyOneOf(a: boolean | undefined, b: boolean | undefined, nameA: string, nameB: string): void {
  if (a === true && b === true) {
    throw badArguments(`\`--${nameA}\` and \`--${nameB}\` cannot be set at the same time, choose one`);
  }
}

function keyRange(
  args: readonly string[],
  options: { readonly prefix?: boolean; readonly fromKey?: boolean },
  toBytes: ToBytes,
): { key: Uint8Array; rangeEnd: Uint8Array } {
  const key = toBytes(args[0]!);
  const spans = options.prefix === true || options.fromKey === true;
  if (args.length > 1) {
    if (spans) {
      throw badArguments("too many arguments, only accept one argument when `--prefix` or `--from-key` is set");
    }
    return { key, rangeEnd: toBytes(args[1]!) };
  }
  if (!spans) return { key, rangeEnd: new Uint8Array(0) };
  if (key.length === 0) return { key: EVERYTHING_FROM, rangeEnd: EVERYTHING_FROM };
  return { key, rangeEnd: options.prefix === true ? prefixEnd(key) : EVERYTHING_FROM };
}
