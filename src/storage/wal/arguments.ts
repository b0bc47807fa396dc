/**
 * Checks the arguments of the log's public functions. A program without types may leave an argument
 * out or mix two up, and should get an error that says so.
 */
import { requireFields } from "../../base/input/required-fields.ts";
import { exactNumber } from "../../base/input/exact-integers.ts";
import type { Platform } from "../../base/platform/platform.ts";

/** The snapshot at which a log is opened; `{ index: 0, term: 0 }` for its beginning. */
export interface SnapshotPoint {
  readonly index: number;
  readonly term: number;
}

/** The point before the first entry. Every new log has a snapshot record for it. */
export const BEGINNING: SnapshotPoint = { index: 0, term: 0 };

/**
 * Checks the first two arguments of a public function: the platform and the log's directory.
 *
 * @param caller the name of that function, for the text of the error
 * @param use a function that writes also needs the platform's logger
 * @throws TypeError
 */
export function checkLogArguments(
  caller: string,
  dependencies: Partial<Platform> | null | undefined,
  directory: unknown,
  use: "read" | "write" = "read",
): void {
  if (dependencies?.disk === undefined) {
    throw new TypeError(
      `${caller}: the first argument must be a platform, such as nodePlatform() of walnut/platform/node`,
    );
  }
  const requiredFields = use === "write" ? (["clock", "log"] as const) : (["clock"] as const);
  requireFields(`${caller}: the platform`, dependencies, requiredFields);
  if (typeof directory !== "string") {
    throw new TypeError(
      `${caller}: the second argument must be the path of the log's directory, found ${typeof directory}`,
    );
  }
}

/**
 * Checks the snapshot that a public function was given, and returns a copy with plain numbers.
 *
 * @param caller the name of that function, for the text of the error
 * @throws TypeError
 */
export function checkSnapshotPoint(caller: string, point: SnapshotPoint | null): SnapshotPoint {
  if (point?.index === undefined || point.term === undefined) {
    throw new TypeError(
      `${caller}: the third argument must be { index, term } of a snapshot; leave it out for the whole log`,
    );
  }
  return {
    index: exactNumber(point.index, `${caller}: index`),
    term: exactNumber(point.term, `${caller}: term`),
  };
}
