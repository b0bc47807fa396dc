/**
 * The rules that a sequence of intact records must follow to be the log of a raft member.
 *
 * The checksum does not cover a record's type. A flipped bit there turns a hard state into an
 * entry, say, and the checksum still matches. These rules detect that, and also files of two logs
 * that were mixed. The reader applies them to each record, and the writer to each save.
 *
 * - A segment begins with a CRC record and the metadata. Neither occurs anywhere else.
 * - The term and the commit index never decrease, and a vote does not change within its term.
 * - The commit index does not lie beyond the end of the log.
 * - An entry follows the previous entry, or overwrites the entries from its index on. It never
 *   replaces a committed entry by an entry of another term, and terms do not decrease along the
 *   log.
 * - A configuration change has data. Only the change that ends a joint configuration is empty, and
 *   an empty change must not overwrite an entry.
 * - An entry with a term above that of the last hard state is followed by a hard state of at least
 *   that term, in the same save.
 *
 * The logs of etcd 3.4 to 3.7 follow these rules, with these allowances:
 *
 * - A log that is read from its middle has no hard state at first.
 * - etcd before 3.4.10 wrote the hard state of a received snapshot before the snapshot's record, so
 *   the commit index can lie beyond the end of the log until that record follows.
 * - etcd may write the same entries twice, if a change of leader has interrupted their first write.
 * - A field that is zero may be absent. For example, etcd 3.7 omits the type of a normal entry.
 */
import { equalBytes } from "../../../base/binary/bytes.ts";
import { WireError, WireWriter } from "../../../base/binary/wire.ts";
import { decodeHardState, EntryType, type HardState } from "../../../base/proto/raft.ts";
import { decodeWalSnapshot, type WalSnapshot } from "../../../base/proto/wal.ts";
import { RecordType } from "./encoder.ts";
import type { EntryFields } from "./entry-fields.ts";
import { TermRuns } from "./term-runs.ts";

/** A broken rule. It is a value, because the reader and the writer throw different errors for it. */
export interface Violation {
  readonly code: "WAL_SEMANTIC" | "WAL_METADATA_CONFLICT" | "WAL_SLICE_OUT_OF_RANGE";
  readonly why: string;
}

/** A value of `#lastTerm` that no entry has, so that the next entry gets the full check. */
const IMPOSSIBLE_TERM = -1;

/**
 * Follows a log record by record. Each `check…` method returns the violation if the record breaks a
 * rule, and otherwise updates the fields that describe the log so far.
 */
export class LogRules {
  /** The index of the last entry or snapshot. Undefined until there was one. */
  lastIndex: number | undefined;
  /** The last hard state. */
  state: HardState | undefined;
  /** The metadata of the first segment, which all later segments must repeat. */
  metadata: Uint8Array | undefined;
  /** Whether the snapshot record that was checked last discards the entries after its index. */
  snapshotDiscardsEntries = false;
  /**
   * Whether an entry has a higher term than the last hard state. The hard state of that entry's
   * save has then not followed yet.
   */
  isAheadOfState = false;
  /** The caller puts an entry here before it calls `checkEntry`. That saves an object per entry. */
  readonly fields: EntryFields;

  readonly #openAt: number;
  readonly #firstIndex: number;
  readonly #terms = new TermRuns();
  /** A reused buffer, in which `#isCanonical` encodes a hard state. */
  readonly #scratch = new WireWriter(64);
  /**
   * The term at `lastIndex`. It is 0 before the first entry or snapshot, and `IMPOSSIBLE_TERM`
   * while the log ends with the snapshot of index 0.
   */
  #lastTerm = 0;
  #recordsInSegment = 0;
  /**
   * A commit index beyond the end of the log, or 0 if there is none. A snapshot record must explain
   * it before the next entry.
   */
  #unexplainedCommit = 0;

  /**
   * @param openAt the index of the snapshot from which the log is read. Entries up to that index
   *   may be missing
   * @param firstIndex the index in the name of the first segment that is read. The segments before
   *   it ended at `firstIndex - 1`
   */
  constructor(fields: EntryFields, openAt: number, firstIndex: number) {
    this.fields = fields;
    this.#openAt = openAt;
    this.#firstIndex = firstIndex;
  }

  beginSegment(): void {
    this.#recordsInSegment = 0;
  }

  /** Whether the CRC record and the metadata of the current segment have been read. */
  get isHeadComplete(): boolean {
    return this.#recordsInSegment >= 2;
  }

