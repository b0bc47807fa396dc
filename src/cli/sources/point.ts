/** A point in a log, as it is given on the command line: the index of an entry, a revision, or a time. */
import { InvalidArgumentError } from "commander";
import type { BackupPoint } from "../../backup/continuous/index.js";
import { parseTime } from "../print/local-time.js";

export type Point =
  | { readonly kind: "index"; readonly index: number }
  | { readonly kind: "revision"; readonly revision: number }
  /** Milliseconds since 1970. `14:02` is a whole minute. */
  | { readonly kind: "time"; readonly first: number; readonly last: number };

/** For the help of an option. */
export const POINT_HELP = "an index (1419), a revision (rev:1200) or a time (14:02, 2026-12-21 14:02:11)";

/** @throws InvalidArgumentError */
export function parsePoint(text: string): Point {
  const point = maybePoint(text);
  if (point === undefined) throw new InvalidArgumentError(`It must be ${POINT_HELP}.`);
  return point;
}

/** Undefined for any other text. */
export function maybePoint(text: string): Point | undefined {
  const match = /^(?:(index|revision|rev)[:=])?(\d+)$/.exec(text);
  const number = Number(match?.[2]);
  if (Number.isSafeInteger(number)) {
    return match?.[1]?.startsWith("rev") === true
      ? { kind: "revision", revision: number }
      : { kind: "index", index: number };
  }
  const time = parseTime(text, Date.now());
  return time && { kind: "time", ...time };
}

/** For a backup. @param end which end of a time such as `14:02` is meant */
export function backupPointOf(
  point: Point | "end" | undefined,
  end: "first" | "last" = "first",
): BackupPoint | undefined {
  if (point === undefined || point === "end") return undefined;
  if (point.kind === "time") return { time: point[end] };
  return point.kind === "index" ? { index: point.index } : { revision: point.revision };
}
