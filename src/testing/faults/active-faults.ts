/**
 * The faults that a test has turned on. Each fault belongs to one gRPC method, which is named by
 * its path, such as `/etcdserverpb.KV/Put`. The handlers ask here which fault affects a call.
 */
import { GrpcError, GrpcStatus } from "../../net/grpc/status.ts";
import { Delays } from "../time/delays.ts";

/** A fault that a test has turned on. */
export interface Fault {
  /**
   * The number of calls that the fault has affected. Each open stream that it has broken counts as
   * a call, and so does each message that it has delayed or lost.
   */
  readonly count: number;
  /** Ends the fault, so that later calls are served again. */
  end(): void;
}

/** What a fault does to a call. */
export type FaultEffect =
  | { readonly kind: "delay"; readonly ms: number }
  /** `reject` fails a call before it has an effect, and `lose-response` after its effect. */
  | { readonly kind: "reject" | "lose-response"; readonly error: GrpcError };

/** Returns the error that a client sees when its connection breaks. */
export function connectionBrokenError(): GrpcError {
  return new GrpcError(GrpcStatus.unavailable, "transport is closing");
}

interface ActiveFault extends Fault {
  readonly path: string;
  readonly effect: FaultEffect;
  /** The fault ends by itself when `count` reaches this number, which may be Infinity. */
  readonly countMax: number;
  count: number;
}

interface OpenStream {
  readonly path: string;
  readonly end: (error: GrpcError) => void;
}

export class ActiveFaults {
  /** The calls and messages that are being delayed. */
  readonly delays: Delays = new Delays();
  /** The faults, oldest first. */
  readonly #faults = new Set<ActiveFault>();
  readonly #openStreams = new Set<OpenStream>();

  /** Turns a fault on. A fault that rejects calls also ends the open streams of its method at once. */
  add(path: string, effect: FaultEffect, countMax: number): Fault {
    const fault: ActiveFault = {
      path,
      effect,
      countMax,
      count: 0,
      end: () => void this.#faults.delete(fault),
    };
    this.#faults.add(fault);

    if (effect.kind === "reject") {
      for (const stream of this.#openStreamsOf(path).slice(0, countMax)) {
        countAffectedCall(fault);
        this.#endStream(stream, effect.error);
      }
    }
    return fault;
  }

  /**
   * Finds the oldest fault of a method for which `applies` is true, and counts a call for it.
   * Returns its effect, which the caller must carry out.
   */
  takeEffect(
    path: string,
    applies: (effect: FaultEffect) => boolean = () => true,
  ): FaultEffect | undefined {
    for (const fault of this.#faults) {
      if (fault.path !== path || !applies(fault.effect)) continue;
      countAffectedCall(fault);
      return fault.effect;
    }
    return undefined;
  }

  /** The effects of all faults that are on now. Each fault has an effect object of its own. */
  get effects(): FaultEffect[] {
    return [...this.#faults].map(({ effect }) => effect);
  }

  /**
   * Registers an open stream, so that a later fault can end it. Call the returned function when the
   * stream has closed.
   */
  addStream(path: string, end: (error: GrpcError) => void): () => void {
    const stream = { path, end };
    this.#openStreams.add(stream);
    return () => void this.#openStreams.delete(stream);
  }

  /** Ends all open streams of a method, as if their connections had broken. */
  breakStreams(path: string): void {
    for (const stream of this.#openStreamsOf(path)) {
      this.#endStream(stream, connectionBrokenError());
    }
  }

  /** Turns all faults off, and aborts the delays that they have started. */
  endAll(): void {
    this.#faults.clear();
    this.delays.abortAll();
  }

  #openStreamsOf(path: string): OpenStream[] {
    return [...this.#openStreams].filter((stream) => stream.path === path);
  }

  #endStream(stream: OpenStream, error: GrpcError): void {
    const wasOpen = this.#openStreams.delete(stream);
    if (wasOpen) stream.end(error);
  }
}

function countAffectedCall(fault: ActiveFault): void {
  fault.count++;
  if (fault.count >= fault.countMax) fault.end();
}
