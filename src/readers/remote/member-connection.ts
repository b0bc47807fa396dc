/**
 * Calls the service Log of one member, and keeps that member's latest listing.
 *
 * The listing changes only in `refresh`. Between two refreshes, a reader therefore sees a log that
 * stands still, without a write in progress. All listings are from one run of the member, in which
 * its files only grow, so bytes that were read earlier stay valid.
 */
import { LOG_READ_BYTES_MAX, LOG_WAIT_MS } from "../../base/limits.ts";
import {
  type ListedFile,
  type ListResponse,
  LogDefinition,
} from "../../base/proto/generated/walnutpb/log.ts";
import { seconds } from "../../base/units.ts";
import type { Client } from "../../client/client.ts";
import { isMemberFault, RpcError } from "../../client/errors.ts";
import { GrpcStatus } from "../../net/grpc/status.ts";
import { lacksRoleRoot, RemoteLogError } from "./errors.ts";

/** This many reads are in flight together, so that a distant member is not read more slowly. */
const PARALLEL_READS = 4;
/** A read may wait behind those of other readers, and its response is large. */
const READ_TIMEOUT_MS_MIN = seconds(30);

const OTHER_SOURCES = "name a member's data directory or a backup as the source";

export interface Endpoint {
  readonly url: string;
  /** A client for this endpoint alone. */
  readonly client: Client;
  readonly callTimeoutMs: number;
}

export class MemberConnection {
  readonly endpoint: Endpoint;
  #listing: ListResponse;
  /** The first failure. Every later call throws it again. */
  #failure: Error | undefined;

  private constructor(endpoint: Endpoint, listing: ListResponse) {
    this.endpoint = endpoint;
    this.#listing = listing;
  }

  /** @throws RemoteLogError `LOG_NOT_SERVED` or `LOG_DENIED`; RpcError */
  static async open(endpoint: Endpoint): Promise<MemberConnection> {
    try {
      return new MemberConnection(endpoint, await listFiles(endpoint, 0));
    } catch (error) {
      throw maybeRejection(endpoint, error) ?? error;
    }
  }

  get clusterId(): bigint {
    return this.#listing.header!.clusterId;
  }

  get appliedIndex(): number {
    return this.#listing.appliedIndex;
  }

  /** The files of each directory are in the order of their names. */
  get files(): readonly ListedFile[] {
    return this.#listing.files;
  }

  /** Why the reading has failed. A reader may have taken that error for a damaged file. */
  get failure(): Error | undefined {
    return this.#failure;
  }

  /** Lists the files again, once the member has applied `awaitedIndex` or a second has passed. */
  async refresh(awaitedIndex = 0): Promise<void> {
    const listing = await this.guard(() => listFiles(this.endpoint, awaitedIndex));
    if (listing.run !== this.#listing.run) throw this.lose("has restarted");
    // Of two refreshes that overlap, the older one must not take the log back.
    if (listing.appliedIndex >= this.appliedIndex) this.#listing = listing;
  }

  /** Fills `into` with listed bytes of a file. Returns false if the file has been purged. */
  async read(name: string, into: Uint8Array, offset: number): Promise<boolean> {
    let nextStart = 0;
    let isPurged = false;
    const readPieces = async (): Promise<void> => {
      while (nextStart < into.length && !isPurged) {
        const start = nextStart;
        nextStart += LOG_READ_BYTES_MAX;
        const piece = into.subarray(start, nextStart);
        const wasRead = await this.guard(() => this.#readPiece(name, piece, offset + start));
        if (!wasRead) isPurged = true;
      }
    };
    await Promise.all(Array.from({ length: PARALLEL_READS }, readPieces));
    if (isPurged) await this.refresh();
    return !isPurged;
  }

  /** Makes a call to the member, and ends the reading if it fails. */
  async guard<Result>(call: () => Promise<Result>): Promise<Result> {
    if (this.#failure !== undefined) throw this.#failure;
    try {
      return await call();
    } catch (error) {
      if (!(error instanceof RpcError)) throw error;
      if (error.status === GrpcStatus.aborted) throw this.lose("has restarted");
      if (isMemberFault(error)) throw this.lose(`has failed (${error.text})`);
      this.#failure ??= maybeRejection(this.endpoint, error) ?? error;
      throw this.#failure;
    }
  }

  /** Gives the member up, and returns the error for that. */
  lose(reason: string): Error {
    this.#failure ??= new RemoteLogError("LOG_MEMBER_LOST", `${this.endpoint.url} ${reason}`);
    return this.#failure;
  }

  async #readPiece(name: string, into: Uint8Array, offset: number): Promise<boolean> {
    const { client, callTimeoutMs } = this.endpoint;
    const request = { run: this.#listing.run, name, offset, length: into.length };
    const options = { isRead: true, timeoutMs: Math.max(callTimeoutMs, READ_TIMEOUT_MS_MIN) };
    try {
      const { data } = await client.call(
        LogDefinition,
        LogDefinition.methods.read,
        request,
        options,
      );
      // Zeros stand for bytes that a file has lost. A reader finds that damage by its checksums.
      into.set(data);
      into.fill(0, data.length);
      return true;
    } catch (error) {
      if (error instanceof RpcError && error.status === GrpcStatus.notFound) return false;
      throw error;
    }
  }
}

/** Asks a member for its files. */
export function listFiles(
  { client, callTimeoutMs }: Endpoint,
  awaitedIndex: number,
): Promise<ListResponse> {
  const options = { isRead: true, timeoutMs: callTimeoutMs + LOG_WAIT_MS };
  return client.call(LogDefinition, LogDefinition.methods.list, { awaitedIndex }, options);
}

/** Explains the error of a server that works, but does not give this caller its log. */
function maybeRejection({ url }: Endpoint, cause: unknown): RemoteLogError | undefined {
  if (!(cause instanceof RpcError)) return undefined;
  if (cause.status === GrpcStatus.unimplemented) {
    const detail = `${url} does not serve its log, so it is etcd, a proxy, or Walnut before 0.10: ${OTHER_SOURCES}`;
    return new RemoteLogError("LOG_NOT_SERVED", detail, { cause });
  }
  if (cause.status !== GrpcStatus.permissionDenied) return undefined;
  const reason = lacksRoleRoot(cause)
    ? "only a user with the role root may read the log: connect as such a user"
    : cause.text.replace(/^walnut: /, "");
  return new RemoteLogError("LOG_DENIED", `${url}: ${reason}. Or ${OTHER_SOURCES}`, { cause });
}
