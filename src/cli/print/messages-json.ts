/**
 * Messages as Go's encoding/json encodes etcd's structs: with the names of the definitions and
 * without zero fields.
 */
import type {
  Member,
  MemberAddResponse,
  MemberListResponse,
} from "../../base/proto/generated/etcdserverpb/cluster.ts";
import type { ResponseHeader } from "../../base/proto/generated/etcdserverpb/header.ts";
import type {
  DeleteRangeResponse,
  PutResponse,
  RangeResponse,
  ResponseOp,
  TxnResponse,
} from "../../base/proto/generated/etcdserverpb/kv.ts";
import type {
  AlarmResponse,
  HashKVResponse,
  StatusResponse,
} from "../../base/proto/generated/etcdserverpb/maintenance.ts";
import type { WatchResponse } from "../../base/proto/generated/etcdserverpb/watch.ts";
import type { KeyValue } from "../../base/proto/generated/mvccpb/kv.ts";
import { base64FromBytes } from "../../base/proto/base64.ts";
import type { CommandBehaviour } from "../../base/versions/commands.ts";
import type { GoJson } from "../command-line/go-json.ts";

/** How IDs of members and clusters are shown. */
export type IdForm = (id: bigint) => GoJson;

export const asNumber: IdForm = (id) => id;
export const asHexText: IdForm = (id) => id.toString(16);

export function headerJson(header: ResponseHeader | undefined, idForm = asNumber): GoJson {
  return header === undefined ? undefined : { fields: headerFields(header, idForm) };
}

/** The header's fields, for messages that contain them directly. */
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

/** Written out, because an output may have millions of pairs. */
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

function keyValuesJson(kvs: readonly KeyValue[]): GoJson {
  function* encode(): Generator<string> {
    for (const kv of kvs) yield keyValueText(kv);
  }
  return { length: kvs.length, encoded: encode() };
}

/** Within the response of a transaction. `get` prints the same text in parts. */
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

/** Also the responses to all calls that change members. */
export function membersJson(
  { header, members }: Pick<MemberListResponse, "header" | "members">,
  idForm: IdForm,
): GoJson {
  return {
    fields: [
      ["header", headerJson(header, idForm)],
      ["members", members.map((each) => memberJson(each, idForm))],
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
      ["members", members.map((each) => memberJson(each, idForm))],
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
 * etcd's client converts these responses to its own struct, whose fields keep Go's names and are
 * never omitted.
 */
export function watchJson(
  response: WatchResponse,
  { watchJsonHasCancelReason }: CommandBehaviour,
): GoJson {
  const { header, events, compactRevision, canceled, created, cancelReason } = response;
  const shown = events.map(({ type, kv, prevKv }): GoJson => ({
    fields: [
      ["type", type],
      ["kv", kv === undefined ? undefined : keyValueJson(kv)],
      ["prev_kv", prevKv === undefined ? undefined : keyValueJson(prevKv)],
    ],
  }));
  return {
    fields: [
      ["Header", headerJson(header) ?? { fields: [] }, "always"],
      ["Events", shown, "always"],
      ["CompactRevision", compactRevision, "always"],
      ["Canceled", canceled, "always"],
      ["Created", created, "always"],
      ...(watchJsonHasCancelReason ? [["CancelReason", cancelReason, "always"] as const] : []),
    ],
  };
}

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
