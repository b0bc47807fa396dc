/**
 * Describes responses for the format `json`. etcdctl passes its structs to Go's `encoding/json`, so
 * the field names are those of the `.proto` files, and a field with its zero value is omitted
 * unless it is marked `always`. `goJson` turns a description into text.
 */
import type {
  Member,
  MemberAddResponse,
  MemberListResponse,
} from "../../../base/proto/generated/etcdserverpb/cluster.ts";
import type { ResponseHeader } from "../../../base/proto/generated/etcdserverpb/header.ts";
import type {
  DeleteRangeResponse,
  PutResponse,
  RangeResponse,
  ResponseOp,
  TxnResponse,
} from "../../../base/proto/generated/etcdserverpb/kv.ts";
import type {
  AlarmResponse,
  HashKVResponse,
  StatusResponse,
} from "../../../base/proto/generated/etcdserverpb/maintenance.ts";
import type { WatchResponse } from "../../../base/proto/generated/etcdserverpb/watch.ts";
import type { KeyValue } from "../../../base/proto/generated/mvccpb/kv.ts";
import { base64FromBytes } from "../../../base/proto/base64.ts";
import type { CommandBehaviour } from "../../../base/versions/commands.ts";
import type { GoJson } from "./go-json.ts";

/** Converts the ID of a member or a cluster to JSON: a number, or with `--hex` a string. */
export type IdForm = (id: bigint) => GoJson;

export const asNumber: IdForm = (id) => id;
export const asHexText: IdForm = (id) => id.toString(16);

/** Describes a header as an object. A missing header gives undefined, which omits its field. */
export function headerJson(header: ResponseHeader | undefined, idForm = asNumber): GoJson {
  return header === undefined ? undefined : { fields: headerFields(header, idForm) };
}

/** Returns the fields of a header, for a struct that embeds the header instead of nesting it. */
export function headerFields(
  header: ResponseHeader | undefined,
  idForm = asNumber,
): (readonly [name: string, value: GoJson])[] {
  if (header === undefined) return [];
  return [
    ["cluster_id", idForm(header.clusterId)],
    ["member_id", idForm(header.memberId)],
    ["revision", header.revision],
    ["raft_term", header.raftTerm],
  ];
}

/**
 * Returns the JSON text of a key-value. It bypasses `goJson` for speed, because an output may have
 * millions of key-values.
 */
export function keyValueText({
  key,
  createRevision,
  modRevision,
  version,
  value,
  lease,
}: KeyValue): string {
  let fields = "";
  if (key.length > 0) fields += `,"key":"${base64FromBytes(key)}"`;
  if (createRevision !== 0) fields += `,"create_revision":${createRevision}`;
  if (modRevision !== 0) fields += `,"mod_revision":${modRevision}`;
  if (version !== 0) fields += `,"version":${version}`;
  if (value.length > 0) fields += `,"value":"${base64FromBytes(value)}"`;
  if (lease !== 0n) fields += `,"lease":${lease}`;
  return `{${fields.slice(1)}}`;
}

function keyValueJson(kv: KeyValue): GoJson {
  return { json: keyValueText(kv) };
}

/** Describes a list whose key-values are encoded only while it is printed. */
function keyValuesJson(kvs: readonly KeyValue[]): GoJson {
  function* encode(): Generator<string> {
    for (const kv of kvs) yield keyValueText(kv);
  }
  return { length: kvs.length, encoded: encode() };
}

/**
 * Describes a range within a transaction's response. `get` prints the same text in pieces
 * (`JsonPrinter.rangeFormat`).
 */
function rangeJson(response: RangeResponse): GoJson {
  return {
    fields: [
      ["header", headerJson(response.header)],
      ["kvs", keyValuesJson(response.kvs)],
      ["more", response.more],
      ["count", response.count],
    ],
  };
}

export function putJson(response: PutResponse): GoJson {
  const { prevKv } = response;
  return {
    fields: [
      ["header", headerJson(response.header)],
      ["prev_kv", prevKv === undefined ? undefined : keyValueJson(prevKv)],
    ],
  };
}

export function deleteJson(response: DeleteRangeResponse): GoJson {
  return {
    fields: [
      ["header", headerJson(response.header)],
      ["deleted", response.deleted],
      ["prev_kvs", keyValuesJson(response.prevKvs)],
    ],
  };
}

export function txnJson(response: TxnResponse): GoJson {
  return {
    fields: [
      ["header", headerJson(response.header)],
      ["succeeded", response.succeeded],
      [
        "responses",
        response.responses.map((operation): GoJson => ({
          fields: [["Response", operationJson(operation), "always"]],
        })),
      ],
    ],
  };
}

