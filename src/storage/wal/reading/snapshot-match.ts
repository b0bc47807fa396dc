/**
 * Checks that a log and the snapshot at which it is opened belong together. They do only if the log
 * has a record with the snapshot's index and term. etcd's `ReadAll` also rejects another term
 * (`ErrSnapshotMismatch`). But it reports a missing record (`ErrSnapshotNotFound`) only if the log
 * is opened for reading, and not if it is opened for writing.
 */
import type { WalSnapshot } from "../../../base/proto/wal.ts";
import type { SnapshotPoint } from "../arguments.ts";
import { WalError } from "../errors.ts";
import type { SegmentOffset } from "./reader.ts";

export class SnapshotMatch {
  readonly #expected: SnapshotPoint;
  #isFound = false;

  constructor(expected: SnapshotPoint) {
    this.#expected = expected;
  }

  /**
   * Compares a snapshot record of the log with the expected snapshot.
   *
   * @throws WalError `WAL_SNAPSHOT_MISMATCH` if it has the same index, but another term
   */
  onRecord(snapshot: WalSnapshot, position: SegmentOffset): void {
    if (snapshot.index !== this.#expected.index) return;
    if (snapshot.term !== this.#expected.term) {
      const finding = `${position.segment}, byte ${position.offset}: the snapshot of index ${snapshot.index} has term ${snapshot.term} in the log and term ${this.#expected.term} in the snapshot file`;
      const advice = "the file belongs to another log: move it away and start again";
      throw new WalError("WAL_SNAPSHOT_MISMATCH", { finding, advice }, position);
    }
    this.#isFound = true;
  }

  /**
   * Call this when the whole log has been read.
   *
   * @param segment the name of the first segment that was read, for the error
   * @throws WalError `WAL_SNAPSHOT_NOT_FOUND` if the log had no record of the expected snapshot
   */
  requireFound(directory: string, segment: string): void {
    if (this.#isFound) return;
    const finding = `${directory}: the log, read from ${segment} on, has no record of the snapshot of index ${this.#expected.index} and term ${this.#expected.term}`;
    const advice =
      "the log and the snapshot belong to different histories: restore the matching files, or restore this member from a snapshot";
    throw new WalError("WAL_SNAPSHOT_NOT_FOUND", { finding, advice }, { segment, offset: 0 });
  }
}
