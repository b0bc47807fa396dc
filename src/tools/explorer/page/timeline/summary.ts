/**
 * Puts the numbers on the Timeline of `walnut open` into words: the counts of changes, and the mass
 * deletions. A mass deletion is a request, or a series of requests, by which many keys vanished at
 * once.
 */
import type { ActivityView, CountsView, DeletionView } from "../../timeline/views.ts";
import { button, element, on } from "../dom.ts";
import { countText, numberText } from "../format.ts";
import type { Choice } from "./choice.ts";

/**
 * The kinds of changes. Each word also names the CSS class with that kind's colour. A key counts as
 * written if the source does not show whether it was created or updated.
 */
export const CHANGE_KINDS = [
  { field: "creates", word: "created" },
  { field: "updates", word: "updated" },
  { field: "puts", word: "written" },
  { field: "deletes", word: "deleted" },
] as const;

/** Returns a text such as `3 created, 120 deleted`. If that may not be all, it says so. */
export function countsText(counts: CountsView): string {
  const isOpen = counts.openRequests > 0;
  const kinds = CHANGE_KINDS.filter(({ field }) => counts[field] > 0);
  if (kinds.length === 0) return isOpen ? "effect not known" : "no change";
  const text = kinds.map(({ field, word }) => `${numberText(counts[field])} ${word}`).join(", ");
  return isOpen ? `at least ${text}` : text;
}

/** Lists the total of each kind of change in its colour, which is also the legend of the chart. */
export function totalsLegend({ total, awaitsOutcomes }: ActivityView): HTMLElement {
  // Until the outcomes are known, a count of 0 would be a false statement.
  const kinds = CHANGE_KINDS.filter(
    ({ field }) => total[field] > 0 || (field !== "puts" && !awaitsOutcomes),
  );
  const items = kinds.map(({ field, word }) => legendItem(`tl-${word}`, total[field], word));
  if (awaitsOutcomes) {
    items.push(legendItem("tl-awaited", total.openRequests, "requests, effect not known yet"));
  }
  return element("ul", { class: "tl-totals" }, ...items);
}

function legendItem(className: string, count: number, label: string): HTMLElement {
  const number = element("strong", {}, numberText(count));
  return element("li", { class: className }, number, " ", element("span", {}, label));
}

/** Returns a text such as `about 120 keys deleted`. */
export function deletionTitle(deletion: DeletionView): string {
  const event = deletion.isLeaseEnd ? "lost their lease" : "deleted";
  return `${deletedKeysText(deletion)} ${event}`;
}

/**
 * Lists the mass deletions, each as a button that chooses it. A sentence above the list says how
 * many deleted keys they leave out, and leads to the list that has deletions of any size.
 */
export function deletionList(
  { deletions, total }: ActivityView,
  choose: (choice: Choice) => void,
  listAllDeletions: () => void,
): HTMLElement[] {
  const introduction = element("p", { class: "tl-listed" });
  if (deletions.length > 0) {
    const commandsHint = deletions.length > 1 ? ", each with its own command" : "";
    introduction.append(`${countText(deletions.length, "mass deletion")}${commandsHint}. `);
  }

  const listedKeys = deletions.reduce((count, { keys }) => count + keys, 0);
  const unlistedKeys = total.deletes - listedKeys;
  if (unlistedKeys > 0) {
    const sentence =
      deletions.length > 0
        ? `Not in this list: ${countText(unlistedKeys, "other deleted key")}. `
        : `${countText(unlistedKeys, "deleted key")}, but no mass deletion. `;
    introduction.append(sentence, button("List all deletions", listAllDeletions));
  }
  if (deletions.length === 0) return unlistedKeys > 0 ? [introduction] : [];

  const items = deletions.map((deletion) => deletionItem(deletion, choose));
  const list = element("ul", { class: "tl-deletions", "aria-label": "Mass deletions" }, ...items);
  return [introduction, list];
}

function deletionItem(deletion: DeletionView, choose: (choice: Choice) => void): HTMLElement {
  const { what, user, when } = deletion;
  const chooseButton = element(
    "button",
    { type: "button" },
    element("strong", {}, deletionTitle(deletion)),
    element("span", { class: "tl-what" }, what),
    user === "" ? undefined : element("span", { class: "tl-by" }, `by ${user}`),
    element("span", { class: "tl-when" }, when),
  );
  on(chooseButton, "click", () => choose(deletion));
  return element("li", {}, chooseButton);
}

function deletedKeysText({ keys, accuracy }: DeletionView): string {
  // A count of 0 means that a range was deleted, but the source does not show which keys it had.
  if (keys === 0) return "an unknown number of keys";
  return accuracy === "exact" ? countText(keys, "key") : `${accuracy} ${countText(keys, "key")}`;
}