function operationJson({ response }: ResponseOp): GoJson {
  switch (response?.$case) {
    case "responseRange":
      return { fields: [["response_range", rangeJson(response.value)]] };
    case "responsePut":
      return { fields: [["response_put", putJson(response.value)]] };
    case "responseDeleteRange":
      return { fields: [["response_delete_range", deleteJson(response.value)]] };
    case "responseTxn":
      return { fields: [["response_txn", txnJson(response.value)]] };
    case undefined:
      return undefined;
  }
}

/** Describes the response of `member list`, `member remove`, `member update` or `member promote`. */
export function membersJson(
  { header, members }: Pick<MemberListResponse, "header" | "members">,
  idForm: IdForm,
): GoJson {
  return {
    fields: [
      ["header", headerJson(header, idForm)],
      ["members", members.map((listedMember) => memberJson(listedMember, idForm))],
    ],
  };
}

export function memberAddJson(
  { header, member, members }: MemberAddResponse,
  idForm: IdForm,
): GoJson {
  return {
    fields: [
      ["header", headerJson(header, idForm)],
      ["member", member === undefined ? undefined : memberJson(member, idForm)],
      ["members", members.map((listedMember) => memberJson(listedMember, idForm))],
    ],
  };
}

function memberJson(member: Member, idForm: IdForm): GoJson {
  return {
    fields: [
      ["ID", idForm(member.ID)],
      ["name", member.name],
      ["peerURLs", member.peerURLs],
      ["clientURLs", member.clientURLs],
      ["isLearner", member.isLearner],
    ],
  };
}

export function alarmJson(response: AlarmResponse): GoJson {
  const alarms = response.alarms.map((member): GoJson => ({
    fields: [
      ["memberID", member.memberID],
      ["alarm", member.alarm],
    ],
  }));
  return {
    fields: [
      ["header", headerJson(response.header)],
      ["alarms", alarms],
    ],
  };
}

/**
 * Describes a response of a watch. etcd's client converts these responses to a struct of its own,
 * whose fields keep their Go names and are never omitted.
 */
export function watchJson(
  response: WatchResponse,
  { watchJsonHasCancelReason }: CommandBehaviour,
): GoJson {
  const { header, events, compactRevision, canceled, created, cancelReason } = response;
  const eventsJson = events.map(({ type, kv, prevKv }): GoJson => ({
    fields: [
      ["type", type],
      ["kv", kv === undefined ? undefined : keyValueJson(kv)],
      ["prev_kv", prevKv === undefined ? undefined : keyValueJson(prevKv)],
    ],
  }));
  return {
    fields: [
      ["Header", headerJson(header) ?? { fields: [] }, "always"],
      ["Events", eventsJson, "always"],
      ["CompactRevision", compactRevision, "always"],
      ["Canceled", canceled, "always"],
      ["Created", created, "always"],
      ...(watchJsonHasCancelReason ? [["CancelReason", cancelReason, "always"] as const] : []),
    ],
  };
}

/** Describes the response of one endpoint to `endpoint status`. */
export function statusJson(
  status: StatusResponse,
  { statusShowsStorage }: CommandBehaviour,
): GoJson {
  return {
    fields: [
      ["header", headerJson(status.header)],
      ["version", status.version],
      ["dbSize", status.dbSize],
      ["leader", status.leader],
      ["raftIndex", status.raftIndex],
      ["raftTerm", status.raftTerm],
      ["raftAppliedIndex", status.raftAppliedIndex],
      ["errors", status.errors],
      ["dbSizeInUse", status.dbSizeInUse],
      ["isLearner", status.isLearner],
      ...(statusShowsStorage ? storageFields(status) : []),
    ],
  };
}

/** Returns the fields of a status that older versions of etcdctl do not print. */
function storageFields({
  storageVersion,
  dbSizeQuota,
  downgradeInfo,
}: StatusResponse): (readonly [string, GoJson])[] {
  const downgrade: GoJson = downgradeInfo && {
    fields: [
      ["enabled", downgradeInfo.enabled],
      ["targetVersion", downgradeInfo.targetVersion],
    ],
  };
  return [
    ["storageVersion", storageVersion],
    ["dbSizeQuota", dbSizeQuota],
    ["downgradeInfo", downgrade],
  ];
}

/** Describes the response of one endpoint to `endpoint hashkv`. */
export function hashKvJson(
  response: HashKVResponse,
  { hashShowsRevision }: CommandBehaviour,
): GoJson {
  return {
    fields: [
      ["header", headerJson(response.header)],
      ["hash", response.hash],
      ["compact_revision", response.compactRevision],
      ["hash_revision", hashShowsRevision ? response.hashRevision : undefined],
    ],
  };
}
