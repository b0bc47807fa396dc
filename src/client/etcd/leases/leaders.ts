/** Who leads an election, for those who do not take part. */
import type { KeyValue } from "../../../base/proto/generated/mvccpb/kv.ts";
import { readHeadRequest, queuePrefixOf } from "../../sessions/queue-requests.ts";
import type { CallOptions, Connection } from "../connection.ts";
import { View } from "../entries.ts";
import { EtcdError } from "../errors.ts";
import { BYTES } from "../values.ts";
import { Watcher } from "../watcher.ts";

/** The leader's key; undefined without a leader. @throws EtcdError */
export async function readLeader(
  connection: Connection,
  name: Uint8Array,
  options: CallOptions,
): Promise<KeyValue | undefined> {
  const request = readHeadRequest(queuePrefixOf(name));
  return (await connection.read((client, limits) => client.range(request, limits), options)).kvs[0];
}

/** The leader's key now, and after each change. @throws EtcdError; the signal's reason */
export async function* observeLeaders(
  connection: Connection,
  name: Uint8Array,
  options: CallOptions,
): AsyncGenerator<KeyValue | undefined, void> {
  const view = new View(new Uint8Array(0), BYTES);
  /** Revision of the value that was yielded last; 0 for "no leader". */
  let last: number | undefined;
  for (;;) {
    const changes = await Watcher.open(connection, view, { prefix: queuePrefixOf(name) }, options);
    try {
      for (;;) {
        const leader = await readLeader(connection, name, options);
        const revision = leader?.modRevision ?? 0;
        if (revision !== last) yield leader;
        last = revision;
        // Like a watch, it outlasts any outage once it has begun.
        options = { ...options, timeoutMs: Infinity };
        const { done } = await changes.next();
        if (done === true) return;
      }
    } catch (error) {
      // The newest value is read again anyway.
      if (!(error instanceof EtcdError) || error.code !== "REVISION_COMPACTED") throw error;
    } finally {
      changes.close();
    }
  }
}
