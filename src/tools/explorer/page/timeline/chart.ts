/**
 * The bar chart of changes on the Timeline of `walnut open`. In it, the user chooses a range of
 * requests by dragging or with the keyboard. For screen readers it is a slider. `chart-drawing.ts`
 * builds its elements.
 */
import type { ActivityView, BarView, Range } from "../../timeline/views.ts";
import { element } from "../dom.ts";
import {
  type BarRange,
  describeBars,
  endsOf,
  maybeBarsOfRequests,
  maybeRequestsOfBars,
  maybeTargetOfKey,
} from "./bar-range.ts";
import {
  deletionFlags,
  plotLayers,
  positionOverBars,
  progressNote,
  tickLabel,
} from "./chart-drawing.ts";
import type { Choice } from "./choice.ts";

/** A drag that begins this close to an end of the selection moves that end. */
const GRIP_PIXELS = 7;

/** If the axis has more ticks than this, a narrow window shows only every second tick. */
const FEW_TICKS_MAX = 4;

/** What the chart reports to its page. */
export interface ChartActions {
  /**
   * Called when the user has changed the selection. `range` is undefined if the user has cleared
   * the selection, or selected only bars without requests.
   */
  chooseRange(range: Range | undefined): void;
  /** Called when the user clicks on the flag of a mass deletion. */
  chooseDeletion(choice: Choice): void;
}

export class Chart {
  readonly element: HTMLElement;
  readonly #actions: ChartActions;

  #bars: readonly BarView[] = [];
  /** The selected bars. It is always set during a drag. */
  #selection: BarRange | undefined;
  #isDragging = false;
  /** The selection to return to if the browser cancels the drag, as it does when a touch scrolls. */
  #selectionBeforeDrag: BarRange | undefined;

