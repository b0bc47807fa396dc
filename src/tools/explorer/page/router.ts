/**
 * The router of the web page of `walnut open`. It shows the view that the URL's fragment names
 * (`address.ts`), and cancels the requests of the view that was shown before.
 */
import type { FileView, KeysView, VerdictView, VersionsView } from "../views.ts";
import { addressOf, linkTo } from "./address.ts";
import { discardCachedReads, fetchView } from "./api.ts";
import { byId, errorParagraph, type MaybeElement, viewTitle } from "./dom.ts";
import { fileSection } from "./file-section.ts";
import { clearFreshness, showAsOf } from "./freshness.ts";
import { keysPage } from "./keys.ts";
import { showBrowse, showKeyCounts } from "./live/browse.ts";
import { showCluster } from "./live/cluster.ts";
import { showLiveKey } from "./live/key.ts";
import { showLeases } from "./live/leases.ts";
import { limitedUserPage, mayListPrefix, showUsers } from "./live/users.ts";
import { showSearch } from "./search.ts";
import { isLive, keyListViewOf, markCurrentTab, type Session, tabsOf } from "./session.ts";
import { showTimeline } from "./timeline.ts";
import { showOpenValue } from "./value-panel.ts";
import { verdictPage } from "./verdict.ts";
import { versionsPage } from "./versions.ts";
import type { ViewContext } from "./view-context.ts";

/** The old view stays for this long while the new view is read. Then only the new title is shown. */
const PLACEHOLDER_DELAY_MS = 300;

/**
 * For a running server, the tab Sizes first shows the numbers of keys. It waits at most this long
 * for them before it asks for a copy of the database.
 */
const KEY_COUNTS_WAIT_MS = 1_500;

export class Router {
  readonly #session: Readonly<Session>;
  /** Aborted when the user leaves the current view. */
  #currentView = new AbortController();
  #placeholderTimer = 0;

  constructor(session: Readonly<Session>) {
    this.#session = session;
  }

