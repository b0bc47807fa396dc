/**
 * The heading above a key or a prefix on the web page of `walnut open`: links to the prefixes that
 * contain it, and then its own name.
 */
import type { Name } from "../views.ts";
import { linkTo } from "./address.ts";
import { element, link, viewTitle } from "./dom.ts";

/**
 * Creates the row of links above a view's title.
 *
 * @param ancestors The prefixes above the key or prefix, beginning with the empty prefix.
 * @param view The view that the links open.
 */
export function breadcrumbs(ancestors: readonly Name[], view = "keys"): HTMLElement {
  const items = ancestors.map((prefix, i) => {
    const text = i === 0 ? "All keys" : relativeName(prefix, ancestors[i - 1]!);
    return element("li", {}, link(linkTo(view, { key: prefix.id }), text));
  });
  return element("nav", { "aria-label": "Prefixes", class: "trail" }, element("ol", {}, ...items));
}

/** Returns the breadcrumbs and the title of a view that lists the keys with a prefix. */
export function prefixHeading(
  prefix: Name,
  ancestors: readonly Name[],
  view: string,
): HTMLElement[] {
  if (prefix.id === "") return [viewTitle(undefined, "All keys")];
  return [breadcrumbs(ancestors, view), viewTitle("key", prefix.text)];
}

/**
 * Returns a name without the prefix that it is below. A name that is shown in quotes stays whole,
 * because its text does not begin with the text of the prefix.
 */
export function relativeName({ text }: Name, prefix: Name): string {
  const isBelowPrefix = text.startsWith(prefix.text) && text !== prefix.text;
  return isBelowPrefix ? text.slice(prefix.text.length) : text;
}

/** Opens the prefix one level up. It does nothing in a view without breadcrumbs. */
export function goUp(): void {
  document.querySelector<HTMLElement>(".trail li:last-child a")?.click();
}
