/**
 * Shows the versions of one key on the web page of `walnut open`, the newest first. Each version
 * has a card that says who made it, what it changed, and how to undo it.
 */
import type { Name, RequestView, VersionsView, VersionView } from "../views.ts";
import { linkTo } from "./address.ts";
import { breadcrumbs } from "./breadcrumbs.ts";
import { commandsSection } from "./commands.ts";
import {
  element,
  leadParagraph,
  link,
  type MaybeElement,
  noteParagraph,
  viewTitle,
} from "./dom.ts";
import { countText } from "./format.ts";
import { valueDetails } from "./value-details.ts";

/**
 * Builds the view from a file or from a copy. `live/key.ts` has the live view of a key.
 *
 * @param isCopyOfServer Whether the versions come from a copy of a running server's database.
 */
export function versionsPage(view: VersionsView, isCopyOfServer: boolean): MaybeElement[] {
  const { key, above, total, notes, canReplay } = view;
  return [
    breadcrumbs(above),
    viewTitle("key", key.text),
    total === 0 ? missingKeyNote(key, isCopyOfServer) : leadParagraph(countText(total, "version")),
    ...notes.map((note) => noteParagraph(note)),
    canReplay ? replayOffer(key) : undefined,
    ...versionCards(view),
    olderVersionsLink(view, isCopyOfServer),
  ];
}

/** Creates a card for each version. On the first page, the newest value is unfolded. */
export function versionCards({ versions, skipped }: VersionsView): HTMLElement[] {
  // If no version has a request, the notes of the view explain that once for all cards.
  const hasAnyRequest = versions.some(({ request }) => request !== null);
  const unfoldedVersion = skipped === 0 ? versions.find(({ value }) => value !== null) : undefined;
  return versions.map((version) =>
    versionCard(version, version === unfoldedVersion, hasAnyRequest),
  );
}

function missingKeyNote({ id }: Name, isCopyOfServer: boolean): HTMLElement {
  const text = isCopyOfServer
    ? "This copy has no such key. Reload makes a new copy. "
    : "No such key was found. ";
  const prefixLink = link(linkTo("keys", { key: id }), "Show the keys that begin with it");
  return element("p", {}, text, prefixLink);
}

function replayOffer(key: Name): HTMLElement {
  return element(
    "p",
    {},
    link(linkTo("versions", { key: key.id, replay: 1 }), "Replay the log"),
    " to see who made each change and when, where that is missing or uncertain. A long log can take minutes.",
  );
}

/** Links to the next page of versions, if there is one. */
function olderVersionsLink(view: VersionsView, isCopyOfServer: boolean): MaybeElement {
  const skip = view.skipped + view.versions.length;
  if (skip >= view.total) return undefined;
  // Without `copy=1`, the link would lead to the live view of the key.
  const copy = isCopyOfServer ? 1 : undefined;
  const href = linkTo("versions", { key: view.key.id, skip, copy });
  return element("p", {}, link(href, "Older versions"));
}

function versionCard(
  version: VersionView,
  isValueUnfolded: boolean,
  hasAnyRequest: boolean,
): HTMLElement {
  const { revision, what, isCertain, request, changes, value, managers, undo } = version;
  const isDeletion = what === "deleted";
  const revisionText = revision === null ? "Revision unknown" : `Revision ${revision}`;
  const card = element(
    "article",
    {
      class: isDeletion ? "card version deleted" : "card version",
      // An update of a live view recognises the card by this ID (`live/morph.ts`).
      "data-id": revision ?? undefined,
    },
    element("h2", {}, `${revisionText}: ${what}`),
  );

  if (request !== null) {
    card.append(requestParagraph(request));
  } else if (hasAnyRequest) {
    card.append(noteParagraph("Its request is not in the log, or not certain."));
  }
  if (!isCertain) card.append(noteParagraph("Uncertain: the request may have been rejected."));
  if (changes.length > 0) card.append(changeList(changes));
  if (managers.length > 0) card.append(fieldManagerList(managers));
  if (value !== null) card.append(valueDetails(version, value, isValueUnfolded));
  if (undo !== null) {
    const summary = element("summary", {}, "Undo");
    const commands = commandsSection(undo);
    card.append(element("details", { class: "undo", open: isDeletion }, summary, commands));
  }
  return card;
}

/** Says when, by whom and through which member a request was sent, and links to its log entry. */
function requestParagraph({ index, time, member, user, text }: RequestView): HTMLElement {
  // The member is `-` and the user is empty if the log does not name them.
  const memberText = member === "-" ? "an unknown member" : `member ${member}`;
  return element(
    "p",
    { class: "who" },
    element("strong", {}, time),
    user === "" ? undefined : ` by ${user}`,
    ` on ${memberText}, `,
    link(linkTo("timeline", { index }), `entry ${index}`),
    `: ${text}`,
  );
}

/** Lists what has changed since the previous version. */
function changeList(changes: readonly string[]): HTMLElement {
  const items = changes.map((line) => element("li", { class: diffClassOf(line) }, line));
  return element("ul", { class: "changes", "aria-label": "Changes" }, ...items);
}

/** The changes of a text value are the lines of a diff, which begin with `+` or `-`. */
function diffClassOf(line: string): string | undefined {
  if (line.startsWith("+ ")) return "added";
  if (line.startsWith("- ")) return "removed";
  return undefined;
}

/** Lists the clients that have set the fields of a Kubernetes object. */
function fieldManagerList(managers: readonly string[]): HTMLElement {
  return element(
    "details",
    {},
    element("summary", {}, "Who set its fields"),
    element("ul", { class: "plain" }, ...managers.map((line) => element("li", {}, line))),
  );
}
