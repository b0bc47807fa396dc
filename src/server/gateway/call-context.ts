/** What the code that serves a call of the gateway has at hand. */
import type { Clock } from "../../base/platform/clock.ts";
import type { LimitLog } from "../../net/grpc/limit-log.ts";
import type { InputPace } from "../../net/http/input-pace.ts";
import type { HttpRequest } from "../../net/http/messages.ts";
import type { GatewayCall } from "./gateway-call.ts";
import type { ObservedCall } from "./observed-call.ts";
import type { ErrorResponses } from "./responses.ts";
import type { GatewayRoute } from "./routes.ts";

/** The settings and dependencies that all calls share. */
export interface GatewayContext {
  readonly clock: Clock;
  /** Limits the time that reading requests takes in one event loop iteration. */
  readonly pace: InputPace;
  readonly errors: ErrorResponses;
  /** Logs the responses that were given up. Undefined if the gateway has no log. */
  readonly limitLog: LimitLog | undefined;
  /** The size limit of an encoded request message. */
  readonly messageBytesMax: number;
  /** The size limit of the JSON text of one request message. */
  readonly jsonBytesMax: number;
}

/** The objects of one call. */
export interface CallContext {
  readonly gateway: GatewayContext;
  readonly request: HttpRequest;
  readonly route: GatewayRoute;
  /** The call as its handler sees it. */
  readonly call: GatewayCall;
  /** The call as the metrics see it. */
  readonly observed: ObservedCall;
}
