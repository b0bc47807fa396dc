/**
 * The tables of the HTTP endpoints that etcd has on its client and metrics ports: `/version`,
 * `/metrics`, and the health checks of `http-health.ts`.
 */
import { constants, gzipSync } from "node:zlib";
import { type HttpAnswer, type HttpRequest, plainAnswer } from "../../net/http/messages.ts";
import type { HttpHandler } from "../../net/http/server.ts";
import type { MemberServices } from "../member/services.ts";
import type { EtcdVersion } from "../../base/versions/server.ts";
import { type HealthDependencies, healthResponse, probeEndpoints } from "./http-health.ts";
import { type PageHandler, pageOn, type StrangerRule } from "./strangers.ts";

/** Metrics in Prometheus' text format. */
export interface MetricsPage {
  readonly contentType: string;
  readonly text: string;
}

export interface HttpDependencies extends HealthDependencies, StrangerRule {
  /** Renders the metrics that this version of etcd has. */
  readonly exposition: (version: EtcdVersion) => Promise<MetricsPage>;
  /** Additional endpoints, by path, which both the client ports and the metrics ports serve. */
  readonly monitoringEndpoints?: ReadonlyMap<string, PageHandler> | undefined;
}

/** Returns the endpoints of a client port, by path: `/version`, and all endpoints of a metrics port. */
export function createHttpTable(dependencies: HttpDependencies): ReadonlyMap<string, HttpHandler> {
  return new Map<string, HttpHandler>([
    ["/version", onlyGet(() => versionResponse(dependencies.member))],
    ...createMetricsTable(dependencies),
  ]);
}

/** Returns the endpoints of a metrics port, by path. */
export function createMetricsTable(
  dependencies: HttpDependencies,
): ReadonlyMap<string, HttpHandler> {
  const { member, monitoringEndpoints = [] } = dependencies;
  const health: HttpHandler = (request) => healthResponse(dependencies, request);
  const metrics: HttpHandler = async (request) => {
    const page = await dependencies.exposition(member.ownVersion.version);
    return metricsResponse(page, request);
  };

  const table = new Map<string, HttpHandler>([
    ["/health", onlyGet(health)],
    ["/metrics", metrics],
  ]);
  for (const [path, page] of monitoringEndpoints) table.set(path, pageOn(dependencies, page));
  for (const [path, probe] of probeEndpoints(dependencies)) table.set(path, onlyGet(probe));
  return table;
}

/** Wraps a handler so that every HTTP method other than GET is rejected with the status 405. */
export function onlyGet<More extends unknown[] = []>(
  handler: (request: HttpRequest, ...more: More) => ReturnType<HttpHandler>,
): typeof handler {
  return (request, ...more) => {
    if (request.method === "GET") return handler(request, ...more);
    return plainAnswer(405, "Method Not Allowed", { allow: "GET" });
  };
}

function versionResponse(member: MemberServices): HttpAnswer {
  const { server, cluster, storage } = member.ownVersion.report();
  const body = JSON.stringify({ etcdserver: server, etcdcluster: cluster, storage });
  return { status: 200, headers: { "content-type": "application/json" }, body };
}

/** Returns the response with a page of metrics. It is compressed if the client accepts gzip. */
export function metricsResponse(
  { contentType, text }: MetricsPage,
  request: HttpRequest,
): HttpAnswer {
  const headers = { "content-type": contentType };
  if (!acceptsGzip(request)) return { status: 200, headers, body: text };

  // Compress on this thread. A hanging disk may occupy the whole thread pool, just when the metrics
  // are needed. A page has about 100 KB, and takes less than a millisecond.
  const body = gzipSync(text, { level: constants.Z_BEST_SPEED });
  return { status: 200, headers: { ...headers, "content-encoding": "gzip" }, body };
}

function acceptsGzip(request: HttpRequest): boolean {
  const encodings = (request.header("accept-encoding") ?? "").split(",");
  return encodings.some((encoding) => /^\s*gzip\s*(?:;|$)/.test(encoding));
}
