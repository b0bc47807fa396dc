/**
 * Keeps the keys that `walnut open` shows of a running cluster current. They are held in memory by
 * a model: the listing of a prefix, or the versions of one key. The `KeyFollower` reads the keys,
 * and then watches them from the revision of that read on. Whenever the watch ends, for example
 * after a compaction, a rejected token or a restore, it reads the keys again.
 *
 * It guards against two dangers:
 *
 * - A watch delivers every value that is written, which can cost the member much. So the watch has
 *   a budget of bytes. If it exceeds the budget, it is cancelled, and the state becomes `busy`.
 * - A member that hangs sends neither events nor an error, so outdated keys would look current. So
 *   a linearizable read checks once a second that the cluster serves.
 */
import { escapeLine } from "../../../../base/display/control-characters.ts";
import { monotonicNow, wallNow } from "../../../../base/platform/node/real-time.ts";
import { RangeRequest } from "../../../../base/proto/generated/etcdserverpb/kv.ts";
import { WatchCreateRequest } from "../../../../base/proto/generated/etcdserverpb/watch.ts";
import type { Event } from "../../../../base/proto/generated/mvccpb/kv.ts";
import { mebibytes, SECOND_MS } from "../../../../base/units.ts";
import type { Client } from "../../../../client/client.ts";
import { pause } from "../../../../client/timers.ts";
import type { WatchStreams } from "../../../../client/watches/watch-stream.ts";
import { Watch } from "../../../../client/watches/watch.ts";
import { countedStreams, TooManyChangesError } from "../../counted-streams.ts";
import type { ClusterAccess } from "../access.ts";
import { isCompacted, problemText } from "../call-errors.ts";
import { type OnBug, OnDemandTask } from "../on-demand-task.ts";
import type { FollowingView } from "../views.ts";

/** The budget of a watch is a token bucket of this size, which refills at this rate. */
const BURST_BYTES_MAX = mebibytes(6);
const BYTES_PER_SECOND_MAX = mebibytes(3);

/** The pause before the keys are read again: in general, and in the state `busy`. */
const REREAD_PAUSE_MS = 500;
const BUSY_PAUSE_MS = 2_000;
/** The pause is also at least this many times as long as the last read took. */
const PAUSE_PER_READ_TIME = 3;

const CHECK_INTERVAL_MS = 1_000;
const CHECK_TIMEOUT_MS = 3_000;
/** A watch that stays within its budget for this many successful checks ends the state `busy`. */
const CHECKS_UNTIL_LIVE = 2;

/** A model of some keys that watch events can keep current. */
export interface FollowedKeys {
  /** The keys to watch. */
  readonly range: { readonly key: Uint8Array; readonly rangeEnd: Uint8Array };
  /**
   * Reads the keys anew, and returns the revision at which it has read them.
   *
   * @throws RpcError, or the reason of the signal
   */
  read(client: Client, signal: AbortSignal): Promise<number>;
  /**
   * Updates the model. It gets each event after the revision of the last read once, and in order.
   *
   * @param time when the events arrived, in milliseconds since 1970
   */
  apply(events: readonly Event[], time: number): void;
  /** Whether the events have left too little to show, so that the keys must be read again. */
  readonly needsRead?: boolean;
  /** If the model shows history, it is read again once this revision has been compacted. */
  readonly oldestRevision?: number | undefined;
}

/**
 * Why a watch has ended. After `client replaced`, a new watch continues where it stopped. After
 * `ended`, the keys must be read again.
 */
type WatchEnd = "client replaced" | "ended";

/** Follows the keys while `task` is demanded. */
export class KeyFollower<Model extends FollowedKeys> {
  readonly model: Model;
  readonly task: OnDemandTask;
  readonly #access: Pick<ClusterAccess, "client">;

  /** The state that the view has unless there is a problem. */
  #state: Exclude<FollowingView["state"], "lost"> = "reading";
  /** Why the last read or watch failed. It is cleared when a watch has connected. */
  #watchProblem: string | null = null;
  /** Why the last check failed; null if it succeeded. */
  #checkProblem: string | null = null;

  /** The model has all changes up to this revision. */
  #revision = 0;
  /** When the model was last known to be current, in milliseconds since 1970. */
  #currentAt: number | null = null;

