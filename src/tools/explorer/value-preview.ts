/**
 * Summarises a value in one short line, for a list of keys on the web page of `walnut open`.
 *
 * The whole value is decoded and masked before it is truncated, because its beginning alone does
 * not show whether it is a Kubernetes Secret.
 */
import { hexOfBytes, latin1FromBytes } from "../../base/binary/text.ts";
import { escapeLine } from "../../base/display/control-characters.ts";
import { mebibytes } from "../../base/units.ts";
import { formatJson } from "../../readers/kubernetes/json.ts";
import { objectState } from "../../readers/kubernetes/object-state.ts";
import { readShownValue } from "../../readers/kubernetes/shown-value.ts";
import type { PreviewView } from "./views.ts";

const CHARACTERS_MAX = 120;
/** A larger value gets no preview. A server does not accept such values by default. */
const DECODED_BYTES_MAX = mebibytes(2);

/** Returns the preview for a value that is not read, or not decoded. */
export function skippedPreview(bytes: number): PreviewView {
  return { bytes, form: "note", text: "Open the key to see its value." };
}

/** Returns the preview of a value. It has no reference to the value, so it is cheap to keep. */
export function previewOf(key: Uint8Array, value: Uint8Array): PreviewView {
  const bytes = value.length;
  const preview = (form: PreviewView["form"], text: string): PreviewView => ({
    bytes,
    form,
    text: shortLine(text),
  });
  if (bytes > DECODED_BYTES_MAX) return skippedPreview(bytes);
  if (bytes === 0) return preview("note", "empty");

  // The kinds `object`, `encrypted` and `damaged` are all objects of Kubernetes. The last two
  // cannot be decoded, and `why` gives the reason (`readers/kubernetes/read-value.ts`).
  const shown = readShownValue(latin1FromBytes(key), value, {});
  switch (shown.kind) {
    case "object":
      return {
        ...preview("state", objectState(shown.object)),
        kind: shortLine(shown.object["kind"] as string),
      };
    case "encrypted":
    case "damaged":
      return preview("note", shown.why);
    case "json":
      return preview("beginning", formatJson(shown.json));
    case "text":
      if (shown.masked !== undefined) return preview("note", "masked");
      return preview("beginning", shown.text);
    case "bytes":
      return preview("beginning", `0x${hexOfBytes(value.subarray(0, CHARACTERS_MAX))}`);
  }
}

/** Returns the first `CHARACTERS_MAX` characters of a text, without line breaks or controls. */
function shortLine(text: string): string {
  // A character takes up to two code units. Joining the characters makes a new string, whereas a
  // slice would keep the whole text in memory.
  const characters = Array.from(text.slice(0, 2 * CHARACTERS_MAX + 1));
  const line = characters.slice(0, CHARACTERS_MAX).join("").replace(/\s+/g, " ");
  const ellipsis = characters.length > CHARACTERS_MAX ? "…" : "";
  return escapeLine(line) + ellipsis;
}
