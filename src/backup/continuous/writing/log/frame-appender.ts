/**
 * Appends a member's entries to a timeline, one frame at a time.
 *
 * Each frame gets the number after that of the newest frame, the head. It is written on the
 * condition that no object has this number yet. So the bucket decides each race between writers,
 * and a timeline has one order, whoever else writes: another member, another cluster, or a command
 * that seals (ends) the timeline. A writer that loses a number must _attach_ again
 * (`../attach/attacher.ts`), which checks its log against the winner's frame. A bucket without
 * conditional writes cannot decide a race, and Walnut warns of that (`checked-store.ts`).
 *
 * Even with conditional writes, there is one hole. The upkeep merges frames into larger objects.
 * When it has removed a merged frame's own object, the number is free again, and a writer with an
 * old head could take it. Two rules close the hole. A writer that has not confirmed its head
 * recently checks the listing before it writes. And upkeep removes a frame only long after it has
 * seen a later frame.
 */
import type { Entry } from "../../../../base/proto/raft.ts";
import { isInOrder } from "../../../archive/time-order.ts";
import type { SourceStatus } from "../../../service/contract.ts";
import type { BackupDependencies } from "../../dependencies.ts";
import { encodeEntries } from "../../format/entries.ts";
import { encodeFrame, PAYLOAD_BYTES_MAX } from "../../format/frame.ts";
import { logKey } from "../../format/keys.ts";
import { proofAfter } from "../../format/proof.ts";
import type { Position } from "../../format/records.ts";
import { joinParts } from "../../reading/objects.ts";
import type { Head, Timeline } from "../../reading/timeline.ts";
import type { BackupTiming } from "../options.ts";
import type { FramePosition } from "../snapshots.ts";
import type { Arrivals } from "./arrivals.ts";
import type { CommittedLog } from "./committed-log.ts";

export type AppendResult =
  /** A frame of this size is durable, and is the new head. */
  | { readonly kind: "uploaded"; readonly bytes: number }
  /** The member's log shows no new committed entry yet. */
  | { readonly kind: "no-entry" }
  /**
   * The appender cannot be used any more. Its head may be out of date, or the log cannot give the
   * next entry.
   */
  | { readonly kind: "must-attach" };

interface EncodedFrame {
  readonly bytes: Uint8Array;
  /** The position after the frame's last entry. */
  readonly position: Position;
}

export class FrameAppender {
  readonly timeline: Timeline;
  /** The last frame that is known to be durable. */
  head: Head;

  readonly #dependencies: BackupDependencies;
  readonly #timing: BackupTiming;
  readonly #committedLog: CommittedLog;
  /** The frame after the head, until its upload has succeeded. A retry sends the same bytes. */
  #pendingFrame: EncodedFrame | undefined;
  /** The last time at which `head` was known to be the newest frame, on the monotonic clock. */
  #confirmedAt: number;

  /**
   * @param committedLog a reader whose next entry is the entry after the head
   * @param confirmedAt a time before the head was read from the bucket, on the monotonic clock
   */
  constructor(
    dependencies: BackupDependencies,
    timing: BackupTiming,
    timeline: Timeline,
    head: Head,
    committedLog: CommittedLog,
    confirmedAt: number,
  ) {
    this.#dependencies = dependencies;
    this.#timing = timing;
    this.timeline = timeline;
    this.head = head;
    this.#committedLog = committedLog;
    this.#confirmedAt = confirmedAt;
  }

