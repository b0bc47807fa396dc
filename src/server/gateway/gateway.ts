/**
 * etcd's JSON gateway: serves the gRPC API as JSON over HTTP, below `/v3/`
 * (docs/develop/gateway.md).
 *
 * etcd's gateway is a proxy (grpc-gateway) that dials the member's own gRPC port. This gateway
 * calls the gRPC handlers directly, so they make all their usual checks. It converts a request's
 * JSON to an encoded message, and each encoded response back to JSON (`json/`). Each kind of method
 * has its own file: `unary-call.ts`, `server-stream.ts` and `bidirectional-stream.ts`.
 *
 * Invariants:
 *
 * - A call gets one HTTP response. A client that does not read pauses the handler, and a client
 *   that disconnects aborts its call.
 * - The HTTP status is sent with the first message, or with the error that came instead. A later
 *   error of a stream can therefore only be its last line.
 * - At most one message of a request is kept in memory, and none above the handlers' size limit.
 */
import { LimitLog } from "../../net/grpc/limit-log.ts";
import type {
  CallObserver,
  ErrorMapper,
  Handler,
  HandlerTable,
  MeterFactory,
  Traffic,
} from "../../net/grpc/handler.ts";
import type { HttpAnswer, HttpRequest } from "../../net/http/messages.ts";
import type { HttpHandler, HttpTable } from "../../net/http/server.ts";
import { movedTo } from "../../net/http/target.ts";
import { GrpcError, GrpcStatus } from "../../net/grpc/status.ts";
import type { Clock } from "../../base/platform/clock.ts";
import { type ResponseBehaviour, RESPONSE_BEHAVIOURS } from "../../base/versions/responses.ts";
import { OLDEST_VERSION } from "../../base/versions/server.ts";
import { InputPace, LARGE_PIECE_BYTES } from "../../net/http/input-pace.ts";
import type { Log } from "../../base/platform/log.ts";
import type { WorkMemory } from "../../base/platform/work-memory.ts";
import { BidirectionalStream } from "./bidirectional-stream.ts";
import type { CallContext, GatewayContext } from "./call-context.ts";
import { GatewayCall, timeoutOf } from "./gateway-call.ts";
import { ObservedCall } from "./observed-call.ts";
import { DocumentReader, requestMessageOf } from "./request-messages.ts";
import { RequestReservation } from "./request-reservation.ts";
import { ErrorResponses, SUCCESS_HEADERS } from "./responses.ts";
import { gatewayRoutes, gatewayPath, type GatewayRoute } from "./routes.ts";
import { respondWithStream } from "./server-stream.ts";
import { runUnaryHandler, unaryResponseBody } from "./unary-call.ts";

export interface GatewayDependencies {
  readonly clock: Clock;
  readonly handlers: HandlerTable;
  readonly mapError: ErrorMapper;
  /** Is told of each call, for the metrics. */
  readonly observer?: CallObserver;
  /** Creates the meter that charges a call to its client. */
  readonly meterOf?: MeterFactory | undefined;
  readonly log?: Log | undefined;
  /** The memory budget of calls in progress. Undefined without a memory limit. */
  readonly memory?: WorkMemory | undefined;
}

export interface GatewayOptions {
  /** The size limit of an encoded request message, as in the gRPC server. */
  readonly messageBytesMax: number;
  /**
   * Returns the behaviour of the etcd version that the member acts as. It is called for each
   * response, because that version can change. The default is 3.5.
   */
  readonly answers?: () => ResponseBehaviour;
}

// A request's JSON may be this much larger than its message. Base64 adds a third, and the rest is
// for names and whitespace.
const JSON_BYTES_FACTOR = 2;
const JSON_EXTRA_BYTES = 64 * 1024;

const NOT_FOUND = new GrpcError(GrpcStatus.notFound, "Not Found");
const WRONG_METHOD = new GrpcError(GrpcStatus.unimplemented, "Method Not Allowed");

export class Gateway implements HttpTable {
  /** The bytes of all messages so far, counted as if they had been sent over gRPC. */
  readonly traffic: Traffic = { receivedBytes: 0, sentBytes: 0 };
  /** Limits the time that reading requests takes in one event loop iteration. */
  readonly pace: InputPace;

  readonly #dependencies: GatewayDependencies;
  readonly #context: GatewayContext;
  readonly #versionBehaviour: () => ResponseBehaviour;
  readonly #httpHandler: HttpHandler = (request) => this.#respond(request);

  constructor(options: GatewayOptions, dependencies: GatewayDependencies) {
    const { clock, mapError, log } = dependencies;
    const { messageBytesMax } = options;
    this.#dependencies = dependencies;
    this.#versionBehaviour = options.answers ?? (() => RESPONSE_BEHAVIOURS[OLDEST_VERSION]);
    this.pace = new InputPace(clock);
    this.#context = {
      clock,
      pace: this.pace,
      errors: new ErrorResponses(mapError, this.#versionBehaviour),
      limitLog: log === undefined ? undefined : new LimitLog(log),
      messageBytesMax,
      jsonBytesMax: messageBytesMax * JSON_BYTES_FACTOR + JSON_EXTRA_BYTES,
    };
  }

