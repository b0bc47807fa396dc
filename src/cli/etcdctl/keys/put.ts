/** The command `put`, and the request that it shares with the `put` lines of `txn`. */
import type { PutRequest } from "../../../base/proto/generated/etcdserverpb/kv.ts";
import { badArguments } from "../../io/failure.ts";
import { parseInteger64 } from "../../io/go-text.ts";
import type { Run } from "../../command/command.ts";
import { readAll } from "../../io/command-io.ts";
import { putIfRevision } from "./conditional-put.ts";
import type { ToBytes } from "./key-arguments.ts";

/** The flags of `put`. */
export interface PutOptions {
  /** A lease ID in hexadecimal. */
  readonly lease: string;
  readonly prevKv?: boolean;
  readonly ignoreValue?: boolean;
  readonly ignoreLease?: boolean;
  /** Write only if this is the key's mod revision. See `conditional-put.ts`. */
  readonly ifRevision?: number;
}

const USAGE = "put command needs 1 argument and input from stdin or 2 arguments";

export const put: Run<PutOptions> = async ({ io, client, printer }, args, options) => {
  const request = await putRequest(args, options, io.argumentBytes, () => readAll(io.stdin()));
  if (options.ifRevision === undefined) {
    printer.put(await client.put(request));
  } else {
    printer.put(await putIfRevision(client, request, options.ifRevision));
  }
};

/**
 * Builds the request of `put`.
 *
 * @param readInput reads the value, if it is not an argument
 * @throws CommandFailure for invalid arguments or flags
 */
export async function putRequest(
  args: readonly string[],
  options: PutOptions,
  toBytes: ToBytes,
  readInput: () => Promise<Uint8Array>,
): Promise<PutRequest> {
  const [key, valueArgument] = args;
  const ignoreValue = options.ignoreValue === true;
  if (key === undefined) throw badArguments(USAGE);
  if (ignoreValue && args.length > 1) {
    throw badArguments("put command needs only 1 argument when 'ignore-value' is set");
  }
  if (args.length > 2) {
    throw badArguments(`${USAGE}, but got ${args.length}: put quotes around a value with spaces`);
  }

  let value: Uint8Array;
  if (ignoreValue) {
    value = new Uint8Array(0);
  } else if (valueArgument !== undefined) {
    value = toBytes(valueArgument);
  } else {
    value = await readInput();
    if (value.length === 0) throw badArguments(USAGE);
  }

  return {
    key: toBytes(key),
    value,
    lease: parseLease(options.lease),
    prevKv: options.prevKv === true,
    ignoreValue,
    ignoreLease: options.ignoreLease === true,
  };
}

/**
 * Parses a lease ID in hexadecimal.
 *
 * @throws CommandFailure if the ID is invalid
 */
export function parseLease(text: string): bigint {
  const id = parseInteger64(text, 16);
  if (typeof id === "bigint") return id;
  throw badArguments(`bad lease ID (${id}), expecting ID in Hex`);
}
