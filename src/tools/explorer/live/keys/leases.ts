/**
 * Reads the leases of a running server, and the time that each has left, for the web page of
 * `walnut open`.
 *
 * One call lists the IDs of all leases. But the time left and the keys take a call for each lease.
 * So these are read only for the leases that a page shows, and at a limited rate.
 */
import { signedLeaseText } from "../../../../base/display/lease-text.ts";
import { monotonicNow, wallNow } from "../../../../base/platform/node/real-time.ts";
import { SECOND_MS } from "../../../../base/units.ts";
import { pause } from "../../../../client/timers.ts";
import type { KeyWording } from "../../dependencies.ts";
import { nameOf } from "../../name.ts";
import type { Name } from "../../views.ts";
import type { ClusterAccess } from "../access.ts";
import { problemText } from "../call-errors.ts";
import { type OnBug, OnDemandTask } from "../on-demand-task.ts";
import type { FollowingView, LeasesView, LeaseView } from "../views.ts";

const LEASES_PER_PAGE = 50;
const SHOWN_KEYS_MAX = 3;

/** Leases are read in rounds of concurrent calls. That makes at most 100 calls a second. */
const CALLS_PER_ROUND_MAX = 10;
const ROUND_PAUSE_MS = 100;

/** The limits of the time after which a lease, or its keys, are read again. */
const REFRESH_MS_MIN = 1_000;
const REFRESH_MS_MAX = 10_000;
/**
 * The keys of a lease are read again after this time multiplied by their number. Keys are attached
 * after the grant, so a short list soon changes. But a lease can have thousands of keys, which are
 * expensive to read.
 */
const REFRESH_MS_PER_KEY = 1_000;
/** A lease is dropped from the cache if no page has asked for it in this time. */
const UNUSED_MS_MAX = 3_000;

/** The pause between two lists of all leases has this minimum, and grows with the time of a list. */
const LIST_PAUSE_MS_MIN = 1_000;
const LIST_PAUSE_PER_LIST_TIME = 20;

/** All times are monotonic milliseconds. A read that is due at the time 0 is due at once. */
interface CachedLease {
  view: LeaseView;
  /** The first keys of the lease and the number of all; undefined until they have been read. */
  keys: { readonly first: readonly Name[]; readonly count: number } | undefined;
  /** When a page last asked for the lease. */
  requestedAt: number;
  /** When the time left is to be read next. */
  dueAt: number;
  /** When the keys are to be read next; undefined if no page has shown the keys. */
  keysDueAt: number | undefined;
}

/** Returns leases from memory, and refreshes them in the background. Close it after use. */
export class Leases {
  readonly #wording: KeyWording;
  readonly #access: Pick<ClusterAccess, "client">;

  /** Lists the IDs of all leases, while a page shows the view `leases`. */
  readonly #listTask: OnDemandTask;
  #sortedIds = new BigInt64Array(0);
  #listStatus: FollowingView = { state: "reading", problem: null, asOf: null };

  /** Refreshes the leases in the cache, while any view shows one. */
  readonly #refreshTask: OnDemandTask;
  readonly #cache = new Map<bigint, CachedLease>();
  /** Why the last refresh of a lease failed; null if it succeeded. */
  #refreshProblem: string | null = null;

  constructor(wording: KeyWording, access: Pick<ClusterAccess, "client">, onBug: OnBug) {
    this.#wording = wording;
    this.#access = access;
    this.#listTask = new OnDemandTask((signal) => this.#listPeriodically(signal), onBug);
    this.#refreshTask = new OnDemandTask((signal) => this.#refreshPeriodically(signal), onBug);
  }

  /** Returns what is known of a lease so far, and keeps that current for the next few seconds. */
  lease(id: bigint): LeaseView {
    return this.#request(id).view;
  }

