/** The view of the log: segments, snapshots, damage and activity, on which a moment can be chosen. */
import type { MomentView, RequestView, TimelineView } from "../views.js";
import { linkTo } from "./address.js";
import { commandsOf } from "./commands.js";
import { element, on, place } from "./dom.js";
import { countText, sizeText } from "./format.js";

/** A moment that the user has chosen: an entry, or milliseconds since 1970. */
export type Choice = { readonly index: number } | { readonly time: number };

/** Pause before a moment is read, while the slider moves. */
const MOVING_MS = 200;

export interface Timeline {
  readonly elements: readonly HTMLElement[];
  /** Shows a moment below the timeline. */
  show(moment: MomentView): void;
  showError(message: string): void;
}

/** @param choose called with each moment that the user chooses */
export function timelinePage(view: TimelineView, choose: (choice: Choice) => void): Timeline {
  const { first, last, activity, damage } = view;
  const panel = element("section", { "aria-live": "polite" });
  const label = element("output", {});
  const slider = element("input", { type: "range", min: first, max: last, "aria-label": "Entry", id: "moment" });
  const number = element("input", { type: "number", min: first, max: last, id: "entry", required: true });
  const name = (index: number): void => {
    const time = activity.findLast((bar) => bar.index <= index)?.time ?? "";
    const isExact = /^[\d: -]+$/.test(time); // otherwise it has the words for its bounds
    label.value = `Entry ${index}${time === "" || time === "unknown" ? "" : `, ${isExact ? "about " : ""}${time}`}`;
    slider.setAttribute("aria-valuetext", label.value);
  };
  let timer = 0;
  on(slider, "input", () => {
    const index = slider.valueAsNumber;
    number.valueAsNumber = index;
    name(index);
    window.clearTimeout(timer);
    timer = window.setTimeout(() => choose({ index }), MOVING_MS);
  });
  const elements = [
    element("h1", { tabindex: "-1" }, "Timeline"),
    element("p", {}, `Entries ${first} to ${last}, ${countText(view.segments.length, "segment")}`),
    ...damage.map(damageOf),
    chart(view, slider),
    element("p", {}, label),
    element("div", { class: "forms" }, entryForm(number, choose), timeForm(choose)),
    panel,
    segmentTable(view),
  ];
  return {
    elements,
    show: (moment) => {
      slider.valueAsNumber = moment.index;
      number.valueAsNumber = moment.index;
      name(moment.index);
      panel.replaceChildren(...momentOf(moment));
    },
    showError: (message) => panel.replaceChildren(element("p", { class: "error" }, message)),
  };
}

function damageOf({ index, place: where, reason }: TimelineView["damage"][number]): HTMLElement {
  const link = element("a", { href: linkTo("timeline", { index }) }, `after entry ${index}`);
  return element("p", { class: "error" }, "Damaged ", link, `: ${where}: ${reason}`);
}

// ---- the chart ------------------------------------------------------------------------------------------------------

function chart(view: TimelineView, slider: HTMLElement): HTMLElement {
  const { snapshots, db, damage, activity } = view;
  const firstDate = activity.find(({ time }) => /^\d/.test(time)) ?? activity[0]; // the first entries may have none
  const track = (style: string, parts: readonly HTMLElement[]): HTMLElement =>
    element("div", { class: `track ${style}`, "aria-hidden": "true" }, ...parts);
  const kinds = [
    ["written", "written bytes"],
    ["segment", "segments"],
    ...(snapshots.length === 0 ? [] : [["snapshot", "snapshots"]]),
    ...(db === null ? [] : [["db", "last entry in db"]]),
    ...(damage.length === 0 ? [] : [["damage", "damage"]]),
  ];
  return element(
    "div",
    { class: "chart" },
    element("p", { class: "legend" }, ...kinds.map(([kind, text]) => element("span", { class: kind }, text))),
    track("bars", barsOf(view)),
    track("segments", boxesOf(view)),
    track("marks", marksOf(view)),
    slider,
    element("p", { class: "ends" }, element("span", {}, firstDate?.time), element("span", {}, activity.at(-1)?.time)),
  );
}

/** Where an entry is on the timeline, in percent. */
function position({ first, last }: TimelineView, index: number): number {
  return last === first ? 0 : Math.max(0, ((index - first) / (last - first)) * 100);
}

