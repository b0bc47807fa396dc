/**
 * The public exports of `walnut/grpc`: a server for gRPC and HTTP/1.1 on one port. It serves any
 * handlers, and is independent of etcd.
 */
export {
  type Call,
  type CallMeter,
  type CallObserver,
  type ClientSecurity,
  type ConnectionMeters,
  type ErrorMapper,
  type Handler,
  type HandlerKind,
  type HandlerTable,
  type MessageCounters,
  type MessageInParts,
  type MessagePieces,
  type MessageStream,
  type MeterFactory,
  type Meters,
  type RepeatMessages,
  type Traffic,
  UNSENT_BYTES_MAX,
  type UnaryCall,
  joinParts,
} from "./handler.ts";
export { BodyFault } from "../http/http1/body.ts";
export {
  type GateVerdict,
  type HttpGate,
  type HttpHandler,
  HttpServer,
  type HttpTable,
  type HttpUpgrade,
  type UpgradeHandler,
} from "../http/server.ts";
export {
  type HttpAnswer,
  type HttpHead,
  type HttpRequest,
  withoutChunks,
  type BodyPart,
  type LongChunk,
  plainAnswer,
} from "../http/messages.ts";
export { movedTo } from "../http/target.ts";
export {
  BoundPort,
  PortError,
  type PortLimits,
  type PortTls,
  SharedPort,
  type SharedPortDependencies,
} from "./port.ts";
export {
  GRPC_SERVER_DEFAULTS,
  GrpcServer,
  type GrpcServerDependencies,
  type GrpcServerOptions,
} from "./server.ts";
export { GRPC_STATUS_NAMES, GrpcError, GrpcStatus } from "./status.ts";
