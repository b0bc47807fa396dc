/**
 * Logs warnings for slow requests, with etcd's texts and fields (`--experimental-warning-apply-duration`).
 *
 * etcd reads the clock around each request. Here it is read once per applied batch, and once per confirmation shared by several reads, which happens
 * anyway; so fast requests cost nothing. The consequence: for a slow batch, the largest request and the number of requests are logged, and the time
 * of a read is measured from the first read of its batch.
 *
 * Invariant: only the first hundred slow requests per second are logged, then one in a hundred (as in etcd).
 */
import { formatDuration } from "../../../base/go-duration.js";
import { LineSampler } from "../../../base/line-sampler.js";
import { rangeMessage, rangeResponseSize, readTxnMessage } from "../../../base/proto/fast/large-responses.js";
import { RangeRequest, type RangeResponse, type TxnRequest } from "../../../base/proto/generated/etcdserverpb/kv.js";
import { EntryType, type Entry } from "../../../base/proto/raft.js";
import type { Clock, Log } from "../../../base/platform/index.js";
import type { EncodedRangeResponse, EncodedTxnResponse } from "../contract.js";
import type { Metrics } from "../metrics.js";
import { entryText, rangeText, txnText } from "./request-text.js";

export interface SlowRequestsDependencies {
  readonly clock: Pick<Clock, "now">;
  readonly log: Log;
  readonly metrics: Metrics;
}

export class SlowRequests {
  /** Requests that take longer than this are slow, in milliseconds. */
  readonly thresholdMs: number;
  readonly #d: SlowRequestsDependencies;
  readonly #sampler = new LineSampler();

  constructor(d: SlowRequestsDependencies, thresholdMs: number) {
    this.#d = d;
    this.thresholdMs = thresholdMs;
  }

  /** Entries in `[from, to)` were applied, in `tookMs` in total. */
  onApplied(entries: readonly Entry[], from: number, to: number, tookMs: number): void {
    if (tookMs <= this.thresholdMs) return;
    // A new leader's first entry and membership changes are not client requests.
    const requests = entries.slice(from, to).filter(({ type, data }) => type === EntryType.normal && data.length > 0);
    if (requests.length === 0) return;
    const largest = requests.reduce((one, other) => (other.data.length > one.data.length ? other : one));
    const count = requests.length === 1 ? {} : { "requests-in-batch": requests.length };
    this.#warn(tookMs, "", () => entryText(largest.data), "", count);
  }

  /** Runs a range request, and logs it if it was slow. */
  async whileRanging<Answer extends EncodedRangeResponse | RangeResponse>(
    request: RangeRequest,
    range: () => Promise<Answer>,
  ): Promise<Answer> {
    const began = this.#d.clock.now();
    let answer: Answer | undefined;
    try {
      return (answer = await range());
    } finally {
      this.onRange(request, answer, this.#d.clock.now() - began);
    }
  }

  onRange(request: RangeRequest, answer: EncodedRangeResponse | RangeResponse | undefined, tookMs: number): void {
    if (tookMs <= this.thresholdMs) return;
    this.#warn(
      tookMs,
      "read-only range ",
      () => rangeText(request),
      answer === undefined ? "" : rangeAnswerText(answer),
    );
  }

  /** A fast-path read, whose request and answer exist only as bytes. */
  onPlainRange(request: () => Partial<RangeRequest>, count: number, tookMs: number): void {
    if (tookMs <= this.thresholdMs) return;
    this.#warn(
      tookMs,
      "read-only range ",
      () => rangeText(RangeRequest.fromPartial(request())),
      `range_response_count:${count}`,
    );
  }

  /** Runs a read-only transaction, and logs it if it was slow. */
  async whileReadingTxn(request: TxnRequest, read: () => Promise<EncodedTxnResponse>): Promise<EncodedTxnResponse> {
    const began = this.#d.clock.now();
    let answer: EncodedTxnResponse | undefined;
    try {
      return (answer = await read());
    } finally {
      const tookMs = this.#d.clock.now() - began;
      if (tookMs > this.thresholdMs) {
        const text = answer === undefined ? "" : txnAnswerText(answer);
        this.#warn(tookMs, "read-only txn ", () => txnText(request), text);
      }
    }
  }

  #warn(
    tookMs: number,
    prefix: string,
    request: () => string,
    response: string,
    more: Record<string, unknown> = {},
  ): void {
    const { clock, log, metrics } = this.#d;
    metrics.count("etcd_server_slow_apply_total");
    if (!this.#sampler.admits(clock.now())) return;
    log.warn("apply request took too long", {
      took: formatDuration(tookMs),
      "expected-duration": formatDuration(this.thresholdMs),
      prefix,
      request: request(),
      response,
      ...more,
    });
  }
}

function rangeAnswerText(answer: EncodedRangeResponse | RangeResponse): string {
  const [length, size] =
    "kvs" in answer ? [answer.kvs.length, rangeResponseSize(answer)] : [answer.pairs.length, rangeMessage(answer).size];
  return `range_response_count:${length} size:${size}`;
}

function txnAnswerText(answer: EncodedTxnResponse): string {
  const parts = answer.ranges.map(({ pairs }) => `range_response_count:${pairs.length}`);
  return `responses:<${parts.join(" ")}> size:${readTxnMessage(answer).size}`;
}
