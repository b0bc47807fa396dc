/**
 * gRPC's standard Health service, for clients and load balancers. It reports the status that
 * `serving-state.ts` keeps. A stopped member reports nothing, because it has closed its port.
 *
 * These calls pass the same checks as all others, as they pass etcd's interceptors. So a learner
 * rejects them.
 */
import type { Handler } from "../../../net/grpc/handler.ts";
import { GrpcError, GrpcStatus } from "../../../net/grpc/status.ts";
import {
  HealthCheckRequest,
  HealthCheckResponse,
  HealthCheckResponse_ServingStatus as ServingStatus,
  HealthListRequest,
  HealthListResponse,
} from "../../../base/proto/generated/grpc/health/v1/health.ts";
import {
  checkCall,
  decodeRequest,
  type HandlerEntry,
  type ServiceDependencies,
  unary,
} from "../request-handling.ts";
import { ServingState } from "../serving-state.ts";

/** The service name that stands for the server as a whole. As in etcd, no other name has a status. */
const WHOLE_SERVER = "";

export function healthHandlers(dependencies: ServiceDependencies): HandlerEntry[] {
  const serving = dependencies.serving ?? new ServingState();

  const check = unary(dependencies, HealthCheckRequest, HealthCheckResponse, ({ service }) => {
    if (service !== WHOLE_SERVER) throw new GrpcError(GrpcStatus.notFound, "unknown service");
    return { status: serving.status };
  });
  const list = unary(dependencies, HealthListRequest, HealthListResponse, () => ({
    statuses: [{ key: WHOLE_SERVER, value: { status: serving.status } }],
  }));

  const handlers: HandlerEntry[] = [
    ["/grpc.health.v1.Health/Check", check],
    ["/grpc.health.v1.Health/List", list],
    ["/grpc.health.v1.Health/Watch", watchHandler(dependencies, serving)],
  ];
  // A health check must not time out behind the large responses of other calls on its connection.
  return handlers.map(([path, handler]) => [path, { ...handler, isUrgent: true }]);
}

/**
 * The handler of Watch sends the current status, and sends the status again at each change. gRPC
 * defines the method as a server stream, but only a bidirectional handler can push messages.
 */
function watchHandler(dependencies: ServiceDependencies, serving: ServingState): Handler {
  return {
    kind: "bidirectional",
    handle: (stream, call) => {
      checkCall(dependencies, call, "stream", false);
      stream.onMessage = (bytes) => {
        const { service } = decodeRequest(HealthCheckRequest, bytes);
        const sendStatus = (): void => {
          const status = service === WHOLE_SERVER ? serving.status : ServingStatus.SERVICE_UNKNOWN;
          stream.send(HealthCheckResponse.encode({ status }).finish());
        };
        sendStatus();
        const unsubscribe = serving.onChange(sendStatus);
        call.signal.addEventListener("abort", unsubscribe, { once: true });
      };
    },
  };
}
