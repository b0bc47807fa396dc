/** Lets a command such as `watch` or `lock` run until the user interrupts it. */
import type { CommandIo } from "./command-io.ts";
import { CommandFailure, ExitCode } from "./failure.ts";

/**
 * Runs `work`. Meanwhile SIGINT and SIGTERM abort its `AbortSignal` instead of ending the process.
 * The reason of the abort is etcdctl's error for an interrupted command, so `work` can throw it.
 */
export async function untilInterrupted<Value>(
  io: CommandIo,
  work: (signal: AbortSignal) => Promise<Value>,
): Promise<Value> {
  const controller = new AbortController();
  const removeListener = io.onInterrupt(() =>
    controller.abort(new CommandFailure(ExitCode.error, "context canceled")),
  );
  try {
    return await work(controller.signal);
  } finally {
    removeListener();
  }
}

/** Resolves when the signal is aborted, or at once if it already is. */
export function whenAborted(signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (signal.aborted) resolve();
    else signal.addEventListener("abort", () => resolve(), { once: true });
  });
}
