/**
 * Finds the status with which a call of Walnut's gRPC client has ended. It is normally in the
 * server's trailers. If the call has ended without them, the status is derived from what has ended
 * it: the error page of a proxy, a reset of the stream, or the loss of the connection.
 */
import { textFromUtf8 } from "../../base/binary/text.ts";
import { GrpcError, GrpcStatus } from "../grpc/status.ts";
import type { EarlyEnd } from "../http2/client-listener.ts";
import type { FieldBlock } from "../http2/fields.ts";
import { ErrorCode } from "../http2/frames.ts";

/**
 * Is stored in the `memo` of trailers that report success. The HPACK decoder returns the same
 * `FieldBlock` for repeated trailers, so they need to be read only once.
 */
const OK = Symbol("ok");

/** gRPC's table for responses that have an HTTP status, but no gRPC status. */
const STATUS_BY_HTTP_STATUS: Readonly<Record<string, GrpcStatus>> = {
  400: GrpcStatus.internal,
  401: GrpcStatus.unauthenticated,
  403: GrpcStatus.permissionDenied,
  404: GrpcStatus.unimplemented,
  429: GrpcStatus.unavailable,
  502: GrpcStatus.unavailable,
  503: GrpcStatus.unavailable,
  504: GrpcStatus.unavailable,
};

/**
 * Returns the error that a call's trailers report, or undefined if the call has succeeded.
 *
 * @param trailers the trailers, or the headers of a response that has no content
 * @param httpStatus from the response's headers. It is used if there is no gRPC status, as in the
 *   responses of proxies.
 * @param contentType from the same headers
 */
export function maybeTrailersError(
  trailers: FieldBlock,
  httpStatus: string,
  contentType: string | undefined,
): GrpcError | undefined {
  if (trailers.memo === OK) return undefined;
  const status = trailers.get("grpc-status");
  if (status === "0") {
    trailers.memo = OK;
    return undefined;
  }

  if (status === undefined) {
    return beganAsGrpc(httpStatus, contentType) ? cutShortError() : httpError(httpStatus);
  }
  const code = /^\d{1,3}$/.test(status) ? Number(status) : GrpcStatus.unknown;
  return new GrpcError(code as GrpcStatus, decodeStatusText(trailers.get("grpc-message") ?? ""));
}

/** Returns the error for a response that ends with its body, such as the error page of a proxy. */
export function missingTrailersError(
  httpStatus: string,
  contentType: string | undefined,
): GrpcError {
  if (httpStatus !== "200") return httpError(httpStatus);
  if (beganAsGrpc(httpStatus, contentType)) return cutShortError();
  return new GrpcError(GrpcStatus.internal, "the response has no trailers");
}

/**
 * Returns the error for a stream that has ended before its response was complete.
 *
 * @param cause why the connection has ended, if it has
 */
export function earlyEndError(end: EarlyEnd, cause: Error | undefined): GrpcError {
  switch (end.kind) {
    case "refused":
      return new GrpcError(GrpcStatus.unavailable, "Stream refused by server");
    case "lost":
      // A cause with a status means that this side has closed the connection.
      if (cause instanceof GrpcError) return cause;
      return new GrpcError(GrpcStatus.unavailable, connectionLossText(cause), { cause });
    case "invalid":
      return new GrpcError(
        GrpcStatus.internal,
        `the server's response violates HTTP/2: ${end.text}`,
      );
    case "reset":
      return resetError(end.code);
  }
}

/** Returns the error for a unary call that reports success, but has no complete message. */
export function noMessageError(): GrpcError {
  return new GrpcError(GrpcStatus.unimplemented, "No message received");
}

/** Returns the error for a unary call in which more data follows the message. */
export function tooManyResponsesError(): GrpcError {
  return new GrpcError(GrpcStatus.unimplemented, "Too many responses received");
}

/** Returns the error for a call that its own user has canceled. */
export function canceledOnClientError(): GrpcError {
  return new GrpcError(GrpcStatus.cancelled, "Cancelled on client");
}

/** Returns the error for a call, or a wait for a connection, whose deadline has passed. */
export function deadlineExceededError(cause?: Error): GrpcError {
  return new GrpcError(GrpcStatus.deadlineExceeded, "context deadline exceeded", { cause });
}

/** Decodes `grpc-message`. `%XX` stands for a byte of UTF-8, and any other character for itself. */
function decodeStatusText(text: string): string {
  if (!text.includes("%")) return text;
  const bytes: number[] = [];
  let offset = 0;
  while (offset < text.length) {
    const isEscape = /^%[0-9a-f]{2}/i.test(text.slice(offset, offset + 3));
    if (isEscape) {
      bytes.push(Number.parseInt(text.slice(offset + 1, offset + 3), 16));
      offset += 3;
    } else {
      bytes.push(text.charCodeAt(offset));
      offset++;
    }
  }
  return textFromUtf8(Uint8Array.from(bytes));
}

/** Whether a response's headers are those of gRPC. */
function beganAsGrpc(httpStatus: string, contentType: string | undefined): boolean {
  return httpStatus === "200" && /^application\/grpc($|[+;])/.test(contentType ?? "");
}

/** Returns the error for a gRPC response that was cut short, as by a proxy that loses its server. */
function cutShortError(): GrpcError {
  return new GrpcError(GrpcStatus.internal, "the gRPC response ended without a status");
}

function httpError(httpStatus: string): GrpcError {
  const status = STATUS_BY_HTTP_STATUS[httpStatus] ?? GrpcStatus.unknown;
  return new GrpcError(status, `Received HTTP status code ${httpStatus}`);
}

function connectionLossText(cause: Error | undefined): string {
  const isResetOrTimeout =
    cause !== undefined &&
    "code" in cause &&
    ["ECONNRESET", "ETIMEDOUT"].includes(String(cause.code));
  return isResetOrTimeout ? cause.message : "Connection dropped";
}

/** Returns the error for the code of an RST_STREAM frame. */
function resetError(code: number): GrpcError {
  switch (code) {
    case ErrorCode.cancel:
      return new GrpcError(GrpcStatus.cancelled, "Call cancelled");
    case ErrorCode.enhanceYourCalm:
      return new GrpcError(
        GrpcStatus.resourceExhausted,
        "Bandwidth exhausted or memory limit exceeded",
      );
    case ErrorCode.inadequateSecurity:
      return new GrpcError(GrpcStatus.permissionDenied, "Protocol not secure enough");
    case ErrorCode.noError:
      return new GrpcError(
        GrpcStatus.internal,
        "Received RST_STREAM with code 0 (Call ended without gRPC status)",
      );
    case ErrorCode.internalError:
      return new GrpcError(
        GrpcStatus.internal,
        "Received RST_STREAM with code 2 (Internal server error)",
      );
    default:
      return new GrpcError(GrpcStatus.internal, `Received RST_STREAM with code ${code}`);
  }
}
