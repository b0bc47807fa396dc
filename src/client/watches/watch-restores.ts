/**
 * Ends a client's watches when their cluster was restored to an older revision.
 *
 * The danger is a watch that resumes at a revision which the restored store has not reached. The
 * server accepts such a watch, and silently leaves out all changes until that revision. So the
 * client ends the watch, as the server would after a restore with `--mark-compacted`, and the
 * watch's owner reads the keys again.
 *
 * A watch is checked when its confirmation has a lower revision than the watch has seen before.
 * That alone never ends it, because a member that lags has a lower revision, too. Only a
 * linearizable read decides.
 */
import { WatchResponse } from "../../base/proto/generated/etcdserverpb/watch.ts";
import { isOutage, RETRY_PAUSE_MS } from "../retries.ts";
import { pause } from "../timers.ts";
import type { Route } from "./watch-route.ts";
import type { WatchStreams } from "./watch-stream.ts";

/** Ends a watch with a cancellation that the client has made up. */
type EndWatch = (route: Route, cancellation: WatchResponse) => void;

export class RestoreCheck {
  readonly #source: WatchStreams;
  readonly #endWatch: EndWatch;
  /**
   * The watches that share the next read. They cannot use a read that is already in flight, because
   * that read may be older than the revisions that they have seen.
   */
  #waitingRoutes: Route[] = [];
  #isRunning = false;

  constructor(source: WatchStreams, endWatch: EndWatch) {
    this.#source = source;
    this.#endWatch = endWatch;
  }

  /** Checks a confirmed watch in the background. The watch keeps receiving events meanwhile. */
  add(route: Route): void {
    this.#waitingRoutes.push(route);
    if (!this.#isRunning) void this.#checkWaitingRoutes();
  }

  async #checkWaitingRoutes(): Promise<void> {
    this.#isRunning = true;
    while (this.#waitingRoutes.length > 0) {
      // A watch that has moved to another stream is checked after its next confirmation.
      const routes = this.#waitingRoutes.filter(isConfirmed);
      this.#waitingRoutes = [];
      if (routes.length > 0) await this.#checkWithOneRead(routes);
    }
    this.#isRunning = false;
  }

  /** Reads the store's revision, and ends each watch that has seen a higher one. Never rejects. */
  async #checkWithOneRead(routes: readonly Route[]): Promise<void> {
    let revision: number | undefined;
    try {
      revision = await this.#source.readRevision?.(routes[0]!.subscription.request.key);
    } catch (error) {
      if (isOutage(error)) {
        this.#waitingRoutes = this.#waitingRoutes.concat(routes);
        await pause(RETRY_PAUSE_MS);
      } else {
        // A rejected read proves nothing, but the key of the next watch may be readable.
        this.#waitingRoutes = this.#waitingRoutes.concat(routes.slice(1));
      }
    }
    if (revision === undefined) return;

    for (const route of routes) {
      const seenRevision = route.subscription.storeRevision;
      if (isConfirmed(route) && revision < seenRevision) {
        this.#endWatch(route, restoreCancellation(revision, seenRevision));
      }
    }
  }
}

function isConfirmed({ state }: Route): boolean {
  return state.kind === "confirmed";
}

/** Returns a cancellation that looks like the server's for a compaction at `revision`. */
function restoreCancellation(revision: number, seenRevision: number): WatchResponse {
  const cancelReason = `the cluster was restored or replaced: it is at revision ${revision}, and was at ${seenRevision}`;
  return WatchResponse.fromPartial({
    header: { revision },
    canceled: true,
    compactRevision: revision,
    cancelReason,
  });
}
