/**
 * The panel for the range of requests that the user has chosen on the Timeline of `walnut open`. It
 * says what happened in the range, and shows two commands of `walnut undo`: one that lists what it
 * would change, and one that puts the old values back.
 */
import { shellWord } from "../../../../base/display/shell-word.ts";
import type { ActivityView, Range, RangeView, UndoView } from "../../timeline/views.ts";
import { singleCommandSection } from "../commands.ts";
import {
  button,
  type Child,
  element,
  errorParagraph,
  link,
  type MaybeElement,
  on,
} from "../dom.ts";
import { countText } from "../format.ts";
import type { Choice } from "./choice.ts";
import { countsText } from "./summary.ts";

/** What the buttons and links of the panel do. */
export interface RangeActions {
  /** Replaces the user's choice. Undefined clears it. */
  choose(choice: Choice | undefined): void;
  /** Returns the address of a chart that shows only this range. */
  zoomAddress(range: Range): string;
  /** Shows how to recover the database as it was after this entry. */
  recover(index: number): void;
}

const WRITING_TITLE = "Put the old values back";

const HOW_TO_CHOOSE =
  "Drag across the chart, or choose a mass deletion, to get the command that puts the old values back. On the chart, the arrow keys choose a bar, and with Shift several.";

const EFFECT_OF_UNDO =
  "Deleted and updated keys get the value from before the range, unless they were changed again later or their lease is gone. Created keys stay, unless you add --delete-created.";

export class RangePanel {
  readonly element = element("section", { class: "tl-card tl-range" });
  readonly #actions: RangeActions;

  /** The first request of the range that is shown. */
  #firstIndex = 0;
  /** The command that lists the plan. With `--endpoints` appended, it writes the old values. */
  #listingCommand = "";

