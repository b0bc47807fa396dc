/**
 * The routes of the peer port for small requests, which `PeerClient` sends. Each method decodes its
 * request, asks the member, and encodes the result with etcd's statuses and texts. It throws a
 * `RejectedRequest` to reject the request. `routes.ts` lists the paths.
 */
import { textFromUtf8 } from "../../../base/binary/text.ts";
import { CodedError } from "../../../base/errors.ts";
import {
  LeaseKeepAliveRequest,
  LeaseKeepAliveResponse,
} from "../../../base/proto/generated/etcdserverpb/lease.ts";
import * as leasepb from "../../../base/proto/generated/leasepb/lease.ts";
import type { HttpAnswer, HttpRequest } from "../../../net/http/messages.ts";
import { memberIdText } from "../../../storage/membership/member.ts";
import {
  CLUSTER_ID_HEADER,
  CLUSTER_ID_MISMATCH,
  ERROR_CODE_HEADER,
  PIPELINING_HEADER,
} from "../wire/headers.ts";
import { decodeHashKvRequest, encodeHashKv, encodeMembers, encodeVersions } from "../wire/json.ts";
import { hashKvRejection, leaseRejection, promoteRejection } from "../wire/rejections.ts";
import {
  addClusterHeader,
  checkMethod,
  NegativeResponse,
  RejectedRequest,
  type ResponseHeaders,
  type SenderChecks,
} from "./request-checks.ts";
import type { TransportContext } from "../transport-context.ts";

export const TOKENS_PATH = "/walnut/tokens";
/** The learner's ID follows this prefix. Unlike other IDs in the protocol, it is decimal. */
export const PROMOTE_PATH_PREFIX = "/members/promote/";

export class CallRoutes {
  readonly #context: TransportContext;
  readonly #checks: SenderChecks;

  constructor(context: TransportContext, checks: SenderChecks) {
    this.#context = context;
    this.#checks = checks;
  }

