/**
 * Calls a program's listeners from work in the background, such as a watch or the renewals of a
 * lease. A listener that throws must not disturb that work.
 */
import type { EventEmitter } from "node:events";
import { afterIteration } from "./timers.ts";

/**
 * Runs a function that calls listeners of the program. If a listener throws, its error is thrown
 * again later, as an uncaught exception. The caller would otherwise mistake it for a failure of the
 * connection.
 */
export function callListeners(run: () => void): void {
  try {
    run();
  } catch (error) {
    afterIteration(() => {
      throw error;
    });
  }
}

/** Emits an event through `callListeners`. */
export function emit(
  emitter: Pick<EventEmitter, "emit">,
  event: string,
  ...values: unknown[]
): void {
  callListeners(() => void emitter.emit(event, ...values));
}

/**
 * Emits the error that has ended the emitter's work. If nobody listens to `error`, the process gets
 * a warning instead. An exception would end the process, and silence would hide that the work is
 * over.
 */
export function reportError(emitter: EventEmitter, error: Error): void {
  if (emitter.listenerCount("error") > 0) {
    emit(emitter, "error", error);
  } else {
    process.emitWarning(
      `${emitter.constructor.name} ended: ${error.message}; listen to "error" to handle this`,
    );
  }
}
