/**
 * The format `fields`, which prints a line `"Name" : value` for each field of a response, so that
 * scripts can pick lines with `grep`. It is the counterpart of etcdctl's `fieldsPrinter`.
 */
import { signedLeaseText } from "../../../base/display/lease-text.ts";
import { utf8FromText } from "../../../base/binary/text.ts";
import type { HistoryHash } from "../../../storage/mvcc/hashes/closed-store.ts";
import type { MemberListResponse } from "../../../base/proto/generated/etcdserverpb/cluster.ts";
import type { ResponseHeader } from "../../../base/proto/generated/etcdserverpb/header.ts";
import type {
  DeleteRangeResponse,
  PutResponse,
  TxnResponse,
} from "../../../base/proto/generated/etcdserverpb/kv.ts";
import type {
  AlarmResponse,
  HashKVResponse,
  StatusResponse,
} from "../../../base/proto/generated/etcdserverpb/maintenance.ts";
import type { WatchResponse } from "../../../base/proto/generated/etcdserverpb/watch.ts";
import type { KeyValue } from "../../../base/proto/generated/mvccpb/kv.ts";
import type { SnapshotStatus } from "../../../recovery/restore/status.ts";
import { quoteBytes } from "../../../base/go/go-quote.ts";
import type { AtEndpoint } from "./rows.ts";
import type { OutputPart } from "./writes.ts";
import { BasePrinter, type RangeFormat } from "./base-printer.ts";
import { alarmName, eventTypeName } from "./enum-names.ts";
import type { EndpointHealth, FormattedResponse } from "./printer.ts";

export class FieldsPrinter extends BasePrinter {
  override readonly format = "fields";

  protected override rangeFormat(): RangeFormat {
    return {
      begin: (header) => this.#headerText(header),
      keyValues: (kvs) => this.#keyValues("", kvs),
      end: ({ more, count }) => `"More" : ${more}\n"Count" : ${count}\n`,
    };
  }

