/** The five output formats, each as in the selected version of etcdctl and etcdutl. */
import { signedLeaseText } from "../../base/display/lease-text.ts";
import { utf8FromText } from "../../base/binary/text.ts";
import type { HistoryHash } from "../../storage/mvcc/hashes/closed-store.ts";
import {
  MemberAddResponse,
  MemberListResponse,
  MemberPromoteResponse,
  MemberRemoveResponse,
  MemberUpdateResponse,
} from "../../base/proto/generated/etcdserverpb/cluster.ts";
import type { ResponseHeader } from "../../base/proto/generated/etcdserverpb/header.ts";
import {
  DeleteRangeResponse,
  PutResponse,
  RangeResponse,
  TxnResponse,
} from "../../base/proto/generated/etcdserverpb/kv.ts";
import {
  AlarmResponse,
  AlarmType,
  type HashKVResponse,
  MoveLeaderResponse,
  type StatusResponse,
} from "../../base/proto/generated/etcdserverpb/maintenance.ts";
import { WatchResponse } from "../../base/proto/generated/etcdserverpb/watch.ts";
import { Event_EventType, type KeyValue } from "../../base/proto/generated/mvccpb/kv.ts";
import type { SnapshotStatus } from "../../recovery/restore/status.ts";
import type { CommandBehaviour } from "../../base/versions/commands.ts";
import type { Chunks } from "../../client/calls/chunks.ts";
import { CommandFailure, ExitCode } from "../command-line/failure.ts";
import { quoteBytes } from "../../base/go/go-quote.ts";
import { goJson, goJsonParts, type GoJson } from "../command-line/go-json.ts";
import { hexEscaped } from "../command-line/go-text.ts";
import {
  alarmJson,
  asHexText,
  asNumber,
  deleteJson,
  hashKvJson,
  headerJson,
  type IdForm,
  keyValueText,
  memberAddJson,
  membersJson,
  putJson,
  statusJson,
  txnJson,
  watchJson,
} from "./messages-json.ts";
import { type RangePiece, readRange } from "./encoded-range.ts";
import {
  type AtEndpoint,
  fileHashRows,
  hashRows,
  memberRows,
  type Rows,
  snapshotRows,
  statusRows,
} from "./rows.ts";
import { drawTable } from "./table.ts";
import { inWrites, type Part } from "./writes.ts";
import type { CommandIo } from "../command-line/command-io.ts";

/** The name of an event's type. */
export function eventTypeName(type: Event_EventType): string {
  return type === Event_EventType.DELETE ? "DELETE" : "PUT";
}

/** The health of one endpoint. */
export interface EndpointHealth {
  readonly endpoint: string;
  readonly health: boolean;
  /** A duration in Go's form; empty where the endpoint was not reached. */
  readonly took: string;
  readonly error: string;
}

/** The global flags that change the output. */
export interface PrinterOptions {
  readonly writeOut: string;
  readonly hex: boolean;
  readonly behaviour: CommandBehaviour;
}

/** Prints the responses of all commands in one format. */
export interface Printer {
  readonly format: string;
  get(response: RangeResponse, valueOnly: boolean): void;
  /**
   * The same for an encoded `RangeResponse`, which may contain millions of pairs. They are decoded
   * at the pace of the output's reader.
   */
  getEncoded(response: Chunks, valueOnly: boolean): Promise<void>;
  put(response: PutResponse): void;
  del(response: DeleteRangeResponse): void;
  txn(response: TxnResponse): void;
  memberList(response: MemberListResponse): void;
  memberAdd(response: MemberAddResponse): void;
  memberRemove(id: bigint, response: MemberRemoveResponse): void;
  memberUpdate(id: bigint, response: MemberUpdateResponse): void;
  memberPromote(id: bigint, response: MemberPromoteResponse): void;
  moveLeader(leader: bigint, target: bigint, response: MoveLeaderResponse): void;
  alarm(response: AlarmResponse): void;
  endpointHealth(list: readonly EndpointHealth[]): void;
  endpointStatus(list: readonly AtEndpoint<StatusResponse>[]): void;
  endpointHashKv(list: readonly AtEndpoint<HashKVResponse>[]): void;
  snapshotStatus(status: SnapshotStatus): void;
  fileHash(hash: HistoryHash): void;
  watch(response: WatchResponse): void;
  show(message: ShownMessage): void;
}

