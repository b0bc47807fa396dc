/**
 * Sends HTTP requests for the Timeline of `walnut open`, of which only the latest counts. A user
 * can choose ranges faster than they are read, and a late response must not put the commands for an
 * earlier range on the page.
 */
import { type Query, searchParamsOf } from "../address.ts";
import { fetchView } from "../api.ts";

export class LatestRequest {
  readonly #viewSignal: AbortSignal;
  #currentRequest = new AbortController();

  /** @param viewSignal Aborted when the user leaves the view. That ends all requests. */
  constructor(viewSignal: AbortSignal) {
    this.#viewSignal = viewSignal;
    viewSignal.addEventListener("abort", () => this.#currentRequest.abort());
  }

  /** Aborts the previous request, and sends a new one. An aborted request reports no error. */
  async send<View>(
    view: string,
    query: Query,
    onResult: (result: View) => void,
    onError: (error: unknown) => void,
  ): Promise<void> {
    if (this.#viewSignal.aborted) return;
    this.#currentRequest.abort();
    this.#currentRequest = new AbortController();
    const { signal } = this.#currentRequest;

    try {
      onResult(await fetchView<View>(view, searchParamsOf(query), signal));
    } catch (error) {
      if (!signal.aborted) onError(error);
    }
  }
}
