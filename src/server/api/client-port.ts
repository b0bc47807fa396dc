/**
 * Assembles the servers behind a member's client ports. Start here to see how a request reaches the
 * member.
 *
 *     gRPC  ──────────────────────────────────────▶ handlers (services/) ──▶ member
 *     HTTP  ──▶ gate (access-control.ts) ──┬──▶ JSON gateway, below /v3/ ──▶ the same handlers
 *                                          └──▶ /version, /health, /metrics (http.ts), /walnut/…
 *
 * As in etcd, a client port usually speaks both gRPC and HTTP. With `--listen-client-http-urls`,
 * each protocol has its own ports. A port from `--listen-metrics-urls` serves only metrics, health
 * checks and other pages for monitoring.
 */
import { type Optional, withoutUndefined } from "../../base/input/optional.ts";
import { REQUEST_OVERHEAD_BYTES } from "../../base/limits.ts";
import { QUOTAS_PATH } from "../reports/quota-page.ts";
import type { CallObserver, HandlerTable, Traffic } from "../../net/grpc/handler.ts";
import { BoundPort, type PortTls, type SharedPort } from "../../net/grpc/port.ts";
import { type HttpHandler, HttpServer } from "../../net/http/server.ts";
import { GRPC_SERVER_DEFAULTS, GrpcServer, type GrpcServerOptions } from "../../net/grpc/server.ts";
import { Gateway } from "../gateway/gateway.ts";
import { GatewaySockets } from "../gateway/websocket.ts";
import type { Clock } from "../../base/platform/clock.ts";
import type { Log } from "../../base/platform/log.ts";
import { RepeatedWarnings } from "../../base/platform/repeated-warnings.ts";
import type { Address } from "../../base/platform/address.ts";
import type { MemberServices } from "../member/services.ts";
import type { Metrics } from "../member/metrics.ts";
import {
  ACCESS_CONTROL_DEFAULTS,
  type AccessControl,
  createGate,
  createMetricsGate,
} from "./access-control.ts";
import { type ClientError, toClientErrorOfVersion } from "./errors.ts";
import { FormerClients } from "./former-clients.ts";
import { createHttpTable, createMetricsTable, type HttpDependencies, onlyGet } from "./http.ts";
import { quotasPage } from "./quotas-page.ts";
import { behaviourOf } from "./request-handling.ts";
import { createHandlers } from "./services/handlers.ts";
import type { ClientUsage } from "./usage/client-usage.ts";
import { USAGE_PATH } from "../usage/report.ts";
import type { ServingState } from "./serving-state.ts";
import { type PageHandler, pageOn, type StrangerRule } from "./strangers.ts";

export interface ClientPortDependencies extends StrangerRule {
  readonly clock: Clock;
  readonly member: MemberServices;
  readonly metrics: Metrics;
  /** Renders the page `/metrics`. */
  readonly exposition: HttpDependencies["exposition"];
  /** Is told of the start and the end of each call, for metrics and for the log of slow calls. */
  readonly observer?: CallObserver;
  /** Counts the calls by client, and shares the member's thread among the clients. */
  readonly usage?: ClientUsage;
  /** Receives warnings about clients that reach a limit or are rejected. */
  readonly log?: Log;
  /** The status that gRPC's Health service reports. */
  readonly serving?: ServingState;
  /** Additional HTTP endpoints, by path, which only client ports serve. */
  readonly moreEndpoints?: ReadonlyMap<string, PageHandler>;
  /** Additional HTTP endpoints, by path, which metrics ports serve as well. */
  readonly monitoringEndpoints?: HttpDependencies["monitoringEndpoints"];
  /**
   * Is called with the byte counters of the port's gRPC server, and with the counters of its
   * gateway. The counters keep growing as long as the port is open.
   */
  readonly onTrafficCounters?: (traffic: Readonly<Traffic>) => void;
  /** Wraps the gRPC handlers, for tests that delay or reject calls. The port serves the result. */
  readonly wrap?: (handlers: HandlerTable) => HandlerTable;
}

/** Options for HTTP on a client port. */
export interface ClientHttpOptions extends AccessControl {
  /** Whether the JSON gateway is served. This is etcd's `--enable-grpc-gateway`. */
  readonly gateway: boolean;
  /**
   * Whether the common name of a client certificate is the user at the gateway too, as over gRPC.
   * Default: false, as in etcd.
   */
  readonly gatewayCertAuth?: boolean;
}