  readonly #caption = element("div", { class: "tl-caption" });
  /** Describes the bars that the user is pointing at or selecting. */
  readonly #readout = element("span", { class: "tl-reading" });
  readonly #drawing = element("div", { class: "tl-drawing", "aria-hidden": "true" });
  readonly #flags = element("div", { class: "tl-flags", "aria-hidden": "true" });
  readonly #selectionBox = element("div", { class: "tl-selection", hidden: true });
  readonly #ticks = element("div", { class: "tl-ticks", "aria-hidden": "true" });
  readonly #plot = element(
    "div",
    {
      class: "tl-plot",
      role: "slider",
      tabindex: 0,
      "aria-valuemin": 1,
      "aria-label": "Range to undo. The arrow keys move it, with Shift they extend it.",
    },
    this.#selectionBox,
    this.#drawing,
  );

  constructor(actions: ChartActions) {
    this.#actions = actions;
    const frame = element("div", { class: "tl-frame" }, this.#plot, this.#flags);
    this.element = element("div", { class: "tl-chart" }, this.#caption, frame, this.#ticks);

    const plot = this.#plot;
    plot.addEventListener("pointerdown", (event) => this.#beginDrag(event));
    plot.addEventListener("pointermove", (event) => this.#onPointerMove(event));
    plot.addEventListener("pointerup", () => this.#endDrag());
    plot.addEventListener("pointercancel", () => this.#cancelDrag());
    plot.addEventListener("pointerleave", () => this.#readout.replaceChildren());
    plot.addEventListener("keydown", (event) => this.#onKeyDown(event));
  }

  /** Draws the chart anew. Call `select` afterwards, because the requests may be in other bars now. */
  show(activity: ActivityView): void {
    const { bars, ticks, caption, progress } = activity;
    this.#bars = bars;

    this.#drawing.replaceChildren(...plotLayers(activity));
    this.#flags.replaceChildren(
      ...deletionFlags(activity, (deletion) => this.#actions.chooseDeletion(deletion)),
    );
    this.#ticks.replaceChildren(...ticks.map(tickLabel));
    this.#ticks.classList.toggle("tl-many", ticks.length > FEW_TICKS_MAX);
    this.#caption.replaceChildren(
      element("span", {}, caption),
      progress === null ? this.#readout : progressNote(progress),
    );
    this.#plot.setAttribute("aria-valuemax", String(bars.length));
  }

  /** Selects the bars of a range of requests, without reporting it. It does nothing during a drag. */
  select(range: Range | undefined): void {
    if (this.#isDragging) return;
    if (range === undefined) {
      this.#setSelection(undefined);
      return;
    }

    // The user may have dragged over empty bars at either end. They stay selected, as long as the
    // selection has exactly these requests.
    const selected = this.#selection && maybeRequestsOfBars(this.#bars, this.#selection);
    const isSelected = selected?.from === range.from && selected.to === range.to;
    this.#setSelection(isSelected ? this.#selection : maybeBarsOfRequests(this.#bars, range));
  }

  /** Stores a selection, and shows it both on the screen and to screen readers. */
  #setSelection(selection: BarRange | undefined): void {
    this.#selection = selection;
    positionOverBars(this.#selectionBox, selection, this.#bars.length);

    const text =
      selection === undefined ? "Nothing is chosen" : describeBars(this.#bars, selection);
    this.#plot.setAttribute("aria-valuenow", String((selection?.head ?? 0) + 1));
    this.#plot.setAttribute("aria-valuetext", text);
  }

  #beginDrag(event: PointerEvent): void {
    const isPrimaryPress = event.button === 0 && event.isPrimary;
    if (!isPrimaryPress || this.#bars.length === 0) return;

    const bar = this.#barAt(event.clientX);
    this.#selectionBeforeDrag = this.#selection;
    this.#isDragging = true;
    this.#plot.setPointerCapture(event.pointerId);
    this.#setSelection(this.#maybeGripAt(event.clientX) ?? { anchor: bar, head: bar });
  }

  #onPointerMove({ clientX }: PointerEvent): void {
    if (this.#bars.length === 0) return;
    const bar = this.#barAt(clientX);

    if (this.#isDragging) {
      const selection = { anchor: this.#selection!.anchor, head: bar };
      this.#setSelection(selection);
      this.#readout.textContent = describeBars(this.#bars, selection);
    } else {
      this.#plot.classList.toggle("tl-grip", this.#maybeGripAt(clientX) !== undefined);
      this.#readout.textContent = describeBars(this.#bars, { anchor: bar, head: bar });
    }
  }

  #endDrag(): void {
    if (!this.#isDragging) return;
    this.#isDragging = false;
    this.#actions.chooseRange(maybeRequestsOfBars(this.#bars, this.#selection!));
  }

  #cancelDrag(): void {
    if (!this.#isDragging) return;
    this.#isDragging = false;
    this.#setSelection(this.#selectionBeforeDrag);
  }

  /** Escape clears the selection. The navigation keys move it, and with Shift they extend it. */
  #onKeyDown(event: KeyboardEvent): void {
    if (event.key === "Escape" && this.#selection !== undefined) {
      event.preventDefault();
      this.#actions.chooseRange(undefined);
      return;
    }

    const isShortcutOfBrowser = event.altKey || event.ctrlKey || event.metaKey;
    if (isShortcutOfBrowser) return;
    const head = maybeTargetOfKey(this.#bars, this.#selection?.head, event.key);
    if (head === undefined) return;
    event.preventDefault();

    const anchor = event.shiftKey ? (this.#selection?.anchor ?? head) : head;
    const selection = { anchor, head };
    this.#setSelection(selection);
    this.#readout.textContent = describeBars(this.#bars, selection);
    this.#actions.chooseRange(maybeRequestsOfBars(this.#bars, selection));
  }

  /** Returns the bar at a horizontal position in the window, or the nearest bar outside the chart. */
  #barAt(x: number): number {
    const { left, width } = this.#plot.getBoundingClientRect();
    const bar = Math.floor(((x - left) / width) * this.#bars.length);
    return Math.max(0, Math.min(this.#bars.length - 1, bar));
  }

  /**
   * If `x` is close to an end of the selection, returns the selection with that end as its head, so
   * that a drag moves it. A selection of a single bar cannot be gripped.
   */
  #maybeGripAt(x: number): BarRange | undefined {
    if (this.#selection === undefined) return undefined;
    const [first, last] = endsOf(this.#selection);
    const { left, right } = this.#selectionBox.getBoundingClientRect();
    const distanceToEnd = Math.min(Math.abs(x - left), Math.abs(x - right));
    if (first === last || distanceToEnd > GRIP_PIXELS) return undefined;

    const isAtLeftEnd = x < (left + right) / 2;
    return isAtLeftEnd ? { anchor: last, head: first } : { anchor: first, head: last };
  }
}