  /** Responds with the member's wall-clock time. */
  probe(): HttpAnswer {
    const now = new Date(this.#context.clock.wallNow()).toISOString();
    return okResponse("text/plain; charset=utf-8", `{"OK":true,"Now":"${now}"}\n`);
  }

  members(request: HttpRequest, headers: ResponseHeaders): HttpAnswer {
    checkMethod(request, headers, "GET");
    addClusterHeader(headers, this.#context);
    return jsonResponse(encodeMembers(this.#context.receiver.members()));
  }

  version(request: HttpRequest, headers: ResponseHeaders): HttpAnswer {
    checkMethod(request, headers, "GET");
    return jsonResponse(encodeVersions(this.#context.receiver.versions()));
  }

  /** Promotes a learner on behalf of a follower, and responds with the new list of members. */
  async promote(request: HttpRequest, headers: ResponseHeaders): Promise<HttpAnswer> {
    checkMethod(request, headers, "POST");
    addClusterHeader(headers, this.#context);
    const idText = request.path.slice(PROMOTE_PATH_PREFIX.length);
    const isValidId = /^\d{1,20}$/.test(idText) && BigInt(idText) < 1n << 64n;
    if (!isValidId) throw new RejectedRequest(404, `member ${idText} not found in cluster`);

    const token = request.header("authorization");
    try {
      const members = await this.#context.receiver.promote(BigInt(idText), token);
      return jsonResponse(encodeMembers(members));
    } catch (cause) {
      const rejection = promoteRejection(cause);
      if (rejection !== undefined) {
        throw new NegativeResponse(rejection.status, rejection.text, { cause });
      }
      if (!(cause instanceof CodedError)) throw cause;

      // etcd's response gives no reason. A Walnut follower reads the reason from this header.
      headers[ERROR_CODE_HEADER] = String(cause.code);
      throw new RejectedRequest(500, "Internal Server Error", { isJson: true, cause });
    }
  }

  /** Responds with the hash of the keys up to a revision. The request may omit the cluster ID. */
  async hashKv(request: HttpRequest, headers: ResponseHeaders): Promise<HttpAnswer> {
    const { local, receiver } = this.#context;
    checkMethod(request, headers, "GET");
    const clusterIdText = request.header(CLUSTER_ID_HEADER) ?? "";
    const isOtherCluster = clusterIdText !== "" && clusterIdText !== memberIdText(local.clusterId);
    if (isOtherCluster) throw new RejectedRequest(412, CLUSTER_ID_MISMATCH);
    this.#checks.checkHistory(request);

    const body = textFromUtf8(await readBody(request));
    let revision: number;
    try {
      revision = decodeHashKvRequest(body);
    } catch (cause) {
      throw new RejectedRequest(400, "error unmarshalling request", { cause });
    }

    try {
      const response = await receiver.hashKv(revision);
      addClusterHeader(headers, this.#context);
      return jsonResponse(encodeHashKv(response));
    } catch (cause) {
      if (!(cause instanceof CodedError)) throw cause;
      const { status, text } = hashKvRejection(cause);
      throw new NegativeResponse(status, text, { cause });
    }
  }

  /** Responds with `true` or `false`. */
  async isDowngrading(request: HttpRequest, headers: ResponseHeaders): Promise<HttpAnswer> {
    checkMethod(request, headers, "GET");
    addClusterHeader(headers, this.#context);
    try {
      const isDowngrading = await this.#context.receiver.isDowngrading();
      return okResponse("text/plain", String(isDowngrading));
    } catch (cause) {
      if (!(cause instanceof CodedError)) throw cause;
      throw new RejectedRequest(500, `failed linearized read: ${cause.detail}`, { cause });
    }
  }

  /** Exchanges digests of auth tokens. A member that shares no tokens responds like etcd, with 404. */
  async tokens(request: HttpRequest, headers: ResponseHeaders): Promise<HttpAnswer> {
    checkMethod(request, headers, "POST");
    this.#checks.checkCluster(request, headers);
    this.#checks.checkHistory(request);

    const question = textFromUtf8(await readBody(request));
    const response = this.#context.receiver.handleTokenRequest?.(question);
    if (response === undefined) throw new NegativeResponse(404, "404 page not found");
    return jsonResponse(response);
  }

  async renewLease(request: HttpRequest, headers: ResponseHeaders): Promise<HttpAnswer> {
    headers[PIPELINING_HEADER] = "1";
    const { ID } = await readLeaseRequest(request, LeaseKeepAliveRequest);
    const TTL = await awaitLeaseResult(this.#context.receiver.renewLease(ID));
    return protobufResponse(LeaseKeepAliveResponse.encode({ header: undefined, ID, TTL }).finish());
  }

  async leaseTimeToLive(request: HttpRequest): Promise<HttpAnswer> {
    const envelope = await readLeaseRequest(request, leasepb.LeaseInternalRequest);
    const leaseRequest = envelope.LeaseTimeToLiveRequest;
    // etcd crashes on a request without the inner message.
    if (leaseRequest === undefined) throw new RejectedRequest(400, "error unmarshalling request");

    const lease = await awaitLeaseResult(this.#context.receiver.leaseTimeToLive(leaseRequest));
    const isMissing = lease.TTL === -1 && lease.grantedTTL === 0;
    if (isMissing) throw new NegativeResponse(404, "lease not found");

    const header = { clusterId: 0n, memberId: 0n, revision: 0, raftTerm: 0 };
    const response = { LeaseTimeToLiveResponse: { ...lease, header } };
    return protobufResponse(leasepb.LeaseInternalResponse.encode(response).finish());
  }
}

/** Checks the method of a lease request, and decodes its body. Its 405 has no header `Allow`. */
async function readLeaseRequest<Request>(
  request: HttpRequest,
  codec: { decode(bytes: Uint8Array): Request },
): Promise<Request> {
  if (request.method !== "POST") throw new RejectedRequest(405, "Method Not Allowed");
  const body = await readBody(request);
  try {
    return codec.decode(body);
  } catch (cause) {
    throw new RejectedRequest(400, "error unmarshalling request", { cause });
  }
}

/** Waits for the member's result of a lease request, and converts a failure to etcd's response. */
async function awaitLeaseResult<Result>(result: Promise<Result>): Promise<Result> {
  try {
    return await result;
  } catch (cause) {
    const { status, text } = leaseRejection(cause);
    throw new NegativeResponse(status, text, { cause });
  }
}

/** Reads a whole body, up to the port's limit for small requests. */
async function readBody(request: HttpRequest): Promise<Uint8Array> {
  try {
    return await request.body();
  } catch (cause) {
    throw new RejectedRequest(400, "error reading body", { cause });
  }
}

function okResponse(contentType: string, body: string | Uint8Array): HttpAnswer {
  return { status: 200, headers: { "Content-Type": contentType }, body };
}

function jsonResponse(body: string): HttpAnswer {
  return okResponse("application/json", body);
}

function protobufResponse(body: Uint8Array): HttpAnswer {
  return okResponse("application/protobuf", body);
}
