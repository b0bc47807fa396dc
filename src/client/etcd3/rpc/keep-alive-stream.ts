/**
 * Presents lease renewals as the duplex stream that `leaseKeepAlive` of npm `etcd3` returns. Each
 * request renews one lease once. The object is no gRPC stream of its own: its requests travel on
 * the stream that all renewals of the client share (`calls/shared-renewals.ts`).
 */
import { EventEmitter } from "node:events";
import { inspect } from "node:util";
import type { LeaseKeepAliveResponse } from "../../../base/proto/generated/etcdserverpb/lease.ts";
import type { Client } from "../../client.ts";
import type { RenewalLine } from "../../calls/shared-renewals.ts";
import { emit } from "../../listeners.ts";
import { asEtcd3Error } from "../errors/casts.ts";
import type { IDuplexStream } from "./callable.ts";
import { integerOf } from "./field-values.ts";
import type { ILeaseKeepAliveRequest, ILeaseKeepAliveResponse } from "./messages.ts";
import { headerOf } from "./watch-stream.ts";

export class KeepAliveStream
  extends EventEmitter
  implements IDuplexStream<ILeaseKeepAliveRequest, ILeaseKeepAliveResponse>
{
  /** This stream's share of the client's renewal stream. */
  readonly #line: RenewalLine;
  /** The number of requests that have no response yet. */
  #pendingCount = 0;
  /** An `ending` stream takes no further requests, and waits for the pending responses. */
  #state: "open" | "ending" | "closed" = "open";

  constructor(client: Client) {
    super();
    this.#line = client.renewals.open({
      onResponse: (response) => this.#onResponse(response),
      onError: (error) => this.#onError(error),
    });
  }

  write({ ID }: ILeaseKeepAliveRequest): void {
    if (this.#state !== "open") return;
    const id = integerOf(ID ?? 0);
    if (id === undefined) {
      throw new TypeError(`the ID of a lease must be an integer, found ${inspect(ID)}`);
    }
    this.#pendingCount++;
    this.#line.send(BigInt(id));
  }

  /** Ends the stream when all requests have their responses. */
  end(): void {
    if (this.#state === "open") this.#state = "ending";
    if (this.#pendingCount === 0) this.cancel();
  }

  /** Ends the stream at once, without waiting for pending responses. */
  cancel(): void {
    this.#close("end");
  }

  #onResponse({ header, ID, TTL }: LeaseKeepAliveResponse): void {
    emit(this, "data", { header: headerOf(header), ID: String(ID), TTL: String(Math.max(TTL, 0)) });

    // A response that nobody has asked for must not make the count negative.
    if (this.#pendingCount === 0) return;
    this.#pendingCount--;
    if (this.#pendingCount === 0 && this.#state === "ending") this.cancel();
  }

  #onError(error: unknown): void {
    // A program that waits for no response need not listen for errors, so its stream just ends.
    const isErrorExpected = this.#pendingCount > 0 || this.listenerCount("error") > 0;
    this.#close(isErrorExpected ? "error" : "end", asEtcd3Error(error));
  }

  #close(event: "end" | "error", error?: Error): void {
    if (this.#state === "closed") return;
    this.#state = "closed";
    this.#line.close();
    emit(this, event, error);
    emit(this, "close");
  }
}
