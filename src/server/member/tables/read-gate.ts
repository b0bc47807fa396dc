/** Delays new reads while the tables change over several turns of the event loop. */
export class ReadGate {
  #opened: Promise<void> | undefined;

  /** Undefined while the gate is open; otherwise resolves when it opens. Never rejects. */
  get opened(): Promise<void> | undefined {
    return this.#opened;
  }

  /** Closes the gate until `work` has succeeded or failed. Only one call at a time. */
  async whileClosed(work: () => Promise<void>): Promise<void> {
    const done = work();
    this.#opened = done.catch(() => undefined); // the caller of this function gets the error
    try {
      await done;
    } finally {
      this.#opened = undefined;
    }
  }
}
