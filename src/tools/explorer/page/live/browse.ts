/**
 * The tab Keys of `walnut open` for a running cluster. Like a directory listing, it shows the keys
 * and the longer prefixes directly below a prefix. A feed beside the list shows the changes there
 * as they happen.
 */
import { humanBytes } from "../../../../base/display/human-bytes.ts";
import type { BrowseView, ChangeView, LeaseView, RowView } from "../../live/views.ts";
import type { Name } from "../../views.ts";
import { linkTo } from "../address.ts";
import { prefixHeading, relativeName } from "../breadcrumbs.ts";
import { element, leadParagraph, link, type MaybeElement, noteSpan } from "../dom.ts";
import { countText, numberText, timeText } from "../format.ts";
import { now } from "../real-time.ts";
import { previewLine, valueLink, withValuePanel } from "../value-panel.ts";
import type { ViewContext } from "../view-context.ts";
import {
  badge,
  card,
  cardNote,
  cardTable,
  type Cell,
  type Column,
  emptyCard,
  meter,
  timeLeftText,
  type Tone,
  untitledCard,
} from "./parts.ts";
import { pollView } from "./polling.ts";

/** The view that a prefix in the list links to. */
type LinkedView = "browse" | "keys";

/** A row is highlighted for this long after it has changed. */
const HIGHLIGHT_MS = 1_500;

const PREFIX_COLUMNS: readonly Column[] = [
  ["Name", "key"],
  ["Contents", "contents"],
];
const KEY_COLUMNS: readonly Column[] = [
  ...PREFIX_COLUMNS,
  ["Size", "number"],
  ["Lease", "number lease-cell"],
];

const CHANGE_TONES: Readonly<Record<ChangeView["what"], Tone>> = {
  created: "good",
  changed: "neutral",
  deleted: "critical",
};

/** Shows the keys below a prefix until the user leaves the view. */
export function showBrowse(context: ViewContext): Promise<void> {
  return pollView<BrowseView>("browse", context, (view) => {
    const { following, total, prefix, above } = view;
    // `following` says whether `walnut open` keeps up with the cluster. `total` is null until the
    // cluster has sent the first keys.
    if (total === null) return { following, elements: undefined };

    const elements = [
      ...prefixHeading(prefix, above, "browse"),
      leadParagraph(countText(total, "key")),
      withValuePanel(listingCard(view, "browse"), true, changesCard(view)),
    ];
    return { following, elements };
  });
}

/**
 * Shows the same listing as a stand-in for the view of the sizes. The numbers of keys are known at
 * once, whereas the sizes need a copy of the database. It never rejects.
 */
export async function showKeyCounts(context: ViewContext): Promise<void> {
  const explanation =
    ". The sizes follow when a copy of the database has been read; until then, these are the numbers of the keys.";
  try {
    await pollView<BrowseView>("browse", context, (view) => {
      const { following, total, prefix, above } = view;
      if (total === null) return { following, elements: undefined };

      const elements = [
        ...prefixHeading(prefix, above, "keys"),
        leadParagraph(countText(total, "key"), explanation),
        withValuePanel(listingCard(view, "keys"), true),
      ];
      return { following, elements };
    });
  } catch {
    // The counts are optional. If the cluster cannot be read, the read of the sizes reports that.
  }
}

function listingCard(view: BrowseView, linkedView: LinkedView): HTMLElement {
  const content = view.rows.length === 0 ? emptyListingNote(view) : listingTable(view, linkedView);
  return untitledCard("Keys", content, listingFooter(view));
}

function emptyListingNote({ total, next, prefix }: BrowseView): HTMLElement {
  if (total === 0) return cardNote("There are no keys here.");
  if (next !== null) return cardNote("The keys of this page were deleted. Reading the next ones.");
  const firstPageLink = link(linkTo("browse", { key: prefix.id }), "First page");
  return cardNote("There are no further keys. ", firstPageLink);
}

