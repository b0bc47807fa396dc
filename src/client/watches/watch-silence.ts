/**
 * Decides what a client's watch stream (`watch-stream.ts`) sends while its server is silent. Time
 * is counted in _polls_, which are the stream's periodic progress requests.
 *
 * Two needs conflict. Only a request finds a connection that has died. But a proxy ends the streams
 * of a hung member after a timeout, and each request restarts that timeout.
 *
 * A server may drop a progress request, so silence alone does not show that it hangs. The stream
 * therefore sends one _ping_. That is no HTTP/2 ping, but a request to create a watch, to which
 * every server responds. Until something arrives, the stream then sends only one progress request
 * after each pause, and each pause is twice as long as the last. Sooner or later, a pause outlasts
 * the timeout of any proxy. The request for a new watch is never held back.
 */

/** The length of the first pause after a ping, in polls. */
const FIRST_PAUSE_POLLS = 2;

type Contact =
  /** The server has sent something since the stream's last poll for progress. */
  | "heard"
  /** The server has sent nothing since that poll. */
  | "unheard"
  /** The stream has sent a ping, and the server has sent nothing since. */
  | "pinged";

export class WatchSilence {
  #contact: Contact = "heard";
  /** The length of the current pause after a ping, and the rest of that pause, in polls. */
  #pausePolls = 0;
  #pollsLeft = 0;

  /** Whether the server has sent nothing since the last poll, and was not pinged yet. */
  get needsPing(): boolean {
    return this.#contact === "unheard";
  }

  /** Whether progress requests are held back, because a ping has no response. */
  get isHoldingBack(): boolean {
    return this.#contact === "pinged";
  }

  /** Whether the current pause has ended, so that one progress request is due. */
  get isPauseOver(): boolean {
    return this.isHoldingBack && this.#pollsLeft === 0;
  }

  /** Called each time the stream's periodic progress request is due. */
  onPoll(): void {
    if (this.#contact === "heard") {
      this.#contact = "unheard";
    } else if (this.#contact === "pinged") {
      this.#pollsLeft--;
    }
  }

  onPing(): void {
    this.#contact = "pinged";
    this.#startPause(FIRST_PAUSE_POLLS);
  }

  /** Called after the one request that ends a pause. */
  startLongerPause(): void {
    this.#startPause(2 * this.#pausePolls);
  }

  /** Called for each response of the server. */
  onResponse(): void {
    this.#contact = "heard";
  }

  #startPause(polls: number): void {
    this.#pausePolls = polls;
    this.#pollsLeft = polls;
  }
}