  /** Checks that a record of this type may come next in its segment. Call it for every record. */
  checkPosition(type: number): Violation | undefined {
    const position = this.#recordsInSegment;
    this.#recordsInSegment = position + 1;
    const obeysCrcRule = (type === RecordType.crc) === (position === 0);
    const obeysMetadataRule = (type === RecordType.metadata) === (position === 1);
    if (obeysCrcRule && obeysMetadataRule) return undefined;

    const record = describeType(type);
    if (position === 0) {
      return violation(`a segment begins with a CRC record, this one with ${record}`);
    }
    if (position === 1) {
      return violation(`a segment's second record is the metadata, here it is ${record}`);
    }
    return violation(
      `${record} is only allowed at the head of a segment, here it is record ${position + 1}`,
    );
  }

  /** Checks that a segment has the same metadata as the segments before it. */
  checkMetadata(metadata: Uint8Array): Violation | undefined {
    if (this.metadata !== undefined && !equalBytes(this.metadata, metadata)) {
      return {
        code: "WAL_METADATA_CONFLICT",
        why: "its metadata (member and cluster ID) differs from that of the previous segments: files of two logs are mixed",
      };
    }
    this.metadata ??= metadata.slice();
    return undefined;
  }

  /** Checks the entry in `fields`. */
  checkEntry(): Violation | undefined {
    const { index, term, type } = this.fields;
    // Almost every entry is a normal entry that continues the log in the same term, and needs no
    // further check. While `lastIndex` is undefined, no index continues the log.
    if (
      index !== this.lastIndex! + 1 ||
      term !== this.#lastTerm ||
      type !== EntryType.normal ||
      this.#unexplainedCommit !== 0
    ) {
      const found = this.#checkUnusualEntry(index, term);
      if (found !== undefined) return found;
    }

    this.lastIndex = index;
    this.#lastTerm = term;
    if (this.state !== undefined && term > this.state.term) this.isAheadOfState = true;
    return undefined;
  }

  /** The full check, for an entry that changes the term or the members, overwrites, or skips. */
  #checkUnusualEntry(index: number, term: number): Violation | undefined {
    const { type, dataStart, dataEnd } = this.fields;
    if (index < 1 || term < 1) {
      return violation(`an entry of index ${index} and term ${term}, both begin at 1`);
    }
    if (this.#unexplainedCommit > 0) {
      return violation(
        `commit is ${this.#unexplainedCommit}, but the next entry is ${index} after ${this.lastIndex ?? "nothing"}`,
      );
    }

    // Only the change that ends a joint configuration, a `confChangeV2`, has no data.
    const overwrites = this.lastIndex !== undefined && index <= this.lastIndex;
    const isEmptyConfChange = dataStart === dataEnd && type !== EntryType.normal;
    if (isEmptyConfChange && type === EntryType.confChange) {
      return violation(`entry ${index} is a configuration change without data`);
    }
    if (isEmptyConfChange && overwrites) {
      return violation(
        `entry ${index} is an empty configuration change that overwrites another entry`,
      );
    }

    // A committed entry may be written again, but only with the same term.
    const isCommitted = this.state !== undefined && index <= this.state.commit;
    if (overwrites && isCommitted) {
      const committedTerm = this.#terms.at(index);
      if (committedTerm !== undefined && committedTerm !== term) {
        return violation(
          `entry ${index} of term ${term} overwrites the committed entry of term ${committedTerm}`,
        );
      }
    }

    // Entries may be missing only if the snapshot at which the log is opened covers them.
    const lastIndex = this.lastIndex ?? this.#openAt;
    if (index > lastIndex + 1) {
      if (index - 1 > this.#openAt) {
        return {
          code: "WAL_SLICE_OUT_OF_RANGE",
          why: `entry ${index} follows index ${lastIndex}: the entries between them are missing`,
        };
      }
      this.#terms.clear();
    }

