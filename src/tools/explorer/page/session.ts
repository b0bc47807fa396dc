/** What `walnut open` has opened and as which user, and the tabs that the page therefore offers. */
import type { ViewerView } from "../live/views.ts";
import type { SourceView } from "../views.ts";
import { linkTo } from "./address.ts";
import { byId, element } from "./dom.ts";

/** The facts that decide which views exist. The page reads them once, when it starts. */
export interface Session {
  source: SourceView;
  /**
   * The user of a running cluster, if it lacks the role root and may read only some keys. Null if
   * all keys may be read.
   */
  limitedUser: ViewerView | null;
}

/** A link to a view, in the top bar of the page. */
export interface Tab {
  readonly view: string;
  readonly title: string;
}

/** A user without the role root gets only these tabs, because the other views need that role. */
const LIMITED_USER_TABS: readonly Tab[] = [
  { view: "browse", title: "Keys" },
  { view: "cluster", title: "Cluster" },
];

const SERVER_TABS: readonly Tab[] = [
  { view: "cluster", title: "Cluster" },
  { view: "browse", title: "Keys" },
  { view: "leases", title: "Leases" },
  { view: "timeline", title: "Timeline" },
  { view: "keys", title: "Sizes" },
  { view: "users", title: "Users" },
];

const FILE_TABS: readonly Tab[] = [
  { view: "timeline", title: "Timeline" },
  { view: "keys", title: "Keys" },
];

const DIRECTORY_TABS: readonly Tab[] = [{ view: "verdict", title: "Verdict" }, ...FILE_TABS];

/** Whether the source is a running server. */
export function isLive({ source }: Session): boolean {
  return source.kind === "server";
}

/** Returns the name of the view that lists the keys below a prefix. */
export function keyListViewOf(session: Session): string {
  return isLive(session) ? "browse" : "keys";
}

/** Returns the tabs of the page. The first tab is shown if the address names no view. */
export function tabsOf(session: Session): readonly Tab[] {
  if (session.limitedUser !== null) return LIMITED_USER_TABS;
  if (isLive(session)) return SERVER_TABS;
  return session.source.kind === "directory" ? DIRECTORY_TABS : FILE_TABS;
}

/** Puts the tabs into the top bar. Call it once. */
export function showTabs(session: Session): void {
  for (const { view, title } of tabsOf(session)) {
    byId("views").append(element("a", { href: linkTo(view) }, title));
  }
}

export function markCurrentTab(view: string): void {
  for (const link of byId("views").children) {
    if (link.getAttribute("href") === linkTo(view)) link.setAttribute("aria-current", "page");
    else link.removeAttribute("aria-current");
  }
}
