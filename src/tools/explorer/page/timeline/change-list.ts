/**
 * The list beside the chart on the Timeline of `walnut open`. It has the write requests in the
 * range that the user has chosen, or else the latest requests.
 */
import type { ActivityView, ChangeView, Range, RangeView } from "../../timeline/views.ts";
import { linkTo } from "../address.ts";
import { element, type MaybeElement, on } from "../dom.ts";
import { numberText } from "../format.ts";
import { outcomeLabel } from "./outcome.ts";
import { CHANGE_KINDS, countsText } from "./summary.ts";

/** What the list asks of its page. */
export interface ListActions {
  /** Fetches the list again, or with an index, the part that follows that request. */
  read(afterIndex: number | undefined): void;
  choose(range: Range): void;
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
  readonly #onlyDeletesCheckbox = element("input", { type: "checkbox" });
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

  constructor(actions: ListActions) {
    this.#actions = actions;
    on(this.#onlyDeletesCheckbox, "change", () => actions.read(undefined));
    on(this.#moreButton, "click", () => actions.read(this.#lastIndex));

    const filter = element("label", {}, this.#onlyDeletesCheckbox, " Only deletes");
    const header = element("div", { class: "tl-head" }, this.#title, filter);
    this.element = element("section", { class: "tl-card tl-list" }, header, this.#scroller);
  }

  get showsOnlyDeletes(): boolean {
    return this.#onlyDeletesCheckbox.checked;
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
    // The latest requests are listed backwards, and a list can only be continued forwards.
    this.#moreButton.hidden = !(hasMore && isChosen);
    this.#emptyNote.hidden = this.#items.childElementCount > 0;
  }

  #listItem(change: ChangeView, unit: ActivityView["unit"]): HTMLElement {
    return element(
      "li",
      { class: `tl-${colourOf(change)}` },
      element("span", { class: "tl-verb" }, effectText(change)),
      this.#chooseButton(change, unit),
      keyLabel(change),
      timeAndSender(change),
      outcomeLabel(change),
    );
  }

  /** Creates the button with a request's index, which chooses that request alone. */
  #chooseButton({ index, revision }: ChangeView, unit: ActivityView["unit"]): HTMLElement {
    let title = `Choose ${unit} ${index}`;
    if (unit === "entry" && revision !== null) title += `, revision ${revision}`;
    const button = element("button", { type: "button", title, "aria-label": title }, String(index));
    return on(button, "click", () => this.#actions.choose({ from: index, to: index }));
  }
}

/** Returns the name of a request's colour. Its most destructive kind of change decides. */
function colourOf(change: ChangeView): string {
  const kind = CHANGE_KINDS.findLast(({ field }) => change[field] > 0);
  if (kind !== undefined) return kind.word;
  // `isLowerBound` says that the request may have deleted more keys than were counted.
  return change.isLowerBound ? "deleted" : "unchanged";
}

/** Says what a request did, such as `updated` or `3 created, 120 deleted`. */
function effectText(change: ChangeView): string {
  const { creates, updates, deletes, isLowerBound, isLeaseEnd } = change;
  if (change.outcome === "rejected") return "no effect";
  if (isLowerBound) {
    return deletes === 0 ? "unknown number deleted" : `at least ${numberText(deletes)} deleted`;
  }
  if (isLeaseEnd) return `lease ended, ${countsText(change)}`;

  const changesOneKey = creates + updates + deletes === 1;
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
