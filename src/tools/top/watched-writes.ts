/**
 * Counts the writes to an etcd cluster by key prefix, for `walnut top`. etcd's metrics say nothing
 * about keys, so this file watches all keys. It counts the events in a `RecentUsage`, the class in
 * which a Walnut member counts its own calls.
 */
import { NodeClock } from "../../base/platform/node/clock.ts";
import { runToCompletion } from "../../base/cooperative-task.ts";
import { WatchCreateRequest } from "../../base/proto/generated/etcdserverpb/watch.ts";
import { Client, type ClientOptions } from "../../client/client.ts";
import { RecentUsage } from "../../server/usage/recent-usage.ts";
import { reasonOf } from "../../readers/cluster/probe/endpoint-probe.ts";
import { loadOfReport, NO_RATES, type RateRow } from "./rates.ts";

const ALL_KEYS = WatchCreateRequest.create({ key: Uint8Array.of(0), rangeEnd: Uint8Array.of(0) });

/** Starts its watch when it is created. Close it after use. */
export class WatchedWrites {
  readonly #client: Client;
  readonly #usage = new RecentUsage(new NodeClock());
  /** Why the watch has ended. Undefined while it runs. */
  problem: string | undefined;

  constructor(options: ClientOptions) {
    this.#client = new Client(options);
    this.#countEvents().catch((error: unknown) => {
      this.problem = reasonOf(error);
    });
  }

  /** Returns the rates of each prefix over the last `seconds`. Each changed key counts as a call. */
  prefixRows(seconds: number): RateRow[] {
    // `report` also counts the watchers of the open watch streams. There are no such streams here.
    const { prefixes } = loadOfReport(runToCompletion(this.#usage.report(seconds, [])));
    return prefixes.map(({ name, callsPerSecond, receivedBytesPerSecond }) => ({
      name,
      ...NO_RATES,
      callsPerSecond,
      receivedBytesPerSecond,
    }));
  }

  close(): void {
    this.#client.close();
  }

  async #countEvents(): Promise<void> {
    for await (const { events, canceled, cancelReason } of this.#client.watch(ALL_KEYS).answers()) {
      if (canceled) this.problem = cancelReason || "the server has canceled it";
      for (const { kv } of events) {
        if (kv === undefined) continue;
        const row = this.#usage.prefixOf(kv.key, 0, kv.key.length);
        row.calls++;
        row.receivedBytes += kv.key.length + kv.value.length;
        // A full table keeps the rows with the most load, so each write must add some load.
        row.loadMs++;
      }
    }
  }
}
