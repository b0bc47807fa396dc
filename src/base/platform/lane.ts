/** Runs asynchronous tasks one at a time, in the order of their arrival. */
export class Lane {
  /** Resolves when the latest task has ended, whether or not it has failed. */
  #idle: Promise<unknown> = Promise.resolve();

  run<Result>(task: () => Promise<Result>): Promise<Result> {
    const result = this.#idle.then(task);
    this.#idle = Promise.allSettled([result]);
    return result;
  }
}
