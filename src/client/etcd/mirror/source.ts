/**
 * Reads from the server for a mirror (`etcd.mirror`, a copy of a range of keys in memory). This
 * class makes all reads of that range, and decodes key-values and watch events into updates for the
 * copy (`contents.ts`).
 */
import { RangeRequest, type RangeResponse } from "../../../base/proto/generated/etcdserverpb/kv.ts";
import {
  type Event,
  Event_EventType,
  type KeyValue,
} from "../../../base/proto/generated/mvccpb/kv.ts";
import { callListeners } from "../../listeners.ts";
import type { CallOptions, Connection } from "../connection.ts";
import type { KeyRange, KeyspaceView, StoredRange } from "../entries.ts";
import { type InvalidValueOptions, reporterOf, skipInvalid } from "../invalid-values.ts";
import { type ListOptions, readPages } from "../listing.ts";
import { BYTES } from "../values.ts";
import { type MirrorContents, Replacement, type KeyUpdate } from "./contents.ts";

/** The ID of a cluster, and its newest revision. */
interface ClusterHead {
  readonly clusterId: bigint;
  readonly revision: number;
}

export class MirrorSource<Value> {
  readonly connection: Connection;
  readonly range: StoredRange;
  readonly #view: KeyspaceView<Value, never>;
  readonly #skipInvalid: (error: unknown) => undefined;

  /** @throws TypeError for an invalid range, or an invalid `onInvalid` */
  constructor(
    connection: Connection,
    view: KeyspaceView<Value, never>,
    keys: string | Uint8Array | KeyRange,
    options: InvalidValueOptions,
  ) {
    this.connection = connection;
    this.range = view.storedRange(keys);
    this.#view = view;
    const report = reporterOf(options);
    this.#skipInvalid = skipInvalid((error) => callListeners(() => report(error)));
  }

  /**
   * Reads the newest revision, which includes every write that has completed. The request is for
   * the first key of the range, so it needs no permission that the mirror does not need anyway.
   */
  async readHead(options: CallOptions): Promise<ClusterHead> {
    const request = { ...RangeRequest.create(), key: this.range.key, countOnly: true };
    const { header } = await this.#send(request, options);
    return header!;
  }

  /** Returns the number of keys that the range had at a revision. */
  async countKeys(revision: number, options: CallOptions): Promise<number> {
    const request = { ...RangeRequest.create(), ...this.range, revision, countOnly: true };
    const { count } = await this.#send(request, options);
    return count;
  }

  /**
   * Whether the range at a later revision still equals the contents. That is so if no key was put
   * after the revision of the contents, and no key was deleted.
   */
  async isUnchangedAt(
    revision: number,
    contents: MirrorContents<Value>,
    options: CallOptions,
  ): Promise<boolean> {
    const newerKeys = { minModRevision: contents.revision + 1, keysOnly: true, limit: 1 };
    const request = { ...RangeRequest.create(), ...this.range, ...newerKeys, revision };
    // `count` ignores the filter and the limit, so the same response also shows a deletion.
    const { kvs, count } = await this.#send(request, options);
    return kvs.length === 0 && count === contents.storedCount;
  }

  /** Reads all keys of the range at one revision, as a replacement for the old contents. */
  async readAll(
    oldContents: MirrorContents<Value>,
    options: ListOptions,
  ): Promise<Replacement<Value>> {
    const replacement = new Replacement(oldContents);
    for await (const { kvs, revision } of readPages(this.connection, this.range, options)) {
      for (const keyValue of kvs) replacement.add(await this.#decodePut(keyValue));
      replacement.contents.revision = revision;
    }
    return replacement;
  }

  /** Converts watch events into updates, and reports each invalid value. */
  async decodeEvents(events: readonly Event[]): Promise<KeyUpdate<Value>[]> {
    const updates: KeyUpdate<Value>[] = [];
    for (const { type, kv } of events) {
      if (type === Event_EventType.PUT) {
        updates.push(await this.#decodePut(kv!));
      } else {
        updates.push(this.#updateWithoutEntry("delete", kv!));
      }
    }
    return updates;
  }

  #send(request: RangeRequest, options: CallOptions): Promise<RangeResponse> {
    return this.connection.read(
      (client, attemptOptions) => client.range(request, attemptOptions),
      options,
    );
  }

  async #decodePut(keyValue: KeyValue): Promise<KeyUpdate<Value>> {
    // The bytes that the entry keeps are copied. They are a view into the response, and would keep
    // the whole response in memory.
    const keepsValueBytes = (this.#view.format as unknown) === BYTES;
    const value = keepsValueBytes ? new Uint8Array(keyValue.value) : keyValue.value;
    const copy = { ...keyValue, key: new Uint8Array(keyValue.key), value };

    const entry = await this.#view.decodeEntry(copy).catch(this.#skipInvalid);
    if (entry === undefined) return this.#updateWithoutEntry("invalid", keyValue);
    return { kind: "put", entry };
  }

  #updateWithoutEntry(
    kind: "invalid" | "delete",
    { key, modRevision }: KeyValue,
  ): KeyUpdate<Value> {
    return { kind, keyBytes: key.subarray(this.#view.prefix.length), modRevision };
  }
}