  /**
   * Files do not tell which server to write to, so the user types its URL here. The input is reused
   * for each range, and so keeps its text.
   */
  readonly #endpointInput = element("input", {
    id: "tl-endpoint",
    placeholder: "http://127.0.0.1:2379",
    autocomplete: "off",
    autocapitalize: "off",
    spellcheck: "false",
  });
  /** Holds the command for the URL in that input. */
  readonly #writingCommandBox = element("div", { class: "tl-writing" });
  readonly #recoverButton = element(
    "button",
    { type: "button", hidden: true },
    "Recover to before it",
  );

  constructor(actions: RangeActions) {
    this.#actions = actions;
    on(this.#endpointInput, "input", () => this.#updateWritingCommand());
    on(this.#recoverButton, "click", () => actions.recover(this.#firstIndex - 1));
  }

  /** Shows the button for `walnut recover`. Call it only for a data directory. */
  offerRecovery(): void {
    this.#recoverButton.hidden = false;
  }

  /** Says that there are no commands yet, because the source is still being read. */
  showWaiting(): void {
    this.#showWithoutRange(remark("The commands appear when all is read."));
  }

  showError(error: unknown): void {
    this.#showWithoutRange(errorParagraph(error));
  }

  /**
   * Disables the commands until the next `show`. The user has chosen another range, and must not
   * copy a command that would undo the previous range.
   */
  markOutdated(): void {
    for (const section of this.element.querySelectorAll<HTMLElement>(".commands")) {
      section.inert = true;
    }
    this.element.setAttribute("aria-busy", "true");
  }

  /** Shows the facts and the commands for a choice. Without one, it explains how to choose. */
  show({ unit }: ActivityView, choice: Choice | undefined, view: RangeView): void {
    if (choice === undefined) {
      this.#showWithoutRange(remark(HOW_TO_CHOOSE));
      return;
    }

    // `scope` says which requests the command covers, and is empty if it covers the whole range.
    // `next` is the first request that did not fit into the command, or null. `undo` is null if
    // nothing was changed, and its `points` are the range as the command names it.
    const { requests, total, scope, next, undo } = view;
    const { from, to } = choice.range;
    this.#firstIndex = from;
    const filterButton = this.#filterButton(choice);
    const mayRevertOtherClients = filterButton === undefined && requests > 1 && undo !== null;

    this.#replaceContent(
      this.#header(`Undo ${rangeText(undo?.points ?? { unit, from, to })}`, choice.range),
      factsParagraph(view, unit, filterButton),
      mayRevertOtherClients ? otherClientsWarning(total) : undefined,
      scope === "" ? undefined : element("p", { class: "tl-notes tl-scope" }, scope),
      next === null ? undefined : this.#nextPartOffer(choice, next),
      ...this.#undoCommands(undo),
    );
  }

  #header(title: string, range: Range): HTMLElement {
    const isSingleRequest = range.from === range.to;
    const zoomLink = isSingleRequest
      ? undefined
      : link(this.#actions.zoomAddress(range), "Zoom in");
    const clearButton = button("Clear", () => this.#actions.choose(undefined));
    return element(
      "div",
      { class: "tl-head" },
      element("h2", {}, title),
      element("p", { class: "tl-switches" }, zoomLink, this.#recoverButton, clearButton),
    );
  }

  /** If the choice has a filter, returns a button that names the filter and removes it. */
  #filterButton({ range, filter: { namespace, deletion } }: Choice): MaybeElement {
    if (namespace === undefined && deletion === undefined) return undefined;
    const filterButton = element(
      "button",
      { type: "button", class: "tl-filter", title: "Include all requests of the range" },
      namespace === undefined ? "only this deletion ×" : `only namespace ${namespace} ×`,
    );
    return on(filterButton, "click", () => this.#actions.choose({ range, filter: {} }));
  }

  /** For a mass deletion that needs several commands, offers the part that begins at `nextIndex`. */
  #nextPartOffer({ range, filter }: Choice, nextIndex: number): HTMLElement {
    const nextPart = { range: { from: nextIndex, to: range.to }, filter };
    return element(
      "p",
      { class: "tl-warning" },
      "This is a part of the deletion. Other clients wrote too often between its requests for one command. ",
      button("Show the next part", () => this.#actions.choose(nextPart)),
    );
  }

  #undoCommands(undo: UndoView | null): HTMLElement[] {
    if (undo === null) return [remark("There is nothing to undo.")];
    const plan = singleCommandSection("See the plan. This changes no key", undo.listing);

    // For a running server, `walnut open` knows the whole command.
    if (undo.writing !== null) {
      return [plan, singleCommandSection(WRITING_TITLE, undo.writing), remark(EFFECT_OF_UNDO)];
    }

    // For files, the user must name the server.
    this.#listingCommand = undo.listing;
    this.#updateWritingCommand();
    const label = element("label", { for: this.#endpointInput.id }, "Put the old values back into");
    return [
      plan,
      element("p", { class: "tl-target" }, label, this.#endpointInput),
      this.#writingCommandBox,
      remark(
        `${EFFECT_OF_UNDO} For TLS or a user, add the flags of the client that the command lacks.`,
      ),
    ];
  }

  #updateWritingCommand(): void {
    const endpoint = this.#endpointInput.value.trim();
    const endpointWord = endpoint === "" ? "URL" : shellWord(endpoint);
    const command = `${this.#listingCommand} --endpoints=${endpointWord}`;
    this.#writingCommandBox.replaceChildren(singleCommandSection(WRITING_TITLE, command));
  }

  #showWithoutRange(message: HTMLElement): void {
    this.#replaceContent(element("h2", {}, "Undo a range"), message);
  }

  #replaceContent(...children: readonly Child[]): void {
    this.element.removeAttribute("aria-busy");
    this.element.replaceChildren(...children.filter((child) => child !== undefined));
  }
}

/** Says how many keys the range has changed, in how many requests, and when. */
function factsParagraph(
  { requests, total, isEstimate, when }: RangeView,
  unit: ActivityView["unit"],
  filterButton: MaybeElement,
): HTMLElement {
  const changesText = isEstimate ? `Estimated: ${countsText(total)}` : countsText(total);
  const requestsText = countText(requests, unit === "entry" ? "request" : "revision");
  return element(
    "p",
    { class: "tl-facts", role: "status" },
    element("strong", {}, changesText),
    when === "" ? ` in ${requestsText}` : ` in ${requestsText}, ${when}`,
    " ",
    filterButton,
  );
}

/** Warns that a range without a filter also contains the writes of uninvolved clients. */
function otherClientsWarning({ updates, deletes }: RangeView["total"]): HTMLElement {
  let text =
    "This range covers all keys, so its command also reverts what other clients changed in it.";
  if (updates > 0 && deletes > 0) {
    text += ` Besides the deletions, it has ${countText(updates, "update")}.`;
  }
  return element("p", { class: "tl-warning" }, text);
}

/** Returns a text such as `entry 7` or `revisions 3 to 9`. */
function rangeText({ unit, from, to }: UndoView["points"]): string {
  if (from === to) return `${unit} ${from}`;
  const plural = unit === "entry" ? "entries" : "revisions";
  return `${plural} ${from} to ${to}`;
}

function remark(text: string): HTMLElement {
  return element("p", { class: "tl-notes" }, text);
}
