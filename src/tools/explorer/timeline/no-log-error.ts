/**
 * The web page of `walnut open` has asked for something that needs the log, but what the user has
 * opened has no log.
 */
export class NoLogError extends Error {
  constructor(sourceName: string) {
    super(`${sourceName} has no log: open a data directory to see what happened`);
  }
}