const CLIENT_HTTP_DEFAULTS: ClientHttpOptions = {
  ...ACCESS_CONTROL_DEFAULTS,
  gateway: true,
};

/**
 * The protocols that a port serves. It serves only one of them if HTTP has its own addresses
 * (`--listen-client-http-urls`).
 */
export type ClientTraffic = "grpc+http" | "grpc" | "http";

export interface ClientPortOptions extends Partial<GrpcServerOptions> {
  /** Default: both protocols. */
  readonly traffic?: ClientTraffic;
  /** Default: `CLIENT_HTTP_DEFAULTS`. */
  readonly http?: Optional<ClientHttpOptions> | undefined;
  readonly tls?: PortTls | undefined;
  /** Whether a port with TLS also accepts clients without TLS. */
  readonly allowPlaintext?: boolean;
}

/**
 * A bound port on which a server can be started. It is a `BoundPort`, or a wrapper that keeps the
 * address bound when the server stops, so that a member and the stand-in can serve it in turn.
 */
export type ServablePort = Pick<BoundPort, "serve">;

type TlsOptions = Pick<ClientPortOptions, "tls" | "allowPlaintext">;

/**
 * Binds an address and serves clients on it. The result has the address that was bound, and its
 * method `stop` closes the port.
 *
 * @throws PortError if the address cannot be used
 */
export async function openClientPort(
  address: Address,
  dependencies: ClientPortDependencies,
  options: ClientPortOptions = {},
): Promise<SharedPort> {
  const port = await BoundPort.bind(address);
  return serveClientPort(port, dependencies, options);
}

/**
 * Begins to serve clients on a port that was bound before the member started. Connections that have
 * arrived in the meantime have waited, and are served now.
 */
export function serveClientPort(
  port: ServablePort,
  dependencies: ClientPortDependencies,
  options: ClientPortOptions = {},
): SharedPort {
  const { clock, observer, usage, log } = dependencies;
  const {
    traffic = "grpc+http",
    http: httpOptions,
    tls,
    allowPlaintext = false,
    ...grpcOptions
  } = options;
  const ownHandlers = createHandlers(dependencies);
  const handlers = dependencies.wrap?.(ownHandlers) ?? ownHandlers;

  let http: HttpServer | undefined;
  if (traffic !== "grpc") {
    http = createHttpServer(dependencies, handlers, withHttpDefaults(httpOptions));
    if (traffic === "http") {
      return serveOnlyHttp(port, dependencies, http, { tls, allowPlaintext }, grpcOptions);
    }
  }

  const grpc = new GrpcServer(
    { ...GRPC_SERVER_DEFAULTS, messageBytesMax: messageBytesMaxOf(dependencies), ...grpcOptions },
    {
      clock,
      handlers,
      log,
      memory: dependencies.member.memory,
      meters: usage === undefined ? undefined : () => usage.connectionMeters(),
      mapError: createErrorMapper(dependencies),
      ...(http === undefined ? {} : { plain: http }),
      ...(observer === undefined ? {} : { observer }),
    },
  );
  dependencies.onTrafficCounters?.(grpc.traffic);
  return port.serve({ clock, grpc, http, tls, allowPlaintext });
}

/** Serves a port of `--listen-metrics-urls`: metrics, health checks and pages for monitoring. */
export function serveMetricsPort(
  port: ServablePort,
  dependencies: ClientPortDependencies,
  { http: httpOptions, ...tlsOptions }: TlsOptions & Pick<ClientPortOptions, "http"> = {},
): SharedPort {
  const http = new HttpServer(
    {
      gate: createMetricsGate(withHttpDefaults(httpOptions)),
      bodyBytesMax: messageBytesMaxOf(dependencies),
      redirectStatus: () => behaviourOf(dependencies.member).redirectStatus,
    },
    { clock: dependencies.clock, table: createMetricsTable(dependencies) },
  );
  return serveOnlyHttp(port, dependencies, http, tlsOptions);
}

/** Fills in the HTTP options that are missing or undefined. */
export function withHttpDefaults(options: ClientPortOptions["http"]): ClientHttpOptions {
  return { ...CLIENT_HTTP_DEFAULTS, ...withoutUndefined(options) };
}

/** The size of the largest gRPC message or HTTP body that a port reads. */
function messageBytesMaxOf({ member }: ClientPortDependencies): number {
  return member.limits.requestBytesMax + REQUEST_OVERHEAD_BYTES;
}

