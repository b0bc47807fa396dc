/**
 * The steps that the handlers of all gRPC services share.
 *
 * The transport knows nothing of etcd, and passes a handler only bytes and a `Call`. The member
 * knows nothing of gRPC, and expects a message and a `CallContext`. A handler connects the two:
 *
 * 1. `decodeRequest` converts the bytes to a message.
 * 2. `checkCall` makes the checks that etcd has in its gRPC interceptors.
 * 3. The handler validates the message (`services/checks.ts`), and calls the member with
 *    `contextOf(call)`.
 * 4. The handler encodes the response. If it throws instead, `errors.ts` finds the gRPC status.
 *
 * `unary` builds such a handler for a method with one request and one response.
 */
import { isUtf8 } from "node:buffer";
import { WireError } from "../../base/binary/wire.ts";
import type { Call, Handler } from "../../net/grpc/handler.ts";
import { GrpcError } from "../../net/grpc/status.ts";
import type { Clock } from "../../base/platform/clock.ts";
import type { BinaryWriter } from "../../base/proto/binary.ts";
import type { CallContext, ClientShare } from "../member/contract.ts";
import type { MemberServices } from "../member/services.ts";
import type { Metrics, Tally } from "../member/metrics.ts";
import { type ResponseBehaviour, RESPONSE_BEHAVIOURS } from "../../base/versions/responses.ts";
import { ApiError, CLIENT_ERRORS, MalformedRequest } from "./errors.ts";
import type { ServingState } from "./serving-state.ts";
import { CallAccount } from "./usage/call-account.ts";

/** The functions that are generated for each protobuf message. */
export interface Codec<Message> {
  encode(message: Message): BinaryWriter;
  decode(bytes: Uint8Array): Message;
}

export interface ServiceDependencies {
  readonly clock: Clock;
  readonly member: MemberServices;
  readonly metrics: Metrics;
  /** The status that the Health service reports. Without it, the status is always SERVING. */
  readonly serving?: ServingState;
}

/** A handler with its gRPC path, such as `/etcdserverpb.KV/Put`. */
export type HandlerEntry = [path: string, handler: Handler];

type UnaryHandler = Handler & { kind: "unary" };

/** Whether a learner serves this request. As in etcd, a learner rejects most requests. */
export type LearnerRule<Request> = (request: Request) => boolean;

const neverOnLearner = (): boolean => false;

/** The value of the label `type` in `etcd_server_client_requests_total`. */
type CallType = "unary" | "stream";

/**
 * Clients can send any text as their version, so the number of series is limited. Further versions
 * are counted as unknown.
 */
const VERSION_SERIES_MAX = 64;
const UNKNOWN_VERSION = "unknown";

/**
 * Caches the series of `etcd_server_client_requests_total` for each member's metrics, by the type
 * of the call and then by the client's version.
 */
const requestTallies = new WeakMap<Metrics, Record<CallType, Map<string, Tally>>>();

/**
 * Returns the details in which responses depend on the etcd version that the member acts as. Call
 * it anew for each request, because that version can change while the member runs.
 */
export function behaviourOf(member: Pick<MemberServices, "ownVersion">): ResponseBehaviour {
  return RESPONSE_BEHAVIOURS[member.ownVersion.version];
}

/**
 * Builds the handler of a method with one request and one response. The handler decodes the
 * request, calls `checkCall`, passes the request to `serve`, and encodes the result.
 */
export function unary<Request, Response>(
  dependencies: ServiceDependencies,
  requestCodec: Codec<Request>,
  responseCodec: Pick<Codec<Response>, "encode">,
  serve: (request: Request, context: CallContext) => Promise<Response> | Response,
  isServedByLearner: LearnerRule<Request> = neverOnLearner,
): UnaryHandler {
  const encode = (response: Response): Uint8Array => responseCodec.encode(response).finish();
  return unaryWithEncoder(dependencies, requestCodec, encode, serve, isServedByLearner);
}

/** Like `unary`, with a custom function that encodes the response and may be asynchronous. */
export function unaryWithEncoder<Request, Response>(
  dependencies: ServiceDependencies,
  requestCodec: Codec<Request>,
  encode: (response: Response) => Uint8Array | Promise<Uint8Array>,
  serve: (request: Request, context: CallContext) => Promise<Response> | Response,
  isServedByLearner: LearnerRule<Request> = neverOnLearner,
): UnaryHandler {
  return {
    kind: "unary",
    handle: async (bytes, call) => {
      const request = decodeRequest(requestCodec, bytes);
      checkCall(dependencies, call, "unary", isServedByLearner(request));
      return encode(await serve(request, contextOf(call)));
    },
  };
}

/**
 * Decodes a request, and converts the decoder's errors to the errors that a client gets.
 *
 * @throws MalformedRequest if the bytes are not a message
 * @throws ApiError if a transaction is nested too deeply to be decoded
 */
