/**
 * Shows one key of a running cluster on the web page of `walnut open`: its versions as they are
 * written, and the time that its lease has left.
 *
 * Values may be large, so they are sent and drawn only when they change. Each poll carries the
 * `stamp` of the versions on the page, which works like an HTTP ETag: a response leaves the
 * versions out if they still have that stamp.
 */
import type { LeaseView, LiveKeyView } from "../../live/views.ts";
import type { Name, VersionsView } from "../../views.ts";
import { linkTo } from "../address.ts";
import { breadcrumbs } from "../breadcrumbs.ts";
import {
  element,
  leadParagraph,
  link,
  type MaybeElement,
  noteParagraph,
  viewTitle,
} from "../dom.ts";
import { countText } from "../format.ts";
import { now } from "../real-time.ts";
import { versionCards } from "../versions.ts";
import type { ViewContext } from "../view-context.ts";
import { timeLeftText } from "./parts.ts";
import { pollView } from "./polling.ts";

/**
 * Shows a key until the user leaves the view.
 *
 * @param onMissing If given, it is called in place of showing a key that does not exist at first,
 *   or that the user may not read.
 */
export function showLiveKey(
  context: ViewContext,
  onMissing: (() => void) | undefined,
): Promise<void> {
  const parameters = new URLSearchParams(context.parameters);
  parameters.delete("stamp");
  let knownVersions: VersionsView | undefined;

  return pollView<LiveKeyView>("key", { ...context, parameters }, (view) => {
    const { following, key: changedVersions, stamp } = view;
    const isDenied = following.problem?.endsWith("permission denied") === true;
    const isMissing = changedVersions?.total === 0 || isDenied;
    if (knownVersions === undefined && isMissing && onMissing !== undefined) {
      onMissing();
      return { following, elements: undefined };
    }

    if (changedVersions !== null) {
      knownVersions = changedVersions;
      parameters.set("stamp", stamp);
    }
    return { following, elements: knownVersions && liveKeyPage(knownVersions, view) };
  });
}

/** Builds the view from the latest versions that have arrived, and from the latest response. */
function liveKeyPage(versions: VersionsView, response: LiveKeyView): HTMLElement[] {
  const { key, above, total, notes } = versions;
  // `olderThan` is the revision of the oldest shown version, or null if no older page exists.
  const { key: changedVersions, olderThan, lease } = response;
  const countSentence =
    total === 0
      ? "There is no such key now. It appears here when it is created."
      : countText(total, olderThan === null ? "version" : "newest version");

  // If the versions have not changed, an empty element with `data-unchanged` keeps the old cards.
  const versionList =
    changedVersions === null
      ? element("div", { "data-id": "versions", "data-unchanged": true })
      : element("div", { "data-id": "versions" }, ...versionCards(versions));

  return [
    breadcrumbs(above, "browse"),
    viewTitle("key", key.text),
    leadParagraph(countSentence, " ", leaseBadge(lease)),
    versionList,
    ...notes.map((note) => noteParagraph(note)),
    olderThan === null ? copyOffer(key) : olderVersionsLink(key, olderThan),
  ];
}

function leaseBadge(lease: LeaseView | null): MaybeElement {
  if (lease === null) return undefined;
  return element("span", { class: "badge lease" }, `lease ${lease.id}: ${timeLeftText(lease)}`);
}

function olderVersionsLink(key: Name, before: number): HTMLElement {
  return element("p", {}, link(linkTo("versions", { key: key.id, before }), "Older versions"));
}

/** Links to the key in a copy of the database, which also has the versions before a deletion. */
function copyOffer(key: Name): HTMLElement {
  // `since` asks for a new copy. A copy that another view has made earlier would lack new versions.
  const href = linkTo("versions", { key: key.id, copy: 1, since: Math.floor(now()) });
  const copyLink = link(href, "Read a copy of the database");
  return noteParagraph(copyLink, " for versions from before a deletion.");
}
