/**
 * Handles SIGTERM and SIGINT in a server. What they do depends on how far the start has come:
 *
 * 1. While the member starts, a signal ends the process at once.
 * 2. From just before the member serves, a signal waits for the event loop (`deferStopSignals`).
 * 3. Once the start is complete, a signal stops the member in order (`stopOnSignals`).
 *
 * As etcd does, the process finally ends by the signal itself, and not with an exit code. There are
 * two exceptions: process 1 of a container exits with 0, and a stop that fails exits with the code
 * of its error.
 */
import { describeError } from "../../base/errors.ts";
import type { Log } from "../../base/platform/log.ts";
import type { MemberServer } from "../../host/member-server.ts";
import { IS_FIRST_PROCESS, STOP_SIGNALS } from "../../cli/process/first-process.ts";
import { exitCodeOfFailure } from "./exit-codes.ts";

/**
 * Lets a signal end process 1 of a container during its start. The kernel would drop a signal for
 * which that process has no handler. Any other process is ended by the default action.
 */
export function handleSignalsDuringStart(): void {
  if (!IS_FIRST_PROCESS) return;
  for (const signal of STOP_SIGNALS) process.once(signal, endBySignal);
}

/**
 * Makes the stop signals wait for the event loop. Call it just before the member serves.
 *
 * Node delivers a signal that has a listener only after the running code has returned to the event
 * loop. So a signal that immediately follows the log line "ready to serve" finds the listener of
 * `stopOnSignals`, and gets an orderly stop.
 *
 * Do not call it earlier. While a start blocks the event loop, only a signal without a listener can
 * end the process.
 */
export function deferStopSignals(): void {
  for (const signal of STOP_SIGNALS) {
    if (process.listenerCount(signal) === 0) process.once(signal, endBySignal);
  }
}

/** From now on, a signal stops the server in order, and then ends the process. */
export function stopOnSignals(server: MemberServer, log: Log): void {
  const stop = (signal: NodeJS.Signals): void => {
    log.info("received signal; shutting down", { signal });
    // If the signal is repeated, it ends the process at once.
    process.once(signal, endBySignal);

    server.stop().then(
      () => {
        log.info("closed etcd server");
        endBySignal(signal);
      },
      (error: unknown) => {
        log.error("could not stop cleanly", { error: describeError(error) });
        process.exit(exitCodeOfFailure(error));
      },
    );
  };

  for (const signal of STOP_SIGNALS) {
    // The new listener comes first, so that the signal is never without a listener.
    process.once(signal, stop);
    process.off(signal, endBySignal);
  }
}

/** Ends the process by the signal's default action. Process 1 exits with 0 instead, as etcd does. */
function endBySignal(signal: NodeJS.Signals): void {
  if (IS_FIRST_PROCESS) process.exit(0);
  process.removeAllListeners(signal);
  process.kill(process.pid, signal);
}
