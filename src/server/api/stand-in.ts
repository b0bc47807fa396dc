/**
 * Serves the client and metrics ports while no member runs behind them.
 *
 * Normally, connections simply wait until the member has started. But under autopilot, a healthy
 * process can be without a member for hours. The stand-in then shows that the process is alive,
 * that it is not ready, and why:
 *
 *     /livez                       200
 *     /readyz, /health             503, with the reason
 *     /metrics, monitoring pages   are served
 *     any other HTTP request       503 with the reason; a program's API request is disconnected
 *     any gRPC call                UNAVAILABLE
 *
 * Clients must move on to another member. So wherever a reason could keep a client from doing that,
 * the stand-in imitates a member that is down.
 */
import { kibibytes } from "../../base/units.ts";
import type { Clock } from "../../base/platform/clock.ts";
import type { ClientSecurity, Handler } from "../../net/grpc/handler.ts";
import type { SharedPort } from "../../net/grpc/port.ts";
import { GRPC_SERVER_DEFAULTS, GrpcServer } from "../../net/grpc/server.ts";
import { type HttpAnswer, type HttpRequest, plainAnswer } from "../../net/http/messages.ts";
import { HttpServer } from "../../net/http/server.ts";
import { GrpcError, GrpcStatus, NO_CONNECTION_TEXT } from "../../net/grpc/status.ts";
import { createGate } from "./access-control.ts";
import { type ClientPortOptions, type ServablePort, withHttpDefaults } from "./client-port.ts";
import { toClientError } from "./errors.ts";
import { metricsResponse, onlyGet, type MetricsPage } from "./http.ts";
import { isStranger, type PageHandler, pageOn, type StrangerRule } from "./strangers.ts";

export interface StandInDependencies extends StrangerRule {
  readonly clock: Clock;
  /** Says why no member runs, in words that this client is allowed to read. */
  readonly reason: (security: ClientSecurity | undefined, isStranger: boolean) => string;
  /** Renders the page `/metrics`. */
  readonly metricsPage: () => Promise<MetricsPage>;
  /** The pages for monitoring that need no member, by path. */
  readonly monitoringEndpoints: ReadonlyMap<string, PageHandler>;
}

/** Says why no member runs, to a client with these TLS credentials. */
type ReasonFor = (security: ClientSecurity | undefined) => string;

/**
 * The gRPC calls whose error has the reason. A person uses these calls to inspect a member, and
 * clients repeat them at another member whatever the error's text is. Other calls get
 * `NO_CONNECTION_TEXT`, after which etcd's Go client sends even a write to another member.
 */
const CALLS_WITH_REASON = /\/(Range|Status|MemberList)$|^\/grpc\.health\./;

/** The paths of the JSON gateway and of the v2 API. */
const API_PATHS = /^\/v[23]/;
/** The user agents of programs with which a person inspects one member. */
const INTERACTIVE_USER_AGENTS = /^(curl|Wget|HTTPie|Mozilla)\//;

/** The limit for requests. It can be low, because the stand-in uses the content of none. */
const MESSAGE_BYTES_MAX = kibibytes(64);

/**
 * Serves a port with the stand-in, until the returned port is stopped.
 *
 * @param options the options that the port has when a member serves it
 */
export function serveStandIn(
  port: ServablePort,
  dependencies: StandInDependencies,
  options: Pick<ClientPortOptions, "http" | "tls" | "allowPlaintext">,
): SharedPort {
  const { clock } = dependencies;
  const { tls, allowPlaintext = false } = options;
  const reasonFor: ReasonFor = (security) =>
    dependencies.reason(security, isStranger(dependencies, security));

  const usesCommonNames = (): boolean => false;
  const http = new HttpServer(
    {
      bodyBytesMax: MESSAGE_BYTES_MAX,
      gate: createGate(withHttpDefaults(options.http), usesCommonNames),
    },
    {
      clock,
      table: { get: (path) => pageOn(dependencies, endpointAt(path, reasonFor, dependencies)) },
    },
  );
  const grpc = new GrpcServer(
    { ...GRPC_SERVER_DEFAULTS, messageBytesMax: MESSAGE_BYTES_MAX },
    { clock, handlers: new RejectingHandlers(reasonFor), mapError: toClientError, plain: http },
  );
  return port.serve({ clock, grpc, http, tls, allowPlaintext });
}

/** A table of gRPC handlers that has a handler for every path. Each handler rejects its calls. */
class RejectingHandlers extends Map<string, Handler> {
  readonly #reasonFor: ReasonFor;

  constructor(reasonFor: ReasonFor) {
    super();
    this.#reasonFor = reasonFor;
  }

  override get(path: string): Handler {
    return {
      kind: "bidirectional",
      handle: (_stream, { security }) => {
        const text = CALLS_WITH_REASON.test(path)
          ? `walnut: ${this.#reasonFor(security)}`
          : NO_CONNECTION_TEXT;
        throw new GrpcError(GrpcStatus.unavailable, text);
      },
    };
  }
}

/** Returns the HTTP handler for a path, as the table at the top of this file lists them. */
function endpointAt(
  path: string,
  reasonFor: ReasonFor,
  { metricsPage, monitoringEndpoints }: StandInDependencies,
): PageHandler {
  if (path === "/metrics") return async (request) => metricsResponse(await metricsPage(), request);
  if (/^\/livez(\/|$)/.test(path)) return onlyGet(() => plainAnswer(200, "ok"));
  if (/^\/readyz(\/|$)/.test(path)) {
    return onlyGet(({ security }) =>
      plainAnswer(503, `[-]autopilot failed: ${reasonFor(security)}\n`),
    );
  }
  if (path === "/health") {
    return onlyGet(({ security }) =>
      plainAnswer(503, JSON.stringify({ health: "false", reason: reasonFor(security) })),
    );
  }

  const monitoringPage = monitoringEndpoints.get(path);
  if (monitoringPage !== undefined) return monitoringPage;
  return (request) => rejectHttpRequest(path, request, reasonFor);
}

/**
 * Returns a 503 in the format of the gateway's errors. If a program calls the API, this first
 * closes the connection: Patroni stays with a member that responds, whatever the status, but every
 * client leaves a member that seems to be down.
 */
function rejectHttpRequest(path: string, request: HttpRequest, reasonFor: ReasonFor): HttpAnswer {
  const isFromPerson = INTERACTIVE_USER_AGENTS.test(request.header("user-agent") ?? "");
  if (API_PATHS.test(path) && !isFromPerson) request.disconnect?.();

  const error = { code: GrpcStatus.unavailable, message: `walnut: ${reasonFor(request.security)}` };
  return {
    status: 503,
    headers: { "content-type": "application/json" },
    body: JSON.stringify(error),
  };
}
