/**
 * One attempt of a software transaction, in the messages of npm `etcd3`.
 *
 * The program uses the ordinary request builders (`builders/`) inside a transaction, and their
 * requests are sent to this class instead of a server. A read is forwarded to the server, unless
 * the attempt has written the key. A write is only recorded, and gets a made-up response.
 * `StmAttempt` computes the conditions of the commit.
 */
import {
  type Isolation,
  StmAttempt,
  type StmCondition,
  type StmStore,
  type StmWrite,
} from "../../stm-attempt.ts";
import { bufferOf } from "../rpc/codec.ts";
import { CompareResult, CompareTarget } from "../rpc/enums.ts";
import type {
  ICompare,
  IDeleteRangeRequest,
  IDeleteRangeResponse,
  IPutRequest,
  IPutResponse,
  IRangeRequest,
  IRangeResponse,
  IResponseHeader,
  ITxnRequest,
} from "../rpc/messages.ts";
import type { KVClient } from "../rpc/services.ts";

/** A recorded write, with the request that the commit sends for it. */
type Write = StmWrite &
  (
    | { readonly kind: "put"; readonly request: IPutRequest }
    | { readonly kind: "delete"; readonly request: IDeleteRangeRequest }
  );

/** The header of a made-up response. */
const NO_HEADER: IResponseHeader = {
  cluster_id: "0",
  member_id: "0",
  revision: "0",
  raft_term: "0",
};

export class StmRequests {
  readonly #attempt: StmAttempt<IRangeResponse, Write>;

  constructor(kv: KVClient, isolation: Isolation) {
    this.#attempt = new StmAttempt(storeOf(kv), isolation);
  }

  /**
   * Serves a request of a builder, whose `method` is `range`, `put` or `deleteRange`.
   *
   * @throws TypeError for a read with an unsupported field, and for a write that asks for previous
   *   values, which are only known after the commit
   */
  async execute(
    method: string,
    request: object,
  ): Promise<IRangeResponse | IPutResponse | IDeleteRangeResponse> {
    if (method === "range") return this.#read(request);
    if ((request as IPutRequest).prev_kv === true) {
      throw new TypeError("a software transaction has no previous values: read the key with get()");
    }
    if (method === "put") return this.#put(request);
    return this.#delete(request);
  }

  /** Returns the etcd transaction that applies the writes if the conditions hold. */
  async commitRequest(): Promise<ITxnRequest> {
    return {
      compare: (await this.#attempt.conditions()).map(compareOf),
      success: this.#attempt.writes.map((write) =>
        write.kind === "put"
          ? { request_put: write.request }
          : { request_delete_range: write.request },
      ),
    };
  }

  #read(request: IRangeRequest): Promise<IRangeResponse> {
    // Each key is read once and in full, so the three fields with an underscore are ignored.
    const {
      key = Buffer.alloc(0),
      limit: _limit,
      keys_only: _keysOnly,
      serializable: _serializable,
      ...otherFields
    } = request;
    const unsupportedField = Object.entries(otherFields).find(
      ([, value]) => value !== undefined,
    )?.[0];
    if (unsupportedField !== undefined) {
      throw new TypeError(
        `a software transaction reads the newest values: "${unsupportedField}" is not supported`,
      );
    }

    const write = this.#attempt.written(key);
    if (write === undefined) return this.#attempt.read(key);
    return Promise.resolve(responseFromWrite(key, write));
  }

  #put(request: IPutRequest): IPutResponse {
    this.#attempt.write({ kind: "put", key: request.key!, request });
    return { header: NO_HEADER, prev_kv: null as unknown as IPutResponse["prev_kv"] };
  }

  #delete(request: IDeleteRangeRequest): IDeleteRangeResponse {
    this.#attempt.write({
      kind: "delete",
      key: request.key!,
      rangeEnd: request.range_end,
      request,
    });
    return { header: NO_HEADER, deleted: "0", prev_kvs: [] };
  }
}

/** Returns the store through which an attempt reads its keys. */
function storeOf(kv: KVClient): StmStore<IRangeResponse> {
  return {
    range: (key, revision) =>
      kv.range({
        key: bufferOf(key),
        ...(revision === undefined ? {} : { revision: String(revision) }),
      }),
    revisionOf: ({ header }) => Number(header.revision),
    modRevisionOf: ({ kvs }) => Number(kvs[0]?.mod_revision ?? 0),
  };
}

function compareOf({ key, rangeEnd, operator, modRevision }: StmCondition): ICompare {
  return {
    key: bufferOf(key),
    ...(rangeEnd === undefined || rangeEnd.length === 0 ? {} : { range_end: bufferOf(rangeEnd) }),
    result: operator === "=" ? CompareResult.Equal : CompareResult.Less,
    target: CompareTarget.Mod,
    mod_revision: String(modRevision),
  };
}

/** Makes up the response to a read of a key that the attempt has written. */
function responseFromWrite(key: Buffer, write: Write): IRangeResponse {
  if (write.kind === "delete") return { header: NO_HEADER, kvs: [], more: false, count: "0" };
  const { value = Buffer.alloc(0), lease = 0 } = write.request;
  const keyValue = {
    key,
    value,
    create_revision: "0",
    mod_revision: "0",
    version: "0",
    lease: String(lease),
  };
  return { header: NO_HEADER, kvs: [keyValue], more: false, count: "1" };
}
