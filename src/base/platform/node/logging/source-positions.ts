/**
 * Finds the source position of a logging call, for the `caller` of a log line.
 *
 * In the bundled command, many source files are joined into one file, so a stack frame does not
 * name the source. `scripts/bundle/positions.ts` therefore writes a table beside the bundle's
 * files, which maps each line that can log to its position in the source.
 */
import { dirname, join } from "node:path";
import { readOwnFile } from "../own-files.ts";

/** The positions in the source, by the name of a bundle's file and then by line number. */
type PositionTable = Readonly<Record<string, Readonly<Record<string, string>>>>;

/** The frames above `callSite`: `LineWriter.write`, the log's method, and the logging call. */
const FRAMES = 3;

let bundleTable: PositionTable | undefined;

/**
 * The positions by the text of their stack frames. They are cached because a slow member logs its
 * slow calls, which must not make it much slower.
 */
const positionsByFrame = new Map<string, string>();

/**
 * Returns the position of the logging call, in Go's format `package/file:line`. Only
 * `LineWriter.write` may call this.
 */
export function callSite(): string {
  const usualLimit = Error.stackTraceLimit;
  Error.stackTraceLimit = FRAMES;
  const trace: { stack?: string } = {};
  Error.captureStackTrace(trace, callSite);
  Error.stackTraceLimit = usualLimit;

  const frame = trace.stack?.split("\n").at(FRAMES) ?? "";
  return positionsByFrame.getOrInsertComputed(frame, positionOfFrame);
}

function positionOfFrame(frame: string): string {
  const [, path, line] = /(?:^ *at |\()([^(]+):(\d+):\d+\)?$/.exec(frame) ?? [];
  if (path === undefined || line === undefined) return "undefined";
  const parts = path.split(/[/\\]/);
  return positionInSource(path, parts.at(-1)!, line) ?? `${parts.slice(-2).join("/")}:${line}`;
}

/**
 * Translates a line of a bundle's file to a position such as `server/member.ts:120`. Returns
 * undefined for any other file or line.
 */
function positionInSource(path: string, file: string, line: string): string | undefined {
  if (!file.endsWith(".cjs")) return undefined;
  bundleTable ??= readTable(dirname(path));
  return bundleTable[file]?.[line];
}

function readTable(directory: string): PositionTable {
  try {
    return JSON.parse(readOwnFile(join(directory, "positions.json")).toString()) as PositionTable;
  } catch {
    // This is the bundle of another program, which has no table.
    return {};
  }
}
