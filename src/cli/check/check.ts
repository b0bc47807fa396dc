/**
 * `check perf` and `check datascale`: whether a cluster sustains a load, and how much memory its
 * keys take. The loads, the limits and the output are etcdctl's.
 *
 * Both write keys below a prefix that must be empty, and delete them at the end or when they are
 * interrupted.
 */
import { performance } from "node:perf_hooks";
import { Metrics } from "../../tools/doctor/cluster/gather/metrics.ts";
import { quoteBytes } from "../../base/go/go-quote.ts";
import { shellWord } from "../../base/display/shell-word.ts";
import { utf8FromText } from "../../base/binary/text.ts";
import { DeleteRangeRequest, RangeRequest } from "../../base/proto/generated/etcdserverpb/kv.ts";
import { prefixRange } from "../../base/key-ranges.ts";
import type { Client } from "../../client/client.ts";
import type { Run, CommandContext } from "../command-line/command.ts";
import { CommandFailure, ExitCode, rejectArguments } from "../command-line/failure.ts";
import { openClient } from "../connection/global-flags.ts";
import { whenAborted, untilInterrupted } from "../command-line/interrupt.ts";
import { createBar } from "../print/progress.ts";
import { counted, type LoadFigures, paced, runLoad } from "./run-load.ts";

/** The flags of both commands. */
export interface CheckFlags {
  readonly load: string;
  readonly prefix: string;
  readonly autoCompact?: boolean;
  readonly autoDefrag?: boolean;
}

/** The target rate, and the maximum number of concurrent writes. */
const PERF_LOADS = {
  s: { perSecond: 150, clients: 50 },
  m: { perSecond: 1_000, clients: 200 },
  l: { perSecond: 8_000, clients: 500 },
  xl: { perSecond: 15_000, clients: 1_000 },
} as const;
const PERF_SECONDS = 60;
const PERF_SIZES = { keyBytes: 256, valueBytes: 1024 };

/** The number of key-value pairs, and how many are written concurrently. */
const DATASCALE_LOADS = {
  s: { pairs: 10_000, clients: 50 },
  m: { pairs: 100_000, clients: 200 },
  l: { pairs: 1_000_000, clients: 500 },
  xl: { pairs: 3_000_000, clients: 1_000 },
} as const;
const DATASCALE_SIZES = { keyBytes: 512, valueBytes: 512 };

/**
 * What passes the check: the share of the target rate; the slowest request and the standard
 * deviation in seconds.
 */
const THROUGHPUT_MIN = 0.9;
const SLOWEST_MAX = 0.5;
const DEVIATION_MAX = 0.1;

/** Timeout of each step of the cleanup. */
const CLEANUP_MS = 30_000;

/** The share of the time that this process may be busy. Above it, it limits the result itself. */
const BUSY_MAX = 0.9;

type LoadName = keyof typeof PERF_LOADS;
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

// ---- perf -----------------------------------------------------------------------------------------------------------

export const checkPerf: Run<CheckFlags> = async (context, args, flags) => {
  rejectArguments(
    args,
    "check perf command accepts no arguments: name the members with --endpoints",
  );
  const { perSecond, clients: count } = PERF_LOADS[loadOf(flags.load)];
  const { io } = context;
  const prefix = utf8FromText(flags.prefix);
  await rejectUsedPrefix(context, flags.prefix, `'${deleteCommand(flags.prefix)}'`);
  const { figures, busy } = await withClients(context, count, (clients) =>
    untilInterrupted(io, async (interrupted) => {
      const stop = new AbortController();
      const stopTimer = stopAfter(context, PERF_SECONDS, stop);
      void whenAborted(interrupted).then(() => stop.abort());
      const before = performance.eventLoopUtilization();
      try {
        const pace = paced({ perSecond, waitingMax: count }, stop.signal, io);
        const made = await runLoad(clients, pace, { ...PERF_SIZES, prefix }, io);
        return { figures: made, busy: performance.eventLoopUtilization(before).utilization };
      } finally {
        stopTimer();
      }
    }),
  );
  await cleanUp(context, flags).catch((error: unknown) => {
    io.out(`FAIL: Cleanup failed during key deletion: ERROR(${sentence(error)})\n`);
  });
  if (flags.autoDefrag === true) await defragment(context);
  const { lines, passed } = perfVerdict(figures, perSecond);
  io.out(lines.map((line) => `${line}\n`).join(""));
  if (busy > BUSY_MAX) {
    const percent = Math.round(busy * 100);
    io.err(
      `walnut: this command was busy for ${percent}% of the time, so it may have limited the result, not the cluster. ` +
        "Use a smaller --load, or run it on several machines\n",
    );
  }
  if (!passed) throw new CommandFailure(ExitCode.error, "the check failed", { isReported: true });
};

