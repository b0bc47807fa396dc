/**
 * Shows on the web page of `walnut open` what takes how much space below a prefix. This view has a
 * treemap, a table of the longer prefixes, and a table of the largest keys.
 *
 * A part is a set of keys that has one tile and one row: all keys with a longer prefix, the keys
 * directly below a prefix, or the keys below many small prefixes.
 */
import { humanBytes } from "../../../base/display/human-bytes.ts";
import type { AmountView, KeySizeView, KeysView, Name, PartView } from "../views.ts";
import { linkTo } from "./address.ts";
import { prefixHeading, relativeName } from "./breadcrumbs.ts";
import { element, leadParagraph, link, on } from "./dom.ts";
import { countText, numberText } from "./format.ts";
import { type Tile, treemap } from "./treemap.ts";
import { previewLine, valueLink, withValuePanel } from "./value-panel.ts";

/** A table shows this many rows at first, and a button for the rest. */
const FIRST_ROWS_MAX = 20;

/** The parameter `mode` with which each kind of part is opened. */
const PART_MODES = { all: undefined, directly: "directly", others: "each" } as const;

export function keysPage(view: KeysView): HTMLElement[] {
  const { prefix, above, total, parts, keys } = view;
  const page = prefixHeading(prefix, above, "keys");

  // A single part would fill the whole map, so the map shows single keys in that case.
  const hasSeveralParts = parts.length > 1;
  const tiles = hasSeveralParts ? parts.map((part) => partTile(part, prefix)) : keyTiles(view);
  if (tiles.length === 0) page.push(element("p", {}, "There are no keys here."));
  else page.push(leadParagraph(amountText(total)), ...treemap(tiles));

  if (hasSeveralParts) page.push(partTable(parts, prefix));
  if (keys.length > 0) page.push(withValuePanel(keyTable(view), false));
  return page;
}

function bytesOf({ liveBytes, historyBytes }: AmountView | KeySizeView): number {
  return liveBytes + historyBytes;
}

function amountText(amount: AmountView): string {
  const { keys, versions } = amount;
  return `${countText(keys, "key")}, ${countText(versions, "version")}, ${humanBytes(bytesOf(amount))}`;
}

/** Names a part, relative to the prefix that the view shows. */
function partName({ prefix, kind, prefixes }: PartView, viewPrefix: Name): string {
  const name = relativeName(prefix, viewPrefix);
  if (kind === "all") return name;

  const subset =
    kind === "directly"
      ? "keys without a further /"
      : countText(prefixes, "smaller prefix", "smaller prefixes");
  return prefix.id === viewPrefix.id ? subset : `${name} (${subset})`;
}

function partAddress({ prefix, kind }: PartView): string {
  return linkTo("keys", { key: prefix.id, mode: PART_MODES[kind] });
}

/** A deleted key is opened in the copy, because the live view of a running server lacks it. */
function keyAddress({ key, isDeleted }: KeySizeView): string {
  return linkTo("versions", { key: key.id, copy: isDeleted ? 1 : undefined });
}

function partTile(part: PartView, viewPrefix: Name): Tile {
  const label = partName(part, viewPrefix);
  const bytes = bytesOf(part);
  const description = `${label}: ${humanBytes(bytes)}, ${countText(part.keys, "key")}`;
  return { label, description, bytes, historyBytes: part.historyBytes, link: partAddress(part) };
}

function keyTile(key: KeySizeView, viewPrefix: Name): Tile {
  const label = relativeName(key.key, viewPrefix);
  const bytes = bytesOf(key);
  const description = `${key.key.text}: ${humanBytes(bytes)}, ${countText(key.versions, "version")}`;
  return { label, description, bytes, historyBytes: key.historyBytes, link: keyAddress(key) };
}