/** A response in all formats. */
export interface ShownMessage {
  readonly header: ResponseHeader | undefined;
  /** The text for `simple`, with line ends. */
  readonly simple: string | Uint8Array;
  /** The lines for `fields`, after the header; undefined where etcdctl does not support this format. */
  readonly fields: readonly string[] | undefined;
  readonly json: GoJson;
  readonly protobuf: Uint8Array;
}

/** The output for one range. Its pairs may come in any number of pieces. */
interface RangeFormat {
  begin(header: ResponseHeader | undefined): Part;
  pairs(kvs: Iterable<KeyValue>): Iterable<Part>;
  end(fields: Pick<RangeResponse, "more" | "count">): Part;
}

/** The printer for a format. @throws CommandFailure for an unknown format */
export function createPrinter(options: PrinterOptions, io: CommandIo): Printer {
  switch (options.writeOut) {
    case "simple":
      return new SimplePrinter(options, io);
    case "fields":
      return new FieldsPrinter(options, io);
    case "json":
      return new JsonPrinter(options, io);
    case "protobuf":
      return new ProtobufPrinter(options, io);
    case "table":
      return new TablePrinter(options, io);
    default:
      throw new CommandFailure(ExitCode.badFeature, "unsupported output format");
  }
}

/**
 * The base of all printers. A method that a printer does not override reports that the format is
 * not supported.
 */
abstract class PartialPrinter implements Printer {
  abstract readonly format: string;
  protected readonly io: CommandIo;
  protected readonly hex: boolean;
  protected readonly behaviour: CommandBehaviour;

  constructor({ hex, behaviour }: PrinterOptions, io: CommandIo) {
    this.io = io;
    this.hex = hex;
    this.behaviour = behaviour;
  }

  #unsupported(): never {
    throw new CommandFailure(ExitCode.badFeature, `${this.format} not supported as output format`);
  }

  protected rangeFormat(_valueOnly: boolean): RangeFormat {
    this.#unsupported();
  }
  get(response: RangeResponse, valueOnly: boolean): void {
    const format = this.rangeFormat(valueOnly);
    this.write([
      format.begin(response.header),
      ...format.pairs(response.kvs),
      format.end(response),
    ]);
  }
  async getEncoded(response: Chunks, valueOnly: boolean): Promise<void> {
    const format = this.rangeFormat(valueOnly);
    function* partsOf(piece: RangePiece): Generator<Part> {
      if (piece.isFirst) yield format.begin(piece.header);
      yield* format.pairs(piece.kvs);
      if (piece.isLast) yield format.end(piece);
    }
    for await (const piece of readRange(response)) {
      for (const bytes of inWrites(partsOf(piece))) await this.io.outPaced(bytes);
    }
  }
  put(_response: PutResponse): void {
    this.#unsupported();
  }
  del(_response: DeleteRangeResponse): void {
    this.#unsupported();
  }
  txn(_response: TxnResponse): void {
    this.#unsupported();
  }
  memberList(_response: MemberListResponse): void {
    this.#unsupported();
  }
  memberAdd(_response: MemberAddResponse): void {
    this.#unsupported();
  }
  memberRemove(_id: bigint, _response: MemberRemoveResponse): void {
    this.#unsupported();
  }
  memberUpdate(_id: bigint, _response: MemberUpdateResponse): void {
    this.#unsupported();
  }
  memberPromote(_id: bigint, _response: MemberPromoteResponse): void {
    this.#unsupported();
  }
  moveLeader(_leader: bigint, _target: bigint, _response: MoveLeaderResponse): void {
    this.#unsupported();
  }
  alarm(_response: AlarmResponse): void {
    this.#unsupported();
  }
  endpointHealth(_list: readonly EndpointHealth[]): void {
    this.#unsupported();
  }
  endpointStatus(_list: readonly AtEndpoint<StatusResponse>[]): void {
    this.#unsupported();
  }
  endpointHashKv(_list: readonly AtEndpoint<HashKVResponse>[]): void {
    this.#unsupported();
  }
  snapshotStatus(_status: SnapshotStatus): void {
    this.#unsupported();
  }
  fileHash(_hash: HistoryHash): void {
    this.#unsupported();
  }
  watch(_response: WatchResponse): void {
    this.#unsupported();
  }
  show(_message: ShownMessage): void {
    this.#unsupported();
  }

  protected line(text: string): void {
    this.io.out(`${text}\n`);
  }

  protected write(parts: Iterable<Part>): void {
    for (const bytes of inWrites(parts)) this.io.out(bytes);
  }
}

