/**
 * Makes the system calls for a backup's directory one at a time, and notices when a call hangs.
 *
 * The directory is usually on a network share, where a call can hang for ever. libuv has four
 * threads for the whole process, and the WAL's syncs need them, too. With one call at a time, a
 * mount that hangs takes only one of them. Synchronous calls would take none, but the thread that
 * makes them could neither report the hang nor be stopped.
 *
 * A system call cannot be canceled. So when a call is overdue, its caller and all waiting callers
 * get an error, and new calls fail at once until that call returns.
 */
import { clearTimeout, setTimeout } from "../../../../base/platform/node/real-time.ts";

interface QueuedCall {
  /** Makes the system call. It resolves when the call has returned, and never rejects. */
  readonly start: () => Promise<void>;
  /** Ends the caller's wait early. */
  readonly abandon: (error: Error) => void;
  /** The signal that cancels the call. A cleanup has none, because it must always be made. */
  readonly signal: AbortSignal | undefined;
}

/** A call has not returned in time. */
export class HungCallError extends Error {
  override readonly name = "HungCallError";
}

export class CallQueue {
  /** The queue of each directory, so that a store that is opened again takes no second thread. */
  static readonly #queuesByPath = new Map<string, CallQueue>();

  readonly #stallMs: number;
  #waitingCalls: QueuedCall[] = [];
  #runningCall: QueuedCall | undefined;
  /** Whether the running call is overdue. */
  #isHung = false;

  private constructor(stallMs: number) {
    this.#stallMs = stallMs;
  }

  /**
   * Returns the queue of a directory.
   *
   * @param stallMs after this time a call is overdue. Only the first use of a path sets it.
   */
  static of(path: string, stallMs: number): CallQueue {
    return CallQueue.#queuesByPath.getOrInsertComputed(path, () => new CallQueue(stallMs));
  }

  /**
   * Makes a call after all earlier calls, and returns its result.
   *
   * @param discard receives a result for which nobody waits any more, such as a file to close
   * @throws HungCallError while any call is overdue, the signal's reason, or the error of the call
   */
  run<Result>(
    call: () => Promise<Result>,
    signal: AbortSignal,
    discard?: (lateResult: Result) => void,
  ): Promise<Result> {
    if (signal.aborted) return Promise.reject(signal.reason as Error);
    if (this.#isHung) return Promise.reject(this.#hungError());

    return new Promise((resolve, reject) => {
      let isAwaited = true;
      const succeed = (result: Result): void => {
        if (isAwaited) resolve(result);
        else discard?.(result);
      };
      const fail = (error: Error): void => {
        isAwaited = false;
        reject(error);
      };
      this.#enqueue({ start: () => call().then(succeed, fail), abandon: fail, signal });
    });
  }

  /**
   * Queues a call that closes or removes a file. The call is made even after a hang, and its
   * failure is ignored. The promise resolves when the call has returned, or as soon as the queue
   * hangs.
   */
  runCleanup(call: () => Promise<unknown>): Promise<void> {
    return new Promise((resolve) => {
      const end = (): void => resolve();
      this.#enqueue({ start: () => call().then(end, end), abandon: end, signal: undefined });
      if (this.#isHung) end();
    });
  }

  /** Rejects the calls with this signal, which must have been aborted. */
  cancel(signal: AbortSignal): void {
    for (const call of [this.#runningCall, ...this.#waitingCalls]) {
      if (call?.signal === signal) call.abandon(signal.reason as Error);
    }
    this.#waitingCalls = this.#waitingCalls.filter((call) => call.signal !== signal);
  }

  #enqueue(call: QueuedCall): void {
    this.#waitingCalls.push(call);
    if (this.#runningCall === undefined) void this.#runUntilEmpty();
  }

  async #runUntilEmpty(): Promise<void> {
    this.#runningCall = this.#waitingCalls.shift();
    while (this.#runningCall !== undefined) {
      const timer = setTimeout(() => this.#onOverdue(), this.#stallMs);
      await this.#runningCall.start();
      clearTimeout(timer);
      this.#isHung = false;
      this.#runningCall = this.#waitingCalls.shift();
    }
  }

  /** Releases all callers. Only the cleanups stay in the queue. */
  #onOverdue(): void {
    this.#isHung = true;
    for (const call of [this.#runningCall, ...this.#waitingCalls]) call?.abandon(this.#hungError());
    this.#waitingCalls = this.#waitingCalls.filter((call) => call.signal === undefined);
  }

  #hungError(): HungCallError {
    return new HungCallError(`the file system has not responded for ${this.#stallMs / 1000} s`);
  }
}
