/** Areas in proportion to sizes, which can be clicked into. One stop of the Tab key; the arrow keys move inside. */
import { element, place } from "./dom.js";
import { sizeText } from "./format.js";
import { divide } from "./treemap-layout.js";

export interface Tile {
  readonly label: string;
  /** For the tooltip and screen readers. */
  readonly description: string;
  readonly bytes: number;
  /** The part of the bytes that belongs to older versions. */
  readonly historyBytes: number;
  /** Undefined for an area that has nothing inside. */
  readonly link: string | undefined;
}

/** Pixels below which an area has no label. */
const LABEL_WIDTH_MIN = 60;
const LABEL_HEIGHT_MIN = 22;
const SIZE_HEIGHT_MIN = 40;
const FORWARD = ["ArrowRight", "ArrowDown"];
const BACK = ["ArrowLeft", "ArrowUp"];

/** @param tiles the largest first */
export function treemap(tiles: readonly Tile[]): HTMLElement {
  const shown = tiles.filter(({ bytes }) => bytes > 0);
  const made = shown.map(tileOf);
  const map = element("div", { class: "treemap", role: "group", "aria-label": "Sizes, the largest first" }, ...made);
  const links = made.filter((tile) => tile.hasAttribute("href"));
  links.forEach((link, i) => (link.tabIndex = i === 0 ? 0 : -1));
  map.addEventListener("keydown", (event) => {
    const step = FORWARD.includes(event.key) ? 1 : BACK.includes(event.key) ? -1 : 0;
    const at = links.findIndex((link) => link === document.activeElement);
    const next = links[at + step];
    if (step === 0 || at < 0 || next === undefined) return;
    event.preventDefault();
    links[at]!.tabIndex = -1;
    next.tabIndex = 0;
    next.focus();
  });
  new ResizeObserver(() => arrange(map, shown, made)).observe(map);
  return map;
}

function tileOf({ label, description, bytes, historyBytes, link }: Tile): HTMLElement {
  const tile = element(
    link === undefined ? "div" : "a",
    { class: "tile", href: link, title: description, "aria-label": description },
    element("span", { class: "label" }, label),
    element("span", { class: "size" }, sizeText(bytes)),
  );
  return place(tile, { "--old": `${Math.round((historyBytes / bytes) * 100)}%` });
}

function arrange(map: HTMLElement, tiles: readonly Tile[], made: readonly HTMLElement[]): void {
  const areas = divide(
    tiles.map(({ bytes }) => bytes),
    map.clientWidth,
    map.clientHeight,
  );
  for (const [i, { left, top, width, height }] of areas.entries()) {
    const tile = made[i]!;
    place(tile, { left: `${left}px`, top: `${top}px`, width: `${width}px`, height: `${height}px` });
    tile.classList.toggle("unlabelled", width < LABEL_WIDTH_MIN || height < LABEL_HEIGHT_MIN);
    tile.classList.toggle("low", height < SIZE_HEIGHT_MIN);
  }
}
