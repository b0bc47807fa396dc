/**
 * The section "The file" on the web page of `walnut open`. It follows the sizes of all keys, and
 * shows what else fills the database file, and how to shrink it.
 */
import { humanBytes } from "../../../base/display/human-bytes.ts";
import type { FileView } from "../views.ts";
import { commandsSection } from "./commands.ts";
import { element, setStyle } from "./dom.ts";

/** Creates a stacked bar of the file's parts, its legend, and the advised commands. */
export function fileSection(file: FileView): HTMLElement {
  const bar = element("div", { class: "parts", "aria-hidden": "true" });
  const legend = element("ul", { class: "plain" });
  for (const [i, { name, bytes }] of file.parts.entries()) {
    const label = `${name}: ${humanBytes(bytes)}`;
    const colourClass = `part${i}`;
    const segment = element("span", { class: colourClass, title: label });
    bar.append(setStyle(segment, { "flex-grow": String(bytes) }));
    legend.append(element("li", {}, element("span", { class: `swatch ${colourClass}` }), label));
  }

  return element(
    "section",
    {},
    element("h2", {}, "The file"),
    element("p", {}, `${humanBytes(file.bytes)}, ${file.history}`),
    bar,
    legend,
    ...file.advice.map(commandsSection),
  );
}
