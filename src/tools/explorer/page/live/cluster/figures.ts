/**
 * The four key figures at the top of the tab Cluster of `walnut open`: members, writes, database
 * and backup. The last comes from the checkup, which is the latest run of the checks of `walnut
 * doctor`.
 */
import { durationText } from "../../../../../base/display/durations.ts";
import { humanBytes } from "../../../../../base/display/human-bytes.ts";
import type { BackupView, CheckupView, ClusterView, MemberView } from "../../../live/views.ts";
import { element, type MaybeElement, noteParagraph, setStyle } from "../../dom.ts";
import { agoText, cssPercent, numberText } from "../../format.ts";
import { badge, type Tone } from "../parts.ts";
import { ROLE_TONES } from "./members.ts";
import { databaseMeter, quotaText } from "./quotas.ts";

/** The sparkline of the writes has this many bars, about one for each second. */
const SPARKLINE_BARS = 40;

/** If the backup has a problem and lags by more than this, its badge shows the lag. */
const NOTABLE_BACKUP_LAG_SECONDS = 10;

/** Stands in place of a value that is not known. */
const UNKNOWN_VALUE = "–";

/** The content of a figure's card, from top to bottom. */
interface Figure {
  readonly value: string;
  /** The smaller words after the value. */
  readonly unit?: string;
  readonly picture?: MaybeElement;
  readonly note?: string;
}

export function keyFigures(view: ClusterView): HTMLElement {
  return element(
    "div",
    { class: "figures" },
    figureCard("Members", membersFigure(view.members)),
    figureCard("Writes", writesFigure(view)),
    figureCard("Database", databaseFigure(view.members)),
    figureCard("Backup", backupFigure(view.checkup)),
  );
}

function figureCard(title: string, { value, unit = "", picture, note = "" }: Figure): HTMLElement {
  return element(
    "section",
    { class: "card figure" },
    element("h2", {}, title),
    element("p", { class: "value" }, value, " ", element("small", {}, unit)),
    element("div", { class: "picture" }, picture),
    noteParagraph(note),
  );
}

/** Counts the members that respond, and draws a coloured dot for each member. */
function membersFigure(members: readonly MemberView[]): Figure {
  const respondingMembers = members.filter(({ state }) => state !== null);
  const leader = members.find(({ role }) => role === "leader");
  const dots = members.map((member) => element("span", { class: dotToneOf(member) }));
  return {
    value: String(respondingMembers.length),
    unit: `of ${members.length} respond`,
    picture: element("span", { class: "pips" }, ...dots),
    note: leader === undefined ? "no leader responds" : `${leader.name} leads`,
  };
}

function dotToneOf({ role }: MemberView): Tone {
  const isWorking = role === "leader" || role === "follower" || role === "learner";
  return isWorking ? "good" : ROLE_TONES[role];
}

function writesFigure({ writes, revision }: ClusterView): Figure {
  // The revision is null if no member responds. The last rate is then out of date.
  const currentRate = revision === null ? undefined : writes.at(-1);
  return {
    value: currentRate === undefined ? UNKNOWN_VALUE : numberText(currentRate),
    unit: "revisions per second",
    picture: sparkline(writes.slice(-SPARKLINE_BARS)),
    note: revision === null ? "revision unknown" : `revision ${numberText(revision)}`,
  };
}

/** Draws the rates with the newest at the right. Empty bars fill the left until there are enough. */
function sparkline(rates: readonly number[]): HTMLElement {
  const highestRate = Math.max(1, ...rates);
  const emptyBarCount = SPARKLINE_BARS - rates.length;
  const bars = Array.from({ length: SPARKLINE_BARS }, (_, i) => {
    const rate = rates[i - emptyBarCount];
    const bar = element("span", { class: rate === undefined ? "none" : undefined });
    return setStyle(bar, { height: cssPercent((rate ?? 0) / highestRate) });
  });
  return element("span", { class: "spark" }, ...bars);
}

/** Compares the largest database of all responding members with that member's quota. */
function databaseFigure(members: readonly MemberView[]): Figure {
  const states = members.flatMap(({ state }) => state ?? []);
  const [largest] = states.toSorted((a, b) => b.dbBytes - a.dbBytes);
  if (largest === undefined) return { value: UNKNOWN_VALUE, note: "size unknown" };

  const whichMember = states.length > 1 ? ", on the largest member" : "";
  return {
    value: humanBytes(largest.dbBytes),
    unit: quotaText(largest),
    picture: databaseMeter(largest),
    note: `${humanBytes(largest.dbBytesInUse)} in use${whichMember}`,
  };
}

function backupFigure(checkup: CheckupView | null): Figure {
  if (checkup === null || checkup.backup === "unknown") {
    return { value: UNKNOWN_VALUE, note: "not known yet" };
  }
  const { backup } = checkup;
  // `none` means that no backup is configured, and `idle` that no member uploads to the backup.
  if (backup === "none") return { value: "None", note: "on the members that respond" };
  if (backup === "idle") {
    return { value: "Stopped", picture: badge("critical", "no member uploads") };
  }

  const note = rehearsalText(backup);
  if (backup.uploadedAt === null) {
    return { value: UNKNOWN_VALUE, unit: backup.isFromLeader ? "no upload yet" : "", note };
  }

  // The age is measured at the checkup. The backup may have uploaded more since then, so measuring
  // it up to now would show an age that the backup does not have.
  return {
    value: durationText(checkup.time - backup.uploadedAt, 1),
    unit: "since the last upload",
    picture: backupBadge(checkup, backup),
    note,
  };
}

/**
 * Says when the last rehearsal (a trial restore of the backup) took place, or else when the
 * backup's snapshot was taken.
 */
function rehearsalText(backup: BackupView): string {
  const { isFromLeader, rehearsedAt, rehearsalOutcome, snapshotAt } = backup;
  if (rehearsedAt !== null) {
    return `rehearsal ${rehearsalOutcome ?? "ended"} ${agoText(rehearsedAt)}`;
  }
  if (!isFromLeader) return "rehearsals are not known without a leader";
  return snapshotAt === null ? "no rehearsal yet" : `snapshot ${agoText(snapshotAt)}`;
}

/**
 * Rates the backup by the doctor's check, not by its lag. A backup that lacks no write may still be
 * failing, or be gone from its bucket.
 */
function backupBadge({ checks }: CheckupView, { lagSeconds }: BackupView): HTMLElement {
  const result = checks.find(({ name }) => name === "backup")?.result;
  if (result === "healthy") return badge("good", "current");
  if (result !== "warning" && result !== "critical") return badge("neutral", "not fully checked");

  const isLagging = lagSeconds > NOTABLE_BACKUP_LAG_SECONDS;
  return badge(
    result,
    isLagging ? `${durationText(lagSeconds * 1000)} behind` : "see the findings",
  );
}