function listingFooter({ following, next, prefix }: BrowseView): MaybeElement {
  if (following.state === "reading") return cardNote("Reading further.");
  if (next === null) return undefined;
  return cardNote(link(linkTo("browse", { key: prefix.id, from: next }), "Next page"));
}

function listingTable({ rows, prefix }: BrowseView, linkedView: LinkedView): HTMLElement {
  // The meter of each prefix compares its number of keys with the largest prefix on the page.
  const mostKeys = Math.max(1, ...rows.map((row) => (row.kind === "prefix" ? row.keys : 0)));
  const tableRows = rows.map((row) => {
    const name = relativeName(row.name, prefix);
    const cells =
      row.kind === "prefix" ? prefixCells(row, name, linkedView, mostKeys) : keyCells(row, name);
    return { id: row.name.id, className: rowClassOf(row), cells };
  });

  const hasKeys = rows.some(({ kind }) => kind === "key");
  return cardTable("listing", hasKeys ? KEY_COLUMNS : PREFIX_COLUMNS, tableRows);
}

function rowClassOf({ kind, changedAt }: RowView): string {
  const hasJustChanged = changedAt !== null && now() - changedAt < HIGHLIGHT_MS;
  return hasJustChanged ? `${kind}-row fresh` : `${kind}-row`;
}

function prefixCells(
  row: Extract<RowView, { kind: "prefix" }>,
  name: string,
  linkedView: LinkedView,
  mostKeys: number,
): Cell[] {
  const nameLink = link(linkTo(linkedView, { key: row.name.id }), name);
  return [nameLink, [meter(row.keys / mostKeys, "neutral"), countText(row.keys, "key")]];
}

function keyCells(row: Extract<RowView, { kind: "key" }>, name: string): Cell[] {
  const valueBytes = row.preview?.bytes ?? null;
  const sizeText = valueBytes === null ? "" : humanBytes(valueBytes);
  return [valueLink(row.name, name), previewLine(row.preview), sizeText, leaseCell(row.lease)];
}

function leaseCell(lease: LeaseView | null): HTMLElement {
  if (lease === null) return noteSpan("none");
  return element("span", { class: "badge lease", title: `Lease ${lease.id}` }, timeLeftText(lease));
}

/** Creates the feed of the changes since the view was opened. */
function changesCard({ changes, prefix }: BrowseView): HTMLElement {
  if (changes.length === 0) {
    return emptyCard("Changes", "No key has changed here since this view was opened.");
  }

  // Nobody can click on a row that keeps moving. So the feed freezes under the pointer or the
  // focus.
  const isFrozen = document.querySelector(".feed:hover, .feed:focus-within") !== null;
  const items = changes.map((change) => changeItem(change, prefix));
  // An update of the page skips an element with `data-unchanged` (`morph.ts`).
  return card(
    "Changes",
    isFrozen ? "held while you point at it" : "the newest first",
    element("ol", { class: "feed", "data-unchanged": isFrozen }, ...items),
  );
}

function changeItem(change: ChangeView, viewPrefix: Name): HTMLElement {
  const { what, key, revision, time, others } = change;
  // The live view finds the versions before a deletion only if it is given the revision of that
  // deletion (`explorer/live/keys/key-versions.ts`).
  const deleted = what === "deleted" ? revision : undefined;
  const href = linkTo("versions", { key: key.id, deleted });
  const keyLink = element("a", { href, class: "key" }, relativeName(key, viewPrefix));
  const keys = element("span", {}, keyLink);
  // `others` counts the further keys that the same request has changed in the same way.
  if (others > 0) keys.append(element("strong", {}, ` and ${numberText(others)} more`));

  return element(
    "li",
    { "data-id": `${revision} ${key.id}` },
    badge(CHANGE_TONES[what], what),
    keys,
    element("time", { title: `Revision ${revision}` }, timeText(time)),
  );
}
