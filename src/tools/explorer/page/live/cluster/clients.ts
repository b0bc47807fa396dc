/**
 * A card on the tab Cluster of `walnut open`. It shows the connections that cause the most load, as
 * `walnut top` would list them.
 */
import { humanBytes } from "../../../../../base/display/human-bytes.ts";
import type { ClientsView } from "../../../live/views.ts";
import { element, prose } from "../../dom.ts";
import { numberText } from "../../format.ts";
import { card, cardNote, cardTable, type Column, emptyCard, type Row } from "../parts.ts";

const TITLE = "Heaviest clients";
const COLUMNS: readonly Column[] = [
  ["Client"],
  ["Load", "number"],
  ["Calls/s", "number"],
  ["Sent/s", "number"],
  ["Mostly"],
];

/** Creates the card. `clients` is null until a member has responded. */
export function clientsCard(clients: ClientsView | null): HTMLElement {
  if (clients === null) return emptyCard(TITLE, "Not known yet.");

  // `gaps` has sentences on the members whose clients are missing from `rows`.
  const { seconds, rows, gaps } = clients;
  // An empty table proves that there were no calls only if nothing is missing from the reports.
  const hadNoCalls = rows.length === 0 && gaps.length === 0;
  const notes = hadNoCalls ? ["No other client has called."] : gaps;
  return card(
    TITLE,
    `the last ${seconds} seconds, without this page and health checks`,
    rows.length === 0 ? undefined : cardTable("clients", COLUMNS, rows.map(clientRow)),
    ...notes.map((note) => cardNote(...prose(note))),
  );
}

/** A client is named by its user, with its address below. Without a user, the address names it. */
function clientRow(client: ClientsView["rows"][number]): Row {
  const { address, user, load, callsPerSecond, sentBytesPerSecond, mostly } = client;
  const hasUser = user !== "";
  const nameCell = [
    element("strong", {}, hasUser ? user : address),
    element("span", { class: "url" }, hasUser ? address : ""),
  ];
  const sentText = humanBytes(Math.round(sentBytesPerSecond));
  return {
    id: `${address} ${user}`,
    cells: [nameCell, loadText(load), callRateText(callsPerSecond), sentText, mostly],
  };
}

function loadText(load: number): string {
  return load < 0.001 ? "< 0.1 %" : `${(load * 100).toFixed(1)} %`;
}

function callRateText(callsPerSecond: number): string {
  if (callsPerSecond > 0 && callsPerSecond < 1) return "< 1";
  return numberText(Math.round(callsPerSecond));
}
