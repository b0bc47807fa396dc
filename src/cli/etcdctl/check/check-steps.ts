/**
 * The steps that `check perf` and `check datascale` have in common. Both write keys under a prefix
 * that must be empty, and delete these keys at the end, or when they are interrupted. Their loads,
 * limits and output are etcdctl's.
 */
import { quoteBytes } from "../../../base/go/go-quote.ts";
import { shellWord } from "../../../base/display/shell-word.ts";
import { utf8FromText } from "../../../base/binary/text.ts";
import { DeleteRangeRequest, RangeRequest } from "../../../base/proto/generated/etcdserverpb/kv.ts";
import { prefixRange } from "../../../base/key-ranges.ts";
import type { Client } from "../../../client/client.ts";
import type { CommandContext } from "../../command/command.ts";
import { CommandFailure, ExitCode } from "../../io/failure.ts";
import { openClient } from "../../connection/global-flags.ts";

/** The flags of both commands. */
export interface CheckFlags {
  readonly load: string;
  readonly prefix: string;
  readonly autoCompact?: boolean;
  readonly autoDefrag?: boolean;
}

/** The timeout of each step of the cleanup. */
const CLEANUP_TIMEOUT_MS = 30_000;

/** The size of a load. */
export type LoadName = "s" | "m" | "l" | "xl";

/** The spellings that `--load` accepts. */
const LOAD_NAMES = new Map<string, LoadName>([
  ["s", "s"],
  ["small", "s"],
  ["m", "m"],
  ["medium", "m"],
  ["l", "l"],
  ["large", "l"],
  ["xl", "xl"],
  ["xLarge", "xl"],
]);

export function parseLoadName(text: string): LoadName {
  const name = LOAD_NAMES.get(text);
  if (name === undefined) {
    throw new CommandFailure(ExitCode.badFeature, `unknown load option ${text}`);
  }
  return name;
}

/**
 * Runs `work` with `count` clients. Each gets the endpoints in another rotation, so that the
 * clients spread over the members.
 */
export async function withClients<Value>(
  { globals }: CommandContext,
  count: number,
  work: (clients: readonly Client[]) => Promise<Value>,
): Promise<Value> {
  const { endpoints } = globals;
  const clients = Array.from({ length: count }, (_, position) => {
    const first = position % endpoints.length;
    return openClient(globals, [...endpoints.slice(first), ...endpoints.slice(0, first)]);
  });
  try {
    return await work(clients);
  } finally {
    for (const client of clients) client.close();
  }
}

/** Returns the shell command that deletes all keys with a prefix. */
export function deleteCommand(prefix: string): string {
  return `walnut del --prefix ${prefix.startsWith("-") ? "-- " : ""}${shellWord(prefix)}`;
}

/**
 * Fails if any key has the prefix, because the cleanup would delete that key.
 *
 * @param remedy the command that the error suggests
 */
export async function rejectUsedPrefix(
  { client }: CommandContext,
  prefix: string,
  remedy: string,
): Promise<void> {
  const bytes = utf8FromText(prefix);
  const { kvs } = await client.range({ ...RangeRequest.create(), ...prefixRange(bytes), limit: 1 });
  if (kvs.length === 0) return;
  const detail = `prefix ${quoteBytes(bytes)} has keys. Delete with ${remedy} first`;
  throw new CommandFailure(ExitCode.invalidInput, detail);
}

/** Deletes the keys of the check. With `--auto-compact`, it also compacts their history. */
export async function cleanUp(
  { client, io }: CommandContext,
  { prefix, autoCompact }: CheckFlags,
): Promise<void> {
  const request = { ...DeleteRangeRequest.create(), ...prefixRange(utf8FromText(prefix)) };
  const { header } = await client.deleteRange(request, { timeoutMs: CLEANUP_TIMEOUT_MS });
  if (autoCompact !== true) return;
  const revision = header?.revision ?? 0;
  io.out(`Compacting with revision ${revision}\n`);
  await client.compact({ revision, physical: true }, { timeoutMs: CLEANUP_TIMEOUT_MS });
  io.out(`Compacted with revision ${revision}\n`);
}

export async function defragmentEndpoints({ client, globals, io }: CommandContext): Promise<void> {
  for (const endpoint of globals.endpoints) {
    const quoted = quoteBytes(utf8FromText(endpoint));
    io.out(`Defragmenting ${quoted}\n`);
    await client.defragment(endpoint, { timeoutMs: CLEANUP_TIMEOUT_MS });
    io.out(`Defragmented ${quoted}\n`);
  }
}

/** Returns etcdctl's lines for the failed puts: a heading, and each error text with its count. */
export function describeErrors(errors: ReadonlyMap<string, number>): string[] {
  if (errors.size === 0) return [];
  return [
    "FAIL: too many errors",
    ...[...errors].map(([text, count]) => `FAIL: ERROR(${text}) -> ${count}`),
  ];
}

/** Returns the failure of a check whose `FAIL` lines are already printed. */
export function checkFailure(options?: ErrorOptions): CommandFailure {
  return new CommandFailure(ExitCode.error, "the check failed", { ...options, isReported: true });
}
