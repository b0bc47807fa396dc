/**
 * Polls one client URL for the status of the member there, which `walnut open` shows in its table
 * of members. The calls need no quorum. Each URL has its own poller, so a member that hangs does
 * not delay the polls of the others.
 */
import { monotonicNow, wallNow } from "../../../../base/platform/node/real-time.ts";
import type { ClientOptions } from "../../../../client/client.ts";
import { type Histogram, isKnown } from "../../../../readers/cluster/facts.ts";
import { EndpointProbe } from "../../../../readers/cluster/probe/endpoint-probe.ts";
import type { ClusterAccess } from "../access.ts";
import { type EndpointState, isResponding } from "./endpoint-state.ts";

/** The metrics and the member list are read at this interval, and so less often than the status. */
const DETAILS_INTERVAL_MS = 4_000;
/** This many readings of the histogram of syncs cover about a minute. */
const SYNC_HISTOGRAMS_MAX = 15;
/** A member that hangs is shown as down after this time, however long the client's timeouts are. */
const RESPONSE_MS_MAX = 2_500;

/** Close it after use. */
export class EndpointPoller {
  readonly #access: ClusterAccess;
  #state: EndpointState;

  /** The connection to the URL, and the options with which it was made. */
  #connection: { readonly probe: EndpointProbe; readonly options: ClientOptions } | undefined;
  #isPolling = false;
  #isReadingDetails = false;
  /** The monotonic time of a request for the status that has no response yet; otherwise undefined. */
  #silentSince: number | undefined;
  /** The monotonic time at which the metrics and the member list were last read. */
  #detailsReadAt = Number.NEGATIVE_INFINITY;

  constructor(url: string, access: ClusterAccess) {
    this.#access = access;
    this.#state = {
      url,
      isAnonymous: !access.isTrusted(url),
      lastPoll: { kind: "none" },
      sample: undefined,
      respondedAt: null,
      clusterCommitIndex: 0,
      memberList: undefined,
      quotaBytes: undefined,
      syncHistograms: [],
    };
  }

  /** What is known of the URL. A poll that is overdue counts as failed, although it continues. */
  get state(): EndpointState {
    const state = this.#state;
    const isOverdue =
      this.#silentSince !== undefined && monotonicNow() - this.#silentSince > RESPONSE_MS_MAX;
    if (!isOverdue || state.lastPoll.kind === "failed") return state;
    return { ...state, lastPoll: { kind: "failed", problem: `${state.url}: no response` } };
  }

  /**
   * Reads the status, and then the details if they are due. Neither is read twice at a time. The
   * metrics of a busy member can take seconds, so no poll of the status waits for the details.
   *
   * @param clusterCommitIndex the highest commit index that any member has reported so far
   */
  async poll(clusterCommitIndex: number): Promise<void> {
    if (this.#isPolling) return;
    const probe = this.#currentProbe();
    await this.#readStatus(probe, clusterCommitIndex);

    const areDetailsDue =
      isResponding(this.#state) &&
      !this.#isReadingDetails &&
      monotonicNow() - this.#detailsReadAt > DETAILS_INTERVAL_MS;
    if (areDetailsDue) await this.#readDetails(probe);

    // The member has rejected the token, or has asked for a token. A new token would not help at a
    // URL that is polled without credentials.
    if (probe.needsLogin && !this.#state.isAnonymous) void this.#access.renewToken();
  }

  close(): void {
    this.#connection?.probe.close();
  }

  async #readStatus(probe: EndpointProbe, clusterCommitIndex: number): Promise<void> {
    this.#isPolling = true;
    this.#silentSince = monotonicNow();
    try {
      // A sample is the member's status. If a call of the probe fails, it returns the reason in the
      // field `unknown` instead of throwing, and `isKnown` is false (`readers/cluster/facts.ts`).
      // A rejection is a response, too. The probe then takes the sample from the metrics.
      const sample = await probe.sample(() => {
        this.#silentSince = undefined;
      });
      if (!isKnown(sample)) {
        const kind = this.#silentSince === undefined ? "rejected" : "failed";
        this.#state = { ...this.#state, lastPoll: { kind, problem: sample.unknown } };
        return;
      }
      this.#state = {
        ...this.#state,
        lastPoll: { kind: "responded" },
        sample,
        clusterCommitIndex,
        respondedAt: wallNow(),
      };
    } finally {
      this.#isPolling = false;
      this.#silentSince = undefined;
    }
  }

  async #readDetails(probe: EndpointProbe): Promise<void> {
    this.#isReadingDetails = true;
    try {
      await Promise.all([this.#readMemberList(probe), this.#readMetrics(probe)]);
      // If the probe was replaced meanwhile, the details are due again with the new token.
      if (probe === this.#connection?.probe) this.#detailsReadAt = monotonicNow();
    } finally {
      this.#isReadingDetails = false;
    }
  }

  async #readMemberList(probe: EndpointProbe): Promise<void> {
    const { list } = await probe.list();
    this.#state = { ...this.#state, memberList: isKnown(list) ? list : undefined };
  }

  async #readMetrics(probe: EndpointProbe): Promise<void> {
    const metricsOrProblem = await probe.metrics();
    const metrics = isKnown(metricsOrProblem) ? metricsOrProblem : undefined;
    const syncHistogram = metrics?.histogram("etcd_disk_wal_fsync_duration_seconds");
    this.#state = {
      ...this.#state,
      walnutVersion: metrics?.walnutVersion,
      quotaBytes: metrics?.value("etcd_server_quota_backend_bytes"),
      syncHistograms: appendHistogram(this.#state.syncHistograms, syncHistogram),
    };
  }

  /** Returns the probe for the URL. It makes a new probe if there is a new token. */
  #currentProbe(): EndpointProbe {
    const { url } = this.#state;
    const options = this.#access.optionsFor(url);
    if (this.#connection?.options !== options) {
      this.close();
      this.#connection = { probe: new EndpointProbe(url, options), options };
      // The new token may permit calls that were denied, so read the details again at once.
      this.#detailsReadAt = Number.NEGATIVE_INFINITY;
    }
    return this.#connection.probe;
  }
}

/**
 * Appends the newest reading of a histogram to the earlier readings. It drops those if the metrics
 * could not be read, or if the member has restarted and counts from 0 again.
 */
function appendHistogram(
  histograms: readonly Histogram[],
  newest: Histogram | undefined,
): readonly Histogram[] {
  if (newest === undefined) return [];
  const hasRestarted = newest.count < (histograms.at(-1)?.count ?? 0);
  return hasRestarted ? [newest] : [...histograms, newest].slice(-SYNC_HISTOGRAMS_MAX);
}