/** Heights are square roots, so that one large value does not hide the others. */
function barsOf(view: TimelineView): HTMLElement[] {
  const { last, activity } = view;
  const highest = Math.max(1, ...activity.map(({ bytes }) => bytes));
  return activity.map(({ index, bytes, time }, i) => {
    const bar = element("span", {
      class: "written",
      title: `From entry ${index}, ${time}: ${sizeText(bytes)} written`,
    });
    const height = `${Math.sqrt(bytes / highest) * 100}%`;
    const left = position(view, index);
    const width = position(view, activity[i + 1]?.index ?? last) - left;
    return place(bar, { left: `${left}%`, width: `calc(${width}% + 1px)`, height }); // a pixel more, so that rounding leaves no gaps
  });
}

function boxesOf(view: TimelineView): HTMLElement[] {
  const { first, last, segments } = view;
  return segments
    .map(({ name, first: from }, i) => ({ name, from, to: segments[i + 1]?.first ?? last }))
    .filter(({ to }) => to >= first)
    .map(({ name, from, to }) => {
      const left = position(view, from);
      const box = element("span", { class: "segment", title: name });
      return place(box, { left: `${left}%`, width: `${position(view, to) - left}%` });
    });
}

function marksOf(view: TimelineView): HTMLElement[] {
  const { first, last, snapshots, db, damage } = view;
  const mark = (index: number, kind: string, title: string): HTMLElement[] =>
    index < first || index > last
      ? []
      : [place(element("span", { class: kind, title }), { left: `${position(view, index)}%` })];
  return [
    ...snapshots.flatMap(({ index, state }) => mark(index, "snapshot", `Snapshot ${index} (${state})`)),
    ...(db === null ? [] : mark(db, "db", `db has the entries up to ${db}`)),
    ...damage.flatMap(({ index, reason }) => mark(index, "damage", `Damaged: ${reason}`)),
  ];
}

function segmentTable({ segments, snapshots }: TimelineView): HTMLElement {
  const rows = segments.map(({ name, first, bytes }) =>
    element(
      "tr",
      {},
      element("th", { scope: "row", class: "key" }, name),
      element("td", {}, element("a", { href: linkTo("timeline", { index: first }) }, String(first))),
      element("td", {}, sizeText(bytes)),
    ),
  );
  const headings = ["Segment", "First entry", "Size"].map((text) => element("th", { scope: "col" }, text));
  const names = snapshots.map(({ index, state }) => (state === "usable" ? String(index) : `${index} (${state})`));
  return element(
    "details",
    {},
    element("summary", {}, "Segments and snapshots"),
    element("table", {}, element("thead", {}, element("tr", {}, ...headings)), element("tbody", {}, ...rows)),
    element(
      "p",
      {},
      names.length === 0 ? "There are no snapshots." : `Snapshots after the entries ${names.join(", ")}`,
    ),
  );
}

// ---- choosing a moment ----------------------------------------------------------------------------------------------

function entryForm(number: HTMLInputElement, choose: (choice: Choice) => void): HTMLElement {
  const form = element(
    "form",
    {},
    element("label", { for: number.id }, "Entry"),
    number,
    element("button", {}, "Show"),
  );
  return on(form, "submit", (event) => {
    event.preventDefault();
    choose({ index: number.valueAsNumber });
  });
}

function timeForm(choose: (choice: Choice) => void): HTMLElement {
  const input = element("input", { type: "datetime-local", step: 1, id: "time", required: true });
  const form = element("form", {}, element("label", { for: "time" }, "Time"), input, element("button", {}, "Show"));
  return on(form, "submit", (event) => {
    event.preventDefault();
    choose({ time: new Date(input.value).getTime() }); // without a zone: that of this machine
  });
}

function momentOf({ index, requests, ways, notes }: MomentView): HTMLElement[] {
  return [
    element("h2", {}, `After entry ${index}`),
    ...notes.map((note) => element("p", { class: "note" }, note)),
    ...ways.map(commandsOf),
    element("h3", {}, "Requests around it"),
    requests.length === 0
      ? element("p", {}, "No request here has changed anything.")
      : element("ol", { class: "requests" }, ...requests.map((request) => requestOf(request, index))),
  ];
}

function requestOf({ index, time, member, user, text }: RequestView, chosen: number): HTMLElement {
  return element(
    "li",
    { "aria-current": index === chosen ? "true" : undefined, class: index > chosen ? "later" : undefined },
    element("a", { href: linkTo("timeline", { index }) }, String(index)),
    element("span", { class: "time" }, time),
    element("span", { class: "member" }, user === "" ? member : `${user}, ${member}`),
    element("span", { class: "text" }, text),
  );
}
