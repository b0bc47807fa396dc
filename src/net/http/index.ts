/** An HTTP/1.1 server for given sockets, with the behaviour of Go's server. Independent of gRPC and etcd. */
export { BodyFault } from "./http1/index.js";
export { isFromBrowser } from "./browsers.js";
export { ResponseStream } from "./response-stream.js";
export { BodyStalled, BodyTooLarge } from "./body-errors.js";
export { HTTP_LIMITS, type HttpLimits } from "./limits.js";
export * from "./messages.js";
export {
  type GateVerdict,
  type HttpGate,
  type HttpHandler,
  HttpServer,
  type HttpServerOptions,
  type HttpTable,
  type HttpUpgrade,
  type UpgradeHandler,
} from "./server.js";
export { movedTo } from "./target.js";