const LINE_END = Uint8Array.of(0x0a);

class SimplePrinter extends PartialPrinter {
  override readonly format = "simple";

  #rows({ cells }: Rows): void {
    for (const row of cells) this.line(row.join(", "));
  }

  *#keyValues(kvs: Iterable<KeyValue>, valueOnly = false): Generator<Part> {
    for (const { key, value } of kvs) {
      if (!valueOnly) {
        yield this.hex ? hexEscaped(key) : key;
        yield LINE_END;
      }
      yield this.hex ? hexEscaped(value) : value;
      yield LINE_END;
    }
  }

  protected override rangeFormat(valueOnly: boolean): RangeFormat {
    return { begin: () => "", pairs: (kvs) => this.#keyValues(kvs, valueOnly), end: () => "" };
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
      printOperation(this, operation.response);
    }
  }

  override memberList(response: MemberListResponse): void {
    this.#rows(memberRows(response));
  }

  override memberAdd({ header, member }: MemberAddResponse): void {
    const role =
      member?.isLearner === true && this.behaviour.memberAddNamesLearner ? " as learner" : "";
    this.line(`Member ${wideId(member?.ID)} added${role} to cluster ${wideId(header?.clusterId)}`);
  }

  override memberRemove(id: bigint, { header }: MemberRemoveResponse): void {
    this.line(`Member ${wideId(id)} removed from cluster ${wideId(header?.clusterId)}`);
  }

  override memberUpdate(id: bigint, { header }: MemberUpdateResponse): void {
    this.line(`Member ${wideId(id)} updated in cluster ${wideId(header?.clusterId)}`);
  }

  override memberPromote(id: bigint, { header }: MemberPromoteResponse): void {
    this.line(`Member ${wideId(id)} promoted in cluster ${wideId(header?.clusterId)}`);
  }

  override moveLeader(leader: bigint, target: bigint): void {
    this.line(`Leadership transferred from ${leader.toString(16)} to ${target.toString(16)}`);
  }

  override alarm(response: AlarmResponse): void {
    for (const { memberID, alarm } of response.alarms) {
      const member = memberID === 0n ? "" : `memberID:${memberID} `;
      const text = `${member}${alarm === AlarmType.NONE ? "" : `alarm:${alarmName(alarm)} `}`;
      this.line(this.behaviour.alarmEndsWithSpace ? text : text.trimEnd());
    }
  }

  override endpointHealth(list: readonly EndpointHealth[]): void {
    for (const { endpoint, took, error } of list) {
      if (error === "") {
        this.line(`${endpoint} is healthy: successfully committed proposal: took = ${took}`);
      } else this.io.err(`${endpoint} is unhealthy: failed to commit proposal: ${error}\n`);
    }
  }

  override endpointStatus(list: readonly AtEndpoint<StatusResponse>[]): void {
    this.#rows(statusRows(list, this.behaviour));
  }

  override endpointHashKv(list: readonly AtEndpoint<HashKVResponse>[]): void {
    this.#rows(hashRows(list, this.behaviour));
  }

  override snapshotStatus(status: SnapshotStatus): void {
    this.#rows(snapshotRows(status, this.behaviour));
  }

  override fileHash(hash: HistoryHash): void {
    this.#rows(fileHashRows(hash));
  }

  override watch({ events }: WatchResponse): void {
    this.write(this.#events(events));
  }

  *#events(events: WatchResponse["events"]): Generator<Part> {
    for (const { type, kv, prevKv } of events) {
      yield `${eventTypeName(type)}\n`;
      yield* this.#keyValues([prevKv, kv].filter((pair) => pair !== undefined));
    }
  }

  override show({ simple }: ShownMessage): void {
    this.io.out(simple);
  }
}

class FieldsPrinter extends PartialPrinter {
  override readonly format = "fields";

