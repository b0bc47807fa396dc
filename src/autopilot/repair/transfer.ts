/**
 * Copies the `db` of a running member to a member whose own `db` is damaged, as one of autopilot's
 * repairs. Raft cannot do that, because it sends a snapshot only to a follower whose log is
 * behind.
 *
 * The damaged member does not download the file, since anybody who reaches a peer port could then
 * read all keys. Instead it names the member that should send the file (the _source_) in the status
 * report that members regularly request from each other (`../report.ts`). When the source next
 * reads that report, it sends the file in pieces to the peer URL that the cluster has for the
 * damaged member, as a leader sends a snapshot. The response to each piece says how many bytes have
 * arrived.
 */
import { CodedError } from "../../base/errors.ts";
import type { DiskFile } from "../../base/platform/disk.ts";
import { memberIdText, type Member as ClusterMember } from "../../storage/membership/member.ts";
import {
  ATTACHMENT_BYTES_MAX,
  type LocalIdentity,
} from "../../storage/membership/peer-transport.ts";
import type { Member } from "../../server/member/member.ts";
import { decodeReport, encode, type Piece, type RepairReport, type Wanted } from "../report.ts";
import type { Run } from "../run.ts";
import type { SurveyResponse } from "../survey.ts";

/** How many times the source tries to send one piece. */
const ATTEMPTS_MAX = 4;

/**
 * Asks the member `from` for its `db`, and writes it to `path`.
 *
 * @returns true when the whole file is durable, and false if the transfer has stalled
 * @throws DiskError; the cause of the run's end
 */
export async function receiveDatabase(
  run: Run,
  local: LocalIdentity,
  from: bigint,
  path: string,
): Promise<boolean> {
  const { platform, timing } = run.context;
  const file = await platform.disk.open(path, "replace");
  const receiver = new DatabaseReceiver(file, local, from, run.responder.randomId());
  run.responder.repair = ({ piece }, read) => receiver.respond(piece, read);
  try {
    let seenBytes = 0;
    let progressAt = platform.clock.now();
    while (receiver.receivedBytes !== receiver.totalBytes) {
      await run.pause(timing.busyRoundMs);
      if (receiver.failure !== undefined) throw receiver.failure;
      if (receiver.receivedBytes > seenBytes) {
        seenBytes = receiver.receivedBytes;
        progressAt = platform.clock.now();
      }
      if (platform.clock.now() - progressAt >= timing.checkMs) return false;
    }
    await file.sync();
    return true;
  } finally {
    run.responder.repair = undefined;
    await receiver.close();
  }
}

/** Writes the pieces of one transfer to a file, in order and one at a time. */
class DatabaseReceiver {
  receivedBytes = 0;
  /** The size of the whole file; undefined until the first piece is written. */
  totalBytes: number | undefined;
  /** The error of a write that has failed. */
  failure: Error | undefined;
  readonly #file: DiskFile;
  readonly #clusterId: bigint;
  readonly #wanted: Omit<Wanted, "receivedBytes">;
  /** Whether a piece is being read or written. A repeat of that piece is ignored meanwhile. */
  #isBusy = false;
  #isClosed = false;
  /** The last write, which `close` waits for. */
  #writing: Promise<void> | undefined;

  constructor(
    file: DiskFile,
    { clusterId, memberId }: LocalIdentity,
    from: bigint,
    transfer: bigint,
  ) {
    this.#file = file;
    this.#clusterId = clusterId;
    this.#wanted = { memberId, from, transfer };
  }

