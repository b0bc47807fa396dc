/**
 * Follows the changes of a key that other clients can delete at any time, such as the key of a
 * lock. A client that waits for a lock learns here that the key ahead of it in the lock's queue is
 * gone. The holder of a lock learns that its own key is gone.
 */
import { RangeRequest, type RangeResponse } from "../../base/proto/generated/etcdserverpb/kv.ts";
import {
  WatchCreateRequest,
  type WatchResponse,
} from "../../base/proto/generated/etcdserverpb/watch.ts";
import { Event_EventType } from "../../base/proto/generated/mvccpb/kv.ts";
import type { Client } from "../client.ts";
import { isClosed, SessionError } from "../errors.ts";
import { retryDuringOutage } from "../retries.ts";
import { pause } from "../timers.ts";

/** The pause after a key could not be read or watched, for another reason than an outage. */
const DENIED_RETRY_MS = 1_000;

/**
 * Yields what `Watch.read` returns, but only with the events _after_ `request.startRevision`. An
 * `Error` among the results reports a lost connection. The loop ends if the history is compacted.
 *
 * The watch starts at `startRevision` and drops the events of that revision. A watch of the next
 * revision, which may not exist yet, would keep the server from reporting progress to the whole
 * stream.
 *
 * @throws the signal's reason; SessionError `WATCH_LOST` if the server cancels the watch for
 *   another reason than a compaction; RpcError
 */
export async function* changesOf(
  client: Pick<Client, "watch">,
  request: Partial<WatchCreateRequest>,
  signal: AbortSignal | undefined,
): AsyncGenerator<WatchResponse | Error> {
  const watch = client.watch({ ...WatchCreateRequest.create(), ...request });
  const seenRevision = request.startRevision ?? 0;
  const close = (): void => watch.close();
  signal?.throwIfAborted();
  signal?.addEventListener("abort", close);

  try {
    for (;;) {
      const update = await watch.read();
      if (update === undefined) break;

      if (update instanceof Error) {
        yield update;
      } else if (!update.canceled) {
        const events = update.events.filter(({ kv }) => kv!.modRevision > seenRevision);
        yield { ...update, events };
      } else if (update.compactRevision === 0) {
        throw new SessionError("WATCH_LOST", update.cancelReason);
      }
    }
    signal?.throwIfAborted();
  } finally {
    signal?.removeEventListener("abort", close);
    close();
  }
}

/**
 * Waits until a key may have changed after `revision`.
 *
 * The result is `unknown` after a put, a compaction or a reconnect, and the caller must then read
 * the key again. A reconnect counts because older versions of etcd leave out a deletion at the
 * revision of a compaction when the watch resumes.
 *
 * @param onOutage is called with the error each time the watch loses its connection
 * @throws the same errors as `changesOf`
 */
export async function nextChange(
  client: Pick<Client, "watch">,
  key: Uint8Array,
  revision: number,
  signal: AbortSignal,
  onOutage?: (error: Error) => void,
): Promise<"deleted" | "unknown"> {
  let wasDisconnected = false;
  for await (const update of changesOf(client, { key, startRevision: revision }, signal)) {
    if (update instanceof Error) {
      wasDisconnected = true;
      onOutage?.(update);
      continue;
    }
    if (update.events.some(({ type }) => type === Event_EventType.DELETE)) return "deleted";
    if (update.events.length > 0 || wasDisconnected) break;
  }
  return "unknown";
}

/**
 * Waits until a key that existed at `revision` is deleted. This is how the holder of a lock notices
 * that its key is gone. The wait outlasts outages and denied permissions, and never rejects.
 *
 * @returns true if the key was deleted; false if the signal was aborted or the client closed first
 */
export async function untilDeleted(
  client: Pick<Client, "range" | "watch">,
  key: Uint8Array,
  revision: number,
  signal: AbortSignal,
): Promise<boolean> {
  const readKey = (): Promise<RangeResponse> =>
    client.range({ ...RangeRequest.create(), key }, { signal });

  let seenRevision = revision;
  while (!signal.aborted) {
    try {
      // An error of the watch is dropped, because the read below then polls the key instead.
      const change = await nextChange(client, key, seenRevision, signal).catch(() => "failed");
      if (change === "deleted") return true;

      // If the key has a later create revision, it was deleted and then created again.
      const { kvs, header } = await retryDuringOutage(readKey, signal);
      const [keyValue] = kvs;
      if (keyValue === undefined || keyValue.createRevision > revision) return true;

      seenRevision = header!.revision;
      if (change === "failed") await pause(DENIED_RETRY_MS, signal);
    } catch (error) {
      if (isClosed(error)) break;
      // A denied read says nothing about the key, and the permission may come back.
      await pause(DENIED_RETRY_MS, signal);
    }
  }
  return false;
}
