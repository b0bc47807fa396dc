/**
 * Runs the operations that a test calls on a server or a cluster, such as `reset`, `advance` and
 * `stop`, one after the other. So they cannot interleave, even if the test does not await each
 * call. No operation runs after the stop.
 */
import { keepingProcessAlive } from "../host/keep-process-alive.ts";
import { RequestError } from "../server/member/errors.ts";

export class OperationQueue {
  readonly #stoppedMessage: string;
  #lastOperation: Promise<unknown> = Promise.resolve();
  #stopping: Promise<void> | undefined;

  /** @param stoppedMessage the text of the error for an operation that is called after the stop */
  constructor(stoppedMessage: string) {
    this.#stoppedMessage = stoppedMessage;
  }

  /**
   * Runs `operation` when all earlier operations have ended.
   *
   * @throws RequestError `SERVER_STOPPED` if `stop` has been called
   */
  run<Result>(operation: () => Promise<Result>): Promise<Result> {
    if (this.#stopping === undefined) return this.#enqueue(operation);
    return Promise.reject(new RequestError("SERVER_STOPPED", this.#stoppedMessage));
  }

  /** Queues the final operation. A second call returns the promise of the first. */
  stop(operation: () => Promise<void>): Promise<void> {
    this.#stopping ??= this.#enqueue(operation);
    return this.#stopping;
  }

  #enqueue<Result>(operation: () => Promise<Result>): Promise<Result> {
    const run = (): Promise<Result> => keepingProcessAlive(operation);
    // The operation runs even if the previous operation has failed. That error goes to the caller
    // of the previous operation.
    const result = this.#lastOperation.then(run, run);
    this.#lastOperation = result;
    return result;
  }
}
