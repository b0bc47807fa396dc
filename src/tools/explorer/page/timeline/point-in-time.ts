/**
 * The last section of the Timeline of `walnut open`. It lets the user pick a point in the log, and
 * shows the commands that recover the database to it.
 */
import { zoneText } from "../../../../base/display/utc-time.ts";
import type { ActivityView, PointInTimeView } from "../../timeline/views.ts";
import { linkTo, type Query } from "../address.ts";
import { commandsSection } from "../commands.ts";
import { element, link, noteParagraph, on } from "../dom.ts";
import { outcomeLabel } from "./outcome.ts";

/**
 * Creates two forms, one for the index of an entry and one for a time.
 *
 * @param choose Called with the parameter `index` or `time` when a form is submitted.
 */
export function pointInTimeForms(
  { first, last, zoneOffset }: ActivityView,
  choose: (point: Query) => void,
): HTMLElement {
  const entryInput = element("input", {
    type: "number",
    min: first,
    max: last,
    id: "entry",
    required: true,
  });
  const entryForm = inputForm("Entry", entryInput, (index) => choose({ index }));

  // The user types a time in the zone of the chart, which may not be the browser's zone. The input
  // reports it as if it were in UTC.
  const timeInput = element("input", {
    type: "datetime-local",
    step: 1,
    id: "time",
    required: true,
  });
  const timeForm = inputForm(`Time, ${zoneText(zoneOffset)}`, timeInput, (localTime) =>
    choose({ time: localTime - zoneOffset }),
  );

  return element("div", { class: "tl-forms" }, entryForm, timeForm);
}

/** Returns the commands for a point in time, and the requests before and after that point. */
export function pointInTimeContent({
  index,
  requests,
  ways,
  notes,
}: PointInTimeView): HTMLElement[] {
  const items = requests.map((request) => requestItem(request, index));
  const requestList =
    items.length === 0
      ? element("p", {}, "No request here has changed anything.")
      : element("ol", { class: "requests" }, ...items);
  return [
    element("h3", {}, `After entry ${index}`),
    ...notes.map((note) => noteParagraph(note)),
    ...ways.map(commandsSection),
    element("h3", {}, "Requests around it"),
    requestList,
  ];
}

function inputForm(
  label: string,
  input: HTMLInputElement,
  onSubmit: (value: number) => void,
): HTMLElement {
  const labelElement = element("label", { for: input.id }, label);
  const form = element("form", {}, labelElement, input, element("button", {}, "Show"));
  return on(form, "submit", (event) => {
    event.preventDefault();
    onSubmit(input.valueAsNumber);
  });
}

/** A request after the chosen entry gets the class `later`, since the recovery leaves it out. */
function requestItem(
  request: PointInTimeView["requests"][number],
  chosenIndex: number,
): HTMLElement {
  const { index, time, member, user, text } = request;
  return element(
    "li",
    {
      "aria-current": index === chosenIndex ? "true" : undefined,
      class: index > chosenIndex ? "later" : undefined,
    },
    link(linkTo("timeline", { index }), String(index)),
    element("span", { class: "time" }, time),
    element("span", { class: "member" }, user === "" ? member : `${user}, ${member}`),
    element("span", { class: "text" }, text, " ", outcomeLabel(request)),
  );
}
