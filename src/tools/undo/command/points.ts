/** Turns the flags with which `walnut undo` names its requests into indexes or revisions. */
import { HistoryError } from "../../history/errors.ts";
import type { Points } from "../key-history.ts";
import type { Point } from "../../../cli/command/flag-values.ts";
import { LOCAL_TIME } from "../../../cli/print/local-time.ts";
import type { EntryUse } from "../../history/command/entry-up-to.ts";
import type { UndoFlags } from "./request.ts";

/** Returns the index of the last entry up to a time in milliseconds since 1970. */
type FindEntry = (ms: number, use: EntryUse) => Promise<number>;

/** Returns the one request that `--index` or `--revision` names. */
export function maybeSinglePoint({ index, revision }: UndoFlags): Points["from"] | undefined {
  if (index !== undefined) return { index };
  return revision === undefined ? undefined : { revision };
}

/**
 * Returns the first and the last request to undo, with times replaced by indexes. Returns undefined
 * if only a namespace is given.
 *
 * @throws HistoryError if two times are in the wrong order, or have no entry between them
 */
export async function pointsOf(
  flags: UndoFlags,
  findEntry: FindEntry,
): Promise<Points | undefined> {
  const single = maybeSinglePoint(flags);
  if (single !== undefined) return { from: single, to: single };

  const { from, to } = flags;
  if (from === undefined || to === undefined) return undefined;
  if (from.kind === "time" && to !== "end" && to.kind === "time") {
    return pointsOfPeriod(from.first, to.last, findEntry);
  }
  return { from: await firstPointOf(from, findEntry), to: await lastPointOf(to, findEntry) };
}

async function firstPointOf(from: Point, findEntry: FindEntry): Promise<Points["from"]> {
  if (from.kind !== "time") return from;
  return { index: await firstEntryFrom(from.first, findEntry) };
}

async function lastPointOf(to: Point | "end", findEntry: FindEntry): Promise<Points["to"]> {
  if (to === "end" || to.kind !== "time") return to;
  return { index: await findEntry(to.last, "range end") };
}

async function pointsOfPeriod(fromMs: number, toMs: number, findEntry: FindEntry): Promise<Points> {
  const start = LOCAL_TIME.local(fromMs);
  const end = LOCAL_TIME.local(toMs);
  if (fromMs > toMs) {
    const detail = `--from (${start}) is after --to (${end}): a time without a date is the last such one that has begun. \`--to end\` includes the newest request`;
    throw new HistoryError("HISTORY_TIME_NOT_FOUND", detail);
  }

  const firstIndex = await firstEntryFrom(fromMs, findEntry);
  const lastIndex = await findEntry(toMs, "range end");
  if (firstIndex > lastIndex) {
    const detail = `the log has no entry from ${start} to ${end}`;
    throw new HistoryError("HISTORY_TIME_NOT_FOUND", detail);
  }
  return { from: { index: firstIndex }, to: { index: lastIndex } };
}

/** Returns the index of the first entry that is not known to be from before a time. */
async function firstEntryFrom(ms: number, findEntry: FindEntry): Promise<number> {
  const lastEarlierIndex = await findEntry(ms - 1, "range start");
  return lastEarlierIndex + 1;
}
