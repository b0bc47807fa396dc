/**
 * Derives from a request's headers everything that the server must know before the request's body:
 * its handler, its timeout, its compression, and whether it is rejected.
 *
 * A client sends the same headers for most calls of a method, and HTTP/2 then passes on the same
 * `FieldBlock`. The result is cached on that block, so these calls parse nothing.
 *
 * Rejections have the texts of grpc-go in etcd 3.5.30.
 */
import { type FieldBlock, type OutgoingField, OutgoingFields } from "../http2/fields.ts";
import { maybeEarlyRejection, quoteBytes } from "./early-rejection.ts";
import { parseTimeout } from "./framing.ts";
import type { Handler, HandlerTable } from "./handler.ts";
import { GrpcError, GrpcStatus } from "./status.ts";

/** What a request's headers say. Many calls share one route. */
export interface Route {
  readonly path: string;
  /** Whether the request is meant as gRPC, to judge by its content type. */
  readonly isGrpc: boolean;
  /** Undefined for an unknown method, which then has a `rejection`. */
  readonly handler: Handler | undefined;
  /** The error with which the call fails before its handler runs, if it does. */
  readonly rejection: GrpcError | undefined;
  /** Whether the client's messages may be compressed. The responses are then compressed, too. */
  readonly gzip: boolean;
  /** The call's timeout, counted from when it was received. */
  readonly timeoutMs: number | undefined;
  /** The headers of the response. */
  readonly headers: OutgoingFields;
  /** The headers of a response that has only a status, which gRPC calls "Trailers-Only". */
  readonly trailersOnlyHeaders: readonly OutgoingField[];
}

const GRPC_TYPE = "application/grpc";
const PLAIN_HEADERS = OutgoingFields.constant([":status", "200"], ["content-type", GRPC_TYPE]);
const GZIP_HEADERS = OutgoingFields.constant(
  [":status", "200"],
  ["content-type", GRPC_TYPE],
  ["grpc-encoding", "gzip"],
);

/** A call with a shorter timeout fails at once. In etcd, it would expire before it starts, too. */
const TIMEOUT_MS_MIN = 0.01;

export class Router {
  readonly #handlers: HandlerTable;
  readonly #acceptsGzip: boolean;
  /** The names of the services that have handlers, such as `etcdserverpb.KV`. */
  readonly #services: ReadonlySet<string>;

  constructor(handlers: HandlerTable, acceptsGzip: boolean) {
    this.#handlers = handlers;
    this.#acceptsGzip = acceptsGzip;
    this.#services = new Set([...handlers.keys()].map((path) => serviceOf(path)));
  }

  routeOf(fields: FieldBlock): Route {
    fields.memo ??= this.#createRoute(fields);
    return fields.memo as Route;
  }

  #createRoute(fields: FieldBlock): Route {
    const path = fields.get(":path") ?? "";
    const handler = this.#handlers.get(path);

    // A content type that merely contains gRPC's type counts as gRPC, and is rejected as such.
    const types = fields.all("content-type");
    const subtype = types.map(maybeSubtype).findLast((found) => found !== undefined);
    const hasValidType = subtype !== undefined;
    const isGrpc = hasValidType || types.some((type) => type.toLowerCase().includes(GRPC_TYPE));
    const responseType = hasValidType && subtype !== "" ? `${GRPC_TYPE}+${subtype}` : GRPC_TYPE;

    const encoding = fields.all("grpc-encoding").at(-1) ?? "identity";
    const gzip = this.#acceptsGzip && encoding === "gzip";

    // A malformed timeout is one of the early rejections.
    const timeoutText = fields.all("grpc-timeout").at(-1);
    const timeout = timeoutText === undefined ? undefined : parseTimeout(timeoutText);
    const timeoutMs = typeof timeout === "number" ? timeout : undefined;

    const earlyRejection = isGrpc ? maybeEarlyRejection(fields, hasValidType) : undefined;
    const unsupportedEncoding = gzip || encoding === "identity" ? undefined : encoding;
    const rejection =
      earlyRejection?.error ?? this.#maybeRejection(path, handler, unsupportedEncoding, timeoutMs);

    return {
      path,
      isGrpc,
      handler,
      rejection,
      gzip,
      timeoutMs,
      headers: responseHeaders(responseType, gzip),
      trailersOnlyHeaders: [
        {
          name: ":status",
          value: String(earlyRejection?.httpStatus ?? 200),
          reused: earlyRejection === undefined,
        },
        { name: "content-type", value: responseType, reused: responseType === GRPC_TYPE },
      ],
    };
  }

  /** Returns the error of a call whose headers are well-formed, but which cannot be served. */
  #maybeRejection(
    path: string,
    handler: Handler | undefined,
    unsupportedEncoding: string | undefined,
    timeoutMs: number | undefined,
  ): GrpcError | undefined {
    if (handler === undefined) {
      return new GrpcError(GrpcStatus.unimplemented, this.#unknownPathText(path));
    }
    if (unsupportedEncoding !== undefined) {
      const name = JSON.stringify(unsupportedEncoding);
      const text = `grpc: Decompressor is not installed for grpc-encoding ${name}`;
      return new GrpcError(GrpcStatus.unimplemented, text);
    }
    if (timeoutMs !== undefined && timeoutMs < TIMEOUT_MS_MIN) {
      return new GrpcError(GrpcStatus.deadlineExceeded, "context deadline exceeded");
    }
    return undefined;
  }

  #unknownPathText(path: string): string {
    const lastSlash = path.lastIndexOf("/");
    if (lastSlash < 1 || !path.startsWith("/")) return `malformed method name: ${quoteBytes(path)}`;

    const service = serviceOf(path);
    if (!this.#services.has(service)) return `unknown service ${service}`;
    return `unknown method ${path.slice(lastSlash + 1)} for service ${service}`;
  }
}

/** Returns the service in a path of the form `/service/method`. */
function serviceOf(path: string): string {
  return path.slice(1, path.lastIndexOf("/"));
}

function responseHeaders(contentType: string, gzip: boolean): OutgoingFields {
  if (contentType === GRPC_TYPE) return gzip ? GZIP_HEADERS : PLAIN_HEADERS;
  const encoding = gzip ? [{ name: "grpc-encoding", value: "gzip" }] : [];
  return OutgoingFields.of(
    { name: ":status", value: "200" },
    { name: "content-type", value: contentType },
    ...encoding,
  );
}

/**
 * Returns what follows `application/grpc+` or `application/grpc;` in a content type: a format such
 * as `proto`, or parameters. The response repeats it. The result is empty for `application/grpc`
 * itself, and undefined for a type that is not gRPC's.
 */
function maybeSubtype(contentType: string): string | undefined {
  const match = /^application\/grpc(?:$|[+;](.*)$)/s.exec(contentType.toLowerCase());
  if (match === null) return undefined;
  return match[1] ?? "";
}
