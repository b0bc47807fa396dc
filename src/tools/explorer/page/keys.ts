/** The view of the keys: what takes how much space, by prefix. */
import type { AmountView, FileView, KeySizeView, KeysView, Name, PartView } from "../views.js";
import { linkTo } from "./address.js";
import { commandsOf } from "./commands.js";
import { element, on, place } from "./dom.js";
import { countText, sizeText } from "./format.js";
import { shorten, trail } from "./trail.js";
import { type Tile, treemap } from "./treemap.js";

/** Rows of a table that are shown at first. */
const ROWS_SHOWN = 20;

export function keysPage(view: KeysView): HTMLElement[] {
  const { prefix, above, total, parts, keys } = view;
  const isDivided = parts.length > 1;
  const shared = sharedPrefix(parts, prefix);
  const tiles = isDivided ? parts.map((part) => partTile(part, prefix, shared)) : keyTiles(view);
  const isRoot = prefix.id === "";
  return [
    ...(isRoot ? [] : [trail(above)]),
    element("h1", { tabindex: "-1", class: isRoot ? undefined : "key" }, isRoot ? "All keys" : prefix.text),
    ...(tiles.length === 0
      ? [element("p", {}, "There are no keys here.")]
      : [element("p", { class: "lead" }, amountText(total), ...below(shared, parts)), legend(), treemap(tiles)]),
    ...(isDivided ? [partTable(parts, prefix)] : []),
    ...(keys.length === 0 ? [] : [keyTable(view)]),
  ];
}

const bytesOf = ({ liveBytes, historyBytes }: AmountView | KeySizeView): number => liveBytes + historyBytes;

function amountText(amount: AmountView): string {
  const { keys, versions } = amount;
  return `${countText(keys, "key")}, ${countText(versions, "version")}, ${sizeText(bytesOf(amount))}`;
}

function legend(): HTMLElement {
  return element(
    "p",
    { class: "legend" },
    element("span", { class: "newest" }, "newest values"),
    element("span", { class: "older" }, "older versions and deleted keys"),
  );
}

/** What the names of all prefixes begin with, such as `/registry/`: the areas have no room for it. */
function sharedPrefix(parts: readonly PartView[], within: Name): string {
  const names = parts.filter(({ kind }) => kind === "all").map((part) => partName(part, within));
  const [first = ""] = names;
  const shared = first.slice(0, first.lastIndexOf("/", first.length - 2) + 1);
  return names.length > 1 && shared.length > 1 && names.every((name) => name.startsWith(shared)) ? shared : "";
}

function below(prefix: string, parts: readonly PartView[]): HTMLElement[] {
  if (prefix === "") return [];
  const share = parts.every(({ kind }) => kind === "all") ? "all" : "nearly all";
  return [element("span", {}, `, ${share} below `, element("code", {}, prefix))];
}

function partTile(part: PartView, within: Name, shared: string): Tile {
  const name = partName(part, within);
  const { keys, historyBytes } = part;
  const bytes = bytesOf(part);
  const description = `${name}: ${sizeText(bytes)}, ${countText(keys, "key")}`;
  const label = name.startsWith(shared) ? name.slice(shared.length) : name;
  return { label, description, bytes, historyBytes, link: partLink(part) };
}

function partName({ prefix, kind, prefixes }: PartView, within: Name): string {
  const name = shorten(prefix, within);
  if (kind === "all") return name;
  const rest =
    kind === "directly" ? "keys without a further /" : countText(prefixes, "smaller prefix", "smaller prefixes");
  return prefix.id === within.id ? rest : `${name} (${rest})`;
}

function partLink({ prefix, kind }: PartView): string {
  const mode = { all: undefined, directly: "directly", others: "each" }[kind];
  return linkTo("keys", { key: prefix.id, mode });
}

/** Of a running server, only the copy has a deleted key. */
function keyLink({ key, isDeleted }: KeySizeView): string {
  return linkTo("versions", { key: key.id, copy: isDeleted ? 1 : undefined });
}

