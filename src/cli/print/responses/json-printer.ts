/**
 * The format `json`, which prints each response as one line. It is the counterpart of etcdctl's
 * `jsonPrinter`, whose output is what Go's `encoding/json` makes of etcd's structs.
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
import type {
  AlarmResponse,
  HashKVResponse,
  MoveLeaderResponse,
  StatusResponse,
} from "../../../base/proto/generated/etcdserverpb/maintenance.ts";
import type { WatchResponse } from "../../../base/proto/generated/etcdserverpb/watch.ts";
import type { SnapshotStatus } from "../../../recovery/restore/status.ts";
import type { CommandBehaviour } from "../../../base/versions/commands.ts";
import { goJson, goJsonParts, type GoJson } from "./go-json.ts";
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
import type { AtEndpoint } from "./rows.ts";
import { LINE_END, type OutputPart } from "./writes.ts";
import { BasePrinter, type RangeFormat } from "./base-printer.ts";
import type { EndpointHealth, FormattedResponse } from "./printer.ts";

export class JsonPrinter extends BasePrinter {
  override readonly format = "json";

  /**
   * Writes the JSON of a range by hand, because the key-values arrive in pieces. As in Go, a field
   * with its zero value is left out.
   */
  protected override rangeFormat(): RangeFormat {
    let isListOpen = false;
    return {
      begin: (header) => `{"header":${goJson(headerJson(header))}`,
      *keyValues(kvs) {
        for (const kv of kvs) {
          yield `${isListOpen ? "," : ',"kvs":['}${keyValueText(kv)}`;
          isListOpen = true;
        }
      },
      end: ({ more, count }) => {
        const listEnd = isListOpen ? "]" : "";
        const moreField = more ? ',"more":true' : "";
        const countField = count === 0 ? "" : `,"count":${count}`;
        return `${listEnd}${moreField}${countField}}\n`;
      },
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
    } else {
      this.#print(membersJson(response, this.#idForm));
    }
  }

  override memberAdd(response: MemberAddResponse): void {
    this.#print(memberAddJson(response, this.#idForm));
  }

  override memberRemove(_id: bigint, response: MemberRemoveResponse): void {
    this.#print(membersJson(response, this.#idForm));
  }

  override memberUpdate(_id: bigint, response: MemberUpdateResponse): void {
    this.#print(membersJson(response, this.#idForm));
  }

  override memberPromote(_id: bigint, response: MemberPromoteResponse): void {
    this.#print(membersJson(response, this.#idForm));
  }

  override show({ json }: FormattedResponse): void {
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

  #print(value: GoJson): void {
    this.write(jsonLine(value));
  }

  /** Prints the results of the endpoints that have responded. */
  #printEndpoints(results: readonly GoJson[]): void {
    const isNull = results.length === 0 && this.behaviour.noEndpointsAreNull;
    this.#print(isNull ? undefined : results);
  }

  /** The form of the IDs in the output of the `member` commands. */
  get #idForm(): IdForm {
    return this.hex && this.behaviour.hexMemberJson === "all" ? asHexText : asNumber;
  }
}

function* jsonLine(value: GoJson): Generator<OutputPart> {
  yield* goJsonParts(value);
  yield LINE_END;
}

/**
 * Formats `member list --hex` for versions before 3.7. There, etcdctl builds this text by hand
 * instead of using its JSON encoder, so the fields differ from those of `membersJson`.
 */
function memberListHexJson(
  { header, members }: MemberListResponse,
  { hexClientUrlsName }: CommandBehaviour,
): string {
  const hexId = (id: bigint | undefined): string => (id ?? 0n).toString(16);
  // Go encodes an empty list of URLs, which is a nil slice, as `null`.
  const urlsJson = (urls: readonly string[]): string =>
    goJson(urls.length === 0 ? undefined : urls);

  const headerText = `{"cluster_id":"${hexId(header?.clusterId)}","member_id":"${hexId(header?.memberId)}","raft_term":${header?.raftTerm ?? 0}}`;
  const memberTexts = members.map(
    (member) =>
      `{"ID":"${hexId(member.ID)}","name":"${member.name}","peerURLs":${urlsJson(member.peerURLs)},"${hexClientUrlsName}":${urlsJson(member.clientURLs)}}`,
  );
  const membersField = memberTexts.length === 0 ? "" : `,"members":[${memberTexts.join(",")}]`;
  return `{"header":${headerText}${membersField}}`;
}
