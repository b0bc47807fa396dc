/** What the terminal of `walnut open` has printed about the source, such as its damage. It stands above every view. */
import type { WarningView } from "../views.js";
import { byId, element } from "./dom.js";
import { timeText } from "./format.js";

/** Lists of keys follow, which would push the view out of the window. */
const LINES_SHOWN = 3;

/** @param warnings all so far. The list only grows, so an answer that was overtaken removes nothing */
export function showWarnings(warnings: readonly WarningView[]): void {
  const shown = byId("warnings");
  for (const { time, text } of warnings.slice(shown.childElementCount)) {
    const printed = element("small", {}, `Printed by walnut open at ${timeText(time)}`);
    const lines = text.split("\n");
    const [first, rest] = [lines.slice(0, LINES_SHOWN), lines.slice(LINES_SHOWN)].map((some) => some.join("\n"));
    const more =
      rest === "" ? undefined : element("details", {}, element("summary", {}, "More"), element("p", {}, rest));
    shown.append(element("div", { class: "caution" }, element("p", {}, first), more, printed));
  }
}