  /** The size limit of the JSON text of one request message. */
  get jsonBytesMax(): number {
    return this.#context.jsonBytesMax;
  }

  /**
   * Returns the handler of a path, or undefined if the path is outside of the gateway. Unknown
   * paths below `/v3/` have a handler, too, which rejects them in the gateway's format.
   */
  get(path: string): HttpHandler | undefined {
    if (path === "/v3") {
      return (request) => movedTo("/v3/", request, this.#versionBehaviour().redirectStatus);
    }
    return gatewayPath(path) === undefined ? undefined : this.#httpHandler;
  }

  async #respond(request: HttpRequest): Promise<HttpAnswer> {
    try {
      const route = routeOf(request);
      const handler = this.#dependencies.handlers.get(route.path);
      if (handler === undefined) {
        const methodName = route.path.split("/").at(-1);
        throw new GrpcError(GrpcStatus.unimplemented, `unknown method ${methodName}`);
      }
      return await this.#runCall(request, route, handler);
    } catch (error) {
      return this.#context.errors.callResponse(error);
    }
  }

  /** Runs a call until its response can begin. For a stream, that is its first message. */
  async #runCall(request: HttpRequest, route: GatewayRoute, handler: Handler): Promise<HttpAnswer> {
    const gateway = this.#context;
    const { clock, meterOf, observer } = this.#dependencies;
    const call = new GatewayCall(route.path, request, timeoutOf(request), clock);
    call.meter = meterOf?.(call, handler.kind);
    const observed = new ObservedCall(observer, this.traffic, handler.kind, call, clock);
    const context: CallContext = { gateway, request, route, call, observed };
    const reservation = this.#maybeReservation(request, handler);

    try {
      if (handler.kind === "bidirectional") {
        return await new BidirectionalStream(context).respond(handler.handle);
      }

      // Read the only request message. The metrics count the call only if that message is valid.
      const message = await this.#readSingleMessage(request, route, reservation);
      reservation?.onReceived();
      if (message.length >= LARGE_PIECE_BYTES) await this.pace.maybeWait(message.length);
      observed.begin();
      observed.onReceived(message);

      if (handler.kind === "serverStreaming") {
        return await respondWithStream(context, handler.handle, message);
      }
      const response = await runUnaryHandler(context, handler.handle, message);
      return { status: 200, headers: SUCCESS_HEADERS, body: unaryResponseBody(context, response) };
    } catch (error) {
      call.end();
      observed.end(gateway.errors.statusOf(error));
      throw error;
    } finally {
      reservation?.release();
    }
  }

  /**
   * Returns a reservation for a request that must wait for memory if it turns out to be large. As
   * over gRPC, that applies to the unary methods with large responses, under a memory limit.
   */
  #maybeReservation(request: HttpRequest, handler: Handler): RequestReservation | undefined {
    const { memory } = this.#dependencies;
    const isBudgeted = handler.kind === "unary" && handler.hasLargeAnswers === true;
    if (memory === undefined || !isBudgeted) return undefined;
    return new RequestReservation(memory, request, this.jsonBytesMax);
  }

  /**
   * Reads the first JSON value of a request, and returns it as an encoded message. As in etcd,
   * anything after that value is ignored, and an empty body is an empty message.
   */
  async #readSingleMessage(
    request: HttpRequest,
    route: GatewayRoute,
    reservation: RequestReservation | undefined,
  ): Promise<Uint8Array> {
    // The body of a request that overrides its method is a form, and carries no message.
    if (methodOverrideOf(request) !== undefined) return new Uint8Array(0);

    const document = await new DocumentReader(reservation ?? request, this.#context).next();
    if (document === undefined) return new Uint8Array(0);
    return requestMessageOf(route, document, this.#context);
  }
}

/** @throws GrpcError for an unknown path, or a method other than POST */
function routeOf(request: HttpRequest): GatewayRoute {
  const route = gatewayRoutes().get(gatewayPath(request.path)!);
  if (route === undefined) throw NOT_FOUND;
  if (request.method !== "POST") throw WRONG_METHOD;

  const override = methodOverrideOf(request);
  if (override !== undefined && override !== "POST") throw WRONG_METHOD;
  return route;
}

/** Returns the method that a form names in `X-HTTP-Method-Override`, which grpc-gateway honours. */
function methodOverrideOf(request: HttpRequest): string | undefined {
  if (request.header("content-type") !== "application/x-www-form-urlencoded") return undefined;
  const method = request.header("x-http-method-override") ?? "";
  return method === "" ? undefined : method.toUpperCase();
}