/** Stops the load after some seconds, and shows a progress bar until then. */
function stopAfter({ io }: CommandContext, seconds: number, stop: AbortController): () => void {
  const progress = createBar("check {bar} {percentage}% | {value} of {total} s");
  const began = io.now();
  progress.show(0, seconds);
  const end = io.every(100, () => {
    const passed = (io.now() - began) / 1000;
    progress.show(Math.min(Math.floor(passed), seconds), seconds);
    if (passed >= seconds) stop.abort();
  });
  return () => {
    end();
    progress.close();
  };
}

/** Compares the figures with the limits. @param perSecond the target rate */
export function perfVerdict(
  { perSecond: made, slowest, deviation, errors }: LoadFigures,
  perSecond: number,
): { readonly lines: readonly string[]; readonly passed: boolean } {
  const isFast = made / perSecond > THROUGHPUT_MIN;
  const isEven = slowest <= SLOWEST_MAX;
  // Without any write the deviation is NaN. The throughput fails the check then.
  const isSteady = !(deviation > DEVIATION_MAX);
  const passed = errors.size === 0 && isFast && isEven && isSteady;
  const rate = Math.trunc(made) + 1;
  const lines = [
    ...describeErrors(errors),
    isFast ? `PASS: Throughput is ${rate} writes/s` : `FAIL: Throughput too low: ${rate} writes/s`,
    isEven
      ? `PASS: Slowest request took ${slowest.toFixed(6)}s`
      : `Slowest request took too long: ${slowest.toFixed(6)}s`,
    isSteady
      ? `PASS: Stddev is ${deviation.toFixed(6)}s`
      : `Stddev too high: ${deviation.toFixed(6)}s`,
    passed ? "PASS" : "FAIL",
  ];
  return { lines, passed };
}

function describeErrors(errors: ReadonlyMap<string, number>): string[] {
  if (errors.size === 0) return [];
  return [
    "FAIL: too many errors",
    ...[...errors].map(([text, count]) => `FAIL: ERROR(${text}) -> ${count}`),
  ];
}

// ---- datascale ------------------------------------------------------------------------------------------------------

