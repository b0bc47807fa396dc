/**
 * The small building blocks with which the web page of `walnut open` shows a running cluster:
 * badges, meters, cards and tables.
 */
import { durationText } from "../../../../base/display/durations.ts";
import type { LeaseView } from "../../live/views.ts";
import { type Child, element, noteSpan, setStyle } from "../dom.ts";
import { now } from "../real-time.ts";

/** How good a state is. Each tone is also the CSS class of its colour. */
export type Tone = "good" | "warning" | "critical" | "neutral";

/** A column of a `cardTable`: its title, and the CSS class of its cells. */
export type Column = readonly [title: string, className?: string];

/** The content of a cell in a `cardTable`. */
export type Cell = Child | readonly Child[];

export interface Row {
  /** Identifies the row from one update to the next. See `morph`. */
  readonly id: string;
  readonly className?: string | undefined;
  /** If there are fewer cells than columns, the last cell spans the remaining columns. */
  readonly cells: readonly Cell[];
}

/** Creates a word on a coloured background. */
export function badge(tone: Tone, text: string): HTMLElement {
  return element("span", { class: `badge ${tone}` }, text);
}

/**
 * Creates a horizontal bar that is filled to `share`, from 0 to 1.
 *
 * @param faintShare A larger share, which is drawn faintly behind the first.
 */
export function meter(share: number, tone: Tone, faintShare = 0): HTMLElement {
  return element(
    "span",
    { class: `meter ${tone}`, "aria-hidden": "true" },
    meterFill(faintShare, "behind"),
    meterFill(share, "before"),
  );
}

/** Creates a box with a title, and optionally a remark beside the title. */
export function card(title: string, remark: Child, ...content: readonly Child[]): HTMLElement {
  const header = element("div", { class: "card-head" }, element("h2", {}, title), noteSpan(remark));
  return element("section", { class: "card", "data-id": title }, header, ...content);
}

/** Creates a box whose title only screen readers announce. */
export function untitledCard(label: string, ...content: readonly Child[]): HTMLElement {
  return element("section", { class: "card", "aria-label": label }, ...content);
}

/** Creates a sentence in a card, which stands in place of its rows or below them. */
export function cardNote(...text: readonly Child[]): HTMLElement {
  return element("p", { class: "nothing" }, ...text);
}

/** Creates a card that has only a title and one sentence, because there are no rows to show. */
export function emptyCard(title: string, ...text: readonly Child[]): HTMLElement {
  return card(title, undefined, cardNote(...text));
}

/** Creates a table for a card. The first cell of each row is that row's heading. */
export function cardTable(
  className: string,
  columns: readonly Column[],
  rows: readonly Row[],
): HTMLElement {
  const headings = columns.map(([title, columnClass]) =>
    element("th", { scope: "col", class: columnClass }, title),
  );
  return element(
    "table",
    { class: `rows ${className}` },
    element("thead", {}, element("tr", {}, ...headings)),
    element("tbody", {}, ...rows.map((row) => tableRow(row, columns))),
  );
}

/** Says how much time a lease has left, such as `12 s left`. */
export function timeLeftText({ endsAt }: LeaseView): string {
  // `endsAt` is null while the time is not known, and 0 for a lease that has ended.
  if (endsAt === null) return "…";
  return endsAt === 0 ? "ended" : `${durationText(endsAt - now())} left`;
}

function meterFill(share: number, className: string): HTMLElement {
  const percent = Math.min(1, Math.max(0, share)) * 100;
  return setStyle(element("span", { class: className }), { width: `${percent.toFixed(1)}%` });
}

function tableRow({ id, className, cells }: Row, columns: readonly Column[]): HTMLElement {
  const cellElements = cells.map((cell, i) => {
    const [title, columnClass] = columns[i]!;
    const spansRest = i === cells.length - 1 && cells.length < columns.length;
    // In a narrow window, each row becomes a block, and CSS shows `data-label` beside each cell.
    const attributes = spansRest
      ? { class: "rest", colspan: columns.length - i }
      : { class: columnClass, "data-label": title };

    const content = [cell].flat();
    if (i === 0) return element("th", { ...attributes, scope: "row" }, ...content);
    return element("td", attributes, ...content);
  });
  return element("tr", { "data-id": id, class: className }, ...cellElements);
}
