/**
 * The script of the page that `walnut open` serves (docs/operate/diagnosis.md#browse-a-cluster). It
 * runs in the browser, and uses no framework.
 *
 * The page has several views, such as the keys, the timeline or the cluster. The fragment of the
 * URL names the current view (`address.ts`). For each view, the page fetches JSON from `walnut
 * open` (`api.ts`), and builds elements from it (`dom.ts`). `router.ts` chooses the code for a
 * view.
 *
 * - A view of files, or of a copy of a database, is read once. The top bar shows how old it is.
 * - A live view of a running cluster is polled, and updated in place (`live/`).
 *
 * The page never changes a cluster or a file. Where something should be done, it shows a command
 * for the user to copy. Keys and values may contain anything, so data never becomes HTML.
 *
 * This file starts the page, and connects the controls of `index.html` that all views share.
 */
import type { ViewerView } from "../live/views.ts";
import type { SourceView } from "../views.ts";
import { idOfText, linkTo } from "./address.ts";
import { fetchView } from "./api.ts";
import { goUp } from "./breadcrumbs.ts";
import { byId, errorParagraph, on } from "./dom.ts";
import { Router } from "./router.ts";
import { isLive, keyListViewOf, type Session, showTabs } from "./session.ts";
import { closeValue } from "./value-panel.ts";

/** The session has these placeholder values until `start` has asked `walnut open`. */
const session: Session = { source: { name: "", kind: "directory" }, limitedUser: null };
const router = new Router(session);

function connectControls(): void {
  on(byId("skip"), "click", () => byId("main").focus());
  on(byId("find"), "submit", (event) => {
    event.preventDefault();
    findKey((byId("key") as HTMLInputElement).value);
  });
  on(byId("again"), "click", () => router.reload());
  addEventListener("keydown", (event) => {
    if (event.key === "Escape" && !event.defaultPrevented) handleEscape();
  });
  addEventListener("hashchange", () => void router.showCurrentAddress());
}

/**
 * Opens what the user has typed into the search field. A text that ends with a slash is a prefix.
 * Any other text is opened as a key, and the parameter `find` turns that into a search if the key
 * does not exist.
 */
function findKey(text: string): void {
  if (text === "") return;
  const key = idOfText(text);
  if (text.endsWith("/")) location.hash = linkTo(keyListViewOf(session), { key });
  else location.hash = linkTo("versions", { key, find: text });
}

/** Leaves the innermost thing that the user is in: an input field, an open value, or a prefix. */
function handleEscape(): void {
  if (document.activeElement instanceof HTMLInputElement) {
    byId("main").focus();
    return;
  }
  const wasValueOpen = closeValue();
  if (!wasValueOpen) goUp();
}

/** Asks what was opened and by whom, and then shows the first view. */
async function start(): Promise<void> {
  session.source = await fetchWithoutParameters<SourceView>("source");
  byId("source").title = session.source.name;
  byId("source").textContent = session.source.name;
  if (isLive(session)) {
    // The view `viewer` has the user's permissions. It is null if the user may do everything, or if
    // the cluster does not say.
    session.limitedUser = await fetchWithoutParameters<ViewerView | null>("viewer");
  }

  // A user with a single permission has nothing to choose from, and begins at that prefix.
  const { limitedUser } = session;
  if (limitedUser?.permissions.length === 1 && location.hash === "") {
    history.replaceState(null, "", linkTo("browse", { key: limitedUser.prefixes[0] }));
  }

  showTabs(session);
  await router.showCurrentAddress();
}

function fetchWithoutParameters<View>(view: string): Promise<View> {
  return fetchView<View>(view, new URLSearchParams(), new AbortController().signal);
}

connectControls();
start().catch((error: unknown) => router.replaceContent([errorParagraph(error)]));
