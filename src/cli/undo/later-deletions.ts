/**
 * Finds the keys that a running cluster has deleted since the end of a backup. A key that was
 * created and deleted again in that time looks untouched to a read, so `undo` would bring it back.
 */
import { latin1FromBytes } from "../../base/binary/text.ts";
import { RangeRequest } from "../../base/proto/generated/etcdserverpb/kv.ts";
import { WatchCreateRequest } from "../../base/proto/generated/etcdserverpb/watch.ts";
import type { Client } from "../../client/client.ts";
import { RpcError } from "../../client/errors.ts";
import { Watch } from "../../client/watches/watch.ts";

const ALL_KEYS = { key: Uint8Array.of(0), rangeEnd: Uint8Array.of(0) };

/**
 * The keys in Latin-1, or a clause on why they are not known.
 *
 * @param revision the last one of the backup
 * @param silenceMs how long the server may send nothing
 */
export async function deletedSince(
  client: Client,
  revision: number,
  silenceMs: number,
): Promise<Set<string> | string> {
  const deleted = new Set<string>();
  try {
    const { header } = await client.range(
      RangeRequest.create({ key: ALL_KEYS.key, countOnly: true }),
    );
    const last = header?.revision ?? 0;
    if (last <= revision) return deleted;
    // Every revision changes a key, so a watch of all keys shows when it has reached the last one.
    const request = WatchCreateRequest.create({
      ...ALL_KEYS,
      startRevision: revision + 1,
      fragment: true,
    });
    const watch = new Watch(request, client.watchStreams());
    const silence = setTimeout(() => watch.close(), silenceMs);
    try {
      for await (const { events, compactRevision } of watch.answers()) {
        if (compactRevision > 0) return "the cluster has compacted them";
        silence.refresh();
        for (const { kv } of events) if (kv?.version === 0) deleted.add(latin1FromBytes(kv.key));
        if ((events.at(-1)?.kv?.modRevision ?? 0) >= last) return deleted;
      }
      return "the server did not send them";
    } finally {
      clearTimeout(silence);
      watch.close();
    }
  } catch (error) {
    if (!(error instanceof RpcError) || !error.text.endsWith("permission denied")) throw error;
    return "the user may not read all keys";
  }
}
