/**
 * Describes a request of the log in one line for the web page of `walnut open`, such as `put a/b,
 * 12 bytes`. The line never has a value, because values can be long and secret.
 */
import { equalBytes } from "../../base/binary/bytes.ts";
import { intervalOfPrefix } from "../../base/key-ranges.ts";
import { InternalRaftRequest } from "../../base/proto/generated/etcdserverpb/raft_internal.ts";
import { RequestSummaries } from "../history/kubernetes/request-summaries.ts";
import type { VersionEntry } from "../history/key-version.ts";
import { expiryText } from "../history/plain-request.ts";
import { SECRET_MASK } from "../../readers/log/kubernetes-secrets.ts";
import type { KeyWording, Wording } from "./dependencies.ts";
import type { RequestView } from "./views.ts";
import { zonedBounds } from "./zoned-time.ts";

/**
 * An `InternalRaftRequest` in protobuf's JSON, as `walnut log --json` prints it. Bytes are in
 * base64. Only the fields that the page needs are declared.
 */
interface RequestJson {
  readonly put?: WriteJson;
  readonly delete_range?: WriteJson;
  readonly txn?: TxnJson;
  readonly lease_revoke?: object;
  /** A request of the v2 API. etcd makes such requests itself, up to version 3.5. */
  readonly v2?: { readonly method?: string; readonly path?: string };
}

/** A put or a deletion. */
interface WriteJson {
  readonly key?: string;
  readonly value?: string;
  readonly range_end?: string;
}

interface TxnJson {
  readonly success?: readonly OperationJson[];
  readonly failure?: readonly OperationJson[];
}

interface OperationJson {
  readonly request_put?: WriteJson;
  readonly request_delete_range?: WriteJson;
  readonly request_txn?: TxnJson;
}

/** The line of a transaction lists at most this many of its writes. */
const LISTED_WRITES_MAX = 5;

/**
 * Describes the log entry that made a version of a key. A request of Kubernetes is described by
 * what it does to its object (`history/kubernetes/request-summaries.ts`).
 */
export function requestView(
  wording: Pick<Wording, "key" | "time">,
  { index, time, member, user, isExpiry, request }: VersionEntry,
): RequestView {
  const summary = isExpiry
    ? expiryText(request)
    : new RequestSummaries({ seesEachWrite: false }).describe(request, time);
  const text = summary ?? requestText(wording, InternalRaftRequest.toJSON(request) as RequestJson);
  const memberName = member?.name ?? "-";
  return { index, time: zonedBounds(time, wording.time), member: memberName, user, text };
}

/** Describes a request in one line. For a transaction, it lists the writes of both branches. */
function requestText(wording: KeyWording, request: RequestJson): string {
  const writes = writeTexts(wording, request);
  if (request.txn === undefined) return writes[0] ?? requestKindText(request);
  if (writes.length === 0) return "transaction without changes";

  const unlistedCount = writes.length - LISTED_WRITES_MAX;
  const suffix = unlistedCount > 0 ? ` and ${unlistedCount} more` : "";
  return `transaction: ${writes.slice(0, LISTED_WRITES_MAX).join(", ")}${suffix}`;
}

/** Names a request that is no put, deletion or transaction, such as `lease grant`. */
function requestKindText({ v2, ...request }: RequestJson): string {
  if (v2?.method !== undefined) return `${v2.method} ${v2.path}`;

  // Besides its header, a request has one field that is a message. That field names its kind.
  const kindField = Object.entries(request).find(
    ([name, value]) => name !== "header" && typeof value === "object",
  );
  const kind = kindField?.[0] ?? "no change";
  return kind.startsWith("confChange") ? "change of the members" : kind.replaceAll("_", " ");
}

/** Describes each put and deletion in a request, including those of nested transactions. */
function writeTexts(wording: KeyWording, request: RequestJson): string[] {
  const { put, delete_range: deletion, txn } = request;
  if (put !== undefined) {
    // `walnut log` replaces a secret value by a mask, whose size would be misleading.
    const value = bytesFromBase64(put.value);
    const size = equalBytes(value, SECRET_MASK) ? "" : `, ${value.length} bytes`;
    return [`put ${wording.key(bytesFromBase64(put.key))}${size}`];
  }
  if (deletion !== undefined) return [`delete ${deletedRangeText(wording, deletion)}`];
  return nestedRequests(txn).flatMap((nestedRequest) => writeTexts(wording, nestedRequest));
}

function deletedRangeText(wording: KeyWording, deletion: WriteJson): string {
  const key = bytesFromBase64(deletion.key);
  const keyText = wording.key(key);
  if (deletion.range_end === undefined) return keyText;

  const rangeEnd = bytesFromBase64(deletion.range_end);
  const prefixEnd = intervalOfPrefix(key).high;
  const isPrefix = prefixEnd !== undefined && equalBytes(prefixEnd, rangeEnd);
  if (isPrefix) return `all keys that begin with ${keyText}`;

  // In etcd's API, a `range_end` of one zero byte means that the range has no end.
  const hasNoEnd = rangeEnd.every((byte) => byte === 0);
  if (hasNoEnd) return `all keys from ${keyText} on`;
  return `all keys from ${keyText} to before ${wording.key(rangeEnd)}`;
}

/** Returns the operations of both branches of a transaction, each in the form of a request. */
function nestedRequests(txn: TxnJson | undefined): RequestJson[] {
  const operations = [...(txn?.success ?? []), ...(txn?.failure ?? [])];
  return operations.map(({ request_put, request_delete_range, request_txn }) => {
    if (request_put !== undefined) return { put: request_put };
    if (request_delete_range !== undefined) return { delete_range: request_delete_range };
    if (request_txn !== undefined) return { txn: request_txn };
    return {};
  });
}

/** The result is not a `Buffer`, because `Buffer.slice` shares memory where callers expect a copy. */
function bytesFromBase64(text: string | undefined): Uint8Array {
  return new Uint8Array(Buffer.from(text ?? "", "base64"));
}