/** The largest keys, and the rest as one area. */
function keyTiles({ keys, prefix, total }: KeysView): Tile[] {
  const tiles = keys.map((key): Tile => {
    const bytes = bytesOf(key);
    const label = shorten(key.key, prefix);
    const description = `${key.key.text}: ${sizeText(bytes)}, ${countText(key.versions, "version")}`;
    const link = keyLink(key);
    return { label, description, bytes, historyBytes: key.historyBytes, link };
  });
  const shown = keys.reduce((sum, key) => sum + bytesOf(key), 0);
  const rest = bytesOf(total) - shown;
  if (rest <= 0) return tiles;
  const historyBytes = total.historyBytes - keys.reduce((sum, key) => sum + key.historyBytes, 0);
  const others: Tile = {
    label: "smaller keys",
    description: "Smaller keys",
    bytes: rest,
    historyBytes,
    link: undefined,
  };
  return [...tiles, others].sort((a, b) => b.bytes - a.bytes);
}

function partTable(parts: readonly PartView[], within: Name): HTMLElement {
  const rows = parts.map((part) => {
    const isName = part.kind === "all" || part.prefix.id !== within.id;
    const link = element("a", { href: partLink(part), class: isName ? undefined : "text" }, partName(part, within));
    return row(link, part, part.keys.toLocaleString("en"));
  });
  return table("By prefix", "Prefix", "Keys", rows);
}

function keyTable({ keys, total, prefix }: KeysView): HTMLElement {
  const rows = keys.map((key) => {
    const link = element("a", { href: keyLink(key) }, shorten(key.key, prefix));
    const name = element("span", {}, link, key.isDeleted ? " (deleted)" : undefined);
    return row(name, key, key.versions.toLocaleString("en"));
  });
  return table(keys.length < total.keys ? "Largest keys" : "Keys", "Key", "Versions", rows);
}

function row(name: HTMLElement, amount: AmountView | KeySizeView, figure: string): HTMLElement {
  return element(
    "tr",
    {},
    element("th", { scope: "row", class: "key" }, name),
    element("td", {}, sizeText(bytesOf(amount))),
    element("td", { class: "wide" }, sizeText(amount.historyBytes)),
    element("td", { class: "wide" }, figure),
  );
}

function table(caption: string, what: string, figure: string, rows: readonly HTMLElement[]): HTMLElement {
  const heading = (text: string, style?: string): HTMLElement => element("th", { scope: "col", class: style }, text);
  const body = element("tbody", {}, ...rows.slice(0, ROWS_SHOWN));
  const made = element(
    "table",
    {},
    element("caption", {}, caption),
    element(
      "thead",
      {},
      element("tr", {}, heading(what), heading("Size"), heading("Old versions", "wide"), heading(figure, "wide")),
    ),
    body,
  );
  if (rows.length <= ROWS_SHOWN) return made;
  return element("div", {}, made, moreButton(body, rows.slice(ROWS_SHOWN)));
}

/** A button in place of the other rows. */
function moreButton(body: HTMLElement, rows: readonly HTMLElement[]): HTMLElement {
  const button = element("button", { type: "button", class: "more" }, `Show ${rows.length} more`);
  return on(button, "click", () => {
    body.append(...rows);
    button.remove();
    rows[0]?.querySelector("a")?.focus();
  });
}

/** The whole file: what else is in it, and what to do about its size. */
export function filePart({ bytes, revision, compactRevision, parts, advice }: FileView): HTMLElement {
  const compacted = compactRevision === 0 ? "never compacted" : `compacted up to ${compactRevision}`;
  const bar = parts.map(({ name, bytes: part }, i) =>
    place(element("span", { class: `part${i}`, title: `${name}: ${sizeText(part)}` }), { "flex-grow": String(part) }),
  );
  const items = parts.map(({ name, bytes: part }, i) =>
    element("li", {}, element("span", { class: `swatch part${i}` }), `${name}: ${sizeText(part)}`),
  );
  return element(
    "section",
    {},
    element("h2", {}, "The file"),
    element("p", {}, `${sizeText(bytes)}, revision ${revision}, ${compacted}`),
    element("div", { class: "parts", "aria-hidden": "true" }, ...bar),
    element("ul", { class: "plain" }, ...items),
    ...advice.map(commandsOf),
  );
}