  /** Returns the page of all leases that follows the first `skip` leases. */
  view(skip: number): LeasesView {
    // After an idle period, the list is outdated until it has been read again.
    if (!this.#listTask.isRunning) this.#listStatus = { ...this.#listStatus, state: "reading" };
    this.#listTask.demand();

    const ids = [...this.#sortedIds.subarray(skip, skip + LEASES_PER_PAGE)];
    const leases = ids.map((id) => {
      const cached = this.#request(id);
      // Only this view shows the keys of a lease. They are due at once when it first does.
      cached.keysDueAt ??= 0;
      const { view, keys } = cached;
      return { ...view, keys: keys?.first ?? [], keyCount: keys?.count ?? null };
    });

    const refreshProblem = leases.length > 0 ? this.#refreshProblem : null;
    const problem = this.#listStatus.problem ?? refreshProblem;
    const following: FollowingView =
      problem === null ? this.#listStatus : { ...this.#listStatus, state: "lost", problem };
    return { following, total: this.#sortedIds.length, skipped: skip, leases };
  }

  close(): void {
    this.#refreshTask.close();
    this.#listTask.close();
  }

  /** Records that a page shows a lease, and returns the lease's entry in the cache. */
  #request(id: bigint): CachedLease {
    const cached = this.#cache.getOrInsertComputed(id, () => ({
      view: { id: signedLeaseText(id), endsAt: null, grantedSeconds: null },
      keys: undefined,
      requestedAt: 0,
      dueAt: 0,
      keysDueAt: undefined,
    }));
    cached.requestedAt = monotonicNow();
    this.#refreshTask.demand();
    return cached;
  }

  async #listPeriodically(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const startedAt = monotonicNow();
      let listMs = 0;
      try {
        const { leases } = await this.#access.client.leaseLeases();
        this.#sortedIds = BigInt64Array.from(leases, ({ ID }) => ID).sort();
        this.#listStatus = { state: "live", problem: null, asOf: wallNow() };
        // Count at most a millisecond for each lease. A call that has waited for an election was
        // slow, but not expensive.
        listMs = Math.min(monotonicNow() - startedAt, leases.length);
      } catch (error) {
        this.#listStatus = { ...this.#listStatus, state: "lost", problem: problemText(error) };
      }
      await pause(Math.max(LIST_PAUSE_MS_MIN, listMs * LIST_PAUSE_PER_LIST_TIME), signal);
    }
  }

  async #refreshPeriodically(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      await pause(ROUND_PAUSE_MS, signal);
      const now = monotonicNow();
      for (const [id, { requestedAt }] of this.#cache) {
        if (now - requestedAt > UNUSED_MS_MAX) this.#cache.delete(id);
      }

      // Read the leases that have been due the longest.
      const round = [...this.#cache]
        .filter(([, cached]) => nextRefreshAt(cached) <= now)
        .sort(([, a], [, b]) => nextRefreshAt(a) - nextRefreshAt(b))
        .slice(0, CALLS_PER_ROUND_MAX);
      await Promise.all(round.map(([id, cached]) => this.#refresh(id, cached)));
    }
  }

  /** Reads the time that a lease has left, and also its keys if they are due. */
  async #refresh(id: bigint, cached: CachedLease): Promise<void> {
    const areKeysDue = cached.keysDueAt !== undefined && cached.keysDueAt <= monotonicNow();
    try {
      const response = await this.#access.client.leaseTimeToLive({ ID: id, keys: areKeysDue });
      const { TTL: secondsLeft, grantedTTL: grantedSeconds, keys } = response;
      this.#refreshProblem = null;

      // The server rounds down to seconds, so half a second is added. An ended lease has the TTL
      // -1.
      const msLeft = (secondsLeft + 0.5) * SECOND_MS;
      const endsAt = secondsLeft < 0 ? 0 : wallNow() + msLeft;
      cached.view = { ...cached.view, endsAt, grantedSeconds };
      // Clients renew a lease after a third of its time, so it is read about as often.
      cached.dueAt = refreshTimeAfter(msLeft / 3);

      if (areKeysDue) {
        const firstKeys = keys.toSorted((a, b) => Buffer.compare(a, b)).slice(0, SHOWN_KEYS_MAX);
        const first = firstKeys.map((key) => nameOf(this.#wording, key));
        cached.keys = { first, count: keys.length };
        cached.keysDueAt = refreshTimeAfter((keys.length + 1) * REFRESH_MS_PER_KEY);
      }
    } catch (error) {
      this.#refreshProblem = problemText(error);
      cached.view = { ...cached.view, endsAt: null };
      cached.dueAt = refreshTimeAfter(REFRESH_MS_MIN);
      if (areKeysDue) cached.keysDueAt = cached.dueAt;
    }
  }
}

function nextRefreshAt({ dueAt, keysDueAt = Infinity }: CachedLease): number {
  return Math.min(dueAt, keysDueAt);
}

/** Returns the monotonic time after a delay, which is clamped to the limits for a refresh. */
function refreshTimeAfter(delayMs: number): number {
  return monotonicNow() + Math.min(REFRESH_MS_MAX, Math.max(REFRESH_MS_MIN, delayMs));
}
