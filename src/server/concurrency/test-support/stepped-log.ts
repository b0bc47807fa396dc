/**
 * A log for any number of members, in which a request takes effect only when the test says so. The
 * store is the simulation's model.
 */
import assert from "node:assert/strict";
import { AsyncLocalStorage } from "node:async_hooks";
import {
  EMPTY_START,
  type KeyValue,
  type KeyValueRequest,
  type KeyValueResponse,
} from "../../../../sim/check/history.ts";
import { fromRequest } from "../../../../sim/check/messages.ts";
import { Model } from "../../../../sim/check/model.ts";
import { bytesFromLatin1 } from "../../../base/binary/text.ts";
import { type CallContext, isAbandoned } from "../../member/contract.ts";
import { canceled } from "../../member/errors.ts";
import type { WatchStream, WatchStreamReceiver } from "../../member/watches/watch-contract.ts";
import type { MemberCalls } from "../requests.ts";

/** The name of the call that sends a request. */
export const runningCall = new AsyncLocalStorage<string>();

/** A request or a watch that has not ended. */
export interface Pending {
  readonly call: string;
  readonly kind: KeyValueRequest["kind"] | "watch";
  readonly isReady: () => boolean;
  /** Takes effect and answers. @returns the answer */
  readonly finish: () => unknown;
}

export class SteppedLog {
  readonly pending = new Set<Pending>();
  readonly #store = new Model(EMPTY_START);
  readonly #deletedAt = new Map<string, number>();

  get keys(): KeyValue[] {
    return this.#store.pairsAt({ key: "", end: "\0" }, this.#store.revision);
  }

  /** Everything on which later answers depend. */
  get state(): unknown {
    return [this.#store.revision, this.keys, [...this.#deletedAt]];
  }

  member(): MemberCalls {
    const parts: Pick<MemberCalls, "reads" | "writes"> & {
      watches: Pick<MemberCalls["watches"], "open">;
    } = {
      reads: { range: (request, context) => this.#send(fromRequest.range(request), context!) },
      writes: {
        txn: (request, context) => this.#send(fromRequest.txn(request), context!),
        deleteRange: (request, context) => this.#send(fromRequest.delete(request), context!),
      },
      watches: { open: (receiver) => this.#watchDeletion(receiver) as WatchStream },
    };
    return parts as MemberCalls;
  }

  /**
   * As in a member, a request is refused if its caller has canceled, but goes on if the caller
   * cancels later.
   */
  #send<Answer>(request: KeyValueRequest, context: CallContext): Promise<Answer> {
    if (isAbandoned(context)) return Promise.reject(canceled());
    return new Promise((resolve) => {
      const finish = (): unknown => {
        this.pending.delete(pending);
        const response = this.#apply(request);
        resolve(messageOf(response) as Answer);
        return response;
      };
      const pending: Pending = {
        call: runningCall.getStore()!,
        kind: request.kind,
        isReady: () => true,
        finish,
      };
      this.pending.add(pending);
    });
  }

  #apply(request: KeyValueRequest): KeyValueResponse {
    const applied = this.#store.apply(request);
    assert.ok(applied.kind === "answered");
    for (const change of applied.changes) {
      if (change.kind === "delete") this.#deletedAt.set(change.key, this.#store.revision);
    }
    return applied.response;
  }

  #watchDeletion(receiver: WatchStreamReceiver): Pick<WatchStream, "create" | "close"> {
    let pending: Pending;
    return {
      create: ({ span, startRevision }) => {
        pending = {
          call: runningCall.getStore()!,
          kind: "watch",
          isReady: () => (this.#deletedAt.get(span.key) ?? 0) >= startRevision,
          // A waiting call does not look at the events.
          finish: () => receiver.onEvents(undefined as never, [] as never, 0),
        };
        this.pending.add(pending);
      },
      close: () => void this.pending.delete(pending),
    };
  }
}

/** The parts of a response that locks and elections read. */
function messageOf(response: KeyValueResponse): object {
  if (response.kind === "range") {
    const kvs = response.kvs.map((kv) => ({
      ...kv,
      key: bytesFromLatin1(kv.key),
      value: bytesFromLatin1(kv.value),
    }));
    return { ...response, kvs };
  }
  if (response.kind !== "txn") return response;
  const responses = response.responses.map((each) =>
    each.kind === "range" ? { response: { $case: "responseRange", value: messageOf(each) } } : {},
  );
  return { ...response, responses };
}
