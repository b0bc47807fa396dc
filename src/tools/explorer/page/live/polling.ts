/**
 * Keeps a live view current, which is a view of a running cluster in the browser. It polls `walnut
 * open` a few times per second, builds the whole view from each response, and merges that into the
 * page (`morph.ts`).
 *
 * A poll is cheap, because `walnut open` responds from its memory. A hidden page does not poll.
 */
import type { FollowingView } from "../../live/views.ts";
import { fetchQuietly } from "../api.ts";
import { byId, element, type MaybeElement, viewTitle } from "../dom.ts";
import { messageOf } from "../format.ts";
import { showLiveState } from "../freshness.ts";
import { now } from "../real-time.ts";
import type { ViewContext } from "../view-context.ts";
import { morph } from "./morph.ts";

/** The pause between two polls of a live view. */
export const POLL_INTERVAL_MS = 250;

/**
 * The first pauses are shorter, because `walnut open` is still reading the view. They grow by this
 * much with each poll.
 */
const INTERVAL_STEP_MS = 40;

/** What a live view has built from one response. */
export interface Rendering {
  /** Whether `walnut open` is keeping up with the cluster. */
  readonly following: FollowingView;
  /** The content of the view. Undefined while there is nothing to show. */
  readonly elements: readonly MaybeElement[] | undefined;
}

/**
 * Shows a live view until the user leaves it. If a later poll fails, the last content stays on the
 * page below an error message, and polling goes on.
 *
 * @throws Error with a message for the user if the first poll fails. It also rejects if the user
 *   leaves during a poll.
 */
export async function pollView<View>(
  name: string,
  { parameters, signal, replaceContent }: ViewContext,
  render: (view: View) => Rendering,
): Promise<void> {
  const pollError = element("p", { class: "error", role: "alert", "data-id": "notice" });
  let isOnPage = false;
  let lastCurrentAt: number | null = null;

  for (let pollCount = 1; !signal.aborted; pollCount++) {
    try {
      const rendering = render(await fetchQuietly<View>(name, parameters, signal));
      if (signal.aborted) return;

      const { following } = rendering;
      showLiveState(following);
      lastCurrentAt = following.state === "live" ? now() : following.asOf;

      // Only the first content replaces the page. Later content must not move the focus, or scroll.
      const content = contentOf(rendering);
      if (isOnPage) {
        morph(byId("main"), content);
      } else if (content.length > 0) {
        replaceContent(content);
        isOnPage = true;
      }
    } catch (error) {
      if (pollCount === 1 || signal.aborted) throw error;
      showLiveState({ state: "lost", asOf: lastCurrentAt });
      pollError.textContent = messageOf(error);
      if (!pollError.isConnected) byId("main").prepend(pollError);
    }
    await waitForNextPoll(Math.min(POLL_INTERVAL_MS, INTERVAL_STEP_MS * pollCount));
  }
}

/** Waits for this time, and then for as long as the page is hidden. */
export async function waitForNextPoll(ms: number): Promise<void> {
  await new Promise((resolve) => window.setTimeout(resolve, ms));
  if (!document.hidden) return;
  await new Promise((resolve) =>
    document.addEventListener("visibilitychange", resolve, { once: true }),
  );
}

/** Returns the elements of a view, below a notice if they are not live. */
function contentOf({ following, elements }: Rendering): HTMLElement[] {
  const notice = stateNotice(following);
  if (elements !== undefined) return [notice, ...elements].filter((child) => child !== undefined);
  if (following.state === "lost") return [notice!, viewTitle(undefined, "This cannot be shown")];
  return [];
}

/** Explains why a view is not live: the cluster cannot be read, or has too many changes to watch. */
function stateNotice({ state, problem }: FollowingView): MaybeElement {
  if (state === "lost") {
    const text = `${problem}. The page keeps trying.`;
    return element("p", { class: "error", role: "alert", "data-id": "lost" }, text);
  }
  if (state === "busy") {
    const text =
      "These keys change so often that a watch would burden the cluster. They are read again every few seconds, and changes in between are not listed.";
    return element("p", { class: "caution", "data-id": "busy" }, text);
  }
  return undefined;
}
