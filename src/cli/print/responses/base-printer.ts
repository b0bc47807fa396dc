/**
 * The base class of all printers. Not every format can print every response: `table`, for example,
 * has no form for `get`. A method that a printer does not override therefore reports that the
 * format is not supported, like etcdctl's `printerUnsupported`.
 */
import type { HistoryHash } from "../../../storage/mvcc/hashes/closed-store.ts";
import type {
  MemberAddResponse,
  MemberListResponse,
  MemberPromoteResponse,
  MemberRemoveResponse,
  MemberUpdateResponse,
} from "../../../base/proto/generated/etcdserverpb/cluster.ts";
import type { ResponseHeader } from "../../../base/proto/generated/etcdserverpb/header.ts";
import type {
  DeleteRangeResponse,
  PutResponse,
  ResponseOp,
  RangeResponse,
  TxnResponse,
} from "../../../base/proto/generated/etcdserverpb/kv.ts";
import type {
  AlarmResponse,
  HashKVResponse,
  MoveLeaderResponse,
  StatusResponse,
} from "../../../base/proto/generated/etcdserverpb/maintenance.ts";
import type { WatchResponse } from "../../../base/proto/generated/etcdserverpb/watch.ts";
import type { KeyValue } from "../../../base/proto/generated/mvccpb/kv.ts";
import type { SnapshotStatus } from "../../../recovery/restore/status.ts";
import type { CommandBehaviour } from "../../../base/versions/commands.ts";
import type { Chunks } from "../../../client/calls/chunks.ts";
import { CommandFailure, ExitCode } from "../../io/failure.ts";
import { type RangePiece, readRange } from "./encoded-range.ts";
import type { AtEndpoint } from "./rows.ts";
import { joinIntoWrites, type OutputPart } from "./writes.ts";
import type { CommandIo } from "../../io/command-io.ts";
import type { EndpointHealth, FormattedResponse, Printer, PrinterOptions } from "./printer.ts";

/**
 * Formats one `RangeResponse` in three stages, so that its key-values need not be in memory all at
 * once. An instance serves one response, and may keep state between the calls.
 */
export interface RangeFormat {
  /** Returns the output before the first key-value. */
  begin(header: ResponseHeader | undefined): OutputPart;
  /** Returns the output for the next key-values. It may be called any number of times. */
  keyValues(kvs: Iterable<KeyValue>): Iterable<OutputPart>;
  /** Returns the output after the last key-value. */
  end(fields: Pick<RangeResponse, "more" | "count">): OutputPart;
}

export abstract class BasePrinter implements Printer {
  abstract readonly format: string;
  protected readonly io: CommandIo;
  /** Whether `--hex` is set. */
  protected readonly hex: boolean;
  protected readonly behaviour: CommandBehaviour;

  constructor({ hex, behaviour }: PrinterOptions, io: CommandIo) {
    this.io = io;
    this.hex = hex;
    this.behaviour = behaviour;
  }

  get(response: RangeResponse, valueOnly: boolean): void {
    const format = this.rangeFormat(valueOnly);
    this.write([
      format.begin(response.header),
      ...format.keyValues(response.kvs),
      format.end(response),
    ]);
  }

  async getEncoded(response: Chunks, valueOnly: boolean): Promise<void> {
    const format = this.rangeFormat(valueOnly);
    function* partsOf(piece: RangePiece): Generator<OutputPart> {
      if (piece.isFirst) yield format.begin(piece.header);
      yield* format.keyValues(piece.kvs);
      if (piece.isLast) yield format.end(piece);
    }

    for await (const piece of readRange(response)) {
      for (const bytes of joinIntoWrites(partsOf(piece))) await this.io.outPaced(bytes);
    }
  }

  put(_response: PutResponse): void {
    this.unsupported();
  }

  del(_response: DeleteRangeResponse): void {
    this.unsupported();
  }

  txn(_response: TxnResponse): void {
    this.unsupported();
  }

  memberList(_response: MemberListResponse): void {
    this.unsupported();
  }

  memberAdd(_response: MemberAddResponse): void {
    this.unsupported();
  }

  memberRemove(_id: bigint, _response: MemberRemoveResponse): void {
    this.unsupported();
  }

  memberUpdate(_id: bigint, _response: MemberUpdateResponse): void {
    this.unsupported();
  }

  memberPromote(_id: bigint, _response: MemberPromoteResponse): void {
    this.unsupported();
  }

  moveLeader(_leader: bigint, _target: bigint, _response: MoveLeaderResponse): void {
    this.unsupported();
  }

  alarm(_response: AlarmResponse): void {
    this.unsupported();
  }

  endpointHealth(_list: readonly EndpointHealth[]): void {
    this.unsupported();
  }

  endpointStatus(_list: readonly AtEndpoint<StatusResponse>[]): void {
    this.unsupported();
  }

  endpointHashKv(_list: readonly AtEndpoint<HashKVResponse>[]): void {
    this.unsupported();
  }

  snapshotStatus(_status: SnapshotStatus): void {
    this.unsupported();
  }

  fileHash(_hash: HistoryHash): void {
    this.unsupported();
  }

  watch(_response: WatchResponse): void {
    this.unsupported();
  }

  show(_message: FormattedResponse): void {
    this.unsupported();
  }

  /** Returns the format for one range. A printer supports `get` by overriding this method. */
  protected rangeFormat(_valueOnly: boolean): RangeFormat {
    this.unsupported();
  }

  /** Prints the response to one request of a transaction, as if it were a command of its own. */
  protected operation({ response }: ResponseOp): void {
    switch (response?.$case) {
      case "responseRange":
        this.get(response.value, false);
        return;
      case "responsePut":
        this.put(response.value);
        return;
      case "responseDeleteRange":
        this.del(response.value);
        return;
      case "responseTxn":
      case undefined:
        // The command `txn` cannot send a nested transaction or an empty request.
        return;
    }
  }

  /** Prints a text and a line end. */
  protected line(text: string): void {
    this.io.out(`${text}\n`);
  }

  /** Prints many small parts with few system calls. It does not wait for a slow reader. */
  protected write(parts: Iterable<OutputPart>): void {
    for (const bytes of joinIntoWrites(parts)) this.io.out(bytes);
  }

  protected unsupported(): never {
    throw new CommandFailure(ExitCode.badFeature, `${this.format} not supported as output format`);
  }
}
