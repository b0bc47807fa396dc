/** The parts of a `BACKUP_OTHER_CLUSTER` message that decide the way out. A member writes them, and `doctor` reads them. */

/** The message without the sentences for the reader of a log. */
export const withoutAdvice = (message: string): string =>
  message.replace(/(?<=so this cluster \(\w+\) is not backed up)\. .*/, "");

/** A restored cluster gets the backup once the last member of the former one has stopped. */
export const HELD_BY_LEFT_OVER = "was held by a leaderless member of the former cluster when this one last asked";

/** It names the revision, because a client may write after the member has counted. */
export const noOwnWrites = (revision: number | undefined): string =>
  `(it has none of its own up to revision ${revision})`;

export const AT_OTHER_ADDRESSES = "was written from other peer addresses";

/** The cluster has all that the backup has, but may be a clone whose original is only switched off. */
export const atOtherAddresses = (urls: readonly string[]): string => `${AT_OTHER_ADDRESSES} (${urls.join(", ")})`;
