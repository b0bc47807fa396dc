/**
 * The default format, `simple`. It prints keys and values as they are, each on its own line, and
 * the cells of a row with commas between them. It is the counterpart of etcdctl's `simplePrinter`.
 */
import type { HistoryHash } from "../../../storage/mvcc/hashes/closed-store.ts";
import type {
  MemberAddResponse,
  MemberListResponse,
  MemberPromoteResponse,
  MemberRemoveResponse,
  MemberUpdateResponse,
} from "../../../base/proto/generated/etcdserverpb/cluster.ts";
import type {
  DeleteRangeResponse,
  PutResponse,
  TxnResponse,
} from "../../../base/proto/generated/etcdserverpb/kv.ts";
import {
  type AlarmResponse,
  AlarmType,
  type HashKVResponse,
  type StatusResponse,
} from "../../../base/proto/generated/etcdserverpb/maintenance.ts";
import type { WatchResponse } from "../../../base/proto/generated/etcdserverpb/watch.ts";
import type { KeyValue } from "../../../base/proto/generated/mvccpb/kv.ts";
import type { SnapshotStatus } from "../../../recovery/restore/status.ts";
import { hexEscaped } from "../../io/go-text.ts";
import {
  type AtEndpoint,
  fileHashRows,
  hashRows,
  memberRows,
  type Rows,
  snapshotRows,
  statusRows,
} from "./rows.ts";
import { LINE_END, type OutputPart } from "./writes.ts";
import { BasePrinter, type RangeFormat } from "./base-printer.ts";
import { alarmName, eventTypeName } from "./enum-names.ts";
import type { EndpointHealth, FormattedResponse } from "./printer.ts";

export class SimplePrinter extends BasePrinter {
  override readonly format = "simple";

  protected override rangeFormat(valueOnly: boolean): RangeFormat {
    return { begin: () => "", keyValues: (kvs) => this.#keyValues(kvs, valueOnly), end: () => "" };
  }

  override put(response: PutResponse): void {
    this.line("OK");
    if (response.prevKv !== undefined) this.write(this.#keyValues([response.prevKv]));
  }

  override del(response: DeleteRangeResponse): void {
    this.line(String(response.deleted));
    this.write(this.#keyValues(response.prevKvs));
  }

  override txn(response: TxnResponse): void {
    this.line(response.succeeded ? "SUCCESS" : "FAILURE");
    for (const operation of response.responses) {
      this.line("");
      this.operation(operation);
    }
  }

  override memberList(response: MemberListResponse): void {
    this.#printRows(memberRows(response));
  }

  override memberAdd({ header, member }: MemberAddResponse): void {
    const namesLearner = member?.isLearner === true && this.behaviour.memberAddNamesLearner;
    const role = namesLearner ? " as learner" : "";
    this.line(
      `Member ${paddedId(member?.ID)} added${role} to cluster ${paddedId(header?.clusterId)}`,
    );
  }

  override memberRemove(id: bigint, { header }: MemberRemoveResponse): void {
    this.line(`Member ${paddedId(id)} removed from cluster ${paddedId(header?.clusterId)}`);
  }

  override memberUpdate(id: bigint, { header }: MemberUpdateResponse): void {
    this.line(`Member ${paddedId(id)} updated in cluster ${paddedId(header?.clusterId)}`);
  }

  override memberPromote(id: bigint, { header }: MemberPromoteResponse): void {
    this.line(`Member ${paddedId(id)} promoted in cluster ${paddedId(header?.clusterId)}`);
  }

  override moveLeader(leader: bigint, target: bigint): void {
    this.line(`Leadership transferred from ${leader.toString(16)} to ${target.toString(16)}`);
  }

  override alarm(response: AlarmResponse): void {
    for (const { memberID, alarm } of response.alarms) {
      // etcdctl prints the text form of the protobuf message, which omits fields that are zero.
      const memberField = memberID === 0n ? "" : `memberID:${memberID} `;
      const alarmField = alarm === AlarmType.NONE ? "" : `alarm:${alarmName(alarm)} `;
      const text = memberField + alarmField;
      this.line(this.behaviour.alarmEndsWithSpace ? text : text.trimEnd());
    }
  }

  override endpointHealth(list: readonly EndpointHealth[]): void {
    for (const { endpoint, took, error } of list) {
      if (error === "") {
        this.line(`${endpoint} is healthy: successfully committed proposal: took = ${took}`);
      } else {
        this.io.err(`${endpoint} is unhealthy: failed to commit proposal: ${error}\n`);
      }
    }
  }

  override endpointStatus(list: readonly AtEndpoint<StatusResponse>[]): void {
    this.#printRows(statusRows(list, this.behaviour));
  }

  override endpointHashKv(list: readonly AtEndpoint<HashKVResponse>[]): void {
    this.#printRows(hashRows(list, this.behaviour));
  }

  override snapshotStatus(status: SnapshotStatus): void {
    this.#printRows(snapshotRows(status, this.behaviour));
  }

  override fileHash(hash: HistoryHash): void {
    this.#printRows(fileHashRows(hash));
  }

  override watch({ events }: WatchResponse): void {
    this.write(this.#events(events));
  }

  override show({ simple }: FormattedResponse): void {
    this.io.out(simple);
  }

  #printRows({ cells }: Rows): void {
    for (const row of cells) this.line(row.join(", "));
  }

  /** Yields a line for each key and a line for each value. */
  *#keyValues(kvs: Iterable<KeyValue>, valueOnly = false): Generator<OutputPart> {
    for (const { key, value } of kvs) {
      if (!valueOnly) {
        yield this.hex ? hexEscaped(key) : key;
        yield LINE_END;
      }
      yield this.hex ? hexEscaped(value) : value;
      yield LINE_END;
    }
  }

  /** Yields each event's type, its previous key-value if it has one, and its new key-value. */
  *#events(events: WatchResponse["events"]): Generator<OutputPart> {
    for (const { type, kv, prevKv } of events) {
      yield `${eventTypeName(type)}\n`;
      yield* this.#keyValues([prevKv, kv].filter((keyValue) => keyValue !== undefined));
    }
  }
}

/** Formats an ID like Go's `%16x`, which pads with spaces. */
function paddedId(id: bigint | undefined): string {
  return (id ?? 0n).toString(16).padStart(16);
}
