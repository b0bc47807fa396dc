/**
 * The panel on the web page of `walnut open` that shows the value of a key beside a list of keys.
 *
 * The parameter `open` in the page's URL names that key. It is changed without navigating, so the
 * list is not built again, and keeps its scroll position and the focus.
 */
import type { LiveKeyView } from "../live/views.ts";
import type { Name, PreviewView, ValueView } from "../views.ts";
import { addressOf, linkTo } from "./address.ts";
import { fetchQuietly, fetchView } from "./api.ts";
import { button, type Child, element, errorParagraph, link, noteParagraph } from "./dom.ts";
import { messageOf } from "./format.ts";
import { morph } from "./live/morph.ts";
import { POLL_INTERVAL_MS, waitForNextPoll } from "./live/polling.ts";
import { valueDetails } from "./value-details.ts";

/**
 * In a window that matches this media query, the panel has no space beside the list. A key then
 * opens as a view of its own. `live.css` has the same limit.
 */
const NARROW_WINDOW = "(max-width: 56rem)";

/** Until the first value or failure has arrived, a live value is polled this often. */
const FIRST_POLL_INTERVAL_MS = POLL_INTERVAL_MS / 5;

/** Aborts the reads of the value that is shown now. */
let currentRead = new AbortController();

/**
 * Puts an empty panel beside a list. `showOpenValue` fills it, and the updates of a live view leave
 * it alone.
 *
 * @param isLive Whether values are polled from the running server. Otherwise they are read once.
 * @param fallback What is shown in place of the panel while no value is open.
 */
export function withValuePanel(
  list: HTMLElement,
  isLive: boolean,
  fallback?: HTMLElement,
): HTMLElement {
  const panel = element("aside", {
    id: "value",
    class: "card",
    "aria-label": "Value",
    "data-live": isLive,
    "data-unchanged": true,
  });
  return element("div", { class: "beside" }, element("div", {}, list), panel, fallback);
}

/**
 * Creates a link that opens a key's value in the panel. With a modifier key, or in a narrow window,
 * it is an ordinary link to the versions of the key.
 */
export function valueLink({ id }: Name, ...label: readonly Child[]): HTMLElement {
  const href = linkTo("versions", { key: id });
  const ariaCurrent = id === openKeyId() ? "true" : undefined;
  const anchor = element(
    "a",
    { href, class: "key", "data-key": id, "aria-current": ariaCurrent },
    ...label,
  );

  anchor.addEventListener("click", (event) => {
    const hasModifier = event.ctrlKey || event.metaKey || event.shiftKey;
    if (hasModifier || matchMedia(NARROW_WINDOW).matches) return;
    event.preventDefault();

    // Following the link of the open key again moves the focus into its value.
    if (id === openKeyId()) document.querySelector<HTMLElement>("#value pre")?.focus();
    else setOpenKey(id);
  });
  return anchor;
}

/** Shows a value in one line of a list. The preview is null while the value is being read. */
export function previewLine(preview: PreviewView | null): HTMLElement {
  if (preview === null) return element("span", { class: "preview note" }, "…");
  const { form, kind, text } = preview;
  const kindLabel = kind ? element("strong", {}, `${kind} `) : undefined;
  return element("span", { class: `preview ${form}`, title: text }, kindLabel, text);
}

/** Closes the value, and returns the focus to its row. Returns false if no value was open. */
export function closeValue(): boolean {
  if (openKeyId() === null) return false;
  document.querySelector<HTMLElement>("a[data-key][aria-current]")?.focus();
  setOpenKey(undefined);
  return true;
}

/** Shows the value that the address names, or empties the panel. Call it for each new view. */
export function showOpenValue(): void {
  currentRead.abort();
  currentRead = new AbortController();
  const { signal } = currentRead;

  const panel = document.getElementById("value");
  if (panel === null) return;
  const keyId = openKeyId();
  if (keyId === null) {
    panel.replaceChildren();
    return;
  }

  panel.replaceChildren(panelHeader("…"));
  const query = new URLSearchParams({ key: keyId });
  if (panel.hasAttribute("data-live")) void pollValue(panel, query, signal);
  else void readValueOnce(panel, query, signal);
}

function openKeyId(): string | null {
  return addressOf(location.hash).parameters.get("open");
}

/** Opens the value of a key, or closes the panel. It adds no entry to the browser's history. */
function setOpenKey(id: string | undefined): void {
  const { view, parameters } = addressOf(location.hash);
  history.replaceState(null, "", linkTo(view, { ...Object.fromEntries(parameters), open: id }));
  for (const anchor of document.querySelectorAll<HTMLElement>("a[data-key]")) {
    anchor.ariaCurrent = anchor.dataset["key"] === id ? "true" : null;
  }
  showOpenValue();
}

async function readValueOnce(
  panel: HTMLElement,
  query: URLSearchParams,
  signal: AbortSignal,
): Promise<void> {
  try {
    const value = await fetchView<ValueView>("value", query, signal);
    morph(panel, valueContent(value));
  } catch (error) {
    if (signal.aborted) return;
    const retryButton = button("Try again", showOpenValue, "again");
    morph(panel, [...failureContent(messageOf(error)), retryButton]);
  }
}

/**
 * Keeps a live value current. It goes on after a failure, as the list beside it does.
 *
 * Each request carries the `stamp` of the value that is shown, and `walnut open` sends a value only
 * if it has another stamp.
 */
async function pollValue(
  panel: HTMLElement,
  query: URLSearchParams,
  signal: AbortSignal,
): Promise<void> {
  while (!signal.aborted) {
    const problem = await updateValue(panel, query, signal).catch(messageOf);
    if (problem !== null && !signal.aborted) {
      // The message replaces the value, so the next response must contain the value again.
      query.set("stamp", "");
      morph(panel, failureContent(problem));
    }
    await waitForNextPoll(query.has("stamp") ? POLL_INTERVAL_MS : FIRST_POLL_INTERVAL_MS);
  }
}

/** Polls a live value once. Returns the reason why the value is not current, or null if it is. */
async function updateValue(
  panel: HTMLElement,
  query: URLSearchParams,
  signal: AbortSignal,
): Promise<string | null> {
  const { following, key: changed, stamp } = await fetchQuietly<LiveKeyView>("key", query, signal);
  if (changed !== null) {
    query.set("stamp", stamp);
    morph(panel, valueContent({ key: changed.key, newest: changed.versions[0] ?? null }));
  }
  return following.problem;
}

function panelHeader(title: string): HTMLElement {
  const heading = element("h2", { class: "key" }, title);
  return element("header", {}, heading, button("Close", closeValue));
}

function failureContent(message: string): HTMLElement[] {
  return [panelHeader("This value cannot be shown"), errorParagraph(message)];
}

function valueContent({ key, newest }: ValueView): HTMLElement[] {
  const versionsLink = (deleted?: number): HTMLElement =>
    link(linkTo("versions", { key: key.id, deleted }), "Show its versions");

  if (newest === null || newest.value === null) {
    // A version without a value is a deletion. With its revision, the live view of the key can find
    // the versions before it.
    const deletedAt = newest?.revision ?? undefined;
    const note = noteParagraph("There is no such key now. ", versionsLink(deletedAt));
    return [panelHeader(key.text), note];
  }
  return [
    panelHeader(key.text),
    noteParagraph(`It was written at revision ${newest.revision}. `, versionsLink()),
    valueDetails(newest, newest.value, true),
  ];
}