  get #hasHexIds(): boolean {
    return this.hex && this.behaviour.fieldsShowHexIds;
  }

  #id(id = 0n): string {
    return id.toString(this.#hasHexIds ? 16 : 10);
  }

  #headerText(header: ResponseHeader | undefined): string {
    const revision = header?.revision ?? 0;
    return (
      `"ClusterID" : ${this.#id(header?.clusterId)}\n` +
      `"MemberID" : ${this.#id(header?.memberId)}\n` +
      (revision > 0 || this.behaviour.fieldsShowZeroRevision ? `"Revision" : ${revision}\n` : "") +
      `"RaftTerm" : ${header?.raftTerm ?? 0}\n`
    );
  }

  #header(header: ResponseHeader | undefined): void {
    this.io.out(this.#headerText(header));
  }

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

  protected override rangeFormat(): RangeFormat {
    return {
      begin: (header) => this.#headerText(header),
      pairs: (kvs) => this.#keyValues("", kvs),
      end: ({ more, count }) => `"More" : ${more}\n"Count" : ${count}\n`,
    };
  }

  override put(response: PutResponse): void {
    this.#header(response.header);
    if (response.prevKv !== undefined) this.write(this.#keyValues("Prev", [response.prevKv]));
  }

  override del(response: DeleteRangeResponse): void {
    this.#header(response.header);
    this.line(`"Deleted" : ${response.deleted}`);
    this.write(this.#keyValues("Prev", response.prevKvs));
  }

  override txn(response: TxnResponse): void {
    this.#header(response.header);
    this.line(`"Succeeded" : ${response.succeeded}`);
    for (const operation of response.responses) printOperation(this, operation.response);
  }

  override watch(response: WatchResponse): void {
    this.write(this.#events(response));
  }

  *#events({ header, events }: WatchResponse): Generator<Part> {
    yield this.#headerText(header);
    for (const { type, kv, prevKv } of events) {
      yield `"Type" : ${eventTypeName(type)}\n`;
      if (prevKv !== undefined) yield* this.#keyValues("Prev", [prevKv]);
      if (kv !== undefined) yield* this.#keyValues("", [kv]);
    }
  }

  override memberList(response: MemberListResponse): void {
    this.#header(response.header);
    for (const member of response.members) {
      this.line(`"ID" : ${this.#id(member.ID)}`);
      this.line(`"Name" : ${quoteText(member.name)}`);
      for (const url of member.peerURLs) this.line(`"PeerURL" : ${quoteText(url)}`);
      for (const url of member.clientURLs) this.line(`"ClientURL" : ${quoteText(url)}`);
      this.line(`"IsLearner" : ${member.isLearner}`);
      this.line("");
    }
  }

  override alarm(response: AlarmResponse): void {
    this.#header(response.header);
    for (const { memberID, alarm } of response.alarms) {
      this.line(`"MemberID" : ${this.#id(memberID)}`);
      this.line(`"AlarmType" : ${alarmName(alarm)}`);
      this.line("");
    }
  }

  override endpointHealth(list: readonly EndpointHealth[]): void {
    for (const { endpoint, health, took, error } of list) {
      this.line(`"Endpoint" : ${quoteText(endpoint)}`);
      this.line(`"Health" : ${health}`);
      this.line(`"Took" : ${took}`);
      this.line(`"Error" : ${error}`);
      this.line("");
    }
  }

  override endpointStatus(list: readonly AtEndpoint<StatusResponse>[]): void {
    const { statusShowsStorage } = this.behaviour;
    for (const { endpoint, response } of list) {
      this.#header(response.header);
      this.line(`"Version" : ${quoteText(response.version)}`);
      if (statusShowsStorage) this.line(`"StorageVersion" : ${quoteText(response.storageVersion)}`);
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
      this.line(`"Endpoint" : ${quoteText(endpoint)}`);
      if (statusShowsStorage) {
        this.line(
          `"DowngradeTargetVersion" : ${quoteText(response.downgradeInfo?.targetVersion ?? "")}`,
        );
        this.line(`"DowngradeEnabled" : ${response.downgradeInfo?.enabled ?? false}`);
      }
      this.line("");
    }
  }

  override endpointHashKv(list: readonly AtEndpoint<HashKVResponse>[]): void {
    for (const { endpoint, response } of list) {
      this.#header(response.header);
      this.line(`"Endpoint" : ${quoteText(endpoint)}`);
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

  override show(message: ShownMessage): void {
    if (message.fields === undefined) super.show(message);
    this.#header(message.header);
    for (const line of message.fields ?? []) this.line(line);
  }
}

class JsonPrinter extends PartialPrinter {
  override readonly format = "json";

  #print(value: GoJson): void {
    this.write(jsonLine(value));
  }

  #printEndpoints(list: readonly GoJson[]): void {
    this.#print(list.length === 0 && this.behaviour.noEndpointsAreNull ? undefined : list);
  }

  get #memberIds(): IdForm {
    return this.hex && this.behaviour.hexMemberJson === "all" ? asHexText : asNumber;
  }

  /** As in Go, a field with its zero value is left out. */
  protected override rangeFormat(): RangeFormat {
    let hasPairs = false;
    return {
      begin: (header) => `{"header":${goJson(headerJson(header))}`,
      *pairs(kvs) {
        for (const kv of kvs) {
          yield `${hasPairs ? "," : ',"kvs":['}${keyValueText(kv)}`;
          hasPairs = true;
        }
      },
      end: ({ more, count }) =>
        `${hasPairs ? "]" : ""}${more ? ',"more":true' : ""}${count === 0 ? "" : `,"count":${count}`}}\n`,
    };
  }

  override put(response: PutResponse): void {
    this.#print(putJson(response));
  }

  override del(response: DeleteRangeResponse): void {
    this.#print(deleteJson(response));
  }

  override txn(response: TxnResponse): void {
    this.#print(txnJson(response));
  }

  override memberList(response: MemberListResponse): void {
    if (this.hex && this.behaviour.hexMemberJson === "list") {
      this.line(memberListHexJson(response, this.behaviour));
    } else this.#print(membersJson(response, this.#memberIds));
  }

  override memberAdd(response: MemberAddResponse): void {
    this.#print(memberAddJson(response, this.#memberIds));
  }

  override memberRemove(_id: bigint, response: MemberRemoveResponse): void {
    this.#print(membersJson(response, this.#memberIds));
  }

  override memberUpdate(_id: bigint, response: MemberUpdateResponse): void {
    this.#print(membersJson(response, this.#memberIds));
  }

  override memberPromote(_id: bigint, response: MemberPromoteResponse): void {
    this.#print(membersJson(response, this.#memberIds));
  }

  override show({ json }: ShownMessage): void {
    this.#print(json);
  }

  override moveLeader(_leader: bigint, _target: bigint, { header }: MoveLeaderResponse): void {
    this.#print({ fields: [["header", headerJson(header)]] });
  }

  override alarm(response: AlarmResponse): void {
    this.#print(alarmJson(response));
  }

  override watch(response: WatchResponse): void {
    this.#print(watchJson(response, this.behaviour));
  }

  override endpointHealth(list: readonly EndpointHealth[]): void {
    this.#printEndpoints(
      list.map(({ endpoint, health, took, error }) => ({
        fields: [
          ["endpoint", endpoint, "always"],
          ["health", health, "always"],
          ["took", took, "always"],
          ["error", error],
        ],
      })),
    );
  }

  override endpointStatus(list: readonly AtEndpoint<StatusResponse>[]): void {
    this.#printEndpoints(
      list.map(({ endpoint, response }) => ({
        fields: [
          ["Endpoint", endpoint, "always"],
          ["Status", statusJson(response, this.behaviour), "always"],
        ],
      })),
    );
  }

  override endpointHashKv(list: readonly AtEndpoint<HashKVResponse>[]): void {
    this.#printEndpoints(
      list.map(({ endpoint, response }) => ({
        fields: [
          ["Endpoint", endpoint, "always"],
          ["HashKV", hashKvJson(response, this.behaviour), "always"],
        ],
      })),
    );
  }

  override snapshotStatus({
    hash,
    revision,
    totalKeys,
    totalBytes,
    version,
  }: SnapshotStatus): void {
    this.#print({
      fields: [
        ["hash", hash, "always"],
        ["revision", revision, "always"],
        ["totalKey", totalKeys, "always"],
        ["totalSize", totalBytes, "always"],
        ...(this.behaviour.snapshotShowsVersion ? [["version", version, "always"] as const] : []),
      ],
    });
  }

  override fileHash({ hash, revision, compactRevision }: HistoryHash): void {
    this.#print({
      fields: [
        ["hash", hash, "always"],
        ["hashRevision", revision, "always"],
        ["compactRevision", compactRevision, "always"],
      ],
    });
  }
}