  constructor(model: Model, access: Pick<ClusterAccess, "client">, onBug: OnBug) {
    this.model = model;
    this.#access = access;
    this.task = new OnDemandTask((signal) => this.#run(signal), onBug);
  }

  /** Says whether the model is current. */
  get view(): FollowingView {
    const problem = this.#watchProblem ?? this.#checkProblem;
    return { state: problem === null ? this.#state : "lost", problem, asOf: this.#currentAt };
  }

  async #run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      let readMs = 0;
      try {
        readMs = await this.#readModel(signal);
        let watchEnd: WatchEnd;
        do {
          watchEnd = await this.#watch(signal);
        } while (watchEnd === "client replaced");
      } catch (error) {
        if (signal.aborted) return;
        if (error instanceof TooManyChangesError) {
          this.#state = "busy";
        } else {
          this.#watchProblem = problemText(error);
        }
      }

      const pauseMsMin = this.#state === "busy" ? BUSY_PAUSE_MS : REREAD_PAUSE_MS;
      await pause(Math.max(pauseMsMin, readMs * PAUSE_PER_READ_TIME), signal);
    }
  }

  /** Reads the keys, and returns the milliseconds that this took. */
  async #readModel(signal: AbortSignal): Promise<number> {
    const startedAt = monotonicNow();
    const startWallTime = wallNow();
    this.#revision = await this.model.read(this.#access.client, signal);
    this.#currentAt = startWallTime;
    if (this.#state === "reading") this.#state = "live";
    return monotonicNow() - startedAt;
  }

  /**
   * Applies the events after `#revision` to the model, until the watch ends.
   *
   * @throws TooManyChangesError if the watch exceeds its budget
   */
  async #watch(signal: AbortSignal): Promise<WatchEnd> {
    if (signal.aborted) return "ended";
    const { client } = this.#access;
    const request = WatchCreateRequest.create({
      ...this.model.range,
      startRevision: this.#revision + 1,
      fragment: true,
    });

    // The watch and the checks run side by side. `endWatch` stops both.
    const ended = new AbortController();
    const endWatch = (): void => ended.abort();
    const watch = new Watch(request, budgetedStreams(client.watchStreams()), {
      connected: ({ header }) => {
        this.#watchProblem = null;
        // After a restore, the watch would wait for a revision of the old history.
        const wasRestored = (header?.revision ?? 0) < this.#revision;
        if (wasRestored) endWatch();
      },
      disconnected: (error) => {
        this.#watchProblem = problemText(error);
      },
    });
    ended.signal.addEventListener("abort", () => watch.close());
    signal.addEventListener("abort", endWatch);
    const checks = this.#checkPeriodically(client, ended.signal).finally(endWatch);

    try {
      for await (const { events, canceled, cancelReason, compactRevision } of watch.answers()) {
        if (canceled) {
          this.#watchProblem =
            compactRevision > 0 ? "the history was compacted" : escapeLine(cancelReason);
        }
        this.#revision = events.at(-1)?.kv?.modRevision ?? this.#revision;
        this.model.apply(events, wallNow());
        if (this.model.needsRead === true) endWatch();
      }
    } finally {
      endWatch();
      signal.removeEventListener("abort", endWatch);
    }
    return checks;
  }

  /** Checks that the cluster serves, until the signal is aborted or the watch must end. */
  async #checkPeriodically(client: Client, signal: AbortSignal): Promise<WatchEnd> {
    let successfulChecks = 0;
    for (;;) {
      await pause(CHECK_INTERVAL_MS, signal);
      if (signal.aborted) return "ended";
      // `ClusterAccess` replaces its client when it finds further members, and later closes the old
      // client. So the watch must move to the new client.
      if (this.#access.client !== client) return "client replaced";

      const { range, oldestRevision: revision = 0 } = this.model;
      const request = RangeRequest.create({ key: range.key, revision, countOnly: true });
      try {
        await client.range(request, { timeoutMs: CHECK_TIMEOUT_MS, signal });
        this.#checkProblem = null;
        successfulChecks++;
        if (successfulChecks >= CHECKS_UNTIL_LIVE) this.#state = "live";
        if (this.view.state === "live") this.#currentAt = wallNow();
      } catch (error) {
        if (isCompacted(error)) return "ended";
        if (!signal.aborted) this.#checkProblem = problemText(error);
      }
    }
  }
}

/** Wraps watch streams so that they throw `TooManyChangesError` when their token bucket is empty. */
function budgetedStreams(streams: WatchStreams): WatchStreams {
  let budgetBytes = BURST_BYTES_MAX;
  let refilledAt = monotonicNow();
  return countedStreams(streams, (bytes) => {
    const now = monotonicNow();
    const refillBytes = ((now - refilledAt) / SECOND_MS) * BYTES_PER_SECOND_MAX;
    refilledAt = now;
    budgetBytes = Math.min(BURST_BYTES_MAX, budgetBytes + refillBytes) - bytes;
    return budgetBytes >= 0;
  });
}
