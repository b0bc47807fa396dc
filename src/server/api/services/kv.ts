/**
 * The KV service. The handlers of its frequent calls, Range, Put and Txn, are in
 * `kv-fast-paths.ts`. Responses that may be large are sent by `kv-responses.ts`.
 */
import type { Handler } from "../../../net/grpc/handler.ts";
import {
  CompactionRequest,
  CompactionResponse,
  DeleteRangeRequest,
  RangeRequest,
} from "../../../base/proto/generated/etcdserverpb/kv.ts";
import { checkDeleteRange, checkRangeStream } from "./checks.ts";
import { putHandler, rangeHandler, txnHandler } from "./kv-fast-paths.ts";
import { rangeStreamMessages, sendDeleteRange } from "./kv-responses.ts";
import {
  behaviourOf,
  checkCall,
  contextOf,
  decodeRequest,
  type HandlerEntry,
  type ServiceDependencies,
  unary,
} from "../request-handling.ts";

export function kvHandlers(dependencies: ServiceDependencies): HandlerEntry[] {
  const handlers: HandlerEntry[] = [
    ["/etcdserverpb.KV/Range", rangeHandler(dependencies)],
    ["/etcdserverpb.KV/RangeStream", rangeStreamHandler(dependencies)],
    ["/etcdserverpb.KV/Put", putHandler(dependencies)],
    ["/etcdserverpb.KV/DeleteRange", deleteRangeHandler(dependencies)],
    ["/etcdserverpb.KV/Txn", txnHandler(dependencies)],
    ["/etcdserverpb.KV/Compact", compactHandler(dependencies)],
  ];
  // Every method but Compact can return key-values, so its response can dwarf its request. The
  // transport limits how many such calls of a connection run at once.
  return handlers.map(([path, handler]) => [
    path,
    { ...handler, hasLargeAnswers: !path.endsWith("/Compact") },
  ]);
}

function rangeStreamHandler(dependencies: ServiceDependencies): Handler {
  const { member } = dependencies;
  return {
    kind: "serverStreaming",
    handle: (bytes, call) => {
      const request = decodeRequest(RangeRequest, bytes);
      checkCall(dependencies, call, "stream", false);
      checkRangeStream(request, behaviourOf(member));
      return rangeStreamMessages(member, call, request);
    },
  };
}

function deleteRangeHandler(dependencies: ServiceDependencies): Handler {
  const { member } = dependencies;
  return {
    kind: "unary",
    handle: (bytes, call) => {
      const request = decodeRequest(DeleteRangeRequest, bytes);
      checkCall(dependencies, call, "unary", false);
      checkDeleteRange(request);
      sendDeleteRange(dependencies, call, member.writes.deleteRange(request, contextOf(call)));
      // The response is sent later, through `call`.
      return undefined;
    },
  };
}

function compactHandler(dependencies: ServiceDependencies): Handler {
  const { member } = dependencies;
  return unary(dependencies, CompactionRequest, CompactionResponse, async (request, context) => {
    await member.access.requireAdmin(context);
    return member.writes.compact(request, context);
  });
}