export function decodeRequest<Request>(codec: Codec<Request>, bytes: Uint8Array): Request {
  try {
    return codec.decode(bytes);
  } catch (error) {
    if (!(error instanceof WireError)) throw error;
    if (error.code === "WIRE_TOO_DEEP") throw new ApiError("API_TOO_MANY_OPERATIONS", error.detail);
    throw new MalformedRequest("grpc: error unmarshalling request", error);
  }
}

/**
 * Makes the checks of etcd's `newUnaryInterceptor` and `newStreamInterceptor`, and counts the call
 * by its client's version.
 *
 * Throws if this member is a learner and learners do not serve the call, if the client's version is
 * invalid, or if the client requires a leader and there is none.
 */
export function checkCall(
  dependencies: ServiceDependencies,
  call: Call,
  type: CallType,
  isServedByLearner: boolean,
): void {
  const { member } = dependencies;
  if (!isServedByLearner && member.cluster.isLearner()) {
    throw new ApiError("API_NOT_FOR_LEARNER", "this member is a learner");
  }

  const clientVersion = call.metadata("client-api-version") ?? UNKNOWN_VERSION;
  requestTally(dependencies, type, clientVersion).add(1);

  if (requiresLeader(call) && member.leadership.leader === 0n) {
    const { status, text } = CLIENT_ERRORS.SERVER_NO_LEADER;
    throw new GrpcError(status, text);
  }
}

/**
 * Whether the client wants its call to fail while the member knows no leader. etcd's Go client asks
 * for that with `WithRequireLeader`.
 */
export function requiresLeader(call: Call): boolean {
  return call.metadata("hasleader") === "true";
}

/**
 * Returns the series that counts the calls of this type from clients of this version.
 *
 * @throws ApiError if a new version is not UTF-8, and the member's etcd version checks that
 */
function requestTally(
  dependencies: ServiceDependencies,
  type: CallType,
  clientVersion: string,
): Tally {
  const { member, metrics } = dependencies;
  let byType = requestTallies.get(metrics);
  if (byType === undefined) {
    byType = { unary: new Map(), stream: new Map() };
    requestTallies.set(metrics, byType);
  }
  const byVersion = type === "unary" ? byType.unary : byType.stream;
  const known = byVersion.get(clientVersion);
  if (known !== undefined) return known;

  if (behaviourOf(member).checksClientVersion && !isUtf8(Buffer.from(clientVersion, "latin1"))) {
    throw new ApiError("API_BAD_CLIENT_VERSION", "the metadata client-api-version is not UTF-8");
  }
  const isFull = byType.unary.size + byType.stream.size >= VERSION_SERIES_MAX;
  if (isFull && clientVersion !== UNKNOWN_VERSION) {
    return requestTally(dependencies, type, UNKNOWN_VERSION);
  }

  const labels = { type, client_api_version: clientVersion };
  const tally = metrics.tally("etcd_server_client_requests_total", labels);
  byVersion.set(clientVersion, tally);
  return tally;
}

/** Returns what the member needs to know of a call: who makes it, and whether it still waits. */
export function contextOf(call: Call): CallContext {
  const token = call.metadata("token") ?? call.metadata("authorization");
  return token === undefined ? new LazyContext(call) : new LazyContextWithToken(call, token);
}

/**
 * A context that reads each field from the call only when the member asks for it. Most calls need
 * none of the fields, and reading `signal` or `share` creates an object.
 */
class LazyContext implements CallContext {
  readonly #call: Call;

  constructor(call: Call) {
    this.#call = call;
  }

  /** Undefined if the certificate's owner may be making the call on behalf of somebody else. */
  get commonName(): string | undefined {
    const call = this.#call;
    const { security } = call;
    if (security?.commonName === undefined) return undefined;

    // A gateway like etcd's shows its own certificate for the requests of all its clients.
    const isFromGateway = call.metadata("grpcgateway-accept") !== undefined;
    if (isFromGateway) return undefined;

    // A web page can imitate gRPC, and the browser would add its user's certificate.
    const isFromWebPage =
      security.gatewayCertAuth === true && call.metadata("origin") !== undefined;
    return isFromWebPage ? undefined : security.commonName;
  }

  get certificateName(): string | undefined {
    return this.#call.security?.commonName;
  }

  get signal(): AbortSignal {
    return this.#call.signal;
  }

  get isAbandoned(): boolean | undefined {
    return this.#call.isAbandoned;
  }

  get receivedAt(): number | undefined {
    return this.#call.receivedAt;
  }

  get share(): ClientShare | undefined {
    return CallAccount.of(this.#call);
  }
}

class LazyContextWithToken extends LazyContext {
  readonly token: string;

  constructor(call: Call, token: string) {
    super(call);
    this.token = token;
  }
}
