/**
 * Draws the treemap of sizes on the web page of `walnut open`: a tile for each prefix or key, with
 * an area in proportion to its size. A click on a tile opens it. The whole map is one stop for the
 * Tab key, and the arrow keys move between its tiles.
 */
import { humanBytes } from "../../../base/display/human-bytes.ts";
import { type Child, element, type MaybeElement, setStyle } from "./dom.ts";
import { divide } from "./treemap-layout.ts";

export interface Tile {
  readonly label: string;
  /** The text for the tooltip and for screen readers. */
  readonly description: string;
  readonly bytes: number;
  /** The part of `bytes` that belongs to older versions. It is drawn in another colour. */
  readonly historyBytes: number;
  /** The address that the tile opens. Undefined if it cannot be opened. */
  readonly link: string | undefined;
}

/**
 * The CSS classes that are tried in turn until a tile's label fits. A label is never cut off: a
 * tile that is too small for all of them has only its tooltip.
 */
const LABEL_STYLES = [
  "",
  "small",
  "small tight",
  "small tight low",
  "small upright",
  "small broken",
  "small broken low",
  "unlabelled",
];

/** How far each arrow key moves the focus in the list of tiles. */
const FOCUS_STEPS: ReadonlyMap<string, number> = new Map([
  ["ArrowRight", 1],
  ["ArrowDown", 1],
  ["ArrowLeft", -1],
  ["ArrowUp", -1],
]);

/**
 * Returns the legend and the map. The map lays its tiles out whenever its size changes.
 *
 * @param allTiles The tiles, the largest first. Empty tiles are left out.
 */
export function treemap(allTiles: readonly Tile[]): HTMLElement[] {
  const tiles = allTiles.filter(({ bytes }) => bytes > 0);
  const omittedPrefix = dominantPrefixOf(tiles);
  const tileElements = tiles.map((tile) => tileElement(tile, omittedPrefix));
  const map = element(
    "div",
    { class: "treemap", role: "group", "aria-label": "Sizes, the largest first" },
    ...tileElements,
  );

  const links = tileElements.filter((tile) => tile.hasAttribute("href"));
  enableArrowKeys(map, links);
  new ResizeObserver(() => layOut(map, tiles, tileElements)).observe(map);
  return [legend(omittedPrefix), map];
}

/** Lets the arrow keys move the focus. Only one link at a time can be reached with the Tab key. */
function enableArrowKeys(map: HTMLElement, links: readonly HTMLElement[]): void {
  for (const [i, link] of links.entries()) link.tabIndex = i === 0 ? 0 : -1;

  map.addEventListener("keydown", (event) => {
    const step = FOCUS_STEPS.get(event.key);
    const focusedIndex = links.findIndex((link) => link === document.activeElement);
    if (step === undefined || focusedIndex < 0) return;
    const nextLink = links[focusedIndex + step];
    if (nextLink === undefined) return;

    event.preventDefault();
    links[focusedIndex]!.tabIndex = -1;
    nextLink.tabIndex = 0;
    nextLink.focus();
  });
}

function legend(omittedPrefix: string): HTMLElement {
  return element(
    "p",
    { class: "legend" },
    element("span", { class: "newest" }, "newest values"),
    element("span", { class: "older" }, "older versions and deleted keys"),
    omittedPrefixNote(omittedPrefix),
  );
}

function omittedPrefixNote(prefix: string): MaybeElement {
  if (prefix === "") return undefined;
  return element("span", {}, "The labels leave out ", element("code", {}, prefix), ".");
}

/**
 * Returns the longest prefix that several labels share and that covers most of the map, such as
 * `/registry/`. The labels leave it out to save space. It is empty if there is no such prefix.
 */
function dominantPrefixOf(tiles: readonly Tile[]): string {
  const pathTiles = tiles.filter(({ label }) => label.includes("/"));
  const parents = new Set(pathTiles.map(({ label }) => parentOf(label)));

  const dominantParents = [...parents].filter((parent) => {
    const tilesBelow = pathTiles.filter(({ label }) => label.startsWith(parent));
    const coversMost = 2 * totalBytesOf(tilesBelow) > totalBytesOf(pathTiles);
    return parent.length > 1 && tilesBelow.length > 1 && coversMost;
  });
  return dominantParents.sort((a, b) => b.length - a.length)[0] ?? "";
}

/** Returns `/a/` for both `/a/b` and `/a/b/`. */
function parentOf(label: string): string {
  return label.slice(0, label.lastIndexOf("/", label.length - 2) + 1);
}

function totalBytesOf(tiles: readonly Tile[]): number {
  return tiles.reduce((total, { bytes }) => total + bytes, 0);
}

function tileElement(tile: Tile, omittedPrefix: string): HTMLElement {
  const { label, description, bytes, historyBytes, link } = tile;
  const isBelowPrefix = label.startsWith(omittedPrefix) && label !== omittedPrefix;
  const name = isBelowPrefix ? label.slice(omittedPrefix.length) : label;

  const box = element(
    link === undefined ? "div" : "a",
    { class: "tile", href: link, title: description, "aria-label": description },
    element("span", { class: "label" }, ...withBreakOpportunities(name)),
    element("span", { class: "size" }, humanBytes(bytes)),
  );
  return setStyle(box, { "--old": `${Math.round((historyBytes / bytes) * 100)}%` });
}

/** Lets a line break after punctuation, and inside a word that is as long as a hash. */
function withBreakOpportunities(name: string): Child[] {
  // Where the pattern's group does not match, `split` returns undefined among the words.
  const words = name.split(/(?<=[/.:_])|(\w{24})/).filter(Boolean);
  return words.flatMap((word) => [word, element("wbr", {})]);
}

/** Positions the tiles in the current size of the map, and fits their labels into them. */
function layOut(map: HTMLElement, tiles: readonly Tile[], boxes: readonly HTMLElement[]): void {
  const sizes = tiles.map(({ bytes }) => bytes);
  const areas = divide(sizes, map.clientWidth, map.clientHeight);
  for (const [i, { left, top, width, height }] of areas.entries()) {
    const box = boxes[i]!;
    setStyle(box, {
      left: `${left}px`,
      top: `${top}px`,
      width: `${width}px`,
      height: `${height}px`,
    });
  }

  // Restyle all boxes before measuring any, so that each style costs the browser only one layout.
  let overflowingBoxes = boxes;
  for (const labelStyle of LABEL_STYLES) {
    for (const box of overflowingBoxes) box.className = `tile ${labelStyle}`;
    overflowingBoxes = overflowingBoxes.filter(isOverflowing);
  }
}

function isOverflowing(box: HTMLElement): boolean {
  return box.scrollWidth > box.clientWidth || box.scrollHeight > box.clientHeight;
}