  /**
   * Uploads the next applied entries as one frame. Calls must not overlap.
   *
   * @throws BackupError or DiskError, after which the call may be repeated
   */
  async append(status: SourceStatus, arrivals: Arrivals): Promise<AppendResult> {
    const { clock, store } = this.#dependencies;
    const { confirmedMsMax, frameBytesMax } = this.#timing;

    // 1. Make the frame, unless a failed upload has left it.
    if (this.#pendingFrame === undefined) {
      const entries = await this.#committedLog.read(status, frameBytesMax);
      if (entries === "missing") return { kind: "must-attach" };
      if (entries.length === 0) return { kind: "no-entry" };
      // If an earlier call has failed to encode its frame, the reader is past that frame's entries.
      const followsHead = entries[0]!.index === this.head.position.index + 1;
      if (!followsHead) return { kind: "must-attach" };
      this.#pendingFrame = await this.#encodeFrame(entries, status, arrivals);
    }

    // 2. After a long pause, the next number may be free only because its frame was merged.
    if (clock.now() - this.#confirmedAt > confirmedMsMax) {
      const isHeadNewest = await this.#confirmHead();
      if (!isHeadNewest) return { kind: "must-attach" };
    }

    // 3. Race for the next number.
    const { bytes, position } = this.#pendingFrame;
    const sequence = this.head.sequence + 1;
    const startedAt = clock.now();
    const hasWon = await store.create(logKey(this.timeline.number, sequence), bytes);
    if (!hasWon) return { kind: "must-attach" };

    // 4. The process or the request may have hung for so long that the number had become free
    //    again.
    if (clock.now() - this.#confirmedAt > 2 * confirmedMsMax) return { kind: "must-attach" };

    this.#pendingFrame = undefined;
    this.#confirmedAt = startedAt;
    this.head = { sequence, position, successor: undefined };
    return { kind: "uploaded", bytes: bytes.length };
  }

  /**
   * Returns where the log continues after a snapshot that was just taken at `index`. Frames with
   * later entries may have been uploaded meanwhile, so it goes back from the head.
   */
  async positionAfter(index: number): Promise<FramePosition> {
    let { sequence, position } = this.head;
    const { logBytes } = position;
    while (sequence > 0 && position.index > index) {
      sequence--;
      position = (await this.timeline.head({ sequence })).position;
    }
    return { sequence: sequence + 1, logBytes };
  }

  /** Closes the file of the member's log. */
  close(): Promise<void> {
    return this.#committedLog.close();
  }

  /** Lists the frames from the head on, and returns whether the timeline still ends with the head. */
  async #confirmHead(): Promise<boolean> {
    const startedAt = this.#dependencies.clock.now();
    const { sequence } = this.head;
    const frames = await this.timeline.unmerged(sequence);
    // If the timeline has no frame yet, the listing does not show whether it is still there.
    const isHeadNewest = sequence > 0 && frames.length === 1 && frames[0]!.name === sequence;
    if (isHeadNewest) this.#confirmedAt = startedAt;
    return isHeadNewest;
  }

  /** Makes the frame that follows the head. */
  async #encodeFrame(
    entries: readonly Entry[],
    { voters, memberIds, revision, movedTo }: SourceStatus,
    allArrivals: Arrivals,
  ): Promise<EncodedFrame> {
    const { codec, sha256 } = this.#dependencies;
    const timelineId = this.timeline.record.id;
    const sequence = this.head.sequence + 1;
    const previous = this.head.position;
    const first = entries[0]!.index;
    const last = entries.at(-1)!.index;
    const plainPayload = encodeEntries(timelineId, entries);

    const arrivals = allArrivals.rangesOf(first, last);
    const arrivalTimes = arrivals.map(([, at]) => ({ at }));
    const wasClockSetBack = !isInOrder([previous, ...arrivalTimes]);
    const hasSameRecipients = previous.recipients?.id === codec.recipientsId;
    const position = {
      index: last,
      at: arrivalTimes.at(-1)!.at,
      ...proofAfter(previous, entries),
      voters,
      memberIds,
      revision,
      movedTo,
      logBytes: previous.logBytes + plainPayload.length,
      clockSetBackIndex: wasClockSetBack ? last : previous.clockSetBackIndex,
      recipients: hasSameRecipients
        ? previous.recipients
        : { id: codec.recipientsId, sinceIndex: previous.index },
    };

    const payload = await joinParts(codec.pack([plainPayload]), PAYLOAD_BYTES_MAX);
    const header = {
      timelineId,
      sequence,
      first,
      position,
      arrivals,
      isEncrypted: codec.encrypts,
      plainBytes: plainPayload.length,
    };
    return { bytes: encodeFrame(header, payload, sha256()), position };
  }
}
