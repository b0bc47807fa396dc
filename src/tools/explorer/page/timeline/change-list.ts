/**
 * The list beside the chart on the Timeline of `walnut open`. It has the write requests in the
 * range that the user has chosen, or else the latest requests.
 */
import type { ActivityView, ChangeView, Range, RangeView } from "../../timeline/views.ts";
import { linkTo } from "../address.ts";
import { element, type MaybeElement, on } from "../dom.ts";
import { outcomeLabel } from "./outcome.ts";
import { CHANGE_KINDS, countsText } from "./summary.ts";

const PARTIAL_TEXT = "its other keys are not selected";

/** What the list asks of its page. */
export interface ListActions {
  /** Fetches the part of the list that follows the request with this index. */
  readMore(afterIndex: number): void;
  /** Moves the ends of the chosen range. An end that is missing stays. */
  choose(ends: Partial<Range>): void;
}

export interface ListOptions {
  /** Whether the requests are those of a chosen range. Otherwise they are the latest requests. */
  readonly isChosen: boolean;
  /** Whether the requests are appended to the list. Otherwise they replace it. */
  readonly isContinued: boolean;
  /** Whether the items are log entries or, for a source without a log, revisions. */
  readonly unit: ActivityView["unit"];
}

export class ChangeList {
  readonly element: HTMLElement;
  readonly #actions: ListActions;
  /** The index of the last request in the list, after which "Show more" continues. */
  #lastIndex = 0;

  readonly #title = element("h2", {}, "Requests");
  readonly #items = element("ol", { class: "tl-changes" });
  readonly #moreButton = element("button", { type: "button", hidden: true }, "Show more");
  readonly #emptyNote = element("p", { class: "tl-notes", hidden: true }, "There are none.");
  readonly #scroller = element(
    "div",
    { class: "tl-scroller" },
    this.#items,
    this.#emptyNote,
    this.#moreButton,
  );

  /** @param filterForm is shown above the list */
  constructor(actions: ListActions, filterForm: HTMLElement) {
    this.#actions = actions;
    on(this.#moreButton, "click", () => actions.readMore(this.#lastIndex));

    const header = element("div", { class: "tl-head" }, this.#title, filterForm);
    this.element = element("section", { class: "tl-card tl-list" }, header, this.#scroller);
  }

  /** Hides "Show more" until the next `show`, because it would continue the previous list. */
  markOutdated(): void {
    this.#moreButton.hidden = true;
  }

  show({ changes, hasMore }: RangeView, { isChosen, isContinued, unit }: ListOptions): void {
    const noun = unit === "entry" ? "requests" : "revisions";
    this.#title.textContent = isChosen ? `Chosen ${noun}` : `Latest ${noun}`;

    const items = changes.map((change) => this.#listItem(change, unit));
    if (isContinued) {
      this.#items.append(...items);
      items[0]?.querySelector("button")?.focus();
    } else {
      this.#items.replaceChildren(...items);
      this.#scroller.scrollTop = 0;
    }

    this.#lastIndex = changes.at(-1)?.index ?? 0;
    this.#moreButton.hidden = !hasMore;
    this.#emptyNote.hidden = this.#items.childElementCount > 0;
  }

  #listItem(change: ChangeView, unit: ActivityView["unit"]): HTMLElement {
    return element(
      "li",
      { class: `tl-${colourOf(change)}` },
      element("span", { class: "tl-verb" }, effectText(change)),
      this.#chooseButtons(change, unit),
      keyLabel(change),
      timeAndSender(change),
      outcomeLabel(change),
      change.isPartial ? element("span", { class: "tl-outcome" }, PARTIAL_TEXT) : undefined,
    );
  }

  /** Creates the buttons that choose a request alone, and that make it an end of the range. */
  #chooseButtons({ index, revision }: ChangeView, unit: ActivityView["unit"]): HTMLElement {
    const name = `${unit} ${index}`;
    const revisionText = unit === "entry" && revision !== null ? `, revision ${revision}` : "";
    const chooseButton = (text: string, title: string, ends: Partial<Range>): HTMLElement => {
      const button = element("button", { type: "button", title, "aria-label": title }, text);
      return on(button, "click", () => this.#actions.choose(ends));
    };
    return element(
      "span",
      { class: "tl-choose" },
      chooseButton(String(index), `Choose ${name}${revisionText}`, { from: index, to: index }),
      chooseButton("from", `Begin the range at ${name}`, { from: index }),
      chooseButton("to", `End the range at ${name}`, { to: index }),
    );
  }
}

/** Returns the name of a request's colour. Its most destructive kind of change decides. */
function colourOf(change: ChangeView): string {
  const kind = CHANGE_KINDS.findLast(({ field }) => change[field] > 0);
  if (kind !== undefined) return kind.word;
  return change.mayDeleteMore ? "deleted" : "unchanged";
}

/** Says what a request did, such as `updated` or `3 created, 120 deleted`. */
function effectText(change: ChangeView): string {
  const { creates, updates, puts, deletes, openRequests, isLeaseEnd } = change;
  if (change.outcome === "rejected") return "no effect";
  if (isLeaseEnd) return `lease ended, ${countsText(change)}`;

  const keyCount = creates + updates + puts + deletes;
  if (keyCount === 0 && change.mayDeleteMore) {
    return change.isPrefix ? "unknown number deleted" : "may have deleted";
  }
  const changesOneKey = keyCount === 1 && openRequests === 0;
  if (changesOneKey) return CHANGE_KINDS.find(({ field }) => change[field] > 0)!.word;
  return countsText(change);
}

/** Links to the key or prefix of a request. A key that was cut off has no ID, and gets no link. */
function keyLabel({ key: { id, text }, isPrefix }: ChangeView): MaybeElement {
  if (text === "") return undefined;
  if (id === "") return element("span", { class: "tl-key" }, text);
  const href = linkTo(isPrefix ? "keys" : "versions", { key: id });
  return element("a", { class: "tl-key", href }, isPrefix ? `${text}…` : text);
}

/** Says when and by whom a request was sent. Only a log has these facts. */
function timeAndSender({ time, by }: ChangeView): MaybeElement {
  if (time === "") return undefined;
  return element("span", { class: "tl-when" }, time, element("span", { class: "tl-by" }, by));
}
