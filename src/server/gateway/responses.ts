/**
 * The formats of the gateway's responses, which are those of grpc-gateway.
 *
 * | outcome                                 | HTTP status      | body                             |
 * | --------------------------------------- | ---------------- | -------------------------------- |
 * | a unary call succeeds                   | 200              | the message                      |
 * | a stream sends a message                | 200              | a line `{"result":MESSAGE}`      |
 * | a unary call fails, or a bad request    | by the gRPC code | `{"code":…,"message":…}`         |
 * | a stream fails before its first message | by the gRPC code | a line `{"error":{"code":…, …}}` |
 * | a stream fails later                    | 200 was sent     | such an error line, at the end   |
 */
import type { ResponseBehaviour } from "../../base/versions/responses.ts";
import { type ErrorMapper, joinParts, type MessageInParts } from "../../net/grpc/handler.ts";
import { GrpcStatus } from "../../net/grpc/status.ts";
import type { HttpAnswer } from "../../net/http/messages.ts";
import { JsonError } from "./json/json-reader.ts";

/** The HTTP status for each gRPC status, as in grpc-gateway. */
const HTTP_STATUS: Readonly<Record<number, number>> = {
  [GrpcStatus.ok]: 200,
  [GrpcStatus.cancelled]: 408,
  [GrpcStatus.unknown]: 500,
  [GrpcStatus.invalidArgument]: 400,
  [GrpcStatus.deadlineExceeded]: 504,
  [GrpcStatus.notFound]: 404,
  [GrpcStatus.alreadyExists]: 409,
  [GrpcStatus.permissionDenied]: 403,
  [GrpcStatus.resourceExhausted]: 429,
  [GrpcStatus.failedPrecondition]: 400,
  [GrpcStatus.aborted]: 409,
  [GrpcStatus.outOfRange]: 400,
  [GrpcStatus.unimplemented]: 501,
  [GrpcStatus.internal]: 500,
  [GrpcStatus.unavailable]: 503,
  [GrpcStatus.dataLoss]: 500,
  [GrpcStatus.unauthenticated]: 401,
};

const JSON_HEADERS = { "content-type": "application/json" };

/**
 * The headers of a response that has a message. grpc-gateway passes on the headers of the gRPC
 * response as metadata, and one of them is its content type.
 */
export const SUCCESS_HEADERS = {
  ...JSON_HEADERS,
  "grpc-metadata-content-type": "application/grpc",
};

/** An encoded message from a handler: either its bytes, or a generator of their parts. */
export type ResponseMessage = Uint8Array | MessageInParts;

/** Returns a handler's message in one array. */
export function bytesOf(message: ResponseMessage): Uint8Array {
  return message instanceof Uint8Array ? message : joinParts(message);
}

/** Returns the line of a stream for the JSON of one message. */
export function resultLine(json: string): string {
  return `{"result":${json}}\n`;
}

/** Converts errors to responses. A member that acts as etcd 3.5 adds that version's older fields. */
export class ErrorResponses {
  readonly #mapError: ErrorMapper;
  readonly #versionBehaviour: () => ResponseBehaviour;

  constructor(mapError: ErrorMapper, versionBehaviour: () => ResponseBehaviour) {
    this.#mapError = mapError;
    this.#versionBehaviour = versionBehaviour;
  }

  /** Returns the gRPC status of an error. */
  statusOf(error: unknown): number {
    return this.#describe(error).status;
  }

  /** Returns the response for a failed unary call, or for a request that is invalid. */
  callResponse(error: unknown): HttpAnswer {
    const { status, text } = this.#describe(error);
    const oldFields = this.#versionBehaviour().hasOldGatewayFields ? { error: text } : {};
    const body = JSON.stringify({ ...oldFields, code: status, message: text });
    return { status: httpStatusOf(status), headers: JSON_HEADERS, body };
  }

  /** Returns the response for a stream that fails before its first message. */
  streamResponse(error: unknown): HttpAnswer {
    const status = httpStatusOf(this.statusOf(error));
    return { status, headers: JSON_HEADERS, body: this.streamLine(error) };
  }

  /** Returns the last line of a stream that has failed. */
  streamLine(error: unknown): string {
    const { status, text } = this.#describe(error);
    const oldFields = this.#versionBehaviour().hasOldGatewayFields
      ? { grpc_code: status, http_code: httpStatusOf(status) }
      : {};
    return `${JSON.stringify({ error: { code: status, message: text, ...oldFields } })}\n`;
  }

  #describe(error: unknown): ReturnType<ErrorMapper> {
    if (error instanceof JsonError) {
      return { status: GrpcStatus.invalidArgument, text: error.detail };
    }
    return this.#mapError(error);
  }
}

function httpStatusOf(grpcStatus: number): number {
  return HTTP_STATUS[grpcStatus] ?? 500;
}
