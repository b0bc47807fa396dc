/**
 * The requests that a member sends to its peers apart from raft: for the cluster, versions, hashes,
 * promotions, leases, tokens, autopilot and probes. `PeerTransport` documents most of them, and
 * `port/call-routes.ts` serves them.
 *
 * A method that takes several URLs tries them in order. It resolves with undefined if none gives a
 * usable response, and throws a `PeerRejection` if the peer rejects the request for good.
 */
import { describeError } from "../../../base/errors.ts";
import { ENTRIES_BYTES_MAX } from "../../../base/limits.ts";
import { type Member, memberIdText } from "../../../storage/membership/member.ts";
import type { Log } from "../../../base/platform/log.ts";
import {
  LeaseKeepAliveRequest,
  LeaseKeepAliveResponse,
  type LeaseTimeToLiveRequest,
  type LeaseTimeToLiveResponse,
} from "../../../base/proto/generated/etcdserverpb/lease.ts";
import type { HashKVResponse } from "../../../base/proto/generated/etcdserverpb/maintenance.ts";
import * as leasepb from "../../../base/proto/generated/leasepb/lease.ts";
import type {
  LocalIdentity,
  PeerVersions,
  RemoteCluster,
} from "../../../storage/membership/peer-transport.ts";
import { AUTOPILOT_PATH, QUESTION_HEADER } from "../port/autopilot-route.ts";
import type { PeerResponse } from "./response-reader.ts";
import type { CallsDependencies } from "./call-connection.ts";
import { TOKENS_PATH } from "../port/call-routes.ts";
import { type Call, Calls } from "./calls.ts";
import { closedWithoutResponse, PeerError, PeerRejection } from "../errors.ts";
import {
  CLUSTER_ID_HEADER,
  ERROR_CODE_HEADER,
  idFromText,
  historyHeaders,
} from "../wire/headers.ts";
import { decodeHashKv, decodeMembers, decodeVersions, encodeHashKvRequest } from "../wire/json.ts";
import { hashKvError, leaseError, promoteError } from "../wire/rejections.ts";

/** The codes of a connection that the peer has closed. */
const CLOSED_CODES: ReadonlySet<string> = new Set(["ECONNRESET", "EPIPE", "PEER_CUT"]);
/** The codes which mean that the peer does not listen, or that the local member is stopping. */
const NOT_RUNNING_CODES: ReadonlySet<string> = new Set(["ECONNREFUSED", "ENOENT", "PEER_CLOSED"]);

/** The response to a request that only Walnut knows. `absent` means that the peer does not serve it. */
export type WalnutResponse = { readonly text: string } | "absent";

interface PeerClientDependencies extends CallsDependencies {
  readonly log: Log;
}

/** The peer is still reading its data, is stopping, or cannot serve a lease request now. */
class NotServing extends PeerError {}

export class PeerClient {
  readonly #dependencies: PeerClientDependencies;
  readonly #callsByUrl = new Map<string, Calls>();

  constructor(dependencies: PeerClientDependencies) {
    this.#dependencies = dependencies;
  }

  /**
   * Asks for the ID and the members of the cluster.
   *
   * @param checkMs turns the request into a quick check with this timeout. A check expects that
   *   many URLs do not respond, so it asks all at once, and does not warn of failures.
   */
  async fetchCluster(
    urls: readonly string[],
    checkMs?: number,
  ): Promise<RemoteCluster | undefined> {
    if (checkMs === undefined) {
      const { requestMs } = this.#dependencies.timeouts;
      return this.#tryUrls(urls, (url) => this.#fetchClusterAt(url, requestMs));
    }

    // The first URL in the list that responds counts.
    const results = urls.map((url) =>
      this.#tryUrls([url], () => this.#fetchClusterAt(url, checkMs), "debug"),
    );
    // The loop below may return before it has awaited every result.
    for (const result of results) result.catch(() => undefined);
    for (const result of results) {
      const cluster = await result;
      if (cluster !== undefined) return cluster;
    }
    return undefined;
  }