/** Returns a tile for each of the largest keys, and one tile for all other keys. */
function keyTiles({ keys, prefix, total }: KeysView): Tile[] {
  const tiles = keys.map((key) => keyTile(key, prefix));

  let bytes = bytesOf(total);
  let { historyBytes } = total;
  for (const tile of tiles) {
    bytes -= tile.bytes;
    historyBytes -= tile.historyBytes;
  }
  if (bytes <= 0) return tiles;

  const description = "Smaller keys";
  tiles.push({ label: "smaller keys", description, bytes, historyBytes, link: undefined });
  return tiles.sort((a, b) => b.bytes - a.bytes);
}

function partTable(parts: readonly PartView[], viewPrefix: Name): HTMLElement {
  const rows = parts.map((part) => {
    // A name such as "keys without a further /" contains no prefix, so it is not styled as a key.
    const isNamedInWords = part.kind !== "all" && part.prefix.id === viewPrefix.id;
    const attributes = { href: partAddress(part), class: isNamedInWords ? "text" : undefined };
    return sizeRow(element("a", attributes, partName(part, viewPrefix)), [], part, part.keys);
  });
  return sizeTable("By prefix", [columnHeading("Prefix")], "Keys", rows);
}

function keyTable({ keys, total, prefix }: KeysView): HTMLElement {
  const caption = keys.length < total.keys ? "Largest keys" : "Keys";
  const headings = [
    columnHeading("Key"),
    columnHeading("Contents", "contents"),
    columnHeading("Lease", "wide lease-cell"),
  ];
  const rows = keys.map((key) => keyRow(key, prefix));
  return sizeTable(caption, headings, "Versions", rows);
}

function keyRow(key: KeySizeView, viewPrefix: Name): HTMLElement {
  const name = relativeName(key.key, viewPrefix);
  const nameLink = key.isDeleted ? link(keyAddress(key), name) : valueLink(key.key, name);
  // The lease is undefined if the value was not read. Its cell then stays empty.
  const leaseText = key.lease === null ? "none" : key.lease;
  const cells = [
    element("td", { class: "contents" }, previewLine(key.preview)),
    element("td", { class: "wide lease-cell note" }, leaseText),
  ];
  return sizeRow(nameLink, cells, key, key.versions);
}

/** Creates a row with a name, further cells, the two sizes, and a count. */
function sizeRow(
  name: HTMLElement,
  furtherCells: readonly HTMLElement[],
  amount: AmountView | KeySizeView,
  count: number,
): HTMLElement {
  return element(
    "tr",
    {},
    element("th", { scope: "row", class: "key" }, name),
    ...furtherCells,
    element("td", {}, humanBytes(bytesOf(amount))),
    element("td", { class: "wide" }, humanBytes(amount.historyBytes)),
    element("td", { class: "wide" }, numberText(count)),
  );
}

function columnHeading(text: string, className?: string): HTMLElement {
  return element("th", { scope: "col", class: className }, text);
}

/**
 * Creates a table for rows of `sizeRow`.
 *
 * @param leadingHeadings The headings of the name and of the further cells.
 * @param countTitle The title of the last column.
 */
function sizeTable(
  caption: string,
  leadingHeadings: readonly HTMLElement[],
  countTitle: string,
  rows: readonly HTMLElement[],
): HTMLElement {
  const headings = [
    ...leadingHeadings,
    columnHeading("Size"),
    columnHeading("Old versions", "wide"),
    columnHeading(countTitle, "wide"),
  ];
  const head = element("thead", {}, element("tr", {}, ...headings));
  const body = element("tbody", {}, ...rows.slice(0, FIRST_ROWS_MAX));
  const table = element("table", {}, element("caption", {}, caption), head, body);

  if (rows.length <= FIRST_ROWS_MAX) return table;
  return element("div", {}, table, moreRowsButton(body, rows.slice(FIRST_ROWS_MAX)));
}

/** Creates a button that appends the remaining rows to a table, and then disappears. */
function moreRowsButton(body: HTMLElement, rows: readonly HTMLElement[]): HTMLElement {
  const button = element("button", { type: "button", class: "more" }, `Show ${rows.length} more`);
  return on(button, "click", () => {
    body.append(...rows);
    button.remove();
    rows[0]?.querySelector("a")?.focus();
  });
}
