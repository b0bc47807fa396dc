/** The source has no log. */
export class NoLogError extends Error {
  constructor(place: string) {
    super(`${place} has no log: open a data directory to see what happened`);
  }
}
