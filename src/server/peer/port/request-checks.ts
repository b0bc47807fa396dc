/**
 * The checks that the routes of the peer port share, and the errors with which a route rejects a
 * request. A route throws such an error, and `Routes` converts it to the response.
 */
import type { Message } from "../../../base/proto/raft.ts";
import type { HttpRequest } from "../../../net/http/messages.ts";
import { memberIdText } from "../../../storage/membership/member.ts";
import {
  CLUSTER_ID_HEADER,
  CLUSTER_ID_MISMATCH,
  idFromText,
  incompatibilityReason,
  isOfOtherHistory,
  peerUrlsOf,
} from "../wire/headers.ts";
import type { RejectedPeers } from "./rejected-peers.ts";
import type { TransportContext } from "../transport-context.ts";

/** The headers that a route collects as it goes. They are sent even if it rejects the request. */
export type ResponseHeaders = Record<string, string>;

/**
 * Rejects a request with a status and a text. The rejection is logged and counted as a failure, and
 * the connection is closed.
 */
export class RejectedRequest extends Error {
  override readonly name = "RejectedRequest";
  readonly status: number;
  /** Whether the text is sent in a JSON object, and not as plain text. */
  readonly isJson: boolean;

  constructor(
    status: number,
    text: string,
    options?: { readonly isJson?: boolean; readonly cause?: unknown },
  ) {
    super(text, { cause: options?.cause });
    this.status = status;
    this.isJson = options?.isJson ?? false;
  }
}

/**
 * The negative result of a valid request, such as "lease not found". Neither member is at fault, so
 * nothing is logged or counted, and the connection stays open.
 */
export class NegativeResponse extends RejectedRequest {}

/** Rejects a request with another method as etcd does: with 405 and the header `Allow`. */
export function checkMethod(
  request: HttpRequest,
  headers: ResponseHeaders,
  method: "GET" | "POST",
): void {
  if (request.method === method) return;
  headers["Allow"] = method;
  throw new RejectedRequest(405, "Method Not Allowed");
}

export function addClusterHeader(headers: ResponseHeaders, { local }: TransportContext): void {
  headers["X-Etcd-Cluster-ID"] = memberIdText(local.clusterId);
}

/** Returns the IP address of a request's sender, or `unknown` on a unix socket. */
export function senderAddressOf({ peer }: HttpRequest): string {
  const address = peer.replace(/:\d+$/, "").replace(/^\[(.*)\]$/, "$1");
  return address === "" ? "unknown" : address;
}

/** Checks that the sender of a request belongs to the local member's cluster. */
export class SenderChecks {
  readonly #context: TransportContext;
  readonly #rejectedPeers: RejectedPeers;

  constructor(context: TransportContext, rejectedPeers: RejectedPeers) {
    this.#context = context;
    this.#rejectedPeers = rejectedPeers;
  }

  /**
   * Rejects a sender of another cluster, or with an incompatible version, with 412. In any case, it
   * adds the local cluster ID to the response.
   */
  checkCluster(request: HttpRequest, headers: ResponseHeaders): void {
    const { local, versions, warnings } = this.#context;
    addClusterHeader(headers, this.#context);
    const reason = incompatibilityReason(request, local.clusterId, versions);
    if (reason === undefined) return;

    if (reason === CLUSTER_ID_MISMATCH) {
      // This is etcd's line (docs/reference/log-lines.md). `Routes` logs the rejection as well.
      warnings.warn("request cluster ID mismatch", {
        "remote-addr": request.peer,
        "local-member-cluster-id": memberIdText(local.clusterId),
        "remote-peer-cluster-id": request.header(CLUSTER_ID_HEADER)?.slice(0, 100),
      });
      this.#recordRejectedPeer(request);
    }
    throw new RejectedRequest(412, reason);
  }

  /** Rejects a sender whose history has diverged from the local member's, with 412. */
  checkHistory(request: HttpRequest): void {
    if (!isOfOtherHistory(request, this.#context.local)) return;
    this.#recordRejectedPeer(request);
    throw new RejectedRequest(412, "history mismatch");
  }

  /**
   * Returns etcd's text if a posted message is from a removed member, or for another member.
   *
   * The routes reject both with 500, as etcd does. etcd's code intends 403, but its sender would
   * take that to mean that it was removed itself, and would stop for good.
   */
  misaddressedReason(message: Message): string | undefined {
    const { receiver, local } = this.#context;
    if (receiver.isRemoved(message.from)) return "cannot process message from removed member";
    if (message.to !== local.memberId) return "cannot process message to mismatch member";
    return undefined;
  }

  /**
   * Records a foreign member for `walnut doctor`. Only a stream request counts, because it shows
   * that its sender still takes the local member for its peer. A request without a cluster ID, as
   * from a port scanner, does not count.
   */
  #recordRejectedPeer(request: HttpRequest): void {
    const clusterId = idFromText(request.header(CLUSTER_ID_HEADER) ?? "");
    if (clusterId === undefined || !request.path.startsWith("/raft/stream/")) return;
    const [peerUrl] = peerUrlsOf(request);
    this.#rejectedPeers.add({
      clusterId: memberIdText(clusterId),
      address: senderAddressOf(request),
      peerUrl,
    });
  }
}
