/**
 * Serves the bytes of a member's log, so that a command on another machine can read them as it
 * reads a data directory. The command does all decoding, so a filter costs the member nothing.
 *
 * Each call is short, and is checked by itself. So a withdrawn permission ends a reading at its
 * next call, and the member keeps no state for a reader.
 *
 * Large reads are background work. Each has a reservation in the budget for responses, and all of
 * them together use only the time that other calls leave free. Listings and small reads go ahead of
 * them, so that a follower of the log does not wait behind those who fetch all of it.
 */
import { randomUUID } from "node:crypto";
import { RecycledBuffers } from "../../../base/collections/recycled-buffers.ts";
import { LOG_READ_BYTES_MAX, LOG_WAIT_MS } from "../../../base/limits.ts";
import { BackgroundPacer } from "../../../base/platform/background-pacer.ts";
import { ByteBudget } from "../../../base/platform/byte-budget.ts";
import { Lane } from "../../../base/platform/lane.ts";
import { SMALL_RESPONSE_BYTES } from "../../../base/platform/work-memory.ts";
import { varintSize, writeVarint } from "../../../base/proto/fast/varint.ts";
import {
  type ListedFile,
  ListRequest,
  ListResponse,
  ReadRequest,
} from "../../../base/proto/generated/walnutpb/log.ts";
import { mebibytes } from "../../../base/units.ts";
import type { Call, MessageInParts } from "../../../net/grpc/handler.ts";
import { GrpcError, GrpcStatus } from "../../../net/grpc/status.ts";
import { rethrowUnreported } from "../../auth/errors.ts";
import { checkCall, decodeRequest, type ServiceDependencies } from "../request-handling.ts";
import { requireLogReader } from "./caller.ts";
import { ServedFiles, type WrittenEnd } from "./served-files.ts";

/** A waiting listing checks the member's state at this interval, so that writes need not tell it. */
const CHECK_INTERVAL_MS = 20;
/** A listing waits this long for the outcomes to be written. */
const RECORD_WAIT_MS_MAX = 1_000;
/** The budget for unsent reads on a member that has no memory limit. */
const UNSENT_BYTES_MAX = mebibytes(32);
/** An estimate of the time for which encrypting and sending a byte occupies the event loop. */
const WORK_MS_PER_BYTE = 2e-6;
/** The protobuf tag of the field `data` of `ReadResponse`. */
const DATA_TAG = 0x0a;

export class LogService {
  readonly #dependencies: ServiceDependencies;
  readonly #run = randomUUID();
  readonly #files: ServedFiles;
  readonly #budget: ByteBudget;
  readonly #buffers = new RecycledBuffers();
  readonly #largeReads = new Lane();
  readonly #pacer: BackgroundPacer;
  #listedOutcomes: readonly ListedFile[] = [];

  constructor(dependencies: ServiceDependencies) {
    const { clock, member } = dependencies;
    this.#dependencies = dependencies;
    this.#files = new ServedFiles(member.files.disk, member.files.layout);
    this.#budget = member.memory?.responses ?? new ByteBudget(UNSENT_BYTES_MAX, clock);
    this.#pacer = new BackgroundPacer(clock, { writes: () => member.files.appliedIndex });
  }

  /** Serves `List`. */
  async *list(bytes: Uint8Array, call: Call): AsyncGenerator<Uint8Array> {
    const { clock, member } = this.#dependencies;
    const { awaitedIndex } = decodeRequest(ListRequest, bytes);
    // `undo` asks on behalf of any user, which is no reason to advise giving that user the role root.
    await this.#admit(call).catch(rethrowUnreported);

    const deadline = clock.now() + LOG_WAIT_MS;
    while (member.files.appliedIndex < awaitedIndex && clock.now() < deadline) {
      await this.#pause(call);
    }

    // An entry is written, then applied, and then its outcome is recorded. The listing goes
    // backwards, so that the segments have every entry that its other parts speak of.
    const { appliedIndex } = member.files;
    const outcomes = await this.#listOutcomes();
    const segments = await this.#files.listSegments(await this.#logEnd(call));
    const files = [...segments, ...outcomes, ...(await this.#files.listSnapshots())];

    const header = member.requests.header();
    yield ListResponse.encode({ header, run: this.#run, appliedIndex, files }).finish();
  }

  /** Serves `Read`. */
  async *read(bytes: Uint8Array, call: Call): AsyncGenerator<MessageInParts> {
    const request = decodeRequest(ReadRequest, bytes);
    await this.#admit(call);
    if (request.run !== this.#run) {
      throw new GrpcError(
        GrpcStatus.aborted,
        "walnut: the listing is from another run of a member",
      );
    }

    const length = Math.min(request.length, LOG_READ_BYTES_MAX);
    if (length <= SMALL_RESPONSE_BYTES) {
      yield await this.#readFile({ ...request, length }, call);
      return;
    }

    const reservation = this.#budget.reservationFor(call.peer);
    try {
      await reservation.take(length, call);
      const response = await this.#largeReads.run(async () => {
        call.signal.throwIfAborted();
        await this.#pacer.pauseAfter(length * WORK_MS_PER_BYTE);
        return this.#readFile({ ...request, length }, call);
      });
      yield { ...response, room: reservation };
    } finally {
      reservation.release();
    }
  }

  async #admit(call: Call): Promise<void> {
    checkCall(this.#dependencies, call, "stream", true);
    await requireLogReader(this.#dependencies.member.access, call);
  }

  async #readFile({ name, offset, length }: ReadRequest, call: Call): Promise<MessageInParts> {
    const buffers = this.#buffers;
    const buffer = buffers.take(length);
    const count = await this.#files.read(name, buffer.subarray(0, length), offset);
    // The permission may have been withdrawn while the call waited.
    await requireLogReader(this.#dependencies.member.access, call);
    if (count === undefined) {
      throw new GrpcError(GrpcStatus.notFound, "walnut: the log has no such file");
    }

    const head = new Uint8Array(1 + varintSize(count));
    head[0] = DATA_TAG;
    writeVarint(head, 1, count);
    return {
      size: head.length + count,
      *parts() {
        yield head;
        yield buffer.subarray(0, count);
        buffers.give(buffer);
      },
    };
  }

  /**
   * Lists the record once it has the outcomes of all applied entries. If its disk hangs, it is not
   * touched, so that the log can still be served.
   */
  async #listOutcomes(): Promise<readonly ListedFile[]> {
    const { clock, member } = this.#dependencies;
    const { outcomes } = member.files;
    outcomes.flush();
    const { promise: isWritten, resolve } = Promise.withResolvers<boolean>();
    const timer = clock.after(RECORD_WAIT_MS_MAX, () => resolve(false));
    void Promise.resolve(outcomes.pendingWrites).then(() => resolve(true));
    if (await isWritten) this.#listedOutcomes = await this.#files.listOutcomes();
    timer.cancel();
    return this.#listedOutcomes;
  }

  /** Returns the end of the log. During a cut it waits, because the new segment has no name yet. */
  async #logEnd(call: Call): Promise<WrittenEnd> {
    for (;;) {
      const end = this.#dependencies.member.files.logEnd();
      if (end !== undefined) return end;
      await this.#pause(call);
    }
  }

  /** Waits for a moment, and throws if the caller has gone. */
  async #pause({ signal }: Call): Promise<void> {
    const { clock } = this.#dependencies;
    await new Promise<void>((resolve) => void clock.after(CHECK_INTERVAL_MS, resolve));
    signal.throwIfAborted();
  }
}