  /**
   * Responds to any question from a peer with the state of the transfer. If the question carries
   * the next piece, that piece is written first. Any other piece is ignored.
   *
   * @param read reads the bytes that are attached to the question
   */
  async respond(
    piece: Piece | undefined,
    read: (() => Promise<Uint8Array>) | undefined,
  ): Promise<RepairReport> {
    const isNext =
      piece?.transfer === this.#wanted.transfer &&
      piece.clusterId === this.#clusterId &&
      piece.offset === this.receivedBytes;
    if (isNext && read !== undefined && !this.#isBusy) {
      this.#isBusy = true;
      try {
        const bytes = await read();
        if (!this.#isClosed) {
          this.#writing = this.#write(piece, bytes);
          await this.#writing;
        }
      } finally {
        this.#isBusy = false;
      }
    }
    return { wanted: { ...this.#wanted, receivedBytes: this.receivedBytes } };
  }

  async #write({ offset, totalBytes }: Piece, bytes: Uint8Array): Promise<void> {
    try {
      await this.#file.write([bytes], offset);
      this.receivedBytes = offset + bytes.length;
      this.totalBytes = totalBytes;
    } catch (error) {
      if (!(error instanceof CodedError)) throw error;
      this.failure = error;
    }
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#writing;
    await this.#file.close();
  }
}

/** Sends `db` to the members that have chosen this member as their source, to one member at a time. */
export class DatabaseSender {
  readonly #run: Run;
  readonly #member: Member;
  /** By member ID, the last transfer that was begun. A transfer is never begun twice. */
  readonly #lastTransferIds = new Map<bigint, bigint>();
  /** Whether a transfer is running. */
  #isBusy = false;

  constructor(run: Run, member: Member) {
    this.#run = run;
    this.#member = member;
  }

  /** Begins a transfer if a member's report asks for one, and no transfer is running. */
  onRound(responses: readonly SurveyResponse[]): void {
    for (const wanted of responses.flatMap(({ report }) => report?.repair?.wanted ?? [])) {
      const to = this.#member.steering.members().find(({ id }) => id === wanted.memberId);
      if (this.#isBusy || to === undefined || wanted.from !== this.#member.memberId) continue;
      if (this.#lastTransferIds.get(to.id) === wanted.transfer) continue;
      this.#lastTransferIds.set(to.id, wanted.transfer);
      this.#isBusy = true;
      this.#send(to, wanted.transfer)
        .catch((error: unknown) => this.#onFailure(error))
        .finally(() => {
          this.#isBusy = false;
        });
    }
  }

  #onFailure(error: unknown): void {
    if (!(error instanceof CodedError) || this.#run.aborted) {
      this.#run.fail(error);
    } else {
      this.#run.context.platform.log.warn("failed to send db to a damaged member", {
        error: error.message,
      });
    }
  }

  async #send(to: ClusterMember, transfer: bigint): Promise<void> {
    const { clusterId, files } = this.#member;
    this.#run.context.journal.onAction(
      "repair",
      "send",
      `${to.name} (${memberIdText(to.id)}) needs a copy of the database`,
    );
    const { totalBytes, chunks } = await files.copyDatabase(new Uint8Array(ATTACHMENT_BYTES_MAX));
    let offset = 0;
    for await (const chunk of chunks) {
      const piece = { clusterId, transfer, offset, totalBytes };
      // Send a copy of the bytes, because an attempt that has timed out may still be reading them.
      const hasArrived = await this.#sendPiece(to, piece, chunk.slice());
      if (!hasArrived) return;
      offset += chunk.length;
    }
  }

  /** Returns whether the piece has arrived. If it has not, the receiver asks for a new transfer. */
  async #sendPiece({ peerUrls }: ClusterMember, piece: Piece, bytes: Uint8Array): Promise<boolean> {
    const run = this.#run;
    const { timing } = run.context;
    const question = encode({ id: this.#member.memberId, piece });
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
      if (attempt > 0) await run.pause(timing.busyRoundMs);
      run.throwIfAborted();
      const response = await run.ports.transport!.autopilot.ask(
        peerUrls,
        question,
        timing.checkMs / ATTEMPTS_MAX,
        bytes,
      );
      if (typeof response !== "object") continue;
      const wanted = decodeReport(response.text).repair?.wanted;
      if (wanted?.transfer !== piece.transfer) return false;
      if (wanted.receivedBytes > piece.offset) return true;
    }
    return false;
  }
}
