/** A stream of lease renewals of the `etcd3` interface, which may be a mock, in the form that `renewOnStream` reads. */
import { startTimer, stopTimer, type Timer } from "../../timers.js";
import { GRPCCancelledError } from "../errors/errors.js";
import type { IDuplexStream } from "../rpc/callable.js";
import type { ILeaseKeepAliveRequest, ILeaseKeepAliveResponse } from "../rpc/messages.js";

type Stream = IDuplexStream<ILeaseKeepAliveRequest, ILeaseKeepAliveResponse>;

export class LeaseResponses implements AsyncIterable<ILeaseKeepAliveResponse> {
  readonly #stream: Stream;
  readonly #unread: ILeaseKeepAliveResponse[] = [];
  #end: { readonly error: Error } | undefined;
  #wake: () => void = () => undefined;
  #timeout: Timer | undefined;

  constructor(stream: Stream) {
    this.#stream = stream;
    stream.on("error", (error) => this.close(error));
    stream.on("data", (response) => {
      stopTimer(this.#timeout);
      this.#unread.push(response);
      this.#wake();
    });
  }

  /** Sends a renewal. Without a response in time the stream fails: another connection may do better. */
  send(id: string, timeoutMs: number): void {
    if (this.#end !== undefined) return;
    this.#timeout = startTimer(timeoutMs, () => this.close(new GRPCCancelledError("no response in time")));
    this.#stream.write({ ID: id });
  }

  /** Cancels the stream. The loop over the responses throws `error`. */
  close(error: Error = new GRPCCancelledError("the renewals have ended")): void {
    if (this.#end !== undefined) return;
    this.#end = { error };
    stopTimer(this.#timeout);
    this.#stream.cancel();
    this.#wake();
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<ILeaseKeepAliveResponse> {
    for (;;) {
      if (this.#unread.length > 0) yield this.#unread.shift()!;
      else if (this.#end !== undefined) throw this.#end.error;
      else await new Promise<void>((resolve) => (this.#wake = resolve));
    }
  }
}