  /**
   * Leaves the current view, and shows the view in the address, or the reason why that has failed.
   * For a live view, the promise resolves only when the user leaves it.
   */
  async showCurrentAddress(): Promise<void> {
    this.#currentView.abort();
    this.#currentView = new AbortController();
    const { signal } = this.#currentView;

    const { view: namedView, parameters } = addressOf(location.hash);
    const view = namedView === "" ? tabsOf(this.#session)[0]!.view : namedView;
    // `open` names the key whose value is shown beside a list. Only `value-panel.ts` depends on
    // this parameter, and it reads the address itself.
    parameters.delete("open");
    this.#announce(view);

    const replaceContent = (elements: readonly MaybeElement[]): void =>
      this.replaceContent(elements);
    try {
      await showView(view, { parameters, signal, replaceContent }, this.#session);
    } catch (error) {
      if (signal.aborted) return;
      clearFreshness({ canReload: true });
      this.replaceContent([viewTitle(undefined, "This cannot be shown"), errorParagraph(error)]);
    }
  }

  /** Makes `walnut open` read its source again, and then shows the current view anew. */
  reload(): void {
    this.#currentView.abort();
    // The view is shown even if the request fails, because its own read then reports the problem.
    const show = (): Promise<void> => this.showCurrentAddress();
    void discardCachedReads().then(show, show);
  }

  /**
   * Puts a new view on the page. Its title gets the focus, so that the keyboard and screen readers
   * continue there.
   */
  replaceContent(elements: readonly MaybeElement[]): void {
    window.clearTimeout(this.#placeholderTimer);
    const main = byId("main");
    main.replaceChildren(...elements.filter((child) => child !== undefined));

    const title = main.querySelector("h1");
    document.title = `${title?.textContent ?? ""} · Walnut`;
    title?.focus({ preventScroll: true });
    scrollTo(0, 0);
    showOpenValue();
  }

  /** Marks the tab of a view that is being read, and shows its title if the read takes a while. */
  #announce(view: string): void {
    const belongsToKeyList = view === "versions" || view === "search";
    const tabView = belongsToKeyList ? keyListViewOf(this.#session) : view;
    markCurrentTab(tabView);
    clearFreshness({ canReload: false });

    const title = tabsOf(this.#session).find((tab) => tab.view === tabView)?.title ?? "Keys";
    window.clearTimeout(this.#placeholderTimer);
    this.#placeholderTimer = window.setTimeout(
      () => this.replaceContent([viewTitle("waiting", title)]),
      PLACEHOLDER_DELAY_MS,
    );
  }
}

/**
 * Runs the code of a view. An unknown name leads to the sizes of the keys, and so does a view that
 * needs a running server if the source is not one.
 */
function showView(view: string, context: ViewContext, session: Session): Promise<void> {
  if (view === "timeline") return showTimeline(context, isLive(session));
  if (view === "search") return showSearch(context, session);
  if (view === "verdict") return showVerdict(context);
  if (view === "versions") return showVersions(context, session);
  if (isLive(session)) {
    if (view === "cluster") return showCluster(context);
    if (view === "users") return showUsers(context);
    if (view === "browse") return showPrefix(context, session);
    if (view === "leases") return showLeases(context);
  }
  return showSizes(context, session);
}

async function showVerdict({ parameters, signal, replaceContent }: ViewContext): Promise<void> {
  const verdict = await fetchView<VerdictView>("verdict", parameters, signal, showAsOf);
  replaceContent(verdictPage(verdict));
}

/** Lists a prefix of a running server. A user who may not list it sees its permissions instead. */
async function showPrefix(context: ViewContext, { limitedUser }: Session): Promise<void> {
  const prefixId = context.parameters.get("key") ?? "";
  if (limitedUser === null || mayListPrefix(limitedUser, prefixId)) await showBrowse(context);
  else context.replaceContent(limitedUserPage(limitedUser));
}

/**
 * Shows the versions of a key. A running server's key is shown live, unless the parameter `copy`
 * asks for a copy of the database. The parameter `find` has the text that the user has typed, which
 * is searched for if the key does not exist.
 */
async function showVersions(context: ViewContext, session: Session): Promise<void> {
  const { parameters, signal, replaceContent } = context;
  const text = parameters.get("find");
  const searchInstead =
    text === null ? undefined : (): void => location.replace(linkTo("search", { text }));
  if (isLive(session) && !parameters.has("copy")) return showLiveKey(context, searchInstead);

  const view = await fetchView<VersionsView>("versions", parameters, signal, showAsOf);
  if (view.total === 0 && searchInstead !== undefined) searchInstead();
  else replaceContent(versionsPage(view, isLive(session)));
}

/**
 * Shows what takes how much space. For a running server that needs a copy of its database, so the
 * numbers of its keys are shown until the copy has been read.
 */
async function showSizes(context: ViewContext, session: Session): Promise<void> {
  const { parameters, signal, replaceContent } = context;
  const keyCounts = new AbortController();
  signal.addEventListener("abort", () => keyCounts.abort());
  if (isLive(session)) await startKeyCounts({ ...context, signal: keyCounts.signal });

  let sizes: KeysView;
  try {
    sizes = await fetchView<KeysView>("keys", parameters, signal, showAsOf);
  } finally {
    keyCounts.abort();
  }
  replaceContent(keysPage(sizes));

  const showsAllKeys = parameters.size === 0;
  if (showsAllKeys) {
    const file = await fetchView<FileView>("file", parameters, signal);
    byId("main").append(fileSection(file));
  }
}

/**
 * Starts to show the numbers of the keys. Resolves when they are on the page, or after a short
 * wait. The caller asks for the copy only then, because the download of a snapshot would delay the
 * counts.
 */
function startKeyCounts(context: ViewContext): Promise<void> {
  return new Promise((resolve) => {
    window.setTimeout(resolve, KEY_COUNTS_WAIT_MS);
    const replaceContent = (elements: readonly MaybeElement[]): void => {
      context.replaceContent(elements);
      resolve();
    };
    void showKeyCounts({ ...context, replaceContent });
  });
}
