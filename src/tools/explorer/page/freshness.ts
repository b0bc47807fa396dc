/**
 * The label in the top bar of the web page of `walnut open`. It says whether the shown data is
 * live, or else how old it is. Without it, a user could take an old copy of a database for the
 * present state of the cluster.
 */
import type { FollowingView } from "../live/views.ts";
import type { AsOf } from "../views.ts";
import { byId } from "./dom.ts";
import { agoText, timeText } from "./format.ts";

/** The label is rewritten this often, because it contains an age. */
const REFRESH_INTERVAL_MS = 1_000;

const AS_OF_INTRODUCTIONS: Readonly<Record<AsOf["how"], string>> = {
  copy: "Copy as of",
  read: "As of",
  written: "File as of",
  fetched: "Backup as fetched at",
};

type LiveState = Pick<FollowingView, "state" | "asOf">;

let refreshTimer = 0;

/** Empties the label, for a view that is being read or has failed. */
export function clearFreshness({ canReload }: { readonly canReload: boolean }): void {
  setLabel("", () => "", canReload);
}

/** Labels a view that does not change by itself. All but a fetched backup can be reloaded. */
export function showAsOf({ how, time, revision }: AsOf): void {
  const revisionText = revision === null ? "" : `, revision ${revision}`;
  const textOfLabel = (): string =>
    `${AS_OF_INTRODUCTIONS[how]} ${timeWithAge(time)}${revisionText}`;
  setLabel("copy", textOfLabel, how !== "fetched");
}

/** Labels a live view. */
export function showLiveState({ state, asOf }: LiveState): void {
  setLabel(state, () => liveStateText({ state, asOf }), false);
}

function liveStateText({ state, asOf }: LiveState): string {
  const asOfText = asOf === null ? "" : `: as of ${timeWithAge(asOf)}`;
  switch (state) {
    case "reading":
      return "Reading";
    case "live":
      return "Live";
    case "busy":
      return `Polling${asOfText}`;
    case "lost":
      return `Not live${asOfText}`;
  }
}

function timeWithAge(time: number): string {
  return `${timeText(time)} (${agoText(time)})`;
}

/** Sets the label and keeps its text current. It also shows or hides the button "Reload". */
function setLabel(className: string, textOfLabel: () => string, canReload: boolean): void {
  const label = byId("as-of");
  const refresh = (): void => {
    const text = textOfLabel();
    if (label.textContent !== text) label.textContent = text;
  };

  label.className = className;
  refresh();
  byId("again").hidden = !canReload;

  window.clearInterval(refreshTimer);
  refreshTimer = window.setInterval(refresh, REFRESH_INTERVAL_MS);
}