    const previousTerm = this.#terms.at(index - 1);
    if (previousTerm !== undefined && term < previousTerm) {
      return violation(`entry ${index} has term ${term}, the one before it ${previousTerm}`);
    }
    this.#terms.set(index, term);
    return undefined;
  }

  /** Decodes and checks the data of a hard state record. Returns the hard state if it is valid. */
  checkState(data: Uint8Array): HardState | Violation {
    const state = maybeDecode(decodeHardState, data);
    if (state === undefined || !this.#isCanonical(state, data)) {
      return violation("a state record that is not term, vote and commit");
    }
    return this.checkHardState(state);
  }

  /** Checks that a hard state can follow the previous hard state, and returns it if so. */
  checkHardState(state: HardState): HardState | Violation {
    const previous = this.state;
    if (state.term < 1) {
      return violation(`a state of term 0 with vote ${state.vote} and commit ${state.commit}`);
    }
    if (previous !== undefined) {
      if (state.term < previous.term) {
        return violation(`the term decreases from ${previous.term} to ${state.term}`);
      }
      if (state.commit < previous.commit) {
        return violation(`commit decreases from ${previous.commit} to ${state.commit}`);
      }
      // A vote of 0 means that the member has not voted.
      const hasVotedInTerm = state.term === previous.term && previous.vote !== 0n;
      if (hasVotedInTerm && state.vote !== previous.vote) {
        return violation(
          `the vote of term ${state.term} changes from ${previous.vote} to ${state.vote}`,
        );
      }
    }

    const commitsBeyondEnd = this.lastIndex !== undefined && state.commit > this.lastIndex;
    if (commitsBeyondEnd) this.#unexplainedCommit = state.commit;
    if (this.#lastTerm <= state.term) this.isAheadOfState = false;
    this.state = state;
    return state;
  }

  /**
   * Whether `data` is exactly what an encoder writes for this hard state, with or without the
   * fields that are zero. Protobuf would also decode the data of many other records.
   */
  #isCanonical({ term, vote, commit }: HardState, data: Uint8Array): boolean {
    const writer = this.#scratch;
    writer.reset();
    const hasNextTag = (tag: number): boolean => data[writer.length] === tag;
    if (term !== 0 || hasNextTag(0x08)) writer.uintField(1, term);
    if (vote !== 0n || hasNextTag(0x10)) writer.uint64Field(2, vote);
    if (commit !== 0 || hasNextTag(0x18)) writer.uintField(3, commit);
    return equalBytes(writer.view(), data);
  }

  /**
   * Decodes the data of a snapshot record, and returns the snapshot. The end of the log moves to a
   * snapshot that lies beyond it or that discards entries, as a snapshot from the leader can.
   */
  checkSnapshot(data: Uint8Array): WalSnapshot | Violation {
    const snapshot = maybeDecode(decodeWalSnapshot, data);
    if (snapshot === undefined) return violation("a snapshot record that cannot be decoded");

    // If the log has another term at the snapshot's index, the member has discarded the later
    // entries when it received the snapshot, although etcd's reader brings them back. Committed
    // entries stay: etcd may save the entries that arrive together with a snapshot before the
    // snapshot's record.
    const hasCommittedEntriesAfter = snapshot.index < (this.state?.commit ?? 0);
    this.snapshotDiscardsEntries = this.contradicts(snapshot) && !hasCommittedEntriesAfter;

    // Until an entry has been read, the log is known to reach `firstIndex - 1`. A snapshot at or
    // above that index gives the end of the log, as {0, 0} does in a new log. An older snapshot,
    // which was merely recorded in this segment, does not.
    const isAtEnd = snapshot.index > (this.lastIndex ?? this.#firstIndex - 2);
    if (isAtEnd || this.snapshotDiscardsEntries) {
      // The snapshot of index 0 only marks the beginning of a log, and stands for no entry.
      if (snapshot.index > 0) this.#terms.set(snapshot.index, snapshot.term);
      this.lastIndex = snapshot.index;
      this.#lastTerm = snapshot.index > 0 ? snapshot.term : IMPOSSIBLE_TERM;
    }
    if (snapshot.index >= this.#unexplainedCommit) this.#unexplainedCommit = 0;
    return snapshot;
  }

  /**
   * Whether the log has an entry of another term at the snapshot's index. The snapshot then came
   * from a leader, and has replaced entries of this member.
   */
  contradicts({ index, term }: WalSnapshot): boolean {
    if (this.lastIndex === undefined || index === 0 || index > this.lastIndex) return false;
    const entryTerm = this.#terms.at(index);
    return entryTerm !== undefined && entryTerm !== term;
  }

  /** Checks that the log, which ends here, reaches its commit index. */
  checkEnd(): Violation | undefined {
    if (this.#unexplainedCommit === 0) return undefined;
    return violation(
      `commit is ${this.#unexplainedCommit}, but the log ends with entry ${this.lastIndex ?? 0}`,
    );
  }
}

function violation(why: string): Violation {
  return { code: "WAL_SEMANTIC", why };
}

export function isViolation(value: object): value is Violation {
  return "why" in value;
}

function describeType(type: number): string {
  const found = Object.entries(RecordType).find(([, value]) => value === type);
  return found === undefined
    ? `a record of unknown type ${type}`
    : `a record of kind "${found[0]}"`;
}

/** Decodes `data`. Returns undefined if it is not a valid protobuf message of that kind. */
export function maybeDecode<Value>(
  decode: (data: Uint8Array) => Value,
  data: Uint8Array,
): Value | undefined {
  try {
    return decode(data);
  } catch (error) {
    if (error instanceof WireError) return undefined;
    throw error;
  }
}