  override put(response: PutResponse): void {
    this.#printHeader(response.header);
    if (response.prevKv !== undefined) this.write(this.#keyValues("Prev", [response.prevKv]));
  }

  override del(response: DeleteRangeResponse): void {
    this.#printHeader(response.header);
    this.line(`"Deleted" : ${response.deleted}`);
    this.write(this.#keyValues("Prev", response.prevKvs));
  }

  override txn(response: TxnResponse): void {
    this.#printHeader(response.header);
    this.line(`"Succeeded" : ${response.succeeded}`);
    for (const operation of response.responses) this.operation(operation);
  }

  override watch(response: WatchResponse): void {
    this.write(this.#events(response));
  }

  override memberList(response: MemberListResponse): void {
    this.#printHeader(response.header);
    for (const member of response.members) {
      this.line(`"ID" : ${this.#idText(member.ID)}`);
      this.line(`"Name" : ${quoteUtf8(member.name)}`);
      for (const url of member.peerURLs) this.line(`"PeerURL" : ${quoteUtf8(url)}`);
      for (const url of member.clientURLs) this.line(`"ClientURL" : ${quoteUtf8(url)}`);
      this.line(`"IsLearner" : ${member.isLearner}`);
      this.line("");
    }
  }

  override alarm(response: AlarmResponse): void {
    this.#printHeader(response.header);
    for (const { memberID, alarm } of response.alarms) {
      this.line(`"MemberID" : ${this.#idText(memberID)}`);
      this.line(`"AlarmType" : ${alarmName(alarm)}`);
      this.line("");
    }
  }

  override endpointHealth(list: readonly EndpointHealth[]): void {
    for (const { endpoint, health, took, error } of list) {
      this.line(`"Endpoint" : ${quoteUtf8(endpoint)}`);
      this.line(`"Health" : ${health}`);
      this.line(`"Took" : ${took}`);
      this.line(`"Error" : ${error}`);
      this.line("");
    }
  }

  override endpointStatus(list: readonly AtEndpoint<StatusResponse>[]): void {
    const { statusShowsStorage } = this.behaviour;
    for (const { endpoint, response } of list) {
      this.#printHeader(response.header);
      this.line(`"Version" : ${quoteUtf8(response.version)}`);
      if (statusShowsStorage) this.line(`"StorageVersion" : ${quoteUtf8(response.storageVersion)}`);
      this.line(`"DBSize" : ${response.dbSize}`);
      if (statusShowsStorage) {
        this.line(`"DBSizeInUse" : ${response.dbSizeInUse}`);
        this.line(`"DBSizeQuota" : ${response.dbSizeQuota}`);
      }
      this.line(`"Leader" : ${response.leader}`);
      this.line(`"IsLearner" : ${response.isLearner}`);
      this.line(`"RaftIndex" : ${response.raftIndex}`);
      this.line(`"RaftTerm" : ${response.raftTerm}`);
      this.line(`"RaftAppliedIndex" : ${response.raftAppliedIndex}`);
      this.line(`"Errors" : [${response.errors.join(" ")}]`);
      this.line(`"Endpoint" : ${quoteUtf8(endpoint)}`);
      if (statusShowsStorage) {
        this.line(
          `"DowngradeTargetVersion" : ${quoteUtf8(response.downgradeInfo?.targetVersion ?? "")}`,
        );
        this.line(`"DowngradeEnabled" : ${response.downgradeInfo?.enabled ?? false}`);
      }
      this.line("");
    }
  }

  override endpointHashKv(list: readonly AtEndpoint<HashKVResponse>[]): void {
    for (const { endpoint, response } of list) {
      this.#printHeader(response.header);
      this.line(`"Endpoint" : ${quoteUtf8(endpoint)}`);
      this.line(`"Hash" : ${response.hash}`);
      if (this.behaviour.hashShowsRevision) this.line(`"HashRevision" : ${response.hashRevision}`);
      this.line("");
    }
  }

  override snapshotStatus({
    hash,
    revision,
    totalKeys,
    totalBytes,
    version,
  }: SnapshotStatus): void {
    this.line(`"Hash" : ${hash}`);
    this.line(`"Revision" : ${revision}`);
    this.line(`"Keys" : ${totalKeys}`);
    this.line(`"Size" : ${totalBytes}`);
    if (this.behaviour.snapshotShowsVersion) this.line(`"Version" : ${version}`);
  }

  override fileHash({ hash, revision, compactRevision }: HistoryHash): void {
    this.line(`"Hash" : ${hash}`);
    this.line(`"Hash revision" : ${revision}`);
    this.line(`"Compact revision" : ${compactRevision}`);
  }

  override show({ header, fields }: FormattedResponse): void {
    if (fields === undefined) this.unsupported();
    this.#printHeader(header);
    for (const line of fields) this.line(line);
  }

  get #hasHexIds(): boolean {
    return this.hex && this.behaviour.fieldsShowHexIds;
  }

  #idText(id = 0n): string {
    return id.toString(this.#hasHexIds ? 16 : 10);
  }

  #headerText(header: ResponseHeader | undefined): string {
    const revision = header?.revision ?? 0;
    const showsRevision = revision > 0 || this.behaviour.fieldsShowZeroRevision;
    return (
      `"ClusterID" : ${this.#idText(header?.clusterId)}\n` +
      `"MemberID" : ${this.#idText(header?.memberId)}\n` +
      (showsRevision ? `"Revision" : ${revision}\n` : "") +
      `"RaftTerm" : ${header?.raftTerm ?? 0}\n`
    );
  }

  #printHeader(header: ResponseHeader | undefined): void {
    this.io.out(this.#headerText(header));
  }

  /** Yields the lines of each key-value. `prefix` begins each field name, and is `Prev` or empty. */
  *#keyValues(prefix: string, kvs: Iterable<KeyValue>): Generator<string> {
    for (const kv of kvs) {
      yield (
        `"${prefix}Key" : ${quoteBytes(kv.key)}\n` +
        `"${prefix}CreateRevision" : ${kv.createRevision}\n` +
        `"${prefix}ModRevision" : ${kv.modRevision}\n` +
        `"${prefix}Version" : ${kv.version}\n` +
        `"${prefix}Value" : ${quoteBytes(kv.value)}\n` +
        `"${prefix}Lease" : ${this.#hasHexIds ? signedLeaseText(kv.lease) : kv.lease}\n`
      );
    }
  }

  *#events({ header, events }: WatchResponse): Generator<OutputPart> {
    yield this.#headerText(header);
    for (const { type, kv, prevKv } of events) {
      yield `"Type" : ${eventTypeName(type)}\n`;
      if (prevKv !== undefined) yield* this.#keyValues("Prev", [prevKv]);
      if (kv !== undefined) yield* this.#keyValues("", [kv]);
    }
  }
}

/** Quotes a text from the server like Go's `%q`. */
function quoteUtf8(text: string): string {
  return quoteBytes(utf8FromText(text));
}
