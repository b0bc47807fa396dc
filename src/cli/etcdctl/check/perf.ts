/**
 * The command `check perf`, which writes at a constant rate for a minute, and judges whether the
 * cluster sustains that load.
 */
import { performance } from "node:perf_hooks";
import { describeError } from "../../../base/errors.ts";
import { utf8FromText } from "../../../base/binary/text.ts";
import type { Client } from "../../../client/client.ts";
import type { Run, CommandContext } from "../../command/command.ts";
import { rejectArguments } from "../../io/failure.ts";
import { whenAborted, untilInterrupted } from "../../io/interrupt.ts";
import { createBar } from "../../print/progress.ts";
import { type LoadFigures, runLoad } from "./run-load.ts";
import { constantRate } from "./pace.ts";
import {
  checkFailure,
  type CheckFlags,
  cleanUp,
  defragmentEndpoints,
  deleteCommand,
  describeErrors,
  parseLoadName,
  rejectUsedPrefix,
  withClients,
} from "./check-steps.ts";

/** For each load, the target rate of puts, and the number of clients that send them. */
const PERF_LOADS = {
  s: { perSecond: 150, clients: 50 },
  m: { perSecond: 1_000, clients: 200 },
  l: { perSecond: 8_000, clients: 500 },
  xl: { perSecond: 15_000, clients: 1_000 },
} as const;
const PERF_SECONDS = 60;
const PERF_SIZES = { keyBytes: 256, valueBytes: 1024 };

/** The cluster must exceed this share of the target rate. */
const THROUGHPUT_SHARE_MIN = 0.9;
/** No put may take longer than this. */
const SLOWEST_SECONDS_MAX = 0.5;
/** The limit for the standard deviation of the puts' durations. */
const DEVIATION_SECONDS_MAX = 0.1;

/** If this process is busy for a larger share of the time, it may limit the result itself. */
const BUSY_SHARE_MAX = 0.9;

/** The result of the load. */
interface Measurement {
  readonly figures: LoadFigures;
  /** The share of the time in which the event loop of this process was busy. */
  readonly busyShare: number;
}

export const checkPerf: Run<CheckFlags> = async (context, args, flags) => {
  rejectArguments(
    args,
    "check perf command accepts no arguments: name the members with --endpoints",
  );
  const { perSecond, clients: clientCount } = PERF_LOADS[parseLoadName(flags.load)];
  const { io } = context;
  await rejectUsedPrefix(context, flags.prefix, `'${deleteCommand(flags.prefix)}'`);

  const { figures, busyShare } = await withClients(context, clientCount, (clients) =>
    untilInterrupted(io, (interrupted) =>
      measure(context, clients, perSecond, flags.prefix, interrupted),
    ),
  );

  await cleanUp(context, flags).catch((error: unknown) => {
    io.out(`FAIL: Cleanup failed during key deletion: ERROR(${describeError(error)})\n`);
  });
  if (flags.autoDefrag === true) await defragmentEndpoints(context);

  const { lines, passed } = perfVerdict(figures, perSecond);
  io.out(lines.map((line) => `${line}\n`).join(""));
  if (busyShare > BUSY_SHARE_MAX) {
    const percent = Math.round(busyShare * 100);
    io.err(
      `walnut: this command was busy for ${percent}% of the time, so it may have limited the result, not the cluster. ` +
        "Use a smaller --load, or run it on several machines\n",
    );
  }
  if (!passed) throw checkFailure();
};

/** Writes at the target rate until the time is up, or the user interrupts the command. */
async function measure(
  context: CommandContext,
  clients: readonly Client[],
  perSecond: number,
  prefix: string,
  interrupted: AbortSignal,
): Promise<Measurement> {
  const { io } = context;
  const stop = new AbortController();
  const stopTimer = stopAfter(context, PERF_SECONDS, stop);
  void whenAborted(interrupted).then(() => stop.abort());

  const utilizationBefore = performance.eventLoopUtilization();
  try {
    const pace = constantRate({ perSecond, waitingMax: clients.length }, stop.signal, io);
    const figures = await runLoad(
      clients,
      pace,
      { ...PERF_SIZES, prefix: utf8FromText(prefix) },
      io,
    );
    return { figures, busyShare: performance.eventLoopUtilization(utilizationBefore).utilization };
  } finally {
    stopTimer();
  }
}

/**
 * Aborts `stop` after some seconds, and shows a progress bar until then. Returns a function that
 * removes the timer and the bar.
 */
function stopAfter({ io }: CommandContext, seconds: number, stop: AbortController): () => void {
  const progress = createBar("check {bar} {percentage}% | {value} of {total} s");
  const startedAt = io.now();
  progress.show(0, seconds);
  const stopTimer = io.every(100, () => {
    const elapsedSeconds = (io.now() - startedAt) / 1000;
    progress.show(Math.min(Math.floor(elapsedSeconds), seconds), seconds);
    if (elapsedSeconds >= seconds) stop.abort();
  });
  return () => {
    stopTimer();
    progress.close();
  };
}

/** Compares the figures with the limits, and returns etcdctl's lines for the result. */
export function perfVerdict(
  { perSecond, slowest, deviation, errors }: LoadFigures,
  targetPerSecond: number,
): { readonly lines: readonly string[]; readonly passed: boolean } {
  const hasThroughput = perSecond / targetPerSecond > THROUGHPUT_SHARE_MIN;
  const hasNoSlowPut = slowest <= SLOWEST_SECONDS_MAX;
  // Without any write the deviation is NaN. The throughput fails the check then.
  const isSteady = !(deviation > DEVIATION_SECONDS_MAX);
  const passed = errors.size === 0 && hasThroughput && hasNoSlowPut && isSteady;

  const rate = Math.trunc(perSecond) + 1;
  const lines = [
    ...describeErrors(errors),
    hasThroughput
      ? `PASS: Throughput is ${rate} writes/s`
      : `FAIL: Throughput too low: ${rate} writes/s`,
    hasNoSlowPut
      ? `PASS: Slowest request took ${slowest.toFixed(6)}s`
      : `Slowest request took too long: ${slowest.toFixed(6)}s`,
    isSteady
      ? `PASS: Stddev is ${deviation.toFixed(6)}s`
      : `Stddev too high: ${deviation.toFixed(6)}s`,
    passed ? "PASS" : "FAIL",
  ];
  return { lines, passed };
}
