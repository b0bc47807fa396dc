/**
 * The newest revisions of a running server, from a watch: something to show while a large database
 * is copied.
 */
import { mebibytes } from "../../../../base/units.ts";
import { WatchCreateRequest } from "../../../../base/proto/generated/etcdserverpb/watch.ts";
import type { Event } from "../../../../base/proto/generated/mvccpb/kv.ts";
import type { Client } from "../../../../client/client.ts";
import { pause } from "../../../../client/timers.ts";
import { Watch } from "../../../../client/watches/watch.ts";
import { countedStreams, TooManyChanges } from "../../counted-streams.ts";
import { commonPrefix, TEXT_BYTES_MAX } from "./change.ts";
import type { RevisionCounts } from "./stored-revisions.ts";

/** A smaller database is copied soon enough. */
const LARGE_BYTES = mebibytes(16);
/** As many as etcd sends to a watcher at once. */
const REVISIONS_MAX = 1_000;
const FIRST_REVISIONS = 10;
const BYTES_WANTED = mebibytes(4);
const BYTES_MAX = mebibytes(16);
const WAIT_MS_MAX = 800;
const ALL_KEYS = { key: Uint8Array.of(0), rangeEnd: Uint8Array.of(0) };

/** Those that arrive within the limits, in their order. None for a small database. @throws RpcError */
export async function readNewestRevisions(
  client: Client,
  endpoint: string,
  waitMs = WAIT_MS_MAX,
): Promise<RevisionCounts[]> {
  const { dbSize, header } = await client.status(endpoint);
  const last = header?.revision ?? 0;
  if (dbSize < LARGE_BYTES) return [];
  const ended = new AbortController();
  void pause(waitMs, ended.signal).then(() => ended.abort());
  const read = (count: number): Promise<Watched> =>
    watchFrom(client, Math.max(2, last - count + 1), last, ended.signal);
  try {
    // etcd reads all that a watcher asks for before it sends any, so a few tell how many are
    // affordable.
    const few = await read(FIRST_REVISIONS);
    const count = Math.min(REVISIONS_MAX, Math.floor((FIRST_REVISIONS * BYTES_WANTED) / few.bytes));
    const more = count > FIRST_REVISIONS ? await read(count) : few;
    return (more.revisions.at(-1)?.revision ?? 0) >= last ? more.revisions : few.revisions;
  } finally {
    ended.abort();
  }
}

interface Watched {
  readonly revisions: RevisionCounts[];
  bytes: number;
}

/** Ends early at the signal, or after `BYTES_MAX`. */
async function watchFrom(
  client: Client,
  first: number,
  last: number,
  signal: AbortSignal,
): Promise<Watched> {
  const watched: Watched = { revisions: [], bytes: 0 };
  if (first > last || signal.aborted) return watched;
  const streams = countedStreams(client.watchStreams(), (bytes) => {
    watched.bytes += bytes;
    return watched.bytes <= BYTES_MAX;
  });
  const watch = new Watch(
    WatchCreateRequest.create({ ...ALL_KEYS, startRevision: first, fragment: true }),
    streams,
  );
  signal.addEventListener("abort", () => watch.close());
  try {
    for await (const { events, compactRevision } of watch.answers()) {
      if (compactRevision > 0) return await watchFrom(client, compactRevision + 1, last, signal);
      for (const event of events) addEvent(watched.revisions, event);
      if ((watched.revisions.at(-1)?.revision ?? 0) >= last) break;
    }
  } catch (error) {
    if (!(error instanceof TooManyChanges)) throw error;
  }
  return watched;
}

function addEvent(revisions: RevisionCounts[], { kv }: Event): void {
  if (kv === undefined) return;
  const key = Uint8Array.from(kv.key.subarray(0, TEXT_BYTES_MAX));
  if (revisions.at(-1)?.revision !== kv.modRevision) {
    revisions.push({ revision: kv.modRevision, common: key, creates: 0, updates: 0, deletes: 0 });
  }
  const current = revisions.at(-1)!;
  current.common = commonPrefix(current.common, key);
  if (kv.version === 0) current.deletes++;
  else if (kv.version === 1) current.creates++;
  else current.updates++;
}
