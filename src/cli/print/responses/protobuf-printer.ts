/**
 * The format `protobuf`, which prints each response in its wire format, without a length or a
 * separator. It is the counterpart of etcdctl's `pbPrinter`.
 */
import {
  MemberAddResponse,
  MemberListResponse,
  MemberPromoteResponse,
  MemberRemoveResponse,
  MemberUpdateResponse,
} from "../../../base/proto/generated/etcdserverpb/cluster.ts";
import {
  DeleteRangeResponse,
  PutResponse,
  RangeResponse,
  TxnResponse,
} from "../../../base/proto/generated/etcdserverpb/kv.ts";
import {
  AlarmResponse,
  MoveLeaderResponse,
} from "../../../base/proto/generated/etcdserverpb/maintenance.ts";
import { WatchResponse } from "../../../base/proto/generated/etcdserverpb/watch.ts";
import type { KeyValue } from "../../../base/proto/generated/mvccpb/kv.ts";
import { BasePrinter, type RangeFormat } from "./base-printer.ts";
import type { FormattedResponse } from "./printer.ts";

/** The number of key-values that are encoded together. */
const BATCH_KEY_VALUES = 16;

export class ProtobufPrinter extends BasePrinter {
  override readonly format = "protobuf";

  /**
   * Encodes a range as several messages. Protobuf reads messages that follow each other as one
   * message with all their fields.
   */
  protected override rangeFormat(): RangeFormat {
    return {
      begin: (header) => encodeRangeFields({ header }),
      *keyValues(kvs) {
        const batch: KeyValue[] = [];
        for (const kv of kvs) {
          batch.push(kv);
          if (batch.length === BATCH_KEY_VALUES) yield encodeRangeFields({ kvs: batch.splice(0) });
        }
        yield encodeRangeFields({ kvs: batch });
      },
      end: ({ more, count }) => encodeRangeFields({ more, count }),
    };
  }

  override put(response: PutResponse): void {
    this.io.out(PutResponse.encode(response).finish());
  }

  override del(response: DeleteRangeResponse): void {
    this.io.out(DeleteRangeResponse.encode(response).finish());
  }

  override txn(response: TxnResponse): void {
    this.io.out(TxnResponse.encode(response).finish());
  }

  /**
   * etcdctl's output lacks the watch ID, the cancel reason and the fragment flag, so they are
   * cleared here.
   */
  override watch(response: WatchResponse): void {
    this.io.out(
      WatchResponse.encode({ ...response, watchId: 0, cancelReason: "", fragment: false }).finish(),
    );
  }

  override memberList(response: MemberListResponse): void {
    this.io.out(MemberListResponse.encode(response).finish());
  }

  override memberAdd(response: MemberAddResponse): void {
    this.io.out(MemberAddResponse.encode(response).finish());
  }

  override memberRemove(_id: bigint, response: MemberRemoveResponse): void {
    this.io.out(MemberRemoveResponse.encode(response).finish());
  }

  override memberUpdate(_id: bigint, response: MemberUpdateResponse): void {
    this.io.out(MemberUpdateResponse.encode(response).finish());
  }

  override memberPromote(_id: bigint, response: MemberPromoteResponse): void {
    this.io.out(MemberPromoteResponse.encode(response).finish());
  }

  override moveLeader(_leader: bigint, _target: bigint, response: MoveLeaderResponse): void {
    this.io.out(MoveLeaderResponse.encode(response).finish());
  }

  override alarm(response: AlarmResponse): void {
    this.io.out(AlarmResponse.encode(response).finish());
  }

  override show({ protobuf }: FormattedResponse): void {
    this.io.out(protobuf);
  }
}

/** Encodes a `RangeResponse` that has only these fields. */
function encodeRangeFields(fields: Partial<RangeResponse>): Uint8Array {
  const response = { header: undefined, kvs: [], more: false, count: 0, ...fields };
  return RangeResponse.encode(response).finish();
}
