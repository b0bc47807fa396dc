/**
 * Decides which calls of a gRPC connection get a `CallAccount`.
 *
 * A stream, a failed call and a call with long work always get an account. Any other unary call
 * runs without an account, and is considered only after it has succeeded. On a busy member, most of
 * these calls are then skipped, and a sample is counted in their place.
 */
import type { Call, CallMeter, ConnectionMeters, HandlerKind } from "../../../net/grpc/handler.ts";
import { Sampler } from "../../usage/sampler.ts";
import { CallAccount, type SharedUsage } from "./call-account.ts";

export class ConnectionAccounts implements ConnectionMeters {
  readonly #usage: SharedUsage;
  readonly #sampler: Sampler;

  /** @param seed seeds the sampler, and must differ between connections */
  constructor(usage: SharedUsage, seed: number) {
    this.#usage = usage;
    this.#sampler = new Sampler(seed);
  }

  /** Creates the account of a call that needs one. */
  meterOf(call: Call, kind: HandlerKind): CallMeter {
    return new CallAccount(this.#usage, call, kind, this.#sampler);
  }

  /** Creates an account for a unary call that has succeeded without one, unless it is skipped. */
  meterOfAnswered(call: Call, bytes: number, tookMs: number): CallMeter | undefined {
    const { recent, queue, log } = this.#usage;
    // The request log needs every call, and the list of the slowest requests needs the slow calls.
    const mustBeCounted = log !== undefined || tookMs > recent.slowThresholdMs;
    const weight = mustBeCounted ? 1 : this.#sampler.nextWeight(recent, bytes);
    if (weight === 0) {
      // The fair queue must still learn of the call. For other calls, the account tells it.
      queue.onSmallCall();
      return undefined;
    }

    const account = new CallAccount(this.#usage, call, "unary");
    account.weight = weight;
    return account;
  }
}
