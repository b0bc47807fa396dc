/**
 * The handlers of Put, Range and Txn, with fast paths for their most frequent forms: a plain put, a
 * get of one key, a range of a few keys, and a transaction without nesting.
 *
 * A fast path avoids promises, and objects for each field. A hand-written decoder reads the
 * request, the member passes its result to a `Reply`, and a hand-written encoder builds the
 * response. Each of these decoders returns undefined for a request that it does not handle, which
 * includes every malformed request. Such a request takes the general path, through the generated
 * codec.
 *
 * All handlers here return undefined, which tells the transport that they respond through the call.
 */
import type { Handler, UnaryCall } from "../../../net/grpc/handler.ts";
import { ResponseEncoder } from "../../../base/proto/fast/response-encoder.ts";
import { decodeGet, decodeSimpleRange } from "../../../base/proto/fast/get.ts";
import { isLargeTxn } from "../../../base/proto/fast/large-responses.ts";
import { decodePut } from "../../../base/proto/fast/put.ts";
import { decodeTxn } from "../../../base/proto/fast/txn.ts";
import {
  PutRequest,
  PutResponse,
  RangeRequest,
  TxnRequest,
  TxnResponse,
} from "../../../base/proto/generated/etcdserverpb/kv.ts";
import type { StoredKeyValues } from "../../../storage/mvcc/range/key-value-reader.ts";
import { isReadOnlyTxn } from "../../../storage/mvcc/requests/txn.ts";
import type { Receiver } from "../../member/contract.ts";
import type { MemberServices } from "../../member/services.ts";
import { checkPut, checkRange, checkTxn } from "./checks.ts";
import { sendWriteTxn, sendRange, sendReadTxn, trySend } from "./kv-responses.ts";
import {
  behaviourOf,
  checkCall,
  contextOf,
  decodeRequest,
  type ServiceDependencies,
} from "../request-handling.ts";

export function putHandler(dependencies: ServiceDependencies): Handler {
  const { member } = dependencies;
  const encoder = new ResponseEncoder(member.clusterId, member.memberId);
  return {
    kind: "unary",
    handle: (bytes, call) => {
      const request = decodePut(bytes) ?? decodeRequest(PutRequest, bytes);
      checkCall(dependencies, call, "unary", false);
      checkPut(request);
      member.writes.putWithCallback(request, new PutReply(call, member, encoder), contextOf(call));
      return undefined;
    },
  };
}

/** As in etcd, a learner serves a range only if it is serializable. */
export function rangeHandler(dependencies: ServiceDependencies): Handler {
  const { member } = dependencies;
  const encoder = new ResponseEncoder(member.clusterId, member.memberId);
  return {
    kind: "unary",
    handle: (bytes, call) => {
      // The fast path for one key.
      const get = decodeGet(bytes);
      if (get !== undefined) {
        checkCall(dependencies, call, "unary", get.serializable);
        const reply = new GetReply(call, member, encoder, bytes);
        member.reads.getWithCallback(get, reply, contextOf(call));
        return undefined;
      }

      // The fast path for a simple range. Its reply falls back if there are too many keys.
      const simpleRange = decodeSimpleRange(bytes);
      if (simpleRange !== undefined) {
        checkCall(dependencies, call, "unary", simpleRange.serializable);
        const reply = new SimpleRangeReply(call, member, encoder, bytes);
        member.reads.rangeWithCallback(simpleRange, reply, contextOf(call));
        return undefined;
      }

      // The general path.
      const request = decodeRequest(RangeRequest, bytes);
      checkCall(dependencies, call, "unary", request.serializable);
      checkRange(request, behaviourOf(member));
      sendRange(member, call, request);
      return undefined;
    },
  };
}

export function txnHandler(dependencies: ServiceDependencies): Handler {
  const { member } = dependencies;
  const encoder = new ResponseEncoder(member.clusterId, member.memberId);
  return {
    kind: "unary",
    handle: (bytes, call) => {
      const flatTxn = decodeTxn(bytes);
      const request = flatTxn ?? decodeRequest(TxnRequest, bytes);
      checkCall(dependencies, call, "unary", false);
      checkTxn(request, member.limits.txnOperationsMax, behaviourOf(member));

      if (isReadOnlyTxn(request)) {
        sendReadTxn(member, call, request);
        return undefined;
      }

      const reply = new TxnReply(call, dependencies, encoder);
      if (flatTxn !== undefined) {
        member.writes.txnWithCallback(flatTxn, bytes, reply, contextOf(call));
      } else {
        member.writes.txn(request, contextOf(call)).then(
          (response) => reply.resolve(response),
          (error: unknown) => reply.reject(error),
        );
      }
      return undefined;
    },
  };
}

