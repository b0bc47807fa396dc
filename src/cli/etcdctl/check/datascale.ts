/**
 * The command `check datascale`, which writes a fixed number of keys, and reports how much the
 * memory of the first endpoint's process has grown.
 */
import { Metrics } from "../../../readers/cluster/probe/metrics.ts";
import { describeError } from "../../../base/errors.ts";
import { utf8FromText } from "../../../base/binary/text.ts";
import type { Client } from "../../../client/client.ts";
import type { Run, CommandContext } from "../../command/command.ts";
import { rejectArguments } from "../../io/failure.ts";
import { untilInterrupted } from "../../io/interrupt.ts";
import { createBar } from "../../print/progress.ts";
import { type LoadFigures, runLoad } from "./run-load.ts";
import { fixedCount } from "./pace.ts";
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

/** For each load, the number of keys to write, and the number of clients that write them. */
const DATASCALE_LOADS = {
  s: { keyCount: 10_000, clients: 50 },
  m: { keyCount: 100_000, clients: 200 },
  l: { keyCount: 1_000_000, clients: 500 },
  xl: { keyCount: 3_000_000, clients: 1_000 },
} as const;
const DATASCALE_SIZES = { keyBytes: 512, valueBytes: 512 };

export const checkDatascale: Run<CheckFlags> = async (context, args, flags) => {
  rejectArguments(
    args,
    "check datascale command accepts no arguments: name the members with --endpoints",
  );
  const { keyCount, clients: clientCount } = DATASCALE_LOADS[parseLoadName(flags.load)];
  const { io } = context;
  await rejectUsedPrefix(context, flags.prefix, deleteCommand(flags.prefix));

  const bytesBefore = await residentBytes(context, "before");
  const bytesPerKeyValue = DATASCALE_SIZES.keyBytes + DATASCALE_SIZES.valueBytes;
  io.out(
    `Start data scale check for work load [${keyCount} key-value pairs, ${bytesPerKeyValue} bytes per key-value, ${clientCount} concurrent clients].\n`,
  );
  const figures = await withClients(context, clientCount, (clients) =>
    untilInterrupted(io, (interrupted) =>
      writeKeys(context, clients, keyCount, flags, interrupted),
    ),
  );
  const bytesAfter = await residentBytes(context, "after");

  await cleanUp(context, flags);
  if (flags.autoDefrag === true) await defragmentEndpoints(context);

  if (figures.errors.size > 0) {
    io.out(`${describeErrors(figures.errors).join("\n")}\n`);
    throw checkFailure();
  }
  const megabytes = (bytesAfter - bytesBefore) / 1024 / 1024;
  io.out(`PASS: Approximate system memory used : ${megabytes.toFixed(2)} MB.\n`);
};

/**
 * Writes the keys, and shows a progress bar. If the user interrupts the command, this deletes the
 * keys and throws.
 */
async function writeKeys(
  context: CommandContext,
  clients: readonly Client[],
  keyCount: number,
  flags: CheckFlags,
  interrupted: AbortSignal,
): Promise<LoadFigures> {
  using progress = createBar(
    "check {bar} {percentage}% | {value} of {total} keys | {eta_formatted}",
  );
  let putCount = 0;
  const onPut = (): void => {
    putCount++;
    progress.show(putCount, keyCount);
  };

  const shape = { ...DATASCALE_SIZES, prefix: utf8FromText(flags.prefix) };
  const figures = await runLoad(
    clients,
    fixedCount(keyCount, interrupted),
    shape,
    context.io,
    onPut,
  );
  if (interrupted.aborted) await cleanUp(context, { ...flags, autoCompact: false });
  interrupted.throwIfAborted();
  return figures;
}

/**
 * Reads the resident memory of the first endpoint's process from its metrics.
 *
 * @param phase whether the puts are still to come, for the error
 */
async function residentBytes(context: CommandContext, phase: "before" | "after"): Promise<number> {
  const { io, globals } = context;
  const metricName = "process_resident_memory_bytes";
  try {
    // This file is loaded late, because it needs HTTP and TLS, which take a while to load.
    const { fetchMetrics } = await import("./metrics-page.ts");
    const metrics = await fetchMetrics(globals.endpoints[0] ?? "", globals.client.tls);
    const value = new Metrics(metrics).value(metricName);
    if (value === undefined) throw new Error(`could not find: ${metricName}`);
    return value;
  } catch (cause) {
    io.out(
      `${describeError(cause)}\nFAIL: Could not read ${metricName} ${phase} the put operations.\n`,
    );
    throw checkFailure({ cause });
  }
}