/**
 * Creates the function that converts the error of a handler for the client. Every failed call
 * passes through that function, so it also reports denied calls to their log.
 */
function createErrorMapper({ member }: ClientPortDependencies): (thrown: unknown) => ClientError {
  return (thrown) => {
    member.access.denied?.onError(thrown);
    return toClientErrorOfVersion(behaviourOf(member), thrown);
  };
}

/** Creates the HTTP server of a client port, with its pages and the JSON gateway behind one gate. */
function createHttpServer(
  dependencies: ClientPortDependencies,
  handlers: HandlerTable,
  options: ClientHttpOptions,
): HttpServer {
  const { clock, member, log } = dependencies;
  const gateway = options.gateway ? createGateway(dependencies, handlers) : undefined;
  const websockets = gateway === undefined ? undefined : new GatewaySockets(gateway, clock);
  const pages = createPageTable(dependencies);

  const warnings = log === undefined ? undefined : new RepeatedWarnings(log, clock);
  const usesCommonNames = (): boolean => gateway !== undefined && member.access.usesCommonNames();
  const gate = createGate(options, usesCommonNames, warnings);
  const formerClients = new FormerClients(dependencies);

  return new HttpServer(
    {
      bodyBytesMax: messageBytesMaxOf(dependencies),
      redirectStatus: () => behaviourOf(member).redirectStatus,
      gate: (request) => {
        formerClients.observe(request);
        return gate(request);
      },
      ...(websockets === undefined ? {} : { upgrade: (upgrade) => websockets.accept(upgrade) }),
    },
    { clock, table: { get: (path) => pages.get(path) ?? gateway?.get(path) } },
  );
}

/** Creates the JSON gateway, which calls the gRPC handlers directly, and reports its traffic. */
function createGateway(dependencies: ClientPortDependencies, handlers: HandlerTable): Gateway {
  const { clock, member, observer, usage, log } = dependencies;
  const gateway = new Gateway(
    { messageBytesMax: messageBytesMaxOf(dependencies), answers: () => behaviourOf(member) },
    {
      clock,
      handlers,
      mapError: createErrorMapper(dependencies),
      meterOf: usage?.meterOf,
      memory: member.memory,
      log,
      ...(observer === undefined ? {} : { observer }),
    },
  );
  dependencies.onTrafficCounters?.(gateway.traffic);
  return gateway;
}

/** Returns the HTTP endpoints of a client port by path, apart from the gateway's endpoints. */
function createPageTable(dependencies: ClientPortDependencies): ReadonlyMap<string, HttpHandler> {
  const { member, usage, moreEndpoints = [] } = dependencies;
  const pages = new Map(createHttpTable(dependencies));
  for (const [path, page] of moreEndpoints) pages.set(path, pageOn(dependencies, page));

  if (usage !== undefined) {
    const usagePage: PageHandler = (request, isStranger) => usage.servePage(request, isStranger);
    pages.set(USAGE_PATH, onlyGet(pageOn(dependencies, usagePage)));
  }
  if (member.quotas !== undefined) {
    pages.set(QUOTAS_PATH, pageOn(dependencies, quotasPage(member.access, member.quotas)));
  }
  return pages;
}

/**
 * Serves HTTP on a port without the gRPC services.
 *
 * Over TLS, clients prefer HTTP/2, which only the gRPC server speaks. So a port with TLS gets a
 * gRPC server without handlers. That server passes plain requests on to `http`, and rejects gRPC
 * calls as unknown methods.
 */
function serveOnlyHttp(
  port: ServablePort,
  dependencies: ClientPortDependencies,
  http: HttpServer,
  tlsOptions: TlsOptions,
  { streamsMax = GRPC_SERVER_DEFAULTS.streamsMax }: Partial<GrpcServerOptions> = {},
): SharedPort {
  const { clock, log } = dependencies;
  if (tlsOptions.tls === undefined) return port.serve({ clock, http });

  const grpc = new GrpcServer(
    { ...GRPC_SERVER_DEFAULTS, messageBytesMax: messageBytesMaxOf(dependencies), streamsMax },
    { clock, log, handlers: new Map(), mapError: createErrorMapper(dependencies), plain: http },
  );
  return port.serve({ clock, grpc, http, ...tlsOptions });
}
