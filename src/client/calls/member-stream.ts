/**
 * A gRPC stream to one member, which takes part in the client's failover.
 *
 * The `Selection` (`members/selection.ts`) chooses the member that gets the client's calls. The
 * stream tells it when a response is awaited and when the stream fails, so that the member's health
 * is checked. If the client then moves to another member, the stream ends with UNAVAILABLE, and its
 * owner can open a new stream at the new member.
 */
import type { StreamCall } from "../../net/channel/stream-call.ts";
import { asRpcError, isMemberFault, type RpcError } from "../errors.ts";
import type { Member } from "../members/member.ts";
import { NOT_WAITING, type OpenCall } from "../members/open-calls.ts";
import type { Selection } from "../members/selection.ts";
import { monotonicNow } from "../timers.ts";
import { streamEvents, type StreamTrace } from "./tracing.ts";

export class MemberStream implements OpenCall, AsyncIterable<Uint8Array> {
  readonly member: Member;
  /** When the first request since the last response was written, or `NOT_WAITING`. */
  waitingSince = NOT_WAITING;

  readonly #call: StreamCall;
  readonly #path: string;
  /** The selection that tracks the stream. It is undefined for a stream pinned to its member. */
  #selection: Selection | undefined;
  #hasEnded = false;

  constructor(member: Member, call: StreamCall, path: string, selection: Selection | undefined) {
    this.member = member;
    this.#call = call;
    this.#path = path;
    this.#selection = selection;
    selection?.track(this);
    this.#publishTrace("open", undefined);
  }

  write(message: Uint8Array): boolean {
    if (this.waitingSince === NOT_WAITING) {
      this.waitingSince = monotonicNow();
      this.#selection?.track(this);
    }
    return this.#call.write(message);
  }

  /** Tells the server that no more requests follow. */
  end(): void {
    this.#call.end();
  }

  /** Takes the stream out of the failover, because no other member could continue it. */
  pinToMember(): void {
    this.#selection?.untrack(this);
    this.#selection = undefined;
  }

  /** Ends the stream with the error, which its reader then gets. */
  onMemberLeft(error: RpcError): void {
    this.#markEnded(error);
    this.#call.abort(error);
  }

  /** Ends a stream that is no longer needed. */
  cancel(): void {
    this.#markEnded(undefined);
    this.#call.cancel();
  }

  /**
   * Yields the encoded responses. Leaving the loop cancels the stream.
   *
   * @throws RpcError
   */
  async *[Symbol.asyncIterator](): AsyncGenerator<Uint8Array> {
    try {
      for await (const message of this.#call) {
        this.waitingSince = NOT_WAITING;
        yield message;
      }
    } catch (thrown) {
      const error = asRpcError(thrown);
      if (isMemberFault(error)) this.#selection?.reportFault(this.member, error);
      this.#markEnded(error);
      throw error;
    } finally {
      this.cancel();
    }
  }

  #markEnded(error: Error | undefined): void {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    this.pinToMember();
    this.#publishTrace("close", error);
  }

  #publishTrace(event: StreamTrace["event"], error: Error | undefined): void {
    if (!streamEvents.hasSubscribers) return;
    const [, service = "", method = ""] = this.#path.split("/");
    const trace: StreamTrace = { event, service, method, endpoint: this.member.name, error };
    streamEvents.publish(trace);
  }
}
