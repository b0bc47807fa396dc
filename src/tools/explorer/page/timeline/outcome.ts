/**
 * Labels the outcome of a logged request on the Timeline of `walnut open`, where the text of the
 * request alone would mislead.
 */
import type { OutcomeView } from "../../views.ts";
import { element, type MaybeElement } from "../dom.ts";

/**
 * Returns a label for a request that was rejected, for a transaction that took its `else` branch,
 * and for a request whose outcome is not known. Any other request gets none.
 */
export function outcomeLabel({ outcome, outcomeText }: OutcomeView): MaybeElement {
  if (outcomeText === "") return undefined;
  return element("span", { class: `tl-outcome tl-${outcome}` }, outcomeText);
}
