/**
 * Writes the plan of an import, and checks the result. However that ends, short of SIGKILL, the
 * user gets the commands that undo the writes.
 */
import { mebibytes } from "../../../base/units.ts";
import type { Client } from "../../../client/client.ts";
import { checkResult } from "../check-result.ts";
import type { Change, ImportPlan } from "../plan.ts";
import { writePlan } from "../write-plan.ts";
import { WrittenRevisions } from "../written-revisions.ts";
import { maybeAdministratorDir, OWN_CLUSTER } from "../../../config/cluster-dir/layout.ts";
import { processIo } from "../../../cli/io/command-io.ts";
import { untilInterrupted } from "../../../cli/io/interrupt.ts";
import { connectionOf } from "../../../cli/connection/client-flags.ts";
import { isHangupIgnored } from "../../../cli/process/ignored-signals.ts";
import { mustWriteOutput } from "../../../cli/io/output.ts";
import { createBar, openBar } from "../../../cli/print/progress.ts";
import { withHistoryKept } from "../../../cli/print/full-database.ts";
import { printResult } from "./report.ts";
import { type UndoTemplate, undoCommands } from "./undo-commands.ts";

/** The default of etcd's `--max-request-bytes`. */
export const DEFAULT_REQUEST_BYTES = mebibytes(1.5);

/** The cluster that the import writes to. */
export interface Destination {
  readonly client: Client;
  /** All endpoints that the command was given, with their schemes. */
  readonly urls: readonly string[];
}

interface WriteFlags {
  readonly clusterDir?: string;
  readonly json: boolean;
}

/**
 * Writes the plan, and prints the result, also after a failure or a signal.
 *
 * @throws ImportError unless the cluster was equal to the source after the last write
 */
export async function writeAndReport(
  plan: ImportPlan,
  { client, urls }: Destination,
  flags: WriteFlags,
): Promise<void> {
  // A part of the plan may still wait for the reader of a pipe. If that reader exits, the process
  // ends at once, which must not happen between two writes.
  if (process.stdout.writableLength > 0) await mustWriteOutput(new Uint8Array(0));

  const written = new WrittenRevisions();
  const undoTemplate = undoTemplateOf(plan, urls, flags);
  await untilStopped(async (signal) => {
    let isComplete = false;
    try {
      await writeWithBar(client, plan, written, signal);
      await checkWithBar(client, plan, written, signal);
      isComplete = true;
    } catch (error) {
      if (written.keyCount === 0) throw error;
      // If the database is full, the error must warn against compacting what `undo` needs.
      throw withHistoryKept(error, written.ranges[0]!.from);
    } finally {
      const undo = undoCommands(written.ranges, undoTemplate);
      printResult(plan, { written, undo, isComplete }, flags.json);
    }
  });
}

async function writeWithBar(
  client: Client,
  plan: ImportPlan,
  written: WrittenRevisions,
  signal: AbortSignal,
): Promise<void> {
  const bar = plan.writeCount === 0 ? undefined : openBar("Writing");
  const onWritten = (revision: number, changes: readonly Change[]): void => {
    written.add(revision, changes);
    bar?.show(written.keyCount, plan.writeCount);
  };
  await writePlan(client, plan, { onWritten, signal }).finally(() => bar?.close());
}

async function checkWithBar(
  client: Client,
  plan: ImportPlan,
  written: WrittenRevisions,
  signal: AbortSignal,
): Promise<void> {
  const bar = createBar("Checking {value} keys");
  const onProgress = (keys: number): void => bar.show(keys, keys);
  const options = { revisions: written.revisions, onProgress, signal };
  await checkResult(client, plan, options).finally(() => bar.close());
}

function undoTemplateOf(
  plan: ImportPlan,
  urls: readonly string[],
  flags: WriteFlags,
): UndoTemplate {
  // With a cluster directory, `undo` would read the backup, which may be behind or unreachable. So
  // the command then names the running cluster as its source.
  const mayHaveBackup = maybeAdministratorDir(flags.clusterDir, processIo().env) !== undefined;
  // The old values can be too large for the default limit of `undo`, even if the new values are
  // not.
  const requestBytes = Math.max(plan.limits.bytes, plan.undoRequestBytes);
  return {
    connection: connectionOf({ ...flags }),
    words: mayHaveBackup ? ["undo", OWN_CLUSTER] : ["undo"],
    urls,
    moreFlags:
      requestBytes > DEFAULT_REQUEST_BYTES ? { "max-request-bytes": String(requestBytes) } : {},
  };
}

/**
 * Works like `untilInterrupted`, but SIGHUP and SIGQUIT also abort the signal instead of ending the
 * process. So the work can print its result after a lost terminal or Ctrl-\.
 */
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