  fetchVersions(urls: readonly string[]): Promise<PeerVersions | undefined> {
    return this.#tryUrls(urls, async (url) => {
      const response = await this.#get(url, "/version").catch((cause: NodeJS.ErrnoException) => {
        // A new leader asks the former leader just when that member closes its port. This is
        // normal, and needs no warning.
        if (!CLOSED_CODES.has(cause.code ?? "")) throw cause;
        throw new NotServing("PEER_CUT", closedWithoutResponse(url).detail, { cause });
      });
      if (response.status !== 200) throw unexpectedResponse(url, response);
      return decodeVersions(response.text);
    });
  }

  fetchHashKv(
    urls: readonly string[],
    revision: number,
    local: LocalIdentity,
    timeoutMs = this.#dependencies.timeouts.consensusMs,
  ): Promise<HashKVResponse | undefined> {
    return this.#tryUrls(urls, async (url) => {
      const { status, text } = await this.#send(url, {
        method: "GET",
        path: "/members/hashkv",
        headers: {
          "Content-Type": "application/json",
          "X-Etcd-Cluster-ID": memberIdText(local.clusterId),
          ...historyHeaders(local),
        },
        body: encodeHashKvRequest(revision),
        // A repetition would make the peer read all its keys again.
        atMostOnce: true,
        timeoutMs,
      });
      if (status !== 200) throw hashKvError(status, text);
      return decodeHashKv(text);
    });
  }

  /** @param token the requesting user's token. The leader checks it, as etcd does since 3.5.28. */
  promote(
    urls: readonly string[],
    memberId: bigint,
    token?: string,
  ): Promise<readonly Member[] | undefined> {
    return this.#tryUrls(urls, async (url) => {
      const response = await this.#send(url, {
        method: "POST",
        path: `/members/promote/${memberId}`,
        headers: token === undefined ? {} : { Authorization: token },
        body: "",
        atMostOnce: true,
        timeoutMs: this.#dependencies.timeouts.consensusMs,
      });
      if (response.status !== 200) {
        throw promoteError(response.status, response.text, response.header(ERROR_CODE_HEADER));
      }
      return decodeMembers(response.text);
    });
  }

  /** Sends a request to a peer's autopilot. With an attachment, the question goes into a header. */
  askAutopilot(
    urls: readonly string[],
    question: string,
    timeoutMs: number,
    attachment?: Uint8Array,
  ): Promise<WalnutResponse | undefined> {
    const headers: Call["headers"] =
      attachment === undefined
        ? { "Content-Type": "application/json" }
        : { "Content-Type": "application/octet-stream", [QUESTION_HEADER]: question };
    return this.#askWalnut(urls, {
      method: "POST",
      path: AUTOPILOT_PATH,
      headers,
      body: attachment ?? question,
      timeoutMs,
    });
  }

  /** Exchanges digests of auth tokens with a peer. */
  askTokens(
    url: string,
    question: string,
    identityHeaders: Record<string, string>,
  ): Promise<WalnutResponse | undefined> {
    return this.#askWalnut([url], {
      method: "POST",
      path: TOKENS_PATH,
      headers: { ...identityHeaders, "Content-Type": "application/json" },
      body: question,
      // The timeout is short, because a client's call with an invalid token waits for a silent
      // peer.
      timeoutMs: this.#dependencies.timeouts.dialMs,
    });
  }

  /** Renews a lease at the leader, and returns its TTL in seconds. */
  renewLease(urls: readonly string[], id: bigint): Promise<number | undefined> {
    return this.#tryUrls(urls, async (url) => {
      const requestBytes = LeaseKeepAliveRequest.encode({ ID: id }).finish();
      const responseBytes = await this.#sendLeaseRequest(url, "/leases", requestBytes);
      const response = LeaseKeepAliveResponse.decode(responseBytes);
      if (response.ID !== id) throw wrongLease(url);
      return response.TTL;
    });
  }

  leaseTimeToLive(
    urls: readonly string[],
    request: LeaseTimeToLiveRequest,
  ): Promise<LeaseTimeToLiveResponse | undefined> {
    return this.#tryUrls(urls, async (url) => {
      const requestBytes = leasepb.LeaseInternalRequest.encode({
        LeaseTimeToLiveRequest: request,
      }).finish();
      const responseBytes = await this.#sendLeaseRequest(url, "/leases/internal", requestBytes);
      const response = leasepb.LeaseInternalResponse.decode(responseBytes).LeaseTimeToLiveResponse;
      if (response?.ID !== request.ID) throw wrongLease(url);
      return response;
    });
  }

  /**
   * Returns a peer's wall-clock time, in milliseconds since 1970.
   *
   * @throws PeerError, or the error of the connection
   */
  async probe(url: string): Promise<number> {
    const response = await this.#get(url, "/raft/probing");
    const wallTime = Date.parse(/"Now":"([^"]*)"/.exec(response.text)?.[1] ?? "");
    if (response.status !== 200 || Number.isNaN(wallTime)) throw unexpectedResponse(url, response);
    return wallTime;
  }

  async #fetchClusterAt(url: string, timeoutMs: number): Promise<RemoteCluster> {
    const response = await this.#send(url, { method: "GET", path: "/members", timeoutMs });
    if (response.status !== 200) throw unexpectedResponse(url, response);

    const members = decodeMembers(response.text);
    const clusterId = idFromText(response.header(CLUSTER_ID_HEADER) ?? "");
    if (clusterId === undefined || members.length === 0) {
      const detail = `${url} reports a cluster without an ID or without members`;
      throw new PeerError("PEER_MALFORMED", detail);
    }
    return { clusterId, members };
  }

  /** Makes a call that only Walnut serves. etcd responds with 404. */
  #askWalnut(urls: readonly string[], call: Call): Promise<WalnutResponse | undefined> {
    const ask = async (url: string): Promise<WalnutResponse> => {
      const response = await this.#send(url, call);
      if (response.status === 404) return "absent";
      if (response.status !== 200) throw unexpectedResponse(url, response);
      return { text: response.text };
    };
    return this.#tryUrls(urls, ask, "debug");
  }

  /** Posts an encoded lease request, and returns the encoded response. */
  async #sendLeaseRequest(url: string, path: string, body: Uint8Array): Promise<Uint8Array> {
    const response = await this.#send(url, {
      method: "POST",
      path,
      headers: { "Content-Type": "application/protobuf" },
      body,
      // The response can list the keys of a lease, and there may be any number of them.
      responseBytesMax: ENTRIES_BYTES_MAX,
      timeoutMs: this.#dependencies.timeouts.consensusMs,
    });
    // A peer responds with 400 if it is not the leader, for example.
    if (response.status === 400) throw notServing(url, response);
    if (response.status !== 200) throw leaseError(response.status, response.text);
    return response.bytes;
  }

  /**
   * Calls `ask` for each URL in turn, and returns the first result. A `PeerRejection` ends the
   * search, because all URLs belong to the same member.
   *
   * @param failureLevel the log level for a URL that fails, unless a member is just not running
   */
  async #tryUrls<Result>(
    urls: readonly string[],
    ask: (url: string) => Promise<Result>,
    failureLevel: "debug" | "warn" = "warn",
  ): Promise<Result | undefined> {
    for (const url of urls) {
      try {
        return await ask(url);
      } catch (error) {
        if (error instanceof PeerRejection) throw error;
        if (!(error instanceof Error)) throw error;
        const level = isNotRunning(error) ? "debug" : failureLevel;
        this.#dependencies.log[level]("failed to reach the peer URL", {
          address: url,
          error: describeError(error),
        });
      }
    }
    return undefined;
  }

  #get(url: string, path: string): Promise<PeerResponse> {
    const timeoutMs = this.#dependencies.timeouts.requestMs;
    return this.#send(url, { method: "GET", path, timeoutMs });
  }

  /** Makes one call. The status 503 of a peer that is starting becomes a `NotServing` error. */
  async #send(url: string, call: Call): Promise<PeerResponse> {
    const calls = this.#callsByUrl.getOrInsertComputed(
      url,
      () => new Calls(url, this.#dependencies),
    );
    const response = await calls.send(call);
    if (response.status === 503) throw notServing(url, response);
    return response;
  }
}

/**
 * Whether an error means that the peer or the local member is starting or stopping. That needs no
 * warning here: if it lasts, the prober warns of it.
 */
function isNotRunning(error: NodeJS.ErrnoException): boolean {
  return error instanceof NotServing || NOT_RUNNING_CODES.has(error.code ?? "");
}

function unexpectedResponse(url: string, response: PeerResponse): PeerError {
  return new PeerError("PEER_REFUSED", describeResponse(url, response));
}

function notServing(url: string, response: PeerResponse): NotServing {
  return new NotServing("PEER_REFUSED", describeResponse(url, response));
}

function describeResponse(url: string, { status, text }: PeerResponse): string {
  return `${url} responds with ${status}: ${text.trimEnd().slice(0, 200)}`;
}

function wrongLease(url: string): PeerError {
  return new PeerError("PEER_MALFORMED", `${url} responds for a different lease`);
}
