/**
 * Reads the newest revisions of a running server through a watch. Copying a large database takes
 * long, and the Timeline of `walnut open` shows these revisions in the meantime.
 */
import { WatchCreateRequest } from "../../../../base/proto/generated/etcdserverpb/watch.ts";
import { mebibytes } from "../../../../base/units.ts";
import type { Client } from "../../../../client/client.ts";
import { pause } from "../../../../client/timers.ts";
import { Watch } from "../../../../client/watches/watch.ts";
import { countedStreams, TooManyChangesError } from "../../counted-streams.ts";
import type { KeyEvent } from "./stored-revisions.ts";

/** A smaller database needs no preview, because it is copied soon enough. */
const DATABASE_BYTES_MIN = mebibytes(16);
/** The first watch reads this many revisions, to learn how large a revision is. */
const SAMPLE_REVISIONS = 10;
/** The second watch reads at most as many revisions as etcd sends to a watcher at once. */
const REVISIONS_MAX = 1_000;
/** The second watch is planned to receive this much. */
const PLANNED_BYTES = mebibytes(4);
/** Either watch is cancelled when it has received this much. */
const RECEIVED_BYTES_MAX = mebibytes(16);
const DEFAULT_TIMEOUT_MS = 800;

const ALL_KEYS = { key: Uint8Array.of(0), rangeEnd: Uint8Array.of(0) };
/** The revision of the first change in a new database. */
const FIRST_CHANGE_REVISION = 2;

/** What one watch has received. */
interface WatchResult {
  readonly events: KeyEvent[];
  receivedBytes: number;
}

/**
 * Returns the events of the newest revisions that arrive within the limits of time and size, the
 * oldest first. Returns none if the database is small.
 *
 * @throws RpcError
 */
export async function readNewestRevisions(
  client: Client,
  endpoint: string,
  timeoutMs = DEFAULT_TIMEOUT_MS,
): Promise<KeyEvent[]> {
  const { dbSize, header } = await client.status(endpoint);
  if (dbSize < DATABASE_BYTES_MIN) return [];
  const last = header?.revision ?? 0;

  const deadline = new AbortController();
  void pause(timeoutMs, deadline.signal).then(() => deadline.abort());
  const watchNewest = (count: number): Promise<WatchResult> => {
    const first = Math.max(FIRST_CHANGE_REVISION, last - count + 1);
    return watchRevisions(client, first, last, deadline.signal);
  };

  try {
    // etcd reads all revisions that a watcher asks for before it sends any. So a small sample must
    // show how many revisions are affordable.
    const sample = await watchNewest(SAMPLE_REVISIONS);
    const affordableCount = Math.floor((SAMPLE_REVISIONS * PLANNED_BYTES) / sample.receivedBytes);
    if (affordableCount <= SAMPLE_REVISIONS) return sample.events;

    // A watch that ends early lacks the newest revisions. The sample is then the better preview.
    const result = await watchNewest(Math.min(REVISIONS_MAX, affordableCount));
    return hasReached(result, last) ? result.events : sample.events;
  } finally {
    // This cancels the timer, and closes the watches.
    deadline.abort();
  }
}

/**
 * Watches all keys from the revision `first` until `last` has arrived. It skips revisions that are
 * compacted, and ends early at the signal or after `RECEIVED_BYTES_MAX`.
 */
async function watchRevisions(
  client: Client,
  first: number,
  last: number,
  signal: AbortSignal,
): Promise<WatchResult> {
  const result: WatchResult = { events: [], receivedBytes: 0 };
  if (first > last || signal.aborted) return result;

  const streams = countedStreams(client.watchStreams(), (bytes) => {
    result.receivedBytes += bytes;
    return result.receivedBytes <= RECEIVED_BYTES_MAX;
  });
  const request = WatchCreateRequest.create({ ...ALL_KEYS, startRevision: first, fragment: true });
  const watch = new Watch(request, streams);
  signal.addEventListener("abort", () => watch.close());

  try {
    for await (const { events, compactRevision } of watch.answers()) {
      if (compactRevision > 0) {
        return await watchRevisions(client, compactRevision + 1, last, signal);
      }
      for (const { kv } of events) {
        if (kv !== undefined) result.events.push(kv);
      }
      if (hasReached(result, last)) break;
    }
  } catch (error) {
    // At the limit of the size, the revisions that have arrived so far are the result.
    if (!(error instanceof TooManyChangesError)) throw error;
  }
  return result;
}

function hasReached({ events }: WatchResult, revision: number): boolean {
  return (events.at(-1)?.modRevision ?? 0) >= revision;
}
