/**
 * Checks each save before a byte of it is written. It applies the same rules as the reader
 * (`../format/log-rules.ts`). Otherwise the log could acknowledge a save, and then reject it as
 * corruption after a restart. etcd has no such check.
 *
 * A log can end after any save, so each save must also be a valid end of the log.
 */
import { checkBytes } from "../../../base/binary/bytes.ts";
import { InvariantError } from "../../../base/errors.ts";
import { EntryType, type Entry, type HardState } from "../../../base/proto/raft.ts";
import { encodeWalSnapshot, type WalSnapshot } from "../../../base/proto/wal.ts";
import { EntryFields } from "../format/entry-fields.ts";
import { isViolation, LogRules } from "../format/log-rules.ts";

const MEMBER_ID_MAX = 2n ** 64n - 1n;

/** An untyped program may leave out the type of a normal entry. */
type EntryWithOptionalType = Omit<Entry, "type"> & Partial<Entry>;

/**
 * Checks the saves of one writer, in order. It cannot be used after it has thrown, because the
 * rules may have seen half of a save.
 */
export class SaveCheck {
  readonly #rules: LogRules;

  /**
   * @param rules the rules that have checked the log while it was read. A new log gets new rules,
   *   which begin at index 0
   */
  constructor(
    lastIndex: number,
    state: HardState | undefined,
    rules = new LogRules(new EntryFields(), 0, 0),
  ) {
    this.#rules = rules;
    rules.lastIndex ??= lastIndex;
    rules.state = state;
  }

  /**
   * Checks that a save can follow the earlier saves, and that the log can end with it.
   *
   * @throws TypeError for a value of the wrong type; InvariantError for a broken rule
   */
  checkSave(state: HardState | undefined, entries: readonly Entry[]): void {
    const rules = this.#rules;
    for (const entry of entries) this.#checkEntry(entry);
    if (state !== undefined) this.#checkState(state);

    // `isAheadOfState` says that an entry has a higher term than the last hard state. The reader
    // would take that for an interrupted save, and drop the entry.
    if (rules.isAheadOfState) {
      throw new InvariantError(
        `entries after term ${rules.state!.term} need a state of their term in the same save`,
      );
    }
    if ((rules.state?.commit ?? 0) > rules.lastIndex!) {
      throw new InvariantError(
        `commit is ${rules.state!.commit}, but the log ends with entry ${rules.lastIndex!}`,
      );
    }
  }

  /**
   * Checks that a snapshot record can follow the earlier saves. Returns a copy of the snapshot,
   * which the caller of the writer cannot change while it waits in the queue.
   *
   * @throws TypeError for a value of the wrong type; InvariantError for a broken rule
   */
  checkSnapshot(snapshot: WalSnapshot): WalSnapshot {
    const rules = this.#rules;
    const { index, term } = snapshot;
    // This test must come first, because `rules.checkSnapshot` moves the end of the log to the
    // snapshot.
    const contradictsLog = rules.contradicts(snapshot);
    const copy = rules.checkSnapshot(encodeWalSnapshot(snapshot));
    throwIfViolation(copy);

    // The snapshot of index 0 marks the beginning of a log, and has term 0. A leader's snapshot may
    // have another term than the entry at its index, but only if that entry is not committed.
    const isCommitted = index <= (rules.state?.commit ?? 0);
    const hasWrongTerm = index === 0 ? term !== 0 : contradictsLog && isCommitted;
    if (hasWrongTerm) {
      throw new InvariantError(
        `the snapshot of index ${index} has term ${term}, and the committed log has another`,
      );
    }
    return copy as WalSnapshot;
  }

  #checkState(state: HardState): void {
    const { term, vote, commit } = state;
    const isVoteValid = typeof vote === "bigint" && vote >= 0n && vote <= MEMBER_ID_MAX;
    if (!isWholeNumber(term) || !isWholeNumber(commit) || !isVoteValid) {
      throw new TypeError(
        "a state needs whole numbers as term and commit, and an unsigned 64-bit bigint as vote",
      );
    }
    throwIfViolation(this.#rules.checkHardState(state));
  }

  #checkEntry({ type = EntryType.normal, term, index, data }: EntryWithOptionalType): void {
    checkBytes(data, "the data of an entry");
    const isTypeValid = isWholeNumber(type) && type <= EntryType.confChangeV2;
    if (!isWholeNumber(term) || !isWholeNumber(index) || !isTypeValid) {
      throw new TypeError("an entry needs whole numbers as term and index, and the type 0, 1 or 2");
    }
    if (term === 0) throw new InvariantError(`entry ${index} of term 0`);

    // The rules take the entry from their reused `fields`, as they do while a log is read.
    const { fields } = this.#rules;
    fields.type = type;
    fields.term = term;
    fields.index = index;
    fields.dataStart = 0;
    fields.dataEnd = data.length;
    throwIfViolation(this.#rules.checkEntry());
  }
}

function isWholeNumber(value: number): boolean {
  return Number.isSafeInteger(value) && value >= 0;
}

function throwIfViolation(result: object | undefined): void {
  if (result !== undefined && isViolation(result)) throw new InvariantError(result.why);
}
