/**
 * Shows the files of a data directory on the Timeline of `walnut open`: the WAL segments, the
 * snapshots, and any damage in them.
 */
import { humanBytes } from "../../../../base/display/human-bytes.ts";
import type { DamageView, TimelineView } from "../../timeline/views.ts";
import { linkTo } from "../address.ts";
import { fetchView } from "../api.ts";
import { button, element, errorParagraph, link } from "../dom.ts";

/** Reports a damaged part of the log, with a link to the last entry before it. */
export function damageParagraph({ index, place, reason }: DamageView): HTMLElement {
  const entryLink = link(linkTo("timeline", { index }), `after entry ${index}`);
  return element("p", { class: "error" }, "Damaged ", entryLink, `: ${place}: ${reason}`);
}

/**
 * Creates a folded block with the files. They are fetched only when the user unfolds it, because
 * that request checks the whole data directory.
 *
 * @param onDamage Called with all damage that this check has found.
 */
export function filesDetails(
  signal: AbortSignal,
  onDamage: (damage: readonly DamageView[]) => void,
): HTMLElement {
  const details = element("details", {}, element("summary", {}, "Segments and snapshots"));

  async function readFiles(): Promise<void> {
    try {
      const files = await fetchView<TimelineView>("timeline", new URLSearchParams(), signal);
      details.append(segmentTable(files.segments), snapshotsParagraph(files));
      onDamage(files.damage);
    } catch (error) {
      if (!signal.aborted) details.append(failureWithRetry(error, readFiles));
    }
  }

  details.addEventListener("toggle", () => void readFiles(), { once: true });
  return details;
}

/** Shows an error with a button, which removes the error and calls `retry`. */
function failureWithRetry(error: unknown, retry: () => Promise<void>): HTMLElement {
  const failure = element("div", {}, errorParagraph(error));
  const retryButton = button("Try again", () => {
    failure.remove();
    void retry();
  });
  failure.append(retryButton);
  return failure;
}

function segmentTable(segments: TimelineView["segments"]): HTMLElement {
  const headings = ["Segment", "First entry", "Size"].map((text) =>
    element("th", { scope: "col" }, text),
  );
  const rows = segments.map(({ name, first, bytes }) =>
    element(
      "tr",
      {},
      element("th", { scope: "row", class: "key" }, name),
      element("td", {}, link(linkTo("timeline", { index: first }), String(first))),
      element("td", {}, humanBytes(bytes)),
    ),
  );
  const head = element("thead", {}, element("tr", {}, ...headings));
  return element("table", {}, head, element("tbody", {}, ...rows));
}

/** Says at which entries the snapshots and `db` are. */
function snapshotsParagraph({ snapshots, db }: TimelineView): HTMLElement {
  const labels = snapshots.map(({ index, state }) =>
    state === "usable" ? String(index) : `${index} (${state})`,
  );
  const snapshotsText =
    labels.length === 0
      ? "There are no snapshots."
      : `Snapshots after the entries ${labels.join(", ")}.`;
  // `db` is the consistent index of the database, or null if that cannot be read.
  const dbText = db === null ? "" : ` db has the entries up to ${db}.`;
  return element("p", {}, snapshotsText, dbText);
}
