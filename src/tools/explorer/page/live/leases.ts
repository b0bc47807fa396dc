/** The tab Leases of `walnut open`: the time that each lease has left, and the keys attached to it. */
import { durationText } from "../../../../base/display/durations.ts";
import type { LeasesView } from "../../live/views.ts";
import { linkTo } from "../address.ts";
import { element, leadParagraph, link, noteSpan, viewTitle } from "../dom.ts";
import { countText, numberText } from "../format.ts";
import { now } from "../real-time.ts";
import type { ViewContext } from "../view-context.ts";
import {
  cardNote,
  cardTable,
  type Column,
  meter,
  type Row,
  timeLeftText,
  untitledCard,
} from "./parts.ts";
import { pollView } from "./polling.ts";

type Lease = LeasesView["leases"][number];

/** A lease with less than this share of its TTL left has missed a renewal, and gets a warning. */
const OVERDUE_SHARE = 0.25;

const COLUMNS: readonly Column[] = [
  ["Lease", "key"],
  ["Time left", "size"],
  ["Granted", "number"],
  ["Keys"],
];

/** Shows one page of the leases until the user leaves the view. */
export function showLeases(context: ViewContext): Promise<void> {
  return pollView<LeasesView>("leases", context, (view) => {
    const { following } = view;
    // `asOf` is null until `walnut open` has listed the leases for the first time.
    const wasRead = following.asOf !== null;
    return { following, elements: wasRead ? leasesPage(view) : undefined };
  });
}

function leasesPage({ total, skipped, leases }: LeasesView): HTMLElement[] {
  const pageEnd = skipped + leases.length;
  let summary = countText(total, "lease");
  const showsOnlySome = leases.length > 0 && leases.length < total;
  if (showsOnlySome) summary += `; these are ${skipped + 1} to ${pageEnd}, by ID`;

  const emptyText = skipped > 0 ? "There are no further leases." : "There are no leases here.";
  const leasesCard = untitledCard(
    "Leases",
    leases.length === 0 ? cardNote(emptyText) : cardTable("leases", COLUMNS, leases.map(leaseRow)),
    skipped > 0 ? cardNote(link(linkTo("leases"), "First page")) : undefined,
    pageEnd < total ? cardNote(link(linkTo("leases", { skip: pageEnd }), "Next page")) : undefined,
  );
  return [viewTitle(undefined, "Leases"), leadParagraph(summary), leasesCard];
}

function leaseRow(lease: Lease): Row {
  const { id, grantedSeconds, keys } = lease;
  const share = shareOfTimeLeft(lease);
  const timeLeftCell = [
    element("span", {}, timeLeftText(lease)),
    meter(share, share < OVERDUE_SHARE ? "warning" : "good"),
  ];
  const grantedCell = grantedSeconds === null ? "…" : durationText(grantedSeconds * 1000);
  const keyLinks = keys.map((key) =>
    element("a", { href: linkTo("versions", { key: key.id }), class: "key" }, key.text),
  );
  const keysCell = [...keyLinks, noteSpan(unlistedKeysText(lease))];
  return { id, cells: [id, timeLeftCell, grantedCell, keysCell] };
}

/** Returns the time that a lease has left as a share of its TTL, or 0 while either is unknown. */
function shareOfTimeLeft({ endsAt, grantedSeconds }: Lease): number {
  if (endsAt === null || grantedSeconds === null || grantedSeconds === 0) return 0;
  return (endsAt - now()) / (grantedSeconds * 1000);
}

/** Returns the words after the first keys of a lease. They are empty if all its keys are listed. */
function unlistedKeysText({ keys, keyCount }: Lease): string {
  if (keyCount === null) return "…";
  if (keyCount === 0) return "none";
  if (keyCount > keys.length) return `and ${numberText(keyCount - keys.length)} more`;
  return "";
}
