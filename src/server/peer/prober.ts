/**
 * Probes a peer periodically, to measure the round-trip time and the difference between the two
 * wall clocks. The results go only to the metrics and the log; they do not affect raft.
 */
import { describeError } from "../../base/errors.ts";
import { memberIdText } from "../../storage/membership/member.ts";
import type { Timer } from "../../base/platform/clock.ts";
import type { PeerClient } from "./calls/peer-client.ts";
import type { UrlPicker } from "./urls.ts";
import type { TransportContext } from "./transport-context.ts";

/** The interval between probes, as a share of the connection timeout. etcd's is 4 s of 5 s. */
const INTERVAL_SHARE = 0.8;
/** A larger difference between the clocks is logged. */
const CLOCK_DRIFT_MS_MAX = 1_000;

type PeerHealth = "healthy" | "unhealthy" | "clock differs";

export class Prober {
  readonly #context: TransportContext;
  readonly #client: PeerClient;
  readonly #picker: UrlPicker;
  readonly #peerIdText: string;
  readonly #timer: Timer;

  #isProbing = false;
  #isStopped = false;
  #hasLastProbeFailed = false;
  #reportedHealth: PeerHealth = "healthy";

  /** Starts the timer. The first probe is sent after one interval. */
  constructor(context: TransportContext, client: PeerClient, id: bigint, picker: UrlPicker) {
    this.#context = context;
    this.#client = client;
    this.#picker = picker;
    this.#peerIdText = memberIdText(id);
    const intervalMs = context.timeouts.connectionMs * INTERVAL_SHARE;
    this.#timer = context.clock.every(intervalMs, () => void this.#probe());
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer.cancel();
  }

  /** Sends a probe, unless the previous probe is still waiting. Never rejects. */
  async #probe(): Promise<void> {
    if (this.#isProbing) return;
    this.#isProbing = true;
    const { clock } = this.#context;
    const startedAt = clock.now();
    const localWallTime = clock.wallNow();

    try {
      const peerWallTime = await this.#client.probe(this.#picker.pick());
      this.#hasLastProbeFailed = false;
      this.#onResponse(localWallTime, peerWallTime, clock.now() - startedAt);
    } catch (error) {
      // A single failure is normal while the peer starts.
      if (this.#hasLastProbeFailed) this.#report("unhealthy", { error: describeError(error) });
      this.#hasLastProbeFailed = true;
    }
    this.#isProbing = false;
  }

  /** @param localWallTime the local time at which the probe was sent */
  #onResponse(localWallTime: number, peerWallTime: number, roundTripMs: number): void {
    this.#context.metrics.observe("etcd_network_peer_round_trip_time_seconds", roundTripMs / 1000, {
      To: this.#peerIdText,
    });

    // The peer has read its clock at some time during the round trip. Only the difference that the
    // round trip cannot explain counts as drift.
    const halfTripMs = roundTripMs / 2;
    const driftMs = Math.abs(peerWallTime - (localWallTime + halfTripMs)) - halfTripMs;
    const health = driftMs > CLOCK_DRIFT_MS_MAX ? "clock differs" : "healthy";
    this.#report(health, { "clock-drift": `${Math.round(driftMs)}ms` });
  }

  /** Logs a problem when it begins, but not again while it lasts. */
  #report(health: PeerHealth, details: Record<string, unknown>): void {
    if (this.#isStopped || health === this.#reportedHealth) return;
    this.#reportedHealth = health;

    const { log } = this.#context;
    const fields = { "remote-peer-id": this.#peerIdText, ...details };
    if (health === "unhealthy") log.warn("prober detected unhealthy status", fields);
    if (health === "clock differs") log.warn("prober found high clock drift", fields);
  }
}
