/** Writes the plan of an import, and prints the way back however that ends, short of SIGKILL. */
import { mebibytes } from "../../base/units.ts";
import type { Client } from "../../client/client.ts";
import { checkResult } from "../../tools/import/check-result.ts";
import type { Change, ImportPlan } from "../../tools/import/plan.ts";
import { writePlan } from "../../tools/import/write-plan.ts";
import { maybeAdministratorDir, OWN_CLUSTER } from "../cluster-dir/layout.ts";
import { processIo } from "../command-line/command-io.ts";
import { untilInterrupted } from "../command-line/interrupt.ts";
import { connectionOf } from "../connection/client-flags.ts";
import { isHangupIgnored } from "../process/ignored-signals.ts";
import { mustWriteOutput } from "../output.ts";
import { createBar, openBar } from "../print/progress.ts";
import { withHistoryKept } from "../undo/full-database.ts";
import { printResult } from "./report.ts";
import { type UndoForm, Written } from "./written.ts";

/** The default of etcd's `--max-request-bytes`. */
export const REQUEST_BYTES = mebibytes(1.5);

/** The cluster that is written. */
export interface Destination {
  readonly client: Client;
  /** All endpoints that the command was given, with their schemes. */
  readonly urls: readonly string[];
}

interface WriteFlags {
  readonly clusterDir?: string;
  readonly json: boolean;
}

/** @throws ImportError unless the cluster was equal to the source after the last write */
export async function writeAndReport(
  plan: ImportPlan,
  { client, urls }: Destination,
  flags: WriteFlags,
): Promise<void> {
  // A part of the plan may still wait for the reader of a pipe. If that reader exits, the process
  // ends at once, which must not happen between two writes.
  if (process.stdout.writableLength > 0) await mustWriteOutput(new Uint8Array(0));
  const written = new Written();
  const undoForm = undoFormOf(plan, urls, flags);
  await untilStopped(async (signal) => {
    let isComplete = false;
    try {
      await write(client, plan, written, signal);
      await check(client, plan, written, signal);
      isComplete = true;
    } catch (error) {
      throw written.keys === 0 ? error : withHistoryKept(error, written.revisions[0]!.from);
    } finally {
      const undo = written.undoCommands(undoForm);
      printResult(plan, { written, undo, isComplete }, flags.json);
    }
  });
}

async function write(
  client: Client,
  plan: ImportPlan,
  written: Written,
  signal: AbortSignal,
): Promise<void> {
  const bar = plan.writes === 0 ? undefined : openBar("Writing");
  const onWritten = (revision: number, changes: readonly Change[]): void => {
    written.add(revision, changes);
    bar?.show(written.keys, plan.writes);
  };
  await writePlan(client, plan, { onWritten, signal }).finally(() => bar?.close());
}

async function check(
  client: Client,
  plan: ImportPlan,
  written: Written,
  signal: AbortSignal,
): Promise<void> {
  const bar = createBar("Checking {value} keys");
  const onProgress = (keys: number): void => bar.show(keys, keys);
  await checkResult(client, plan, { revisions: written.everyRevision, onProgress, signal }).finally(
    () => bar.close(),
  );
}

function undoFormOf(plan: ImportPlan, urls: readonly string[], flags: WriteFlags): UndoForm {
  // With a cluster directory, `undo` would read the backup, which may be behind or out of reach.
  const mayHaveBackup = maybeAdministratorDir(flags.clusterDir, processIo().env) !== undefined;
  // The old values can be too large for the default of `undo`, even if the new ones are not.
  const requestBytes = Math.max(plan.limits.bytes, plan.undoRequestBytes);
  return {
    connection: connectionOf({ ...flags }),
    words: mayHaveBackup ? ["undo", OWN_CLUSTER] : ["undo"],
    urls,
    moreFlags: requestBytes > REQUEST_BYTES ? { "max-request-bytes": String(requestBytes) } : {},
  };
}

/** Like `untilInterrupted`, but a lost terminal and Ctrl-\ also let the work end by itself. */
async function untilStopped(work: (signal: AbortSignal) => Promise<void>): Promise<void> {
  const io = processIo();
  const moreSignals = isHangupIgnored() ? ["SIGQUIT"] : ["SIGQUIT", "SIGHUP"];
  const onInterrupt = (listener: () => void): (() => void) => {
    const release = io.onInterrupt(listener);
    for (const signal of moreSignals) process.on(signal, listener);
    return () => {
      release();
      for (const signal of moreSignals) process.off(signal, listener);
    };
  };
  await untilInterrupted({ ...io, onInterrupt }, work);
}
