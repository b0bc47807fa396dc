/**
 * Keeps a view of some keys current: reads them, and watches from that revision on. Whatever ends
 * the watch (a compaction, a rejected token, a restore), the keys are read again. A watch has the
 * values, so it is given up when it would cost the member too much.
 */
import { escapeLine } from "../../../../base/display/control-characters.ts";
import { monotonicNow, wallNow } from "../../../../base/platform/node/real-time.ts";
import { mebibytes } from "../../../../base/units.ts";
import { RangeRequest } from "../../../../base/proto/generated/etcdserverpb/kv.ts";
import { WatchCreateRequest } from "../../../../base/proto/generated/etcdserverpb/watch.ts";
import type { Event } from "../../../../base/proto/generated/mvccpb/kv.ts";
import type { Client } from "../../../../client/client.ts";
import { RpcError } from "../../../../client/errors.ts";
import { pause } from "../../../../client/timers.ts";
import type { WatchStreams } from "../../../../client/watches/watch-stream.ts";
import { Watch } from "../../../../client/watches/watch.ts";
import { reasonOf } from "../../../doctor/cluster/gather/endpoint-probe.ts";
import { countedStreams, TooManyChanges } from "../../counted-streams.ts";
import type { ClusterAccess } from "../access.ts";
import { Activity, type OnBug } from "../activity.ts";
import type { FollowingView } from "../views.ts";

/** What a watch may receive at once, and in each second. */
const BURST_BYTES = mebibytes(6);
const BYTES_PER_SECOND = mebibytes(3);
/**
 * Before the keys are read again: after a failure, after too many changes, and as a multiple of the
 * time of the last read.
 */
const PAUSE_MS = { lost: 500, busy: 2_000, perRead: 3 } as const;
/** A member that hangs sends no events and no error, so a read checks that the cluster serves. */
const CHECK_INTERVAL_MS = 1_000;
const CHECK_TIMEOUT_MS = 3_000;

/** A view that events can keep current. */
export interface Followed {
  readonly range: { readonly key: Uint8Array; readonly rangeEnd: Uint8Array };
  /** Reads the keys anew, and returns the revision. @throws RpcError; the signal's reason */
  read(client: Client, signal: AbortSignal): Promise<number>;
  /** Gets each event after that revision once, in order. */
  apply(events: readonly Event[], time: number): void;
  /** Whether the events have left too little to show, so that the keys must be read again. */
  readonly needsRead?: boolean;
}

/** The text for a failed call. @throws any other error */
export function problemOf(error: unknown): string {
  if (!(error instanceof RpcError)) throw error;
  return escapeLine(
    error instanceof RpcError && error.text.endsWith("permission denied")
      ? error.text
      : reasonOf(error),
  );
}

/** Works while `activity` is wanted. */
export class Follower<Model extends Followed> {
  readonly model: Model;
  readonly activity: Activity;
  readonly #access: Pick<ClusterAccess, "client">;
  #state: FollowingView["state"] = "reading";
  #problem: string | null = null;
  /** Why the last check has failed. */
  #doubt: string | null = null;
  #asOf: number | null = null;
  #revision = 0;

  constructor(model: Model, access: Pick<ClusterAccess, "client">, onBug: OnBug) {
    this.model = model;
    this.#access = access;
    this.activity = new Activity((signal) => this.#run(signal), onBug);
  }

  get view(): FollowingView {
    const problem = this.#problem ?? this.#doubt;
    return { state: problem === null ? this.#state : "lost", problem, asOf: this.#asOf };
  }

  async #run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      let readMs = 0;
      try {
        const [began, time] = [monotonicNow(), wallNow()];
        this.#revision = await this.model.read(this.#access.client, signal);
        readMs = monotonicNow() - began;
        this.#asOf = time;
        if (this.#state === "reading") this.#state = "live";
        while ((await this.#watch(signal)) === "moved");
      } catch (error) {
        if (signal.aborted) return;
        if (error instanceof TooManyChanges) this.#state = "busy";
        else this.#problem = problemOf(error);
      }
      await pause(
        Math.max(this.#state === "busy" ? PAUSE_MS.busy : PAUSE_MS.lost, readMs * PAUSE_MS.perRead),
        signal,
      );
    }
  }

  /**
   * @returns `moved` if the watch can continue with a newer client; otherwise the keys must be read
   *   again
   */
  async #watch(signal: AbortSignal): Promise<"moved" | "ended"> {
    if (signal.aborted) return "ended";
    const { client } = this.#access;
    const request = WatchCreateRequest.create({
      ...this.model.range,
      startRevision: this.#revision + 1,
      fragment: true,
    });
    const ended = new AbortController();
    const end = (): void => ended.abort();
    const watch = new Watch(request, metered(client.watchStreams()), {
      connected: ({ header }) => {
        this.#problem = null;
        // restored: the watch would wait for a revision of the old history.
        if ((header?.revision ?? 0) < this.#revision) end();
      },
      disconnected: (error) => {
        this.#problem = problemOf(error);
      },
    });
    ended.signal.addEventListener("abort", () => watch.close());
    signal.addEventListener("abort", end);
    const checking = this.#check(client, ended.signal).finally(end);
    try {
      for await (const { events, canceled, cancelReason, compactRevision } of watch.answers()) {
        if (canceled) {
          this.#problem =
            compactRevision > 0 ? "the history was compacted" : escapeLine(cancelReason);
        }
        this.#revision = events.at(-1)?.kv?.modRevision ?? this.#revision;
        this.model.apply(events, wallNow());
        if (this.model.needsRead === true) end();
      }
    } finally {
      end();
      signal.removeEventListener("abort", end);
    }
    return checking;
  }

  async #check(client: Client, signal: AbortSignal): Promise<"moved" | "ended"> {
    const request = RangeRequest.create({ key: this.model.range.key, countOnly: true });
    for (let passed = 0; ;) {
      await pause(CHECK_INTERVAL_MS, signal);
      if (signal.aborted) return "ended";
      if (this.#access.client !== client) return "moved";
      try {
        await client.range(request, { timeoutMs: CHECK_TIMEOUT_MS, signal });
        this.#doubt = null;
        if (++passed > 1) this.#state = "live"; // the changes have become fewer
        if (this.view.state === "live") this.#asOf = wallNow();
      } catch (error) {
        if (!signal.aborted) this.#doubt = problemOf(error);
      }
    }
  }
}

/** Streams that fail when too much arrives in a short time. */
function metered(streams: WatchStreams): WatchStreams {
  let [allowed, at] = [BURST_BYTES, monotonicNow()];
  return countedStreams(streams, (bytes) => {
    const now = monotonicNow();
    allowed = Math.min(BURST_BYTES, allowed + ((now - at) / 1000) * BYTES_PER_SECOND) - bytes;
    at = now;
    return allowed >= 0;
  });
}