/**
 * Receives the member's result for one call, in place of a promise, and sends it as the response.
 * The member calls it in the middle of its own work, so it fails the call instead of throwing.
 */
abstract class Reply<Result> implements Receiver<Result> {
  protected readonly member: MemberServices;
  protected readonly encoder: ResponseEncoder;
  protected readonly call: UnaryCall;

  constructor(call: UnaryCall, member: MemberServices, encoder: ResponseEncoder) {
    this.call = call;
    this.member = member;
    this.encoder = encoder;
  }

  resolve(result: Result): void {
    try {
      this.send(result);
    } catch (error) {
      this.call.fail(error);
    }
  }

  reject(error: unknown): void {
    this.call.fail(error);
  }

  protected send(result: Result): void {
    this.call.answer(this.encode(result));
  }

  /** Encodes the whole response message. */
  protected abstract encode(result: Result): Uint8Array;
}

class PutReply extends Reply<PutResponse> {
  protected override encode(response: PutResponse): Uint8Array {
    // The fast encoder handles only a response that consists of a header.
    const { header, prevKv } = response;
    if (header === undefined || prevKv !== undefined) return PutResponse.encode(response).finish();
    return this.encoder.put(header);
  }
}

/** The reply to a transaction that may write. */
class TxnReply extends Reply<TxnResponse> {
  readonly #dependencies: ServiceDependencies;

  constructor(call: UnaryCall, dependencies: ServiceDependencies, encoder: ResponseEncoder) {
    super(call, dependencies.member, encoder);
    this.#dependencies = dependencies;
  }

  override resolve(response: TxnResponse): void {
    if (isLargeTxn(response)) {
      sendWriteTxn(this.#dependencies, this.call, response);
    } else {
      super.resolve(response);
    }
  }

  protected override encode(response: TxnResponse): Uint8Array {
    // The fast encoder returns undefined for a response that it does not handle.
    const { header } = response;
    const encoded = header === undefined ? undefined : this.encoder.txn(header, response);
    return encoded ?? TxnResponse.encode(response).finish();
  }
}

/**
 * The reply to a read on a fast path. A fast path cannot wait for memory. So if the response is
 * large and the memory budget has nothing to spare, the range is read again on the general path.
 */
abstract class RangeReply<Result> extends Reply<Result> {
  /** The encoded request, for the general path. */
  readonly #request: Uint8Array;

  constructor(
    call: UnaryCall,
    member: MemberServices,
    encoder: ResponseEncoder,
    request: Uint8Array,
  ) {
    super(call, member, encoder);
    this.#request = request;
  }

  protected override send(result: Result): void {
    const wasSent = trySend(this.member, this.call, this.encode(result));
    if (!wasSent) this.readOnGeneralPath();
  }

  protected readOnGeneralPath(): void {
    // If the read is linearizable, the fast path has already waited for its read index.
    const isConfirmed = true;
    sendRange(this.member, this.call, RangeRequest.decode(this.#request), isConfirmed);
  }
}

/** The reply to a get. Its result is the encoded key-value, or undefined if the key does not exist. */
class GetReply extends RangeReply<Uint8Array | undefined> {
  protected override encode(keyValue: Uint8Array | undefined): Uint8Array {
    return this.encoder.get(this.member.requests.header(), keyValue);
  }
}

/** The reply to a simple range. Its result is undefined if the range is too large to read at once. */
class SimpleRangeReply extends RangeReply<StoredKeyValues | undefined> {
  protected override send(found: StoredKeyValues | undefined): void {
    if (found === undefined) {
      this.readOnGeneralPath();
    } else {
      super.send(found);
    }
  }

  protected override encode(found: StoredKeyValues): Uint8Array {
    return this.encoder.range(this.member.requests.header(), found.keyValues, found.count);
  }
}
