/**
 * Describes the methods of etcd's services to the client: the path of each method, how its messages
 * are encoded and checked, and whether it only reads.
 */
import type { BinaryWriter } from "../../base/proto/binary.ts";
import { DeleteRangeRequest, TxnRequest } from "../../base/proto/generated/etcdserverpb/kv.ts";
import {
  AlarmRequest,
  AlarmRequest_AlarmAction,
} from "../../base/proto/generated/etcdserverpb/maintenance.ts";
import type { Oversize } from "../../net/channel/unary-call.ts";
import { checkRequestSize, type MessageLimits, responseSizeError } from "../message-limits.ts";
import { checkOptions } from "../options.ts";

const DELETE_FIELDS = ["key", "rangeEnd", "prevKv"];

/** Matches the names of the methods that never change anything. */
const READ_METHODS =
  /^(Range|Lease(TimeToLive|Leases)|MemberList|(Auth)?Status|Hash(KV)?|Authenticate|(User|Role)(Get|List))$/;

interface Codec<Message> {
  encode(message: Message): BinaryWriter;
  decode(bytes: Uint8Array): Message;
}

/** A gRPC method, in the form of the generated definitions, such as `KVDefinition.methods.put`. */
export interface Method<Request, Response> {
  readonly name: string;
  readonly requestType: Codec<Request>;
  readonly responseType: Pick<Codec<Response>, "decode">;
  /** Receives the response of a unary call if that response does not fit into memory. */
  readonly oversize?: Oversize<Response>;
}

/** A gRPC service, such as `KVDefinition`. */
export interface Service {
  readonly fullName: string;
}

/** The HTTP/2 path of a method, and functions for its messages that enforce a client's limits. */
export interface WireFormat<Request, Response> {
  readonly path: string;
  /** @throws TypeError for an invalid request; UnsentError for a request that is too large */
  readonly encode: (message: Request) => Uint8Array;
  /** @throws RpcError for a response that is too large */
  readonly decode: (bytes: Uint8Array) => Response;
}

export function wireFormatOf<Request, Response>(
  service: Service,
  method: Method<Request, Response>,
  limits: MessageLimits,
): WireFormat<Request, Response> {
  return {
    path: `/${service.fullName}/${method.name}`,
    encode: (message) => {
      checkDeleteFields(method.requestType, message);
      return checkRequestSize(method.requestType.encode(message).finish(), limits);
    },
    decode: (bytes) => {
      const sizeError = responseSizeError(bytes.length, limits);
      if (sizeError !== undefined) throw sizeError;
      return method.responseType.decode(bytes);
    },
  };
}

/**
 * Checks the field names of a delete, also inside a transaction. The encoder would ignore a
 * misnamed field, and without that field the delete would select other keys.
 *
 * @throws TypeError for an unknown field
 */
function checkDeleteFields(requestType: unknown, message: unknown): void {
  if (requestType === DeleteRangeRequest) checkOptions(message as object, DELETE_FIELDS, "delete");
  if (requestType !== TxnRequest) return;

  const { success, failure } = message as TxnRequest;
  for (const { request } of [...success, ...failure]) {
    if (request?.$case === "requestDeleteRange") {
      checkDeleteFields(DeleteRangeRequest, request.value);
    } else if (request?.$case === "requestTxn") {
      checkDeleteFields(TxnRequest, request.value);
    }
  }
}

/** Whether a method never changes anything, whatever its request is. */
export function isReadMethod(methodName: string): boolean {
  return READ_METHODS.test(methodName);
}

/**
 * Whether an encoded request changes nothing, although its method can write. That is so for a
 * request that lists the alarms, and for a transaction of only ranges. This function decodes the
 * request, so it is called only after a failure, or when the client leaves the call's member.
 */
export function isReadRequest(methodName: string, message: Uint8Array): boolean {
  switch (methodName) {
    case "Alarm":
      return AlarmRequest.decode(message).action === AlarmRequest_AlarmAction.GET;
    case "Txn":
      return hasOnlyRanges(TxnRequest.decode(message));
    default:
      return false;
  }
}

function hasOnlyRanges({ success, failure }: TxnRequest): boolean {
  return [...success, ...failure].every(({ request }) => request?.$case === "requestRange");
}
