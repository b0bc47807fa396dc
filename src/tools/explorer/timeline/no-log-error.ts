/** A view needs the log, but the source has none. */
export class NoLogError extends Error {
  constructor(sourceName: string) {
    super(`${sourceName} has no log: open a data directory to see what happened`);
  }
}
