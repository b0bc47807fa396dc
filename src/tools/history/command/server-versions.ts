/**
 * Reads all versions of one key that a running member has stored, without a copy of its database. A
 * read at the last compaction gives the oldest version, and a watch from there gives the others.
 */
import { clearInterval, setInterval } from "../../../base/platform/node/real-time.ts";
import { RangeRequest } from "../../../base/proto/generated/etcdserverpb/kv.ts";
import { WatchCreateRequest } from "../../../base/proto/generated/etcdserverpb/watch.ts";
import { Event_EventType } from "../../../base/proto/generated/mvccpb/kv.ts";
import type { Client } from "../../../client/client.ts";
import { RpcError } from "../../../client/errors.ts";
import { Watch } from "../../../client/watches/watch.ts";
import { GrpcStatus } from "../../../net/grpc/status.ts";
import { NewestVersions } from "../db-versions.ts";
import type { StoredVersions } from "../join-versions.ts";
import { storedDeletion, storedPut } from "../key-version.ts";

/** A member responds to a request for progress only once the watch has caught up, so it is repeated. */
const PROGRESS_INTERVAL_MS = 50;

/**
 * @param client a client whose only endpoint is `endpoint`
 * @throws RpcError
 */
export async function readServerVersions(
  client: Client,
  endpoint: string,
  key: Uint8Array,
): Promise<StoredVersions> {
  // Only a watch that begins too early tells where the last compaction was.
  let compactRevision = 0;
  for (;;) {
    const { header, raftAppliedIndex } = await client.status(endpoint);
    const versions = new NewestVersions();
    if (compactRevision > 0) await addVersionAt(client, key, compactRevision, versions);

    const range = { first: Math.max(1, compactRevision), last: header?.revision ?? 0 };
    const newerCompaction = await addWatchedVersions(client, key, range, versions);
    if (newerCompaction === undefined) return versions.result(raftAppliedIndex, compactRevision);
    compactRevision = newerCompaction;
  }
}

async function addVersionAt(
  client: Client,
  key: Uint8Array,
  revision: number,
  versions: NewestVersions,
): Promise<void> {
  try {
    const { kvs } = await client.range(RangeRequest.create({ key, revision, serializable: true }));
    for (const keyValue of kvs) versions.add(storedPut(keyValue));
  } catch (error) {
    // The watch that follows reports the newer compaction.
    const isCompacted = error instanceof RpcError && error.text.endsWith("has been compacted");
    if (!isCompacted) throw error;
  }
}

/**
 * Adds the versions in a range of revisions. If a compaction prevents that, it returns its
 * revision.
 */
async function addWatchedVersions(
  client: Client,
  key: Uint8Array,
  { first, last }: { readonly first: number; readonly last: number },
  versions: NewestVersions,
): Promise<number | undefined> {
  const request = WatchCreateRequest.create({ key, startRevision: first });
  const watch = new Watch(request, client.watchStreams());
  const timer = setInterval(() => watch.requestProgress(), PROGRESS_INTERVAL_MS);
  try {
    for (;;) {
      // A watch would wait for a lost member for ever.
      const update = await watch.read();
      if (update instanceof Error) throw update;
      if (update !== undefined && update.compactRevision > 0) return update.compactRevision;
      if (update === undefined || update.canceled) {
        throw new RpcError(GrpcStatus.unavailable, update?.cancelReason ?? "the watch has ended");
      }

      for (const { type, kv } of update.events) {
        if (kv === undefined) continue;
        if (kv.modRevision > last) return undefined;
        const isDeletion = type === Event_EventType.DELETE;
        versions.add(isDeletion ? storedDeletion(kv.modRevision) : storedPut(kv));
      }
      const isProgress = !update.created && update.events.length === 0;
      if (isProgress && (update.header?.revision ?? 0) >= last) return undefined;
    }
  } finally {
    clearInterval(timer);
    watch.close();
  }
}
