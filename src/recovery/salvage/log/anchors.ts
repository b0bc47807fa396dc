/**
 * To rebuild lost revisions from the log, the salvage of a damaged `db` (`../salvage.ts`) must know
 * which entries made them. So this file aligns the log with the surviving rows, which are the puts
 * and deletions in the bucket `key`.
 *
 * An entry does not say which revision it made, and a row does not say which entry made it. But if
 * exactly one entry puts the key, value and lease of a row, that entry has probably made the row.
 * Such a match is an anchor: it ties one revision to one index. This file looks for anchors among
 * the rows on both sides of each hole, which is a range of lost revisions.
 */
import { equalBytes } from "../../../base/binary/bytes.ts";
import { latin1FromBytes } from "../../../base/binary/text.ts";
import { decodeKeyValue } from "../../../base/proto/fast/key-value.ts";
import type { PutRequest } from "../../../base/proto/generated/etcdserverpb/kv.ts";
import type { KeyValue } from "../../../base/proto/generated/mvccpb/kv.ts";
import { mebibytes } from "../../../base/units.ts";
import type { Revision } from "../../../storage/mvcc/revisions/revision.ts";
import type { KnownRows } from "../file/known-rows.ts";
import { countLeavesUpTo, type State } from "../file/state.ts";
import { isHole } from "../file/substitutes.ts";
import { copyRow, FIRST_CHANGE, isBefore, type RevisionRange, type Row } from "../row.ts";
import { mayWrite, type RequestReader } from "./requests.ts";

/** The number of rows on each side of a hole that are tried as anchors. */
const CANDIDATES_PER_SIDE = 32;
/** The limit for the values of all candidates together. Beyond it, the oldest are dropped. */
const CANDIDATE_BYTES_MAX = mebibytes(32);

/** The search for the rows before a hole goes back by at most this many leaves and revisions. */
const LOOKBACK_LEAVES = 8;
const LOOKBACK_REVISIONS_MAX = 20_000;

/** A main revision, and the index of the entry that has made it. */
export interface Anchor {
  readonly main: number;
  readonly index: number;
}

/** A row near a hole, and what the log has shown about it so far. */
interface Candidate {
  readonly main: number;
  readonly keyValue: KeyValue;
  /** The number of entries that can have made the row. Only a row with exactly 1 is an anchor. */
  matchCount: number;
  /** The index of the last of those entries. */
  index: number;
  /** The number of entries that may write, from the beginning of the log up to `index`. */
  writeCount: number;
}

/** Returns the anchors near the holes, in the order of their revisions. It reads the whole log. */
export async function findAnchors(
  log: RequestReader,
  state: State,
  rows: KnownRows,
  holes: readonly RevisionRange[],
): Promise<Anchor[]> {
  const candidates = collectCandidates(state, rows, holes);
  const totalWriteCount = await matchCandidates(log, state.appliedIndex, candidates);

  // A row may be older than the log, and match a later entry that happens to put the same value.
  // Two checks expose such a false match. If a newer row matches no entry, it is older than the
  // log, and so is this row. And each revision after the row needs a write after the entry, so
  // there must be enough of those writes.
  const lastUnmatched = candidates.findLastIndex(({ matchCount }) => matchCount === 0);
  const lastRevision = Math.max(state.revision, candidates.at(-1)?.main ?? 0);
  const hasEnoughLaterWrites = ({ main, writeCount }: Candidate): boolean =>
    lastRevision - main <= totalWriteCount - writeCount;
  const anchors = candidates
    .slice(lastUnmatched + 1)
    .filter((candidate) => candidate.matchCount === 1 && hasEnoughLaterWrites(candidate));
  return withoutContradictions(anchors);
}

/**
 * Compares the candidates with the puts of the applied entries, and updates their counts. Returns
 * the number of applied entries that may write.
 */
async function matchCandidates(
  log: RequestReader,
  appliedIndex: number,
  candidates: readonly Candidate[],
): Promise<number> {
  const candidatesByKey = Map.groupBy(candidates, ({ keyValue }) => latin1FromBytes(keyValue.key));
  let writeCount = 0;
  await log.visit(0, (entry) => {
    if (entry.index > appliedIndex || !mayWrite(entry)) return;
    writeCount++;
    for (const put of entry.puts) {
      for (const candidate of candidatesByKey.get(latin1FromBytes(put.key)) ?? []) {
        const isEntryCounted = candidate.index === entry.index;
        if (isEntryCounted || !mayHaveStored(put, candidate.keyValue)) continue;
        // A put that keeps the old value matches any value. It counts twice, so it is no anchor.
        candidate.matchCount += put.ignoreValue ? 2 : 1;
        candidate.index = entry.index;
        candidate.writeCount = writeCount;
      }
    }
  });
  return writeCount;
}

