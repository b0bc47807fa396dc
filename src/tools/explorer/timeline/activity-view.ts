/**
 * Builds the data for the chart on the Timeline of `walnut open`: how many keys were created,
 * updated and deleted when. The web page requests it as the view `activity`. It also has the mass
 * deletions (`read/deletions/mass-deletion-finder.ts`), and notes on how exact the times and the
 * counts are.
 */
import { escapeLine } from "../../../base/display/control-characters.ts";
import { counted } from "../../../base/display/counted.ts";
import { durationInWords } from "../../../base/display/durations.ts";
import type { Wording } from "../dependencies.ts";
import { zoneOffset } from "../zoned-time.ts";
import { Chart } from "./chart.ts";
import type { Reading } from "./read/reading.ts";
import { isArgument } from "./undo-view.ts";
import type { ActivityView } from "./views.ts";

/** The notes name at most this many gaps in the log. */
const LISTED_GAPS_MAX = 3;

export interface ActivityOptions {
  /** The first and the last change to show, by their `Change.index`. */
  readonly first: number;
  readonly last: number;
  /** False asks for an axis of revisions, on which a long pause takes no space. */
  readonly prefersTimeAxis: boolean;
}

/** The fields of the view that say what was read, and when. */
export type ReadingAge = Pick<ActivityView, "copy" | "asOf">;

/**
 * Returns the chart of what has been read so far. The fields that concern a running server are left
 * for the caller to set.
 */
export function activityView(
  wording: Wording,
  reading: Reading,
  options: ActivityOptions,
  age: ReadingAge,
): ActivityView {
  // `table` has a row, called a change, for each write request. `log` describes the log, and is
  // undefined if the changes come from the database alone. `stored` says which revisions the
  // database has (`read/reading.ts`).
  const { table, log, stored } = reading;
  const start = table.countBelow("index", options.first);
  const end = table.countBelow("index", options.last + 1);
  const chart =
    start < end ? new Chart(wording, reading, { start, end }, options.prefersTimeAxis) : undefined;

  // If the revision of the first change is not known, 0 keeps `hasOlderRevisions` false.
  const firstRevision = table.length > 0 ? table.get(0).revision : 0;
  const userNames = [...(log?.users ?? [])].filter(isArgument).sort();
  const timeNotes = chart === undefined ? [] : [timeNote(reading, chart)];
  return {
    progress: reading.slices.progress ?? null,
    awaitsOutcomes: reading.awaitsOutcomes,
    unit: log === undefined ? "revision" : "entry",
    first: log?.first ?? stored?.first ?? 0,
    last: log?.last ?? stored?.last ?? 0,
    ...age,
    axis: chart?.axisKind ?? "revision",
    hasTimes: chart?.hasTimes ?? false,
    zoneOffset: zoneOffset(reading.startedAt, wording.time),
    caption: chart?.caption() ?? "",
    total: table.sum(start, end),
    bars: chart?.bars() ?? [],
    ticks: chart?.axis.ticks ?? [],
    deletions: chart?.deletions() ?? [],
    users: userNames.map((name) => ({ name, text: escapeLine(name) })),
    notes: [...timeNotes, ...countNotes(reading)],
    warnings: [],
    hasServer: false,
    hasBackup: false,
    damage: log?.damage ?? [],
    hasOlderRevisions: log !== undefined && stored !== undefined && stored.first < firstRevision,
  };
}

/** Says how exact the times are, or why the axis cannot show them. */
function timeNote({ log, source }: Reading, { hasTimes, axisUnits }: Chart): string {
  if (log === undefined) return "A database has no times, so the axis shows revisions.";

  // The width of a time is the distance between its lower and upper bound, and 0 for an exact time.
  // `widthOf` returns a quantile of these widths (`read/time-accuracy.ts`).
  const usualWidthMs = log.timeAccuracy.widthOf(0.9);
  const areAllExact = log.timeAccuracy.widthOf(1) === 0;
  const isBackup = source.view.kind === "archive";
  const exactNote = "Times are exact, by the clock of the member that received each request.";

  if (!hasTimes) {
    const consequence = `so the axis shows ${axisUnits}`;
    if (areAllExact) return `${exactNote} The requests are too close together, ${consequence}.`;
    if (isBackup) return `The times in this backup are too rough here, ${consequence}.`;
    return `etcd logs no times, and what the files say is too rough here, ${consequence}.`;
  }

  if (areAllExact) return exactNote;

  // Walnut's own backup has times with bounds, too, so the notes on a backup do not name etcd.
  if (usualWidthMs === 0) {
    return isBackup
      ? "Times are exact, except for the requests that are shown with bounds."
      : "Times are exact, except for requests that etcd received: these have bounds.";
  }
  const accuracy = `to within ${durationInWords(usualWidthMs)}`;
  return isBackup
    ? `Nine of ten times in this backup are known ${accuracy}.`
    : `etcd logs no times. The times shown come from objects and files: nine of ten are known ${accuracy}.`;
}

/** Says which changes are missing, and which counts are not known. */
function countNotes(reading: Reading): string[] {
  const { table, log, stored, problems, isPreview } = reading;
  if (isPreview) {
    return ["These are only the newest revisions. The older revisions are still being read."];
  }

  if (log === undefined) {
    if (stored === undefined) return [];
    if (!stored.isCompactionKnown) return ["The file is damaged, so its history cannot be read."];
    // The first change of a new database has revision 2.
    const isCompacted = stored.first > 2;
    return isCompacted ? [`The history is compacted up to revision ${stored.first - 1}.`] : [];
  }

  const notes = log.gaps
    .slice(0, LISTED_GAPS_MAX)
    .map(({ low, high }) => `The log lacks the entries ${low} to ${high}.`);
  const unlistedGaps = log.gaps.length - LISTED_GAPS_MAX;
  if (unlistedGaps > 0) notes.push(`It has ${unlistedGaps} more gaps.`);

  if (reading.awaitsOutcomes) {
    return [...notes, "Mass deletions are marked once it is worked out what the requests did."];
  }

  const { puts, openRequests } = table.sum(0, table.length);
  if (puts > 0) notes.push("For a written key, it is not known whether it was created or updated.");
  if (openRequests > 0) {
    notes.push(
      `It is not known what ${counted(openRequests, "request")} did, so pale bars may be too short.`,
      ...problems.map(asSentence),
    );
  }
  return notes;
}

/** Gives a message of the command line a capital letter and a full stop. */
export function asSentence(text: string): string {
  return `${text[0]!.toUpperCase()}${text.slice(1).replace(/\.$/, "")}.`;
}
