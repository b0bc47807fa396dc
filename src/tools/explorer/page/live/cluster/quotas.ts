/**
 * Shows on the tab Cluster of `walnut open` how full the quotas are: the quota of a member's
 * database, and the quotas that Walnut can put on prefixes.
 */
import { humanBytes, quotaBytesText } from "../../../../../base/display/human-bytes.ts";
import type { CheckupView, MemberStateView } from "../../../live/views.ts";
import { element, type MaybeElement } from "../../dom.ts";
import { card, cardTable, type Column, meter, type Row, type Tone } from "../parts.ts";

/** The shares of a quota from which its meter changes colour. */
const WARNING_SHARE = 0.8;
const CRITICAL_SHARE = 0.95;

const PREFIX_ROWS_MAX = 8;
const PREFIX_COLUMNS: readonly Column[] = [["Prefix"], ["Used", "size"], ["Share", "number"]];

/**
 * Draws the bytes in use against a member's quota, and faintly the size of the whole file. The
 * file's size decides the colour, unless the alarm NOSPACE is active. Returns undefined if the
 * member has no known quota.
 */
export function databaseMeter(state: MemberStateView): MaybeElement {
  const { dbBytes, dbBytesInUse, quotaBytes, alarms } = state;
  // The quota is null if it is not known, and 0 if it is disabled.
  if (quotaBytes === null || quotaBytes === 0) return undefined;

  const fileShare = dbBytes / quotaBytes;
  const hasSpaceAlarm = alarms?.includes("NOSPACE") === true;
  const tone = hasSpaceAlarm ? "critical" : toneOfShare(fileShare);
  return meter(dbBytesInUse / quotaBytes, tone, fileShare);
}

/** Returns the words that follow the size of a database, such as `of 2.1 GB`. */
export function quotaText({ quotaBytes }: MemberStateView): string {
  if (quotaBytes === null) return "quota unknown";
  return quotaBytes === 0 ? "no quota" : `of ${humanBytes(quotaBytes)}`;
}

/** Lists the prefixes whose quotas are fullest. Returns undefined if no prefix has a quota. */
export function prefixQuotasCard(checkup: CheckupView | null): MaybeElement {
  const quotas = checkup?.quotas ?? [];
  if (quotas.length === 0) return undefined;

  const remark = quotas.length > PREFIX_ROWS_MAX ? "the fullest" : undefined;
  const rows = quotas.slice(0, PREFIX_ROWS_MAX).map(prefixRow);
  return card("Prefix quotas", remark, cardTable("quotas", PREFIX_COLUMNS, rows));
}

function prefixRow({ prefix, usedBytes, limitBytes }: CheckupView["quotas"][number]): Row {
  const share = usedBytes / limitBytes;
  const usage = [
    `${quotaBytesText(limitBytes, usedBytes)} of ${quotaBytesText(limitBytes)}`,
    meter(share, toneOfShare(share)),
  ];
  const cells = [element("strong", {}, prefix), usage, `${Math.floor(share * 100)} %`];
  return { id: prefix, cells };
}

function toneOfShare(share: number): Tone {
  if (share >= CRITICAL_SHARE) return "critical";
  if (share >= WARNING_SHARE) return "warning";
  return "good";
}