/** Whether a put of the same key can have stored this value and lease. */
function mayHaveStored(put: PutRequest, { value, lease }: KeyValue): boolean {
  const valueMatches = put.ignoreValue || equalBytes(put.value, value);
  return valueMatches && (put.ignoreLease || put.lease === lease);
}

/**
 * Drops both of two neighbouring anchors if more revisions than writes lie between them, because an
 * entry makes at most one revision. It repeats that until all neighbours agree.
 */
function withoutContradictions(anchors: readonly Candidate[]): Candidate[] {
  const agree = (a: Candidate | undefined, b: Candidate | undefined): boolean =>
    a === undefined || b === undefined || b.main - a.main <= b.writeCount - a.writeCount;
  const kept = anchors.filter(
    (anchor, i) => agree(anchors[i - 1], anchor) && agree(anchor, anchors[i + 1]),
  );
  return kept.length === anchors.length ? kept : withoutContradictions(kept);
}

/** Returns the puts on both sides of each hole, in the order of their revisions. */
function collectCandidates(
  state: State,
  rows: KnownRows,
  holes: readonly RevisionRange[],
): Candidate[] {
  const candidates = new CandidateSet();
  let nextHole = 0;
  while (nextHole < holes.length) {
    nextHole = collectAroundHoles(state, rows, holes, nextHole, candidates);
  }
  return candidates.sorted();
}

/**
 * Adds the rows around the hole at position `firstHole`, and reads on to the following holes for as
 * long as they are close. Returns the position of the first hole that it has not dealt with.
 */
function collectAroundHoles(
  state: State,
  rows: KnownRows,
  holes: readonly RevisionRange[],
  firstHole: number,
  candidates: CandidateSet,
): number {
  let nextHole = firstHole;
  // The last rows that were read. They become candidates when the next hole is reached.
  const recentRows: Row[] = [];
  // The number of rows that are still needed after the hole that was passed last.
  let neededCount = 0;

  for (const row of rows.read(searchStartFor(state, holes[firstHole]!))) {
    if (isHole(row) || !isIntactPut(row)) continue;

    while (nextHole < holes.length && !isBefore(row, holes[nextHole]!.from)) {
      for (const recentRow of recentRows.splice(0)) candidates.add(recentRow);
      neededCount = CANDIDATES_PER_SIDE;
      nextHole++;
    }

    if (neededCount === 0) {
      recentRows.push(copyRow(row));
      if (recentRows.length > CANDIDATES_PER_SIDE) recentRows.shift();
      continue;
    }

    candidates.add(copyRow(row));
    neededCount--;
    if (neededCount > 0) continue;
    const isNextHoleClose =
      nextHole < holes.length && !isBefore(row, searchStartFor(state, holes[nextHole]!));
    if (!isNextHoleClose) return nextHole;
  }

  // The rows have ended, so any remaining holes come after all of them.
  for (const recentRow of recentRows) candidates.add(recentRow);
  return holes.length;
}

function isIntactPut({ isDeletion, stored, trust }: Row): boolean {
  return !isDeletion && stored.length > 0 && trust !== "remnant";
}

/**
 * Returns the revision at which the search for the rows before a hole starts: a few leaves of the
 * tree earlier. Revisions are limited, too, because a gap of any size may lie between two leaves.
 */
function searchStartFor(state: State, { from }: RevisionRange): Revision {
  const leaf = state.leaves[countLeavesUpTo(state, from) - LOOKBACK_LEAVES] ?? FIRST_CHANGE;
  return { main: Math.max(leaf.main, from.main - LOOKBACK_REVISIONS_MAX), sub: 0 };
}

/** Holds at most one candidate for each main revision, within `CANDIDATE_BYTES_MAX`. */
class CandidateSet {
  readonly #byRevision = new Map<number, Candidate>();
  #valueBytes = 0;

  /** @param row must have its own bytes, and not a borrowed view */
  add({ main, stored }: Row): void {
    if (this.#byRevision.has(main)) return;
    const keyValue = decodeKeyValue(stored);
    this.#byRevision.set(main, { main, keyValue, matchCount: 0, index: 0, writeCount: 0 });
    this.#valueBytes += keyValue.value.length;

    for (const oldest of this.#byRevision.values()) {
      if (this.#valueBytes <= CANDIDATE_BYTES_MAX) break;
      this.#byRevision.delete(oldest.main);
      this.#valueBytes -= oldest.keyValue.value.length;
    }
  }

  sorted(): Candidate[] {
    return [...this.#byRevision.values()].sort((a, b) => a.main - b.main);
  }
}
