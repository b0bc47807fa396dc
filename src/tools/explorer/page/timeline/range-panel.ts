/**
 * The panel for the range of requests that the user has chosen on the Timeline of `walnut open`. It
 * says what happened in the range, and shows two commands of `walnut undo`: one that lists what it
 * would change, and one that puts the old values back.
 */
import { shellWord } from "../../../../base/display/shell-word.ts";
import type { ActivityView, Filter, Range, RangeView, UndoView } from "../../timeline/views.ts";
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
  "Drag across the chart, or choose a mass deletion or a request in the list, to get the command that puts the old values back. On the chart, the arrow keys choose a bar, and with Shift several.";

const EFFECT_OF_UNDO =
  "Each key gets the value from before the listed requests. It is skipped if another request has changed it since, or if its lease is gone. Created keys stay, unless you add --delete-created.";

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

  /** Explains how to choose a range. With a filter, it offers all requests that pass it. */
  showHowToChoose({ unit }: ActivityView, filter: Filter, { requests, span }: RangeView): void {
    const isFiltered = Object.keys(filter).length > 0;
    if (!isFiltered || span === null) {
      this.#showWithoutRange(remark(HOW_TO_CHOOSE));
      return;
    }
    const label = `Choose the ${countText(requests, `matching ${nounOf(unit)}`)}`;
    const chooseAll = button(label, () => this.#actions.choose({ range: span, filter }));
    this.#showWithoutRange(remark(HOW_TO_CHOOSE), element("p", { class: "tl-all" }, chooseAll));
  }

  /** Shows the facts and the commands for a choice. */
  show({ unit, users }: ActivityView, choice: Choice, view: RangeView): void {
    // `scope` says which requests the command covers, and is empty if the list says all.
    // `next` is the first request that did not fit into the command, or null. `undo` is null if
    // nothing was changed, and its `points` are the range as the command names it.
    const { requests, scope, next, undo } = view;
    const { from, to } = choice.range;
    this.#firstIndex = from;
    const { prefix, user, namespace, deletion } = choice.filter;
    const isNarrowed = (prefix ?? user ?? namespace ?? deletion) !== undefined;
    const mayRevertOtherClients = !isNarrowed && requests > 1 && undo !== null;

    this.#replaceContent(
      this.#header(`Undo ${rangeText(undo?.points ?? { unit, from, to })}`, choice.range),
      factsParagraph(view, unit, this.#filterButton(choice)),
      mayRevertOtherClients ? otherClientsWarning(users.length > 0) : undefined,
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

  /** For a mass deletion, returns a button that names its filter and removes it. */
  #filterButton({ range, filter: { namespace, deletion } }: Choice): MaybeElement {
    if (namespace === undefined && deletion === undefined) return undefined;
    const filterButton = element(
      "button",
      { type: "button", class: "tl-filter", title: "Include all requests of the range" },
      namespace === undefined ? "only this deletion ×" : `only namespace ${namespace} ×`,
    );
    return on(filterButton, "click", () => this.#actions.choose({ range, filter: {} }));
  }

  /** For a choice that needs several commands, offers the part that begins at `nextIndex`. */
  #nextPartOffer({ range, filter }: Choice, nextIndex: number): HTMLElement {
    const nextPart = { range: { from: nextIndex, to: range.to }, filter };
    return element(
      "p",
      { class: "tl-warning" },
      "This is a part of your choice. Other clients wrote too often between its requests for one command. ",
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

  #showWithoutRange(...content: readonly HTMLElement[]): void {
    this.#replaceContent(element("h2", {}, "Undo a range"), ...content);
  }

  #replaceContent(...children: readonly Child[]): void {
    this.element.removeAttribute("aria-busy");
    this.element.replaceChildren(...children.filter((child) => child !== undefined));
  }
}

/** Says how many keys the range has changed, in how many requests, and when. */
function factsParagraph(
  { requests, total, when }: RangeView,
  unit: ActivityView["unit"],
  filterButton: MaybeElement,
): HTMLElement {
  const requestsText = countText(requests, nounOf(unit));
  return element(
    "p",
    { class: "tl-facts", role: "status" },
    element("strong", {}, countsText(total)),
    when === "" ? ` in ${requestsText}` : ` in ${requestsText}, ${when}`,
    " ",
    filterButton,
  );
}

function nounOf(unit: ActivityView["unit"]): string {
  return unit === "entry" ? "request" : "revision";
}

/** Warns that a range without a filter also contains the writes of uninvolved clients. */
function otherClientsWarning(hasUsers: boolean): HTMLElement {
  const fields = hasUsers ? "a prefix or a user" : "a prefix";
  const text = `The list has the requests of all clients, and the command undoes them all. To narrow both, choose ${fields} above the list.`;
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
