/**
 * Makes SIGTERM and SIGINT end the process even when it is process 1 of a container.
 *
 * The kernel drops a signal to process 1 if that process has no handler for it. Node's own handler
 * ends the process by sending the signal to itself again, and the kernel drops that signal, too. So
 * process 1 has to call `exit`.
 */
import { constants } from "node:os";

/** The signals that stop a server or a command. */
export const STOP_SIGNALS = ["SIGTERM", "SIGINT"] as const;

/** Whether this is process 1. */
export const IS_FIRST_PROCESS = process.pid === 1;

/**
 * Gives the stop signals their usual effect in process 1: they end the process, unless a command
 * listens for them. The exit code is what a shell reports for that signal.
 *
 * Call it before any other listener is added. A listener that was added earlier with `once` would
 * already be gone when this function's listener counts the listeners.
 */
export function endFirstProcessOnSignals(): void {
  if (!IS_FIRST_PROCESS) return;
  for (const signal of STOP_SIGNALS) {
    process.on(signal, () => {
      const isOnlyListener = process.listenerCount(signal) === 1;
      if (isOnlyListener) process.exit(128 + constants.signals[signal]);
    });
  }
}
