/**
 * Puts the numbers on the Timeline of `walnut open` into words: the counts of changes, and the mass
 * deletions. A mass deletion is a request, or a series of requests, by which many keys vanished at
 * once.
 */
import type { ActivityView, CountsView, DeletionView } from "../../timeline/views.ts";
import { element, on } from "../dom.ts";
import { countText, numberText } from "../format.ts";
import type { Choice } from "./choice.ts";

/** The three kinds of changes. Each word also names the CSS class with that kind's colour. */
export const CHANGE_KINDS = [
  { field: "creates", word: "created" },
  { field: "updates", word: "updated" },
  { field: "deletes", word: "deleted" },
] as const;

/** Returns a text such as `3 created, 120 deleted`. */
export function countsText(counts: CountsView): string {
  const kinds = CHANGE_KINDS.filter(({ field }) => counts[field] > 0);
  if (kinds.length === 0) return "no change";
  return kinds.map(({ field, word }) => `${numberText(counts[field])} ${word}`).join(", ");
}

/** Lists the total of each kind of change in its colour, which is also the legend of the chart. */
export function totalsLegend(total: CountsView): HTMLElement {
  const items = CHANGE_KINDS.map(({ field, word }) => {
    const count = element("strong", {}, numberText(total[field]));
    return element("li", { class: `tl-${word}` }, count, " ", element("span", {}, word));
  });
  return element("ul", { class: "tl-totals" }, ...items);
}

/** Returns a text such as `at least 120 keys deleted`. */
export function deletionTitle(deletion: DeletionView): string {
  const event = deletion.isLeaseEnd ? "lost their lease" : "deleted";
  return `${deletedKeysText(deletion)} ${event}`;
}

/**
 * Lists the mass deletions, each as a button that chooses it. A sentence above the list says how
 * many deleted keys they leave out, so that nobody takes the list for complete.
 */
export function deletionList(
  { deletions, total }: ActivityView,
  choose: (choice: Choice) => void,
): HTMLElement[] {
  if (deletions.length === 0) return [];

  const commandsHint = deletions.length > 1 ? ", each with its own command" : "";
  const sentence = `${countText(deletions.length, "mass deletion")}${commandsHint}.`;
  const introduction = element("p", { class: "tl-listed" }, sentence);

  const listedKeys = deletions.reduce((count, { keys }) => count + keys, 0);
  const unlistedKeys = total.deletes - listedKeys;
  if (unlistedKeys > 0) {
    introduction.append(
      ` Not in this list: ${countText(unlistedKeys, "other deleted key")}. Drag across the chart to choose all changes of a period.`,
    );
  }

  const items = deletions.map((deletion) => deletionItem(deletion, choose));
  const list = element("ul", { class: "tl-deletions", "aria-label": "Mass deletions" }, ...items);
  return [introduction, list];
}

function deletionItem(deletion: DeletionView, choose: (choice: Choice) => void): HTMLElement {
  const { what, user, when } = deletion;
  const button = element(
    "button",
    { type: "button" },
    element("strong", {}, deletionTitle(deletion)),
    element("span", { class: "tl-what" }, what),
    user === "" ? undefined : element("span", { class: "tl-by" }, `by ${user}`),
    element("span", { class: "tl-when" }, when),
  );
  on(button, "click", () => choose(deletion));
  return element("li", {}, button);
}

function deletedKeysText({ keys, accuracy }: DeletionView): string {
  // A count of 0 means that a range was deleted, but the source does not show which keys it had.
  if (keys === 0) return "an unknown number of keys";
  return accuracy === "exact" ? countText(keys, "key") : `${accuracy} ${countText(keys, "key")}`;
}
