/**
 * Shows the keys that contain the text from the search field of `walnut open`. A database may have
 * millions of keys, so each request searches only a bounded number of them, and the user asks for
 * more with a button.
 */
import type { SearchView } from "../views.ts";
import { idOfText, linkTo } from "./address.ts";
import { fetchView } from "./api.ts";
import { type Child, element, link, noteParagraph, on, viewTitle } from "./dom.ts";
import { countText, messageOf, numberText } from "./format.ts";
import { showAsOf } from "./freshness.ts";
import { isLive, type Session } from "./session.ts";
import { valueLink, withValuePanel } from "./value-panel.ts";
import type { ViewContext } from "./view-context.ts";

/** Searches the first part of the keys, and shows the matches. */
export async function showSearch(context: ViewContext, session: Session): Promise<void> {
  const search = new Search(context, session);
  await search.searchNextPart();
  context.replaceContent([
    viewTitle(undefined, "Keys that contain ", element("code", {}, search.text)),
    search.summary,
    withValuePanel(search.matchList, isLive(session)),
    search.moreButton,
    isLive(session) ? exactKeyHint(search.text) : undefined,
  ]);
}

/** A search in progress, with the elements that each further part updates. */
class Search {
  readonly text: string;
  readonly summary = element("p", { class: "lead", role: "status" });
  readonly matchList = element("ul", { class: "found card" });
  readonly moreButton = element("button", { type: "button", class: "more" }, "Search further");

  readonly #context: ViewContext;
  readonly #session: Session;
  #searchedCount = 0;
  /** The ID of the key at which the next part begins. Empty at the beginning. */
  #nextKeyId = "";
  /** When the first part was read from a running server. The whole result is labelled with it. */
  #firstReadAt: number | null = null;

  constructor(context: ViewContext, session: Session) {
    this.#context = context;
    this.#session = session;
    this.text = context.parameters.get("text") ?? "";
    on(this.moreButton, "click", () => void this.#searchFurther());
  }

  /** Searches the next part of the keys, and appends its matches to the list. */
  async searchNextPart(): Promise<void> {
    const { parameters, signal } = this.#context;
    const key = parameters.get("key") ?? "";
    const query = new URLSearchParams({ text: this.text, key, from: this.#nextKeyId });
    const part = await fetchView<SearchView>("search", query, signal, showAsOf);

    this.#searchedCount += part.searched;
    this.#nextKeyId = part.next ?? "";
    this.#firstReadAt ??= part.time;
    if (this.#firstReadAt !== null) {
      showAsOf({ how: "read", time: this.#firstReadAt, revision: null });
    }

    for (const match of part.keys) this.matchList.append(matchItem(match, this.text));
    this.summary.textContent = this.#summaryText(part);
    this.matchList.hidden = this.matchList.childElementCount === 0;
    this.moreButton.hidden = part.next === null;
  }

  /** Handles the button. A failure replaces the summary, and leaves the earlier matches in place. */
  async #searchFurther(): Promise<void> {
    this.moreButton.disabled = true;
    try {
      await this.searchNextPart();
    } catch (error) {
      this.summary.textContent = messageOf(error);
    } finally {
      this.moreButton.disabled = false;
    }
  }

  #summaryText({ next, unsearched }: SearchView): string {
    const matches = countText(this.matchList.childElementCount, "match", "matches");
    const keys = countText(this.#searchedCount, "key");
    // `next` is null once all keys are searched. `unsearched` is null if the number of the
    // remaining keys is not known.
    if (next !== null) {
      const rest = unsearched === null ? "More keys" : `${numberText(unsearched)} more`;
      return `Partial result: ${matches} among the first ${keys}. ${rest} were not searched yet.`;
    }

    // A damaged file may have had more keys, so this sentence does not claim to cover all.
    if (!isLive(this.#session)) {
      return `${matches} among the ${keys} that were read, deleted ones included.`;
    }
    const restriction = this.#session.limitedUser === null ? "" : " that this user may read";
    return `${matches} among all ${keys}${restriction}.`;
  }
}

/** A deleted key has no value to open beside the list, so it links to its versions. */
function matchItem({ key, isDeleted }: SearchView["keys"][number], text: string): HTMLElement {
  const name = withMatchMarked(key.text, text);
  if (!isDeleted) return element("li", {}, valueLink(key, ...name));

  const href = linkTo("versions", { key: key.id });
  return element("li", {}, element("a", { href, class: "key" }, ...name), " (deleted)");
}

/** Marks the first occurrence of `text` in a key's name, ignoring case. */
function withMatchMarked(name: string, text: string): Child[] {
  // Lowercasing makes some characters longer. A position in the result would then be wrong.
  const lowercaseName = name.toLowerCase();
  if (lowercaseName.length !== name.length) return [name];

  const start = lowercaseName.indexOf(text.toLowerCase());
  if (start < 0) return [name];
  const end = start + text.length;
  return [name.slice(0, start), element("mark", {}, name.slice(start, end)), name.slice(end)];
}

/** A search of a running server finds only keys that exist now, so this offers the key's own view. */
function exactKeyHint(text: string): HTMLElement {
  return noteParagraph(
    link(linkTo("versions", { key: idOfText(text) }), "Open exactly this key"),
    " to see it appear, or to look for deleted versions.",
  );
}
