/**
 * A watch that survives reconnects: when its stream is lost, it continues at the same revision on any endpoint that
 * answers. Every watch of `walnut/client` and `walnut/etcd3` is one of these.
 *
 * Invariants: events arrive in order, without gaps and without duplicates; a watch that the server cancels is not
 * reopened; a watch whose reader is slow leaves the stream until it is read, so that memory stays bounded.
 */
import type { WatchCreateRequest, WatchResponse } from "../base/proto/index.js";
import { mebibytes } from "../base/units.js";
import { isClosed } from "./errors.js";
import { ALL_WATCHES, SharedWatches, type Subscription, type WatchStreams } from "./watch-stream.js";

const UNREAD_BYTES_MAX = mebibytes(16);
/** An estimate of what a decoded answer or event takes besides its bytes. */
const OBJECT_BYTES = 500;

/** Called at each connection, when the server has confirmed the watch, and when the connection is lost. */
export interface WatchObserver {
  connected(confirmation: WatchResponse): void;
  disconnected(error: Error): void;
}

export class Watch {
  readonly #shared: SharedWatches;
  readonly #request: WatchCreateRequest;
  readonly #subscription: Subscription;
  readonly #observer: WatchObserver | undefined;
  /** A loop over `answers` that is left keeps these for the next one. */
  readonly #unread: (readonly [news: WatchResponse | Error, bytes: number])[] = [];
  #unreadBytes = 0;
  #isOnStream = false;
  #isConnected = false;
  #end: { readonly error?: Error } | undefined;
  #wake: (() => void) | undefined;

  /** @param streams `WatchStreams` give the watch a stream of its own */
  constructor(request: WatchCreateRequest, streams: SharedWatches | WatchStreams, observer?: WatchObserver) {
    this.#shared = streams instanceof SharedWatches ? streams : new SharedWatches(streams);
    this.#request = request;
    this.#observer = observer;
    this.#subscription = {
      // Progress notifications keep the revision at which a quiet watch continues ahead of compactions.
      request: { ...request, progressNotify: true },
      next: request.startRevision,
      receive: (news, bytes) => this.#receive(news, bytes),
      fail: (error) => this.finish({ error }),
    };
  }

  /** The revision at which the server is to continue. @internal */
  get next(): number {
    return this.#subscription.next;
  }

  /**
   * The server's answers, without the confirmation that the watcher was created. A cancellation by the server is the
   * last one; after `close`, or when the client is closed, there are no more.
   *
   * @throws RpcError when the stream fails with an error that a retry cannot fix
   */
  async *answers(): AsyncGenerator<WatchResponse> {
    try {
      for (let news; (news = await this.read()) !== undefined;) {
        if (news instanceof Error) this.#observer?.disconnected(news);
        else if (news.created && !news.canceled) this.#observer?.connected(news);
        else yield news;
      }
    } catch (error) {
      if (!isClosed(error)) throw error;
    } finally {
      this.#leaveStream();
    }
  }

  /** The next answer, confirmation or loss of the connection; undefined at the end. Calls must not overlap. @internal */
  async read(): Promise<WatchResponse | Error | undefined> {
    while (this.#unread.length === 0) {
      if (this.#end?.error !== undefined) throw this.#end.error;
      if (this.#end !== undefined) return undefined;
      const woken = new Promise<void>((resolve) => (this.#wake = resolve));
      if (!this.#isOnStream) this.#shared.add(this.#subscription);
      this.#isOnStream = true;
      await woken;
    }
    const [news, bytes] = this.#unread.shift()!;
    this.#unreadBytes -= bytes;
    return news;
  }

  /** Requests the revision up to which all events were sent; it arrives as an answer if the stream is open. */
  requestProgress(): void {
    this.#shared.requestProgress(this.#subscription);
  }

  close(): void {
    this.#unread.length = 0;
    this.finish({});
  }

  #receive(news: WatchResponse | Error, bytes: number): void {
    if (news instanceof Error) {
      this.#isConnected = false;
      if (this.#unread.at(-1)?.[0] instanceof Error) this.#unread.pop();
    } else {
      const { created, canceled, events, watchId } = news;
      const isNotification = !created && events.length === 0 && watchId !== ALL_WATCHES;
      if (canceled) this.#end = {};
      else if (created ? this.#isConnected : isNotification && !this.#request.progressNotify) return;
      if (watchId !== ALL_WATCHES) news.watchId = this.#request.watchId;
      this.#isConnected ||= created;
      bytes += OBJECT_BYTES * (1 + events.length);
    }
    // One large answer does not show that the reader is slow.
    if (this.#unreadBytes > UNREAD_BYTES_MAX) this.#leaveStream();
    this.#unread.push([news, bytes]);
    this.#unreadBytes += bytes;
    this.#wake?.();
  }

  /** Ends the watch after what it has received. @internal */
  finish(end: { readonly error?: Error }): void {
    this.#end = end;
    this.#leaveStream();
    this.#wake?.();
  }

  #leaveStream(): void {
    this.#isOnStream = false;
    this.#shared.remove(this.#subscription);
  }
}
