/**
 * Walnut's service Log, through which commands read the log of a running member
 * (docs/reference/history.md#read-a-running-cluster). The JSON gateway has no path for it.
 */
import type { Handler } from "../../../net/grpc/handler.ts";
import type { Layout } from "../../../storage/data-directory/layout.ts";
import { LogService } from "../log-files/log-service.ts";
import type { HandlerEntry, ServiceDependencies } from "../request-handling.ts";

/**
 * All ports share one service, and with it the limits on its work. Each run of a member has a
 * layout object of its own, even where one member replaces another behind the same ports.
 */
const services = new WeakMap<Layout, LogService>();

export function logHandlers(dependencies: ServiceDependencies): HandlerEntry[] {
  const service = (): LogService =>
    services.getOrInsertComputed(
      dependencies.member.files.layout,
      () => new LogService(dependencies),
    );
  const handlerOf = (method: "list" | "read"): Handler => ({
    kind: "serverStreaming",
    hasLargeAnswers: method === "read",
    async *handle(bytes, call) {
      yield* service()[method](bytes, call);
    },
  });
  return [
    ["/walnutpb.Log/List", handlerOf("list")],
    ["/walnutpb.Log/Read", handlerOf("read")],
  ];
}
