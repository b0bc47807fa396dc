/**
 * The table of the members on the tab Cluster of `walnut open`, with the role, the lag, the size
 * and the disk latency of each.
 */
import { humanBytes } from "../../../../../base/display/human-bytes.ts";
import type { MemberStateView, MemberView } from "../../../live/views.ts";
import { element, type MaybeElement, noteSpan, prose } from "../../dom.ts";
import { agoText, countText, numberText } from "../../format.ts";
import {
  badge,
  cardNote,
  cardTable,
  type Cell,
  type Column,
  type Row,
  type Tone,
} from "../parts.ts";
import { databaseMeter, quotaText } from "./quotas.ts";

/** The colour of each role's badge. Only a problem is coloured. */
export const ROLE_TONES: Readonly<Record<MemberView["role"], Tone>> = {
  leader: "neutral",
  follower: "neutral",
  learner: "neutral",
  unknown: "neutral",
  "not asked": "neutral",
  "no leader": "warning",
  down: "critical",
};

const COLUMNS: readonly Column[] = [
  ["Member"],
  ["Role"],
  ["Lag", "number"],
  ["Size against quota", "size"],
  ["Log sync, 99 %", "number"],
  ["Alarms"],
  ["Version"],
];

export function membersCard(members: readonly MemberView[]): HTMLElement {
  return element(
    "section",
    { class: "card", "data-id": "members", "aria-label": "Members" },
    cardTable("members", COLUMNS, members.map(memberRow)),
    anonymousRequestsNote(members),
  );
}

/** Names the members that were asked without credentials, and explains why. */
function anonymousRequestsNote(members: readonly MemberView[]): MaybeElement {
  const names = members.filter(({ isAnonymous }) => isAnonymous).map(({ name }) => name);
  if (names.length === 0) return undefined;
  const text = `Asked without the user: ${names.join(", ")}. Credentials go only to URLs in \`--endpoints\`, and to those with a verified certificate.`;
  return cardNote(...prose(text));
}

/** For a member that does not respond, one wide cell with the reason replaces all its figures. */
function memberRow(member: MemberView): Row {
  const { id, name, url, role, state } = member;
  const nameCell = [
    element("strong", { title: `ID ${id}` }, name),
    element("span", { class: "url" }, url === name ? "" : url),
  ];
  // The role is `unknown` until the first poll of the member has succeeded or failed.
  const roleCell = badge(ROLE_TONES[role], role === "unknown" ? "asking" : role);
  const otherCells = state === null ? [problemText(member)] : stateCells(state);
  const className = role === "down" ? "down" : undefined;
  return { id, className, cells: [nameCell, roleCell, ...otherCells] };
}

function problemText({ problem, answeredAt }: MemberView): string {
  const lastResponse = answeredAt === null ? "" : `; last response ${agoText(answeredAt)}`;
  return `${problem ?? ""}${lastResponse}`;
}

function stateCells(state: MemberStateView): Cell[] {
  const size = element("span", {}, humanBytes(state.dbBytes), " ", noteSpan(quotaText(state)));
  return [
    countText(state.lagEntries, "entry", "entries"),
    [size, databaseMeter(state)],
    syncLatencyCell(state),
    alarmsCell(state),
    state.version,
  ];
}

/** Shows the 99th percentile of the WAL's syncs as a bound, with the period that it covers. */
function syncLatencyCell({ sync }: MemberStateView): Cell {
  if (sync === null) return "–";
  // The percentile comes from a histogram. `isAbove` says that it lies beyond the last bucket.
  const relation = sync.isAbove ? ">" : "≤";
  const period = sync.isRecent ? "last minute" : "since its start";
  return [`${relation} ${numberText(sync.ms)} ms`, " ", noteSpan(period)];
}

function alarmsCell({ alarms }: MemberStateView): Cell {
  if (alarms === null) return noteSpan("unknown");
  if (alarms.length === 0) return noteSpan("none");
  return alarms.map((alarm) => badge("critical", alarm));
}
