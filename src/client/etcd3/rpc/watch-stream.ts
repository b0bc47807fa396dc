/**
 * A stream of watches in the form of the `etcd3` interface. Each watch continues at its revision
 * when the connection is lost; the event `disconnected` reports the loss, and another `created`
 * response the new connection.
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
import { errorOfCall } from "../errors/casts.ts";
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
  /** By the ID in responses. */
  readonly #watches = new Map<string, Watch>();
  #nextId = 0;
  #ended = false;

  constructor(client: Client) {
    super();
    this.#client = client;
  }

  write({
    create_request: create,
    cancel_request: cancel,
    progress_request: progress,
  }: IWatchRequest): void {
    if (this.#ended) return;
    if (create) this.#create(create);
    if (cancel) this.#cancelWatch(String(cancel.watch_id ?? 0));
    if (progress) for (const watch of this.#watches.values()) watch.requestProgress();
  }

  end(): void {
    this.cancel();
  }

  /** Ends all watches. */
  cancel(): void {
    if (this.#ended) return;
    this.#ended = true;
    for (const watch of this.#watches.values()) watch.close();
    this.#watches.clear();
    emit(this, "end");
    emit(this, "close");
  }

  #create(create: IWatchCreateRequest): void {
    const request = WatchCreateRequest.decode(encodeMessage(CREATE_REQUEST, create).finish());
    const id = String(create.watch_id ?? this.#nextId++);
    const watch = this.#client.watch(request, {
      connected: (answer) => emit(this, "data", responseOf(id, answer)),
      disconnected: (error) => emit(this, "disconnected", errorOfCall(error)),
    });
    this.#watches.set(id, watch);
    void this.#forward(id, watch);
  }

  async #forward(id: string, watch: Watch): Promise<void> {
    try {
      for await (const answer of watch.answers()) {
        if (this.#watches.get(id) !== watch) return;
        if (answer.canceled) this.#watches.delete(id);
        emit(this, "data", responseOf(id, answer));
      }
    } catch (error) {
      if (this.#watches.delete(id)) emit(this, "data", canceled(id, errorOfCall(error).message));
    }
  }

  #cancelWatch(id: string): void {
    this.#watches.get(id)?.close();
    if (this.#watches.delete(id)) emit(this, "data", canceled(id));
  }
}

/** The end of a watch that the server did not send. */
const canceled = (id: string, cancelReason = ""): IWatchResponse =>
  responseOf(id, WatchResponse.create({ canceled: true, cancelReason }));

function responseOf(id: string, answer: WatchResponse): IWatchResponse {
  return {
    header: headerOf(answer.header),
    watch_id: id,
    created: answer.created,
    canceled: answer.canceled,
    compact_revision: String(answer.compactRevision),
    cancel_reason: answer.cancelReason,
    fragment: answer.fragment,
    events: answer.events.map(({ type, kv, prevKv }): IEvent => ({
      type: type === Event_EventType.DELETE ? "Delete" : "Put",
      kv: pairOf(kv),
      prev_kv: pairOf(prevKv),
    })),
  };
}

/** A missing message is `null`, as in every response of this interface. */
function pairOf(pair: KeyValue | undefined): IKeyValue {
  if (pair === undefined) return null as unknown as IKeyValue;
  return {
    key: bufferOf(pair.key),
    create_revision: String(pair.createRevision),
    mod_revision: String(pair.modRevision),
    version: String(pair.version),
    value: bufferOf(pair.value),
    lease: String(pair.lease),
  };
}

/** The header of a response; of one that the client made up, all zeros. */
export function headerOf(header: ResponseHeader | undefined): IResponseHeader {
  const { clusterId = 0n, memberId = 0n, revision = 0, raftTerm = 0 } = header ?? {};
  return {
    cluster_id: `${clusterId}`,
    member_id: `${memberId}`,
    revision: `${revision}`,
    raft_term: `${raftTerm}`,
  };
}
