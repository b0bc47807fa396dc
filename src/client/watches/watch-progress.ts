/**
 * Decides whether the response to a progress request proves that a watch has received all events up
 * to the response's revision. A watch that believed a wrong response would resume too late, and
 * skip events.
 *
 * A progress response can be ahead of a watch's events in two ways:
 *
 * - Older versions of etcd, such as 3.4.23, respond at once with the store's revision, even while
 *   they still have events to send. They also respond on a stream without watches, which newer
 *   servers never do. So each stream tests its server with a progress request before its first
 *   watch.
 * - The progress request was sent before the watch's own request, and so does not cover the watch.
 *   Its response can still arrive after the watch's confirmation.
 */

/** Where a watch begins in the history of its stream. */
export interface WatchBeginning {
  /** The number of progress requests that were sent before the watch's own request. */
  readonly progressRequestsBefore: number;
  /** The store revision in the watch's confirmation. */
  readonly confirmedRevision: number;
}

/** The result of a stream's test of its server. */
type ServerBehavior =
  /** Neither a confirmation nor a response to the test has arrived. */
  | "untested"
  /** The server has responded to the test, so its progress responses prove nothing. */
  | "responds-early"
  /** The server has ignored the test, so it sends progress responses only after the events. */
  | "responds-after-events";

/** Follows the progress requests and responses of one stream. */
export class ProgressProof {
  #serverBehavior: ServerBehavior = "untested";
  /** These counts leave out the test and its response. */
  #requestCount = 0;
  #responseCount = 0;

  get requestCount(): number {
    return this.#requestCount;
  }

  /** Called for each progress request except the test. */
  onRequest(): void {
    this.#requestCount++;
  }

  /**
   * Called for each confirmation of a watch. An older server sends progress responses and
   * confirmations in the order of their requests, so it would have responded to the test by now.
   */
  onConfirmation(): void {
    if (this.#serverBehavior === "untested") this.#serverBehavior = "responds-after-events";
  }

  /** Called for each progress response. */
  onResponse(): void {
    if (this.#serverBehavior === "untested") {
      this.#serverBehavior = "responds-early";
    } else {
      this.#responseCount++;
    }
  }

  /** Whether the last progress response, which has this revision, is proof for a watch. */
  holdsFor(watch: WatchBeginning, revision: number): boolean {
    if (this.#serverBehavior !== "responds-after-events") return false;

    // A response does not name its request, and a server drops some requests. But each of these
    // two facts shows that the response belongs to a request after the watch's own.
    const isNewerThanConfirmation = revision > watch.confirmedRevision;
    const exceedsEarlierRequests = this.#responseCount > watch.progressRequestsBefore;
    return isNewerThanConfirmation || exceedsEarlierRequests;
  }
}
