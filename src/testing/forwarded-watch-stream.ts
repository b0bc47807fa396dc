/**
 * A client's watch stream that can move to another member (see `current-member.ts`).
 *
 * It stands between the API and the member. To the API it is a `WatchStream`, and to the member it
 * is the `WatchStreamReceiver` of a real stream.
 */
import { setImmediate } from "../base/platform/node/real-time.ts";
import type { WatchId } from "../base/proto/watch-id.ts";
import { GrpcError, GrpcStatus } from "../net/grpc/status.ts";
import type { CallContext } from "../server/member/contract.ts";
import type { MemberServices } from "../server/member/services.ts";
import type {
  WatchCreation,
  WatchNotice,
  WatchStream,
  WatchStreamOptions,
  WatchStreamReceiver,
} from "../server/member/watches/watch-contract.ts";
import type { RevisionRange, WatchEvents } from "../storage/mvcc/watch/packed-events.ts";
import type { Watcher } from "../storage/mvcc/watch/watcher.ts";

/**
 * The reason with which a reset cancels watchers. A `Registration` of Walnut's client recognizes
 * the text and ends, so that it does not write its key into the next test's data.
 */
const RESET_REASON = new GrpcError(GrpcStatus.aborted, "walnut/testing: the server was reset");

export class ForwardedWatchStream implements WatchStream, WatchStreamReceiver {
  readonly #receiver: WatchStreamReceiver;
  readonly #options: WatchStreamOptions;
  readonly #context: CallContext | undefined;
  readonly #onClosed: () => void;

  /** The real stream on the current member. Undefined while this stream is muted. */
  #memberStream: WatchStream | undefined;
  /** The watchers that have been created and not canceled. */
  readonly #activeWatchIds = new Set<WatchId>();
  /** The real stream that has delivered a watcher's events. No other stream can read them again. */
  readonly #streamByWatcher = new WeakMap<Watcher, WatchStream>();

  /** @param onClosed called when the client or the member ends the stream */
  constructor(
    receiver: WatchStreamReceiver,
    options: WatchStreamOptions,
    context: CallContext | undefined,
    onClosed: () => void,
  ) {
    this.#receiver = receiver;
    this.#options = options;
    this.#context = context;
    this.#onClosed = onClosed;
  }

  /** Cancels the watchers on the previous member, if there is one, and opens a stream on `member`. */
  attachTo(member: MemberServices): void {
    this.#memberStream?.close();

    const canceledIds = [...this.#activeWatchIds];
    this.#activeWatchIds.clear();
    const { revision } = member.requests.header();
    for (const watchId of canceledIds) {
      this.#receiver.onNotice({
        revision,
        watchId,
        created: false,
        canceled: true,
        compactRevision: 0,
        rejection: RESET_REASON,
      });
    }

    this.#memberStream = member.watches.open(this, this.#options, this.#context);
  }

  /** Closes the real stream without telling the client. */
  mute(): void {
    this.#memberStream?.close();
    this.#memberStream = undefined;
  }

  // The API calls the following methods of `WatchStream`.

  keys(): Iterable<string> {
    return this.#memberStream?.keys() ?? [];
  }

  create(request: WatchCreation): void {
    this.#memberStream?.create(request);
  }

  cancel(watchId: WatchId): void {
    this.#memberStream?.cancel(watchId);
  }

  requestProgress(): void {
    this.#memberStream?.requestProgress();
  }

  resume(): void {
    this.#memberStream?.resume();
  }

  reread(
    watcher: Watcher,
    revisions: RevisionRange,
    done: (events: WatchEvents | undefined) => void,
  ): void {
    const sourceStream = this.#streamByWatcher.get(watcher);
    if (sourceStream !== undefined && sourceStream === this.#memberStream) {
      sourceStream.reread(watcher, revisions, done);
    } else {
      setImmediate(() => done(undefined));
    }
  }

  close(): void {
    this.#onClosed();
    this.#memberStream?.close();
  }

  // The member calls the following methods of `WatchStreamReceiver`.

  get isReady(): boolean {
    return this.#receiver.isReady;
  }

  onEvents(watcher: Watcher, events: WatchEvents, revision: number): void {
    if (this.#memberStream !== undefined) this.#streamByWatcher.set(watcher, this.#memberStream);
    this.#receiver.onEvents(watcher, events, revision);
  }

  onBacklog(isFull: boolean): void {
    this.#receiver.onBacklog?.(isFull);
  }

  onNotice(notice: WatchNotice): void {
    if (notice.canceled) this.#activeWatchIds.delete(notice.watchId);
    else if (notice.created) this.#activeWatchIds.add(notice.watchId);
    this.#receiver.onNotice(notice);
  }

  onEnd(error: unknown): void {
    this.#onClosed();
    this.#receiver.onEnd(error);
  }
}
