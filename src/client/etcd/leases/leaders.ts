/**
 * Implements `etcd.leader` and `etcd.leaders`, which find the leader of an election among clients.
 * The caller need not be a candidate. The leader is the candidate with the oldest key in the
 * election's queue, and that key has the leader's value.
 */
import type { KeyValue } from "../../../base/proto/generated/mvccpb/kv.ts";
import { readHeadRequest, queuePrefixOf } from "../../sessions/queue-requests.ts";
import type { CallOptions, Connection } from "../connection.ts";
import { RAW_VIEW } from "../entries.ts";
import { hasCode } from "../errors.ts";
import { Watcher } from "../watcher.ts";

/**
 * Returns the leader's key-value, or undefined if the election has no leader.
 *
 * @throws EtcdError; the signal's reason
 */
export async function readLeader(
  connection: Connection,
  name: Uint8Array,
  options: CallOptions,
): Promise<KeyValue | undefined> {
  const request = readHeadRequest(queuePrefixOf(name));
  const response = await connection.read(
    (client, attemptOptions) => client.range(request, attemptOptions),
    options,
  );
  return response.kvs[0];
}

/**
 * Yields the result of `readLeader`, at once and whenever it has changed. The watch on the queue
 * only triggers the next read, so it does no harm if a compaction makes the watch miss events.
 *
 * @throws EtcdError; the signal's reason
 */
export async function* observeLeaders(
  connection: Connection,
  name: Uint8Array,
  options: CallOptions,
): AsyncGenerator<KeyValue | undefined, void> {
  const queue = { prefix: queuePrefixOf(name) };
  let callOptions = options;
  /** The mod revision of the key that was yielded last, or 0 if there was no leader then. */
  let yieldedRevision: number | undefined;

  for (;;) {
    // The watch starts before the read, so that no change falls between the two.
    const watcher = await Watcher.open(connection, RAW_VIEW, queue, callOptions);
    try {
      for (;;) {
        const leader = await readLeader(connection, name, callOptions);
        const revision = leader?.modRevision ?? 0;
        if (revision !== yieldedRevision) yield leader;
        yieldedRevision = revision;

        // Like a watch, the observation outlasts any outage once it has begun.
        callOptions = { ...callOptions, timeoutMs: Infinity };
        const { done } = await watcher.next();
        if (done === true) return;
      }
    } catch (error) {
      // After a compaction, the outer loop starts a new watch, and reads the leader again.
      if (!hasCode(error, "REVISION_COMPACTED")) throw error;
    } finally {
      watcher.close();
    }
  }
}
