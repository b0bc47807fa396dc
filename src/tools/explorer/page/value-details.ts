/**
 * Shows a key's whole value on the web page of `walnut open`: in the card of one version, or in the
 * panel beside a list of keys.
 */
import { humanBytes } from "../../../base/display/human-bytes.ts";
import type { ShownVersion } from "../views.ts";
import { withCopyButton } from "./commands.ts";
import { element } from "./dom.ts";
import { highlightedCode } from "./highlight.ts";

/**
 * Creates a foldable block with a highlighted value, its size, and a button that copies it.
 *
 * @param value The `value` of the version, which the caller has found not to be null.
 */
export function valueDetails(
  { valueBytes, isCut, isMasked, syntax, stored }: ShownVersion,
  value: string,
  isUnfolded: boolean,
): HTMLElement {
  const remarks = [humanBytes(valueBytes)];
  if (isCut) remarks.push("the beginning is shown");
  if (isMasked) remarks.push("credentials are masked");

  const code = element(
    "pre",
    { class: syntax, tabindex: "0", "aria-label": "Value" },
    highlightedCode(value, syntax),
  );
  return element(
    "details",
    { open: isUnfolded },
    element("summary", {}, `Value (${remarks.join(", ")})`),
    withCopyButton(code),
    stored === null ? undefined : storedValueDetails(stored),
  );
}

/**
 * Shows formatted JSON as it is stored, too. Formatting changes spaces and escapes, and can reorder
 * or merge fields, so a copy of the formatted text is not the same value.
 */
function storedValueDetails(text: string): HTMLElement {
  const code = element("pre", { tabindex: "0", "aria-label": "Value as stored" }, text);
  const summary = element("summary", {}, "As stored");
  return element("details", { class: "stored" }, summary, withCopyButton(code));
}
