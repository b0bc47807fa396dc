/** Opens watchers in a burst, as after a restart of many clients. A usual client would send them too slowly to cause a stall. */
import assert from "node:assert/strict";
import { setTimeout as pause } from "node:timers/promises";
import { WatchRequest, WatchResponse } from "../../src/base/proto/generated/etcdserverpb/watch.js";
import { keyOf } from "../load/requests.js";
import { type OnMessage, StreamConnection } from "../load/streams.js";
import { DEADLINE_MS } from "./cost.js";

/** Their requests fit into the initial window of a connection. */
const WATCHERS_PER_CONNECTION = 1_000;
const STREAMS_PER_CONNECTION = 10;
const KEYS_PER_RANGE = 10;
const POLL_MS = 5;

export class WatcherBursts {
  readonly #address: string;
  readonly #connections: StreamConnection[] = [];
  readonly #requests: (readonly [StreamConnection, Uint8Array])[] = [];
  #requested = 0;
  #created = 0;

  constructor(address: string) {
    this.#address = address;
  }

  /** Encodes the requests of the next burst. */
  prepare(count: number): void {
    for (let i = 0; i < count; i++) {
      if (i % WATCHERS_PER_CONNECTION === 0) {
        this.#connections.push(
          new StreamConnection(this.#address, "/etcdserverpb.Watch/Watch", STREAMS_PER_CONNECTION, this.#onMessage),
        );
      }
      this.#requests.push([this.#connections.at(-1)!, createRequest(this.#requested++)]);
    }
  }

  /** Sends them, and waits until all watchers exist. @throws when one is refused */
  async open(): Promise<void> {
    for (const [i, [connection, request]] of this.#requests.splice(0).entries())
      connection.send(i % STREAMS_PER_CONNECTION, request);
    for (const connection of this.#connections) connection.flush();
    for (const end = performance.now() + DEADLINE_MS; this.#created < this.#requested; await pause(POLL_MS)) {
      this.check();
      assert.ok(performance.now() < end, `only ${this.#created} of ${this.#requested} watchers were created`);
    }
  }

  /** @throws when a watcher or its connection has ended */
  check(): void {
    for (const { error } of this.#connections) if (error !== undefined) throw error;
  }

  close(): void {
    for (const connection of this.#connections) connection.close();
  }

  readonly #onMessage: OnMessage = (_, bytes, start, end) => {
    const { created, canceled, cancelReason } = WatchResponse.decode(bytes.subarray(start, end));
    assert.ok(!canceled, `a watcher was canceled: ${cancelReason}`);
    if (created) this.#created++;
  };
}

/** Every second watcher watches a range. */
function createRequest(number: number): Uint8Array {
  const key = keyOf(number * KEYS_PER_RANGE);
  const value = number % 2 === 0 ? { key } : { key, rangeEnd: keyOf((number + 1) * KEYS_PER_RANGE) };
  return WatchRequest.encode(WatchRequest.fromPartial({ requestUnion: { $case: "createRequest", value } }))
    .finish()
    .slice();
}
