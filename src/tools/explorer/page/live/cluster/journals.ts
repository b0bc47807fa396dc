/**
 * Two cards on the tab Cluster of `walnut open` that list recent events: the incidents that members
 * have recorded, and what members with `--autopilot` have done on their own. Both come from the
 * checkup, which is the last run of the checks of `walnut doctor`.
 */
import type { CheckupView, AutopilotRowView } from "../../../live/views.ts";
import { element, noteSpan, prose } from "../../dom.ts";
import { timeText } from "../../format.ts";
import { badge, card, emptyCard } from "../parts.ts";

/** Older items of each list are folded away. */
const VISIBLE_INCIDENTS_MAX = 6;
const VISIBLE_ACTIONS_MAX = 4;

/** Lists the incidents that the members have recorded in the last hour. */
export function incidentsCard(checkup: CheckupView | null): HTMLElement {
  const title = "The last hour";
  if (checkup === null) return emptyCard(title, "Not known yet.");
  if (checkup.incidents.length === 0) {
    return emptyCard(title, "No member has reported an incident. etcd records none.");
  }
  return journalCard(title, checkup.incidents.map(incidentItem), VISIBLE_INCIDENTS_MAX);
}

/** Lists what autopilot has done, and what it waits for. */
export function autopilotCard(checkup: CheckupView | null): HTMLElement {
  const title = "Autopilot";
  if (checkup === null) return emptyCard(title, "Not known yet.");
  if (checkup.autopilot === null) {
    return emptyCard(title, ...prose("No member reports that it runs with `--autopilot`."));
  }
  if (checkup.autopilot.length === 0) return emptyCard(title, "Autopilot reports no action.");
  return journalCard(title, checkup.autopilot.map(autopilotItem), VISIBLE_ACTIONS_MAX);
}

function incidentItem({ time, kind, sentence }: CheckupView["incidents"][number]): HTMLElement {
  const text = element("p", {}, ...prose(sentence));
  return element("li", { "data-kind": kind }, element("time", {}, timeText(time)), text);
}

function autopilotItem({ time, lead, rest, isWait }: AutopilotRowView): HTMLElement {
  // `lead` says what the member did or waits for, and `rest` continues that sentence.
  const text = element("p", {}, element("strong", {}, lead), noteSpan(...prose(rest)));
  if (isWait) text.prepend(badge("warning", "waiting"), " ");
  return element("li", {}, element("time", {}, timeText(time)), text);
}

/** Creates a card that shows the first `visibleCount` items, and folds the rest away. */
function journalCard(
  title: string,
  items: readonly HTMLElement[],
  visibleCount: number,
): HTMLElement {
  const journal = card(title, "the newest first", journalList(items.slice(0, visibleCount)));
  const earlierItems = items.slice(visibleCount);
  if (earlierItems.length > 0) {
    const summary = element("summary", {}, `${earlierItems.length} earlier`);
    journal.append(element("details", {}, summary, journalList(earlierItems)));
  }
  return journal;
}

function journalList(items: readonly HTMLElement[]): HTMLElement {
  return element("ol", { class: "journal" }, ...items);
}
