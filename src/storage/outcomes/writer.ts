/**
 * Records the outcomes of the entries that a member applies. It collects them in a block, and
 * passes that block to the `FileWriter`, which does all I/O in the background.
 *
 * A block is written many times while it grows, always at the same offset. A new block for each
 * write would cost a quiet member more bytes for headers than for outcomes.
 *
 * A new file begins with each segment of the log, so that both are purged together, and no block
 * needs the entries of two segments. One also begins wherever the entries do not continue the
 * record: after a start, a snapshot from the leader, or a failure.
 */
import type { Timer } from "../../base/platform/clock.ts";
import type { Entry } from "../../base/proto/raft.ts";
import { kibibytes, mebibytes } from "../../base/units.ts";
import type { WalWriter } from "../wal/writer.ts";
import { FileWriter, type FileWriterDependencies, type RecordPaths } from "./file-writer.ts";
import { BlockEncoder } from "./format.ts";
import type { Outcome } from "./outcome.ts";

/**
 * An outcome is written after this time at the latest, since followers of the log wait for it. A
 * timer with this interval fires together with the member's tick, and so needs no wake-up of its
 * own.
 */
export const WRITE_DELAY_MS = 100;
/** A file ends with the block that takes it past this size, because a reader reads it whole. */
const FILE_BYTES_MAX = mebibytes(1);
/**
 * Deleted keys are recorded only within an allowance, since they would make the record a seventh of
 * the log where most keys end with their leases. The entries replenish the allowance at this rate.
 */
const KEY_BYTES_PER_ENTRY_BYTE = 1 / 256;
export const KEY_ALLOWANCE_BYTES_MAX: number = kibibytes(256);

export interface OutcomeWriterDependencies extends FileWriterDependencies {
  readonly wal: Pick<WalWriter, "beginsSegment">;
}

export class OutcomeWriter {
  readonly #timer: Timer;
  readonly #wal: Pick<WalWriter, "beginsSegment">;
  readonly #files: FileWriter;

  /** The last block, and its offset in the newest file. It is undefined after a failure. */
  #block: BlockEncoder | undefined;
  #blockOffset = 0;
  /** The first index of the newest file. */
  #fileIndex = 0;
  /** The index and the revision with which an entry continues the record. */
  #nextIndex = 0;
  #revision = 0;
  #hasUnwrittenOutcomes = false;
  #keyAllowanceBytes = KEY_ALLOWANCE_BYTES_MAX;

  constructor(dependencies: OutcomeWriterDependencies, paths: RecordPaths) {
    this.#timer = dependencies.clock.every(WRITE_DELAY_MS, () => this.flush());
    this.#wal = dependencies.wal;
    this.#files = new FileWriter(dependencies, paths, () => {
      this.#block = undefined;
    });
  }

  /** Whether `close` has given up on a disk that did not respond, and that still has not. */
  get isHung(): boolean {
    return this.#files.isHung;
  }

  /** Records an entry that has just been applied. It keeps no part of its arguments. */
  add(entry: Entry, outcome: Outcome): void {
    if (!this.#files.isAccepting) return;
    const { index } = entry;
    const revisionBefore = outcome.hasChanges ? outcome.revision - 1 : outcome.revision;

    let block = this.#block;
    const continuesRecord = index === this.#nextIndex && revisionBefore === this.#revision;
    if (block === undefined || !continuesRecord || this.#wal.beginsSegment(index)) {
      block = this.#beginFile(index, revisionBefore);
    } else if (block.isFull) {
      block = this.#beginBlock(block, index, revisionBefore);
    }

    block.add(entry, this.#withinAllowance(entry, outcome));
    this.#nextIndex = index + 1;
    this.#revision = outcome.revision;
    this.#hasUnwrittenOutcomes = true;
  }

  /**
   * Begins to write the outcomes so far. Call it before `db` commits: a restart does not apply the
   * committed entries again, so their outcomes would be missing after a kill.
   */
  flush(): void {
    if (!this.#hasUnwrittenOutcomes || this.#block === undefined) return;
    this.#hasUnwrittenOutcomes = false;
    this.#files.write(this.#fileIndex, this.#blockOffset, this.#block.encode());
  }

  /** The writes in progress, or undefined if there are none. They may hang, but never reject. */
  get pendingWrites(): Promise<void> | undefined {
    return this.#files.work;
  }

  /** Deletes the files whose segments are gone, in the background. */
  purge(): void {
    this.#files.purge();
  }

  /** Writes the remaining outcomes, and waits a short time for that. It never rejects. */
  close(): Promise<void> {
    this.#timer.cancel();
    this.flush();
    return this.#files.close();
  }

  /** Charges an outcome's deleted keys to the allowance, or returns the outcome without them. */
  #withinAllowance({ data }: Entry, outcome: Outcome): Outcome {
    const earnedBytes = data.length * KEY_BYTES_PER_ENTRY_BYTE;
    const allowance = Math.min(this.#keyAllowanceBytes + earnedBytes, KEY_ALLOWANCE_BYTES_MAX);
    const keyBytes = outcome.deletedKeys?.reduce(addKeyBytes, 0) ?? 0;
    if (keyBytes <= allowance) {
      this.#keyAllowanceBytes = allowance - keyBytes;
      return outcome;
    }

    this.#keyAllowanceBytes = allowance;
    const { rejection, branches, foundCounts, hasChanges, revision } = outcome;
    return { rejection, branches, foundCounts, deletedKeys: undefined, hasChanges, revision };
  }

  #beginFile(index: number, revisionBefore: number): BlockEncoder {
    this.flush();
    this.#fileIndex = index;
    this.#blockOffset = 0;
    this.#block = new BlockEncoder(index, revisionBefore);
    return this.#block;
  }

  #beginBlock(fullBlock: BlockEncoder, index: number, revisionBefore: number): BlockEncoder {
    this.flush();
    this.#blockOffset += fullBlock.sizeBytes;
    if (this.#blockOffset >= FILE_BYTES_MAX) return this.#beginFile(index, revisionBefore);
    this.#block = new BlockEncoder(index, revisionBefore);
    return this.#block;
  }
}

/** A key is recorded with its length, which usually takes one byte. */
function addKeyBytes(totalBytes: number, key: Uint8Array): number {
  return totalBytes + 1 + key.length;
}
