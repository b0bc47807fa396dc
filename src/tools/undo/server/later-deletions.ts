/**
 * Finds the keys that a running cluster has deleted since some revision.
 *
 * A backup does not show the changes after its end, and neither does a plan that compares two
 * revisions (`server-plan.ts`). So `walnut undo` relies on reading each key from the cluster. But a
 * key that was created and deleted again in that time looks untouched to a read, and `undo` would
 * bring it back. Only the cluster's history shows such a deletion.
 */
import { latin1FromBytes } from "../../../base/binary/text.ts";
import { clearTimeout, setTimeout } from "../../../base/platform/node/real-time.ts";
import { RangeRequest } from "../../../base/proto/generated/etcdserverpb/kv.ts";
import { WatchCreateRequest } from "../../../base/proto/generated/etcdserverpb/watch.ts";
import type { Client } from "../../../client/client.ts";
import { RpcError } from "../../../client/errors.ts";
import { Watch } from "../../../client/watches/watch.ts";

const SILENCE_MS_MAX = 30_000;
const ALL_KEYS = { key: Uint8Array.of(0), rangeEnd: Uint8Array.of(0) };

export type LaterDeletions =
  /** The deleted keys, with one character for each byte. */
  | { readonly kind: "known"; readonly keys: ReadonlySet<string> }
  /** The reason is a clause that says why the changes could not be read. */
  | { readonly kind: "unknown"; readonly reason: string };

/**
 * Returns the keys that were deleted after a revision.
 *
 * @param silenceMsMax how long the server may send nothing before the result counts as unknown
 */
export async function deletedSince(
  client: Client,
  revision: number,
  silenceMsMax = SILENCE_MS_MAX,
): Promise<LaterDeletions> {
  try {
    const request = RangeRequest.create({ key: ALL_KEYS.key, countOnly: true });
    const { header } = await client.range(request);
    const currentRevision = header?.revision ?? 0;
    if (currentRevision <= revision) return { kind: "known", keys: new Set() };
    return await watchDeletions(client, revision + 1, currentRevision, silenceMsMax);
  } catch (error) {
    const isDenied = error instanceof RpcError && error.text.endsWith("permission denied");
    if (!isDenied) throw error;
    return { kind: "unknown", reason: "the user may not read all keys" };
  }
}

/**
 * Watches all keys from `startRevision` until `lastRevision` has arrived. Every revision changes a
 * key, so such a watch has an event for that last revision.
 */
async function watchDeletions(
  client: Client,
  startRevision: number,
  lastRevision: number,
  silenceMsMax: number,
): Promise<LaterDeletions> {
  const request = WatchCreateRequest.create({ ...ALL_KEYS, startRevision, fragment: true });
  const watch = new Watch(request, client.watchStreams());
  const silenceTimer = setTimeout(() => watch.close(), silenceMsMax);
  const keys = new Set<string>();
  try {
    for await (const { events, compactRevision } of watch.answers()) {
      if (compactRevision > 0) return { kind: "unknown", reason: "the cluster has compacted them" };
      silenceTimer.refresh();

      // The key-value of a deletion has version 0.
      for (const { kv } of events) {
        if (kv?.version === 0) keys.add(latin1FromBytes(kv.key));
      }
      const reachedRevision = events.at(-1)?.kv?.modRevision ?? 0;
      if (reachedRevision >= lastRevision) return { kind: "known", keys };
    }
    return { kind: "unknown", reason: "the server did not send them" };
  } finally {
    clearTimeout(silenceTimer);
    watch.close();
  }
}
