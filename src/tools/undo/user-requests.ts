/**
 * Finds the requests of one user in a log, for `walnut undo --only-user`. A key history has no
 * users, and knows each request by its index or only by its revision. So both are noted here.
 */
import { madeRevision } from "../../readers/log/entries/known-outcome.ts";
import type { LogEntry } from "../../readers/log/entries/log-entry.ts";
import { readEntries } from "../../readers/log/entries/read-entries.ts";
import type { LogSource } from "../../readers/log/log-source.ts";
import { ReplayError } from "../../recovery/replay/errors.ts";
import type { ReplayDependencies } from "../../recovery/replay/replay.ts";
import { isWithin } from "./exceptions.ts";
import type { HistoryPosition } from "./key-history.ts";

export interface UserOptions {
  /** It is undefined if the source is a database alone. */
  readonly log: LogSource | undefined;
  readonly user: string;
  /** The path of a scratch file, with which revisions are worked out that are not recorded. */
  readonly scratch: string;
  readonly onProgress: (done: number, total: number) => void;
}

/** Ascending numbers. Consecutive ones share a range, since a log may have millions of requests. */
class NumberSet {
  readonly #ranges: { first: number; last: number }[] = [];

  get isEmpty(): boolean {
    return this.#ranges.length === 0;
  }

  add(number: number): void {
    const lastRange = this.#ranges.at(-1);
    if (lastRange?.last === number - 1) lastRange.last = number;
    else this.#ranges.push({ first: number, last: number });
  }

  has(number: number): boolean {
    return isWithin(this.#ranges, number);
  }
}

class UserRequests {
  readonly #user: string;
  readonly #ownIndexes = new NumberSet();
  readonly #ownRevisions = new NumberSet();
  /** The revisions whose requests are known, whoever has sent them. */
  readonly #knownRevisions = new NumberSet();
  /** The revision after the last committed entry, if it is known. */
  #lastRevision: number | undefined;

  constructor(user: string) {
    this.#user = user;
  }

  get isEmpty(): boolean {
    return this.#ownIndexes.isEmpty;
  }

  add({ index, user, outcome, isCommitted }: LogEntry): void {
    const revision = madeRevision(outcome);
    if (isCommitted) this.#lastRevision = outcome.revision;
    if (revision !== undefined) this.#knownRevisions.add(revision);
    if (user !== this.#user) return;
    this.#ownIndexes.add(index);
    if (revision !== undefined) this.#ownRevisions.add(revision);
  }

  has({ index, revision }: HistoryPosition): boolean {
    if (index !== undefined) return this.#ownIndexes.has(index);
    if (revision !== undefined && this.#knownRevisions.has(revision)) {
      return this.#ownRevisions.has(revision);
    }
    // A running member has gone on since its log was read. Those requests are left alone.
    if (revision !== undefined && revision > (this.#lastRevision ?? Infinity)) return false;

    const request = revision === undefined ? "a change in the range" : `revision ${revision}`;
    const detail = `--only-user cannot be applied, because the log does not show who made ${request}: name the range by the indexes that \`walnut log\` shows`;
    throw new ReplayError("REPLAY_NOT_REACHED", detail);
  }
}

/**
 * Returns a function that says whether the user has sent a request. It throws `REPLAY_NOT_REACHED`
 * if the log does not show that.
 *
 * @throws ReplayError `REPLAY_NOT_REACHED` if there is no log, or if it has no request of the user
 */
export async function readUserRequests(
  dependencies: ReplayDependencies,
  { log, user, scratch, onProgress }: UserOptions,
): Promise<(request: HistoryPosition) => boolean> {
  if (log === undefined) {
    const detail =
      "a database has no users: for --only-user, name a data directory, a backup or a running cluster";
    throw new ReplayError("REPLAY_NOT_REACHED", detail);
  }

  const requests = new UserRequests(user);
  await readEntries(
    { ...dependencies, timesOf: () => Promise.resolve(undefined) },
    log,
    { scratch, onProgress, isThorough: true },
    {
      onEntries: (entries) => {
        for (const entry of entries) requests.add(entry);
      },
    },
  );

  if (requests.isEmpty) {
    const detail = `the log has no request of the user ${JSON.stringify(user)}: \`walnut log\` shows the user of each request`;
    throw new ReplayError("REPLAY_NOT_REACHED", detail);
  }
  return (request) => requests.has(request);
}
