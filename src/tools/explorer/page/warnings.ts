/**
 * Shows the warnings that `walnut open` has printed about its source, such as that a file is
 * damaged. They stand above every view, because a user who looks at the browser does not see the
 * terminal.
 */
import type { WarningsView, WarningView } from "../views.ts";
import { byId, element, type MaybeElement } from "./dom.ts";
import { timeText } from "./format.ts";
import { morph } from "./live/morph.ts";

/**
 * A warning shows this many lines, and folds the rest away. Those lines list keys, and would push
 * the view out of the window.
 */
const VISIBLE_LINES_MAX = 3;

let shownVersion = 0;

/** Replaces the warnings. Responses can overtake each other, so an older list is ignored. */
export function showWarnings({ version, list }: WarningsView): void {
  if (version <= shownVersion) return;
  shownVersion = version;
  morph(byId("warnings"), list.map(warningBox));
}

function warningBox({ time, text }: WarningView): HTMLElement {
  const lines = text.split("\n");
  return element(
    "div",
    { class: "caution" },
    element("p", {}, lines.slice(0, VISIBLE_LINES_MAX).join("\n")),
    foldedText(lines.slice(VISIBLE_LINES_MAX).join("\n")),
    element("small", {}, `Printed by walnut open at ${timeText(time)}`),
  );
}

function foldedText(text: string): MaybeElement {
  if (text === "") return undefined;
  return element("details", {}, element("summary", {}, "More"), element("p", {}, text));
}