function* jsonLine(value: GoJson): Generator<Part> {
  yield* goJsonParts(value);
  yield LINE_END;
}

/** etcdctl before 3.7 does not use its JSON encoder here, so the fields differ. */
function memberListHexJson(
  { header, members }: MemberListResponse,
  { hexClientUrlsName }: CommandBehaviour,
): string {
  const hex = (id: bigint | undefined): string => (id ?? 0n).toString(16);
  const urls = (list: readonly string[]): string => goJson(list.length === 0 ? undefined : list);
  const list = members.map(
    (member) =>
      `{"ID":"${hex(member.ID)}","name":"${member.name}","peerURLs":${urls(member.peerURLs)},"${hexClientUrlsName}":${urls(member.clientURLs)}}`,
  );
  const shown = list.length === 0 ? "" : `,"members":[${list.join(",")}]`;
  const head = `{"cluster_id":"${hex(header?.clusterId)}","member_id":"${hex(header?.memberId)}","raft_term":${header?.raftTerm ?? 0}}`;
  return `{"header":${head}${shown}}`;
}

const PAIRS_AT_ONCE = 16;

class ProtobufPrinter extends PartialPrinter {
  override readonly format = "protobuf";

  /** Messages that follow each other are read as one. */
  protected override rangeFormat(): RangeFormat {
    const encode = (fields: Partial<RangeResponse>): Uint8Array =>
      RangeResponse.encode({
        header: undefined,
        kvs: [],
        more: false,
        count: 0,
        ...fields,
      }).finish();
    return {
      begin: (header) => encode({ header }),
      *pairs(kvs) {
        const batch: KeyValue[] = [];
        for (const kv of kvs) {
          if (batch.push(kv) === PAIRS_AT_ONCE) yield encode({ kvs: batch.splice(0) });
        }
        yield encode({ kvs: batch });
      },
      end: ({ more, count }) => encode({ more, count }),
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

  /** etcd's client drops the watch ID, so it is not encoded. */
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

  override show({ protobuf }: ShownMessage): void {
    this.io.out(protobuf);
  }
}

class TablePrinter extends PartialPrinter {
  override readonly format = "table";

  #draw(rows: Rows): void {
    this.io.out(drawTable(rows, this.behaviour.tableStyle));
  }

  override memberList(response: MemberListResponse): void {
    this.#draw(memberRows(response));
  }

  override endpointHealth(list: readonly EndpointHealth[]): void {
    const cells = list.map(({ endpoint, health, took, error }) => [
      endpoint,
      String(health),
      took,
      error,
    ]);
    this.#draw({ titles: ["endpoint", "health", "took", "error"], cells });
  }

  override endpointStatus(list: readonly AtEndpoint<StatusResponse>[]): void {
    this.#draw(statusRows(list, this.behaviour));
  }

  override endpointHashKv(list: readonly AtEndpoint<HashKVResponse>[]): void {
    this.#draw(hashRows(list, this.behaviour));
  }

  override snapshotStatus(status: SnapshotStatus): void {
    this.#draw(snapshotRows(status, this.behaviour));
  }

  override fileHash(hash: HistoryHash): void {
    this.#draw(fileHashRows(hash));
  }
}

function printOperation(
  printer: Printer,
  response: TxnResponse["responses"][number]["response"],
): void {
  switch (response?.$case) {
    case "responseRange":
      printer.get(response.value, false);
      return;
    case "responsePut":
      printer.put(response.value);
      return;
    case "responseDeleteRange":
      printer.del(response.value);
      return;
    case "responseTxn":
    case undefined:
      // A transaction of this command contains no such operation.
      return;
  }
}

/** An ID as Go's `%16x`, padded with spaces. */
function wideId(id: bigint | undefined): string {
  return (id ?? 0n).toString(16).padStart(16);
}

/** The name of an alarm. */
export function alarmName(alarm: AlarmType): string {
  const names: Readonly<Record<number, string>> = { 0: "NONE", 1: "NOSPACE", 2: "CORRUPT" };
  return names[alarm] ?? String(alarm);
}

function quoteText(text: string): string {
  return quoteBytes(utf8FromText(text));
}
