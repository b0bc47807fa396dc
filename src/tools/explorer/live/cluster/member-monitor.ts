/**
 * Polls every member for its status once a second, so that `walnut open` knows which members
 * respond. It begins with the endpoints that the user has named, finds the other members in their
 * member lists, and tells `ClusterAccess` about them.
 */
import { monotonicNow } from "../../../../base/platform/node/real-time.ts";
import { SECOND_MS } from "../../../../base/units.ts";
import { pause } from "../../../../client/timers.ts";
import type { ClusterAccess } from "../access.ts";
import { type OnBug, OnDemandTask } from "../on-demand-task.ts";
import type { MemberView } from "../views.ts";
import { EndpointPoller } from "./endpoint-poller.ts";
import {
  endpointsOfMembers,
  type EndpointState,
  type MemberList,
  newestMemberList,
  type RespondingEndpoint,
  urlsToPoll,
} from "./endpoint-state.ts";
import { memberRows } from "./member-rows.ts";

const POLL_INTERVAL_MS = 1_000;
const POLLED_URLS_MAX = 32;
/** The rates of writes are kept for about a minute. */
const WRITE_RATES_MAX = 60;

/** Polls the members while `task` is demanded. */
export class MemberMonitor {
  readonly task: OnDemandTask;
  readonly #access: ClusterAccess;
  readonly #onBug: OnBug;

  readonly #pollersByUrl = new Map<string, EndpointPoller>();
  /**
   * The newest member list. It is kept while the task is idle, so that the members are found again
   * even if the named endpoints have gone in the meantime.
   */
  #memberList: MemberList | undefined;

  #writeRates: number[] = [];
  /** The cluster's revision at the previous poll, and the monotonic time of that poll. */
  #previousRevision: { readonly revision: number; readonly time: number } | undefined;

  constructor(access: ClusterAccess, onBug: OnBug) {
    this.#access = access;
    this.#onBug = onBug;
    this.task = new OnDemandTask((signal) => this.#run(signal), onBug);
  }

  /** A row for each member, whether it responds or not. */
  get members(): MemberView[] {
    return memberRows(this.#endpointStates(), this.#memberList);
  }

  /** One endpoint for each member that responds. */
  get respondingEndpoints(): RespondingEndpoint[] {
    return endpointsOfMembers(this.#endpointStates(), this.#memberList);
  }

  /** The highest revision of the members that respond; null if none responds. */
  get revision(): number | null {
    const revisions = this.respondingEndpoints.map(({ sample }) => sample.revision);
    return revisions.length === 0 ? null : Math.max(...revisions);
  }

  /** The new revisions per second between consecutive polls. The newest rate is last. */
  get writeRates(): readonly number[] {
    return this.#writeRates;
  }

  async #run(signal: AbortSignal): Promise<void> {
    signal.addEventListener("abort", () => this.#forgetPolls());
    // The login is not awaited. It needs a quorum, and the members must be shown without one, too.
    this.#access.ensureFirstLogin().catch(this.#onBug);

    while (!signal.aborted) {
      this.#recordWriteRate();
      for (const poller of this.#pollersByUrl.values()) this.#startPoll(poller, signal);
      this.#updatePollers(signal);
      await pause(POLL_INTERVAL_MS, signal);
    }
  }

  /** Starts a poll. Its response may have a new member list, so the pollers are updated after it. */
  #startPoll(poller: EndpointPoller, signal: AbortSignal): void {
    const commitIndexes = this.respondingEndpoints.map(({ sample }) => sample.commitIndex);
    poller.poll(Math.max(0, ...commitIndexes)).then(() => this.#updatePollers(signal), this.#onBug);
  }

  /** Makes the set of polled URLs follow the newest member list. */
  #updatePollers(signal: AbortSignal): void {
    if (signal.aborted) return;
    const { namedUrls } = this.#access;
    const endpoints = this.#endpointStates();
    this.#memberList = newestMemberList(namedUrls, endpoints, this.#memberList);
    const urls = urlsToPoll(namedUrls, endpoints, this.#memberList).slice(0, POLLED_URLS_MAX);

    // 1. Stop polling the URLs that are no longer needed.
    for (const [url, poller] of this.#pollersByUrl) {
      if (urls.includes(url)) continue;
      poller.close();
      this.#pollersByUrl.delete(url);
    }

    // 2. Poll each new URL at once.
    for (const url of urls) {
      if (this.#pollersByUrl.has(url)) continue;
      const poller = new EndpointPoller(url, this.#access);
      this.#pollersByUrl.set(url, poller);
      this.#startPoll(poller, signal);
    }

    // 3. Let the other views use the voters that have responded.
    const voters = this.respondingEndpoints.filter(({ sample }) => !sample.isLearner);
    const voterUrls = voters.map(({ url }) => url);
    this.#access.addEndpoints(voterUrls, urls);
  }

  #recordWriteRate(): void {
    const { revision } = this;
    const previous = this.#previousRevision;
    const time = monotonicNow();
    this.#previousRevision = revision === null ? undefined : { revision, time };
    if (revision === null || previous === undefined) return;

    const newRevisions = Math.max(0, revision - previous.revision);
    const rate = Math.round((newRevisions * SECOND_MS) / (time - previous.time));
    this.#writeRates = [...this.#writeRates, rate].slice(-WRITE_RATES_MAX);
  }

  #endpointStates(): EndpointState[] {
    return [...this.#pollersByUrl.values()].map(({ state }) => state);
  }

  /** Drops all responses, so that they are not taken for current ones after an idle period. */
  #forgetPolls(): void {
    for (const poller of this.#pollersByUrl.values()) poller.close();
    this.#pollersByUrl.clear();
    this.#writeRates = [];
    this.#previousRevision = undefined;
  }
}