export const checkDatascale: Run<CheckFlags> = async (context, args, flags) => {
  rejectArguments(
    args,
    "check datascale command accepts no arguments: name the members with --endpoints",
  );
  const { pairs, clients: count } = DATASCALE_LOADS[loadOf(flags.load)];
  const { io } = context;
  const prefix = utf8FromText(flags.prefix);
  await rejectUsedPrefix(context, flags.prefix, deleteCommand(flags.prefix));
  const bytesBefore = await residentBytes(context, "before");
  const bytesPerPair = DATASCALE_SIZES.keyBytes + DATASCALE_SIZES.valueBytes;
  io.out(
    `Start data scale check for work load [${pairs} key-value pairs, ${bytesPerPair} bytes per key-value, ${count} concurrent clients].\n`,
  );
  const figures = await withClients(context, count, (clients) =>
    untilInterrupted(io, async (interrupted) => {
      using progress = createBar(
        "check {bar} {percentage}% | {value} of {total} pairs | {eta_formatted}",
      );
      let done = 0;
      const showPut = (): void => progress.show(++done, pairs);
      const made = await runLoad(
        clients,
        counted(pairs, interrupted),
        { ...DATASCALE_SIZES, prefix },
        io,
        showPut,
      );
      if (interrupted.aborted) await cleanUp(context, { ...flags, autoCompact: false });
      interrupted.throwIfAborted();
      return made;
    }),
  );
  const bytesAfter = await residentBytes(context, "after");
  await cleanUp(context, flags);
  if (flags.autoDefrag === true) await defragment(context);
  if (figures.errors.size > 0) {
    io.out(`${describeErrors(figures.errors).join("\n")}\n`);
    throw new CommandFailure(ExitCode.error, "the check failed", { isReported: true });
  }
  const megabytes = (bytesAfter - bytesBefore) / 1024 / 1024;
  io.out(`PASS: Approximate system memory used : ${megabytes.toFixed(2)} MB.\n`);
};

/** Memory of the first endpoint's process, from its metrics. */
async function residentBytes(context: CommandContext, moment: "before" | "after"): Promise<number> {
  const { io, globals } = context;
  const key = "process_resident_memory_bytes";
  try {
    // Needs HTTP and TLS, which take a while to load.
    const { fetchMetrics } = await import("./metrics-page.ts");
    const metrics = await fetchMetrics(globals.endpoints[0] ?? "", globals.client.tls);
    const value = new Metrics(metrics).value(key);
    if (value === undefined) throw new Error(`could not find: ${key}`);
    return value;
  } catch (cause) {
    io.out(`${sentence(cause)}\nFAIL: Could not read ${key} ${moment} the put operations.\n`);
    throw new CommandFailure(ExitCode.error, "the check failed", { isReported: true, cause });
  }
}

// ---- shared ---------------------------------------------------------------------------------------------------------

function loadOf(text: string): LoadName {
  const name = LOAD_NAMES.get(text);
  if (name === undefined) {
    throw new CommandFailure(ExitCode.badFeature, `unknown load option ${text}`);
  }
  return name;
}

/** Opens a number of clients, spread over the endpoints. */
async function withClients<Value>(
  { globals }: CommandContext,
  count: number,
  work: (clients: readonly Client[]) => Promise<Value>,
): Promise<Value> {
  const { endpoints } = globals;
  const clients = Array.from({ length: count }, (_, at) => {
    const first = at % endpoints.length;
    return openClient(globals, [...endpoints.slice(first), ...endpoints.slice(0, first)]);
  });
  try {
    return await work(clients);
  } finally {
    for (const client of clients) client.close();
  }
}

function deleteCommand(prefix: string): string {
  return `walnut del --prefix ${prefix.startsWith("-") ? "-- " : ""}${shellWord(prefix)}`;
}

async function rejectUsedPrefix(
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

async function cleanUp(
  { client, io }: CommandContext,
  { prefix, autoCompact }: CheckFlags,
): Promise<void> {
  const request = { ...DeleteRangeRequest.create(), ...prefixRange(utf8FromText(prefix)) };
  const { header } = await client.deleteRange(request, { timeoutMs: CLEANUP_MS });
  if (autoCompact !== true) return;
  const revision = header?.revision ?? 0;
  io.out(`Compacting with revision ${revision}\n`);
  await client.compact({ revision, physical: true }, { timeoutMs: CLEANUP_MS });
  io.out(`Compacted with revision ${revision}\n`);
}

async function defragment({ client, globals, io }: CommandContext): Promise<void> {
  for (const endpoint of globals.endpoints) {
    const quoted = quoteBytes(utf8FromText(endpoint));
    io.out(`Defragmenting ${quoted}\n`);
    await client.defragment(endpoint, { timeoutMs: CLEANUP_MS });
    io.out(`Defragmented ${quoted}\n`);
  }
}

function sentence(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}
