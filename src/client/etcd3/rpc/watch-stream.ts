/**
 * Presents watches as the duplex stream that `watchClient.watch` of npm `etcd3` returns. The object
 * is no gRPC stream of its own: each create request starts a `Watch` of the client.
 *
 * So, unlike a real stream, it survives a lost connection, and each watch resumes at its revision.
 * The event `disconnected` reports the loss, and another `created` response reports the reconnect.
 *
 * Invariant: a watch that cannot continue ends with a `canceled` response that has the reason.
 */
import { EventEmitter } from "node:events";
import type { Client } from "../../client.ts";
import type { Watch } from "../../watches/watch.ts";
import type { ResponseHeader } from "../../../base/proto/generated/etcdserverpb/header.ts";
import {
  WatchCreateRequest,
  WatchResponse,
} from "../../../base/proto/generated/etcdserverpb/watch.ts";
import { Event_EventType, type KeyValue } from "../../../base/proto/generated/mvccpb/kv.ts";
import { messageType } from "../../../base/proto/descriptors.ts";
import { emit } from "../../listeners.ts";
import { asEtcd3Error } from "../errors/casts.ts";
import type { IDuplexStream } from "./callable.ts";
import { bufferOf, encodeMessage } from "./codec.ts";
import type {
  IEvent,
  IKeyValue,
  IResponseHeader,
  IWatchCreateRequest,
  IWatchRequest,
  IWatchResponse,
} from "./messages.ts";

const CREATE_REQUEST = messageType("etcdserverpb.WatchCreateRequest");

export class WatchStream
  extends EventEmitter
  implements IDuplexStream<IWatchRequest, IWatchResponse>
{
  readonly #client: Client;
  /** The running watches, by the ID that their responses have. */
  readonly #watches = new Map<string, Watch>();
  /** The ID for the next create request that has no ID of its own. */
  #nextId = 0;
  #hasEnded = false;

  constructor(client: Client) {
    super();
    this.#client = client;
  }

  write(request: IWatchRequest): void {
    const { create_request: create, cancel_request: cancel, progress_request: progress } = request;
    if (this.#hasEnded) return;
    if (create) this.#createWatch(create);
    if (cancel) this.#cancelWatch(String(cancel.watch_id ?? 0));
    if (progress) {
      for (const watch of this.#watches.values()) watch.requestProgress();
    }
  }

  end(): void {
    this.cancel();
  }

  /** Ends all watches. */
  cancel(): void {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    for (const watch of this.#watches.values()) watch.close();
    this.#watches.clear();
    emit(this, "end");
    emit(this, "close");
  }

  #createWatch(create: IWatchCreateRequest): void {
    // Encoding and decoding converts the request into Walnut's own type.
    const request = WatchCreateRequest.decode(encodeMessage(CREATE_REQUEST, create).finish());
    const id = this.#idOf(create);
    const watch = this.#client.watch(request, {
      connected: (response) => emit(this, "data", responseOf(id, response)),
      disconnected: (error) => emit(this, "disconnected", asEtcd3Error(error)),
    });
    this.#watches.set(id, watch);
    void this.#forwardResponses(id, watch);
  }

  /** Returns the ID that a create request has chosen, or else assigns the next ID. */
  #idOf({ watch_id: chosenId }: IWatchCreateRequest): string {
    if (chosenId !== undefined && chosenId !== null) return String(chosenId);
    return String(this.#nextId++);
  }

  /** Emits the responses of a watch, until the watch ends or its ID belongs to another watch. */
  async #forwardResponses(id: string, watch: Watch): Promise<void> {
    try {
      for await (const response of watch.answers()) {
        if (this.#watches.get(id) !== watch) return;
        if (response.canceled) this.#watches.delete(id);
        emit(this, "data", responseOf(id, response));
      }
    } catch (error) {
      const wasRunning = this.#watches.delete(id);
      if (wasRunning) emit(this, "data", cancellationOf(id, asEtcd3Error(error).message));
    }
  }

  #cancelWatch(id: string): void {
    this.#watches.get(id)?.close();
    const wasRunning = this.#watches.delete(id);
    if (wasRunning) emit(this, "data", cancellationOf(id));
  }
}

/** Makes up the last response of a watch that the server has not canceled itself. */
function cancellationOf(id: string, cancelReason = ""): IWatchResponse {
  return responseOf(id, WatchResponse.create({ canceled: true, cancelReason }));
}

/** Converts a response into the form of npm `etcd3`, and gives it the watch ID of this stream. */
function responseOf(id: string, response: WatchResponse): IWatchResponse {
  return {
    header: headerOf(response.header),
    watch_id: id,
    created: response.created,
    canceled: response.canceled,
    compact_revision: String(response.compactRevision),
    cancel_reason: response.cancelReason,
    fragment: response.fragment,
    events: response.events.map(({ type, kv, prevKv }): IEvent => ({
      type: type === Event_EventType.DELETE ? "Delete" : "Put",
      kv: keyValueOf(kv),
      prev_kv: keyValueOf(prevKv),
    })),
  };
}

/** Converts a key-value. A missing key-value becomes `null`, like any missing message. */
function keyValueOf(keyValue: KeyValue | undefined): IKeyValue {
  if (keyValue === undefined) return null as unknown as IKeyValue;
  return {
    key: bufferOf(keyValue.key),
    create_revision: String(keyValue.createRevision),
    mod_revision: String(keyValue.modRevision),
    version: String(keyValue.version),
    value: bufferOf(keyValue.value),
    lease: String(keyValue.lease),
  };
}

/** Converts the header of a response. A response that the client has made up gets all zeros. */
export function headerOf(header: ResponseHeader | undefined): IResponseHeader {
  const { clusterId = 0n, memberId = 0n, revision = 0, raftTerm = 0 } = header ?? {};
  return {
    cluster_id: `${clusterId}`,
    member_id: `${memberId}`,
    revision: `${revision}`,
    raft_term: `${raftTerm}`,
  };
}
