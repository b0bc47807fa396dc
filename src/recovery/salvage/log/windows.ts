/**
 * A damaged `db` has holes: ranges of revisions that no intact page has. To rebuild them, a salvage
 * (`../salvage.ts`) needs the log entries that made these revisions, called the hole's window.
 *
 * The window lies between the nearest anchors on both sides of the hole. An anchor is a revision
 * whose log entry is known (`anchors.ts`). Holes without an anchor between them share a window.
 */
import { mebibytes } from "../../../base/units.ts";
import type { KnownRows } from "../file/known-rows.ts";
import { hasLostEnd, type State } from "../file/state.ts";
import { lastMainOf, OPEN_END, type RevisionRange } from "../row.ts";
import { findAnchors, type Anchor } from "./anchors.ts";
import { mayWrite, type RequestEntry, type RequestReader } from "./requests.ts";

/**
 * A part of the log: the entries `(afterIndex, lastIndex]`, which have made the main revisions
 * `(afterRevision, lastRevision]`.
 */
export interface LogWindow {
  readonly afterIndex: number;
  readonly lastIndex: number;
  /**
   * Undefined if no anchor comes before the holes. The window then begins with the log, and some
   * revisions of the holes may be older than its first entry.
   */
  readonly afterRevision: number | undefined;
  /** Undefined if no anchor comes after the holes, and the state's last revision is unknown. */
  readonly lastRevision: number | undefined;
  /** The holes among the window's revisions, in order. There is at least one. */
  readonly holes: readonly RevisionRange[];
  /** The entries of the window that may write, or that grant a lease. */
  readonly entries: RequestEntry[];
}

/** The most holes that get a window. The newest are taken, which the log is most likely to have. */
const HOLES_MAX = 2_000;
/** The limit for the entries of all windows together, which are held in memory. */
const ENTRY_BYTES_MAX = mebibytes(96);
/** What the objects of a decoded entry are assumed to add to its encoded size. */
const ENTRY_OVERHEAD_BYTES = 1_000;

/**
 * Returns the windows of the holes, in order and without overlaps. A hole gets no window if the log
 * does not reach it, or if the entries do not fit into memory.
 */
export async function findLogWindows(
  log: RequestReader,
  state: State,
  rows: KnownRows,
  holes: readonly RevisionRange[],
): Promise<LogWindow[]> {
  const newestHoles = holes.slice(-HOLES_MAX);
  const anchors = await findAnchors(log, state, rows, newestHoles);
  const windows = windowsBetweenAnchors(newestHoles, anchors, log.range.low - 1, state);
  return loadEntries(log, windows);
}

/** Returns the windows without their entries. */
function windowsBetweenAnchors(
  holes: readonly RevisionRange[],
  anchors: readonly Anchor[],
  indexBeforeLog: number,
  state: State,
): LogWindow[] {
  const stateRevision = hasLostEnd(state) ? undefined : state.revision;
  // If the log's beginning was purged, a row from before the log may be falsely matched to a later
  // entry. `findAnchors` detects that from the later rows, but these may be lost in a hole. So an
  // anchor may then begin a window only if an earlier anchor agrees with it.
  const confirmedAnchors = indexBeforeLog > 0 ? anchors.slice(1) : anchors;

  const windows: LogWindow[] = [];
  for (const hole of holes) {
    const lowAnchor = confirmedAnchors.findLast(({ main }) => main <= hole.from.main);
    const highAnchor = anchors.find(({ main }) => main >= lastMainOf(hole));
    const isOutsideLog =
      lowAnchor === undefined && highAnchor === undefined && hole.to !== OPEN_END;
    if (isOutsideLog) continue;

    const window: LogWindow = {
      ...windowStart(hole, lowAnchor, indexBeforeLog),
      lastIndex: highAnchor?.index ?? state.appliedIndex,
      lastRevision: highAnchor?.main ?? stateRevision,
      holes: [hole],
      entries: [],
    };

    const previous = windows.at(-1);
    if (previous === undefined || previous.lastIndex <= window.afterIndex) {
      windows.push(window);
    } else {
      // The two windows overlap, so extend the previous window instead.
      const { lastIndex, lastRevision } = window;
      const mergedHoles = [...previous.holes, hole];
      windows[windows.length - 1] = { ...previous, lastIndex, lastRevision, holes: mergedHoles };
    }
  }
  return windows;
}

function windowStart(
  hole: RevisionRange,
  lowAnchor: Anchor | undefined,
  indexBeforeLog: number,
): Pick<LogWindow, "afterIndex" | "afterRevision"> {
  if (lowAnchor === undefined) return { afterIndex: indexBeforeLog, afterRevision: undefined };

  // If the hole has further rows of the anchor's transaction, the window includes that transaction.
  const { index, main } = lowAnchor;
  if (main === hole.from.main) return { afterIndex: index - 1, afterRevision: main - 1 };
  return { afterIndex: index, afterRevision: main };
}

/** Reads the entries into the windows, and returns the windows whose entries fit into memory. */
async function loadEntries(
  log: RequestReader,
  windows: readonly LogWindow[],
): Promise<LogWindow[]> {
  if (windows.length === 0) return [];
  const droppedWindows = new Set<LogWindow>();
  let position = 0;
  let totalBytes = 0;
  let bytesOfEarlierWindows = 0;

  await log.visit(windows[0]!.afterIndex + 1, (entry) => {
    while (position < windows.length && windows[position]!.lastIndex < entry.index) {
      position++;
      bytesOfEarlierWindows = totalBytes;
    }
    const window = windows[position];
    if (window === undefined || entry.index <= window.afterIndex) return;
    const isRelevant = mayWrite(entry) || entry.request.leaseGrant !== undefined;
    if (!isRelevant || droppedWindows.has(window)) return;

    window.entries.push(entry);
    totalBytes += entry.bytes + ENTRY_OVERHEAD_BYTES;
    if (totalBytes > ENTRY_BYTES_MAX) {
      droppedWindows.add(window);
      window.entries.length = 0;
      totalBytes = bytesOfEarlierWindows;
    }
  });
  return windows.filter((window) => !droppedWindows.has(window));
}
