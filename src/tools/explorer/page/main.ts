/** The page of `walnut open`: shows the view that the address names. */
import type { FileView, KeysView, MomentView, SourceView, TimelineView, VerdictView, VersionsView } from "../views.js";
import { addressOf, idOfText, linkTo } from "./address.js";
import { fetchView, forget } from "./answers.js";
import { byId, element, on } from "./dom.js";
import { filePart, keysPage } from "./keys.js";
import { type Choice, type Timeline, timelinePage } from "./timeline.js";
import { goUp } from "./trail.js";
import { verdictPage } from "./verdict.js";
import { versionsPage } from "./versions.js";

const main = byId("main");
let source: SourceView = { name: "", kind: "directory" };
/** Ends the reads of the view that is being left. */
let reading = new AbortController();
/** The timeline on the page, so that another moment does not need another one. */
let timeline: Timeline | undefined;

const views = (): [view: string, title: string][] =>
  source.kind === "directory"
    ? [
        ["verdict", "Verdict"],
        ["timeline", "Timeline"],
        ["keys", "Keys"],
      ]
    : [["keys", "Keys"]];

async function show(): Promise<void> {
  reading.abort();
  reading = new AbortController();
  const { signal } = reading;
  const { view: named, parameters } = addressOf(location.hash);
  const view = named === "" ? views()[0]![0] : named;
  markView(view === "versions" ? "keys" : view);
  try {
    if (view === "timeline" && timeline !== undefined) return await showMoment(timeline, parameters, signal);
    timeline = undefined;
    if (view === "verdict") replace(verdictPage(await fetchView<VerdictView>("verdict", parameters, signal)));
    else if (view === "timeline") await showTimeline(parameters, signal);
    else if (view === "versions") {
      replace(versionsPage(await fetchView<VersionsView>("versions", parameters, signal)));
    } else await showKeys(parameters, signal);
  } catch (error) {
    if (signal.aborted) return;
    timeline = undefined;
    replace([
      element("h1", { tabindex: "-1" }, "This cannot be shown"),
      element("p", { class: "error" }, textOf(error)),
    ]);
  }
}

const textOf = (error: unknown): string => (error instanceof Error ? error.message : String(error));

/** Puts a new view on the page. Its title has the focus, so that the keyboard and screen readers continue there. */
function replace(elements: readonly HTMLElement[]): void {
  main.replaceChildren(...elements);
  const title = main.querySelector("h1");
  document.title = `${title?.textContent ?? ""} · Walnut`;
  title?.focus({ preventScroll: true });
  scrollTo(0, 0);
}

async function showKeys(parameters: URLSearchParams, signal: AbortSignal): Promise<void> {
  replace(keysPage(await fetchView<KeysView>("keys", parameters, signal)));
  if (parameters.size > 0) return;
  main.append(filePart(await fetchView<FileView>("file", parameters, signal)));
}

async function showTimeline(parameters: URLSearchParams, signal: AbortSignal): Promise<void> {
  const view = await fetchView<TimelineView>("timeline", new URLSearchParams(), signal);
  const made = timelinePage(view, (choice) => void choose(made, choice));
  timeline = made;
  replace(made.elements);
  if (!parameters.has("index")) parameters.set("index", String(view.last));
  await showMoment(made, parameters, signal);
}

/** A moment that was chosen on the page gets an address of its own, without an entry in the browser's history for each. */
async function choose(shown: Timeline, choice: Choice): Promise<void> {
  reading.abort();
  reading = new AbortController();
  const parameters = new URLSearchParams(Object.entries(choice).map(([name, value]) => [name, String(value)]));
  await showMoment(shown, parameters, reading.signal);
}

async function showMoment(shown: Timeline, parameters: URLSearchParams, signal: AbortSignal): Promise<void> {
  try {
    const moment = await fetchView<MomentView>("moment", parameters, signal);
    shown.show(moment);
    history.replaceState(undefined, "", linkTo("timeline", { index: moment.index }));
  } catch (error) {
    if (!signal.aborted) shown.showError(textOf(error));
  }
}

function markView(current: string): void {
  for (const link of byId("views").children) {
    if (link.getAttribute("href") === linkTo(current)) link.setAttribute("aria-current", "page");
    else link.removeAttribute("aria-current");
  }
}

function start(): void {
  on(byId("skip"), "click", () => main.focus());
  on(byId("find"), "submit", (event) => {
    event.preventDefault();
    const text = (byId("key") as HTMLInputElement).value;
    if (text !== "") location.hash = linkTo(text.endsWith("/") ? "keys" : "versions", { key: idOfText(text) });
  });
  on(byId("again"), "click", () => {
    timeline = undefined;
    void forget().then(show);
  });
  addEventListener("keydown", (event) => {
    if (event.key !== "Escape" || event.defaultPrevented) return;
    if (document.activeElement instanceof HTMLInputElement) main.focus();
    else goUp();
  });
  addEventListener("hashchange", () => void show());
}

start();
fetchView<SourceView>("source", new URLSearchParams(), new AbortController().signal).then(
  (opened) => {
    source = opened;
    byId("source").textContent = opened.name;
    byId("views").append(...views().map(([view, title]) => element("a", { href: linkTo(view) }, title)));
    return show();
  },
  (error: unknown) => replace([element("p", { class: "error" }, textOf(error))]),
);
