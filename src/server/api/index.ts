/** etcd's v3 API of a member. */
export {
  CLIENT_HTTP_DEFAULTS,
  type ClientHttpOptions,
  type ClientPortDependencies,
  type ClientPortOptions,
  type ClientTraffic,
  openClientPort,
  type ServablePort,
  serveClientPort,
  serveMetricsPort,
} from "./client-port.js";
export { CLIENT_ERRORS, type ClientError, toClientError } from "./errors.js";
export { createHttpTable, type HttpDependencies, onlyGet } from "./http.js";
export { PrometheusMetrics } from "./metrics.js";
export { profileEndpoints } from "./profiles.js";
export { ServingState } from "./serving-state.js";
export { SlowCalls } from "./slow-calls.js";
export { serveStandIn, type StandInDependencies } from "./stand-in.js";
export type { RequestLog } from "./usage/call-account.js";
export { ClientUsage } from "./usage/client-usage.js";
export { createHandlers } from "./services.js";
export type { PageHandler } from "./strangers.js";
export { isUser, refusalUnlessRoot } from "./root-only.js";
