/** Requests of the log without their values, which can be long and secret. */
import { equalBytes } from "../../base/binary/bytes.ts";
import { intervalOfPrefix } from "../history/key-interval.ts";
import { RequestSummaries } from "../history/kubernetes/request-summaries.ts";
import { markText, outcomeOf, type Mark } from "../history/outcomes/marks.ts";
import { zonedBounds } from "./zoned-time.ts";
import type { TouchingEntry } from "../history/touching-entries.ts";
import { SECRET_MASK } from "../inspect/kubernetes-secrets.ts";
import { InternalRaftRequest } from "../../base/proto/generated/etcdserverpb/raft_internal.ts";
import type { Wording } from "./dependencies.ts";
import { senderOf } from "./sender.ts";
import type { OutcomeView, RequestView } from "./views.ts";

/** A request as protobuf's JSON, as in the lines of `walnut log --json`. Bytes are base64. */
export interface RequestJson {
  readonly put?: KeyJson;
  readonly delete_range?: KeyJson;
  readonly txn?: TxnJson;
  readonly lease_revoke?: object;
  /** Requests that etcd makes itself, up to 3.5. */
  readonly v2?: { readonly method?: string; readonly path?: string };
}
interface KeyJson {
  readonly key?: string;
  readonly value?: string;
  readonly range_end?: string;
}
interface TxnJson {
  readonly success?: readonly OperationJson[];
  readonly failure?: readonly OperationJson[];
}
interface OperationJson {
  readonly request_put?: KeyJson;
  readonly request_delete_range?: KeyJson;
  readonly request_txn?: TxnJson;
}

/** Changes of a transaction that are listed. */
const CHANGES_MAX = 5;

export function requestText(wording: Pick<Wording, "key">, request: RequestJson): string {
  const changes = changesIn(wording, request);
  if (request.txn === undefined) return changes[0] ?? otherText(request);
  if (changes.length === 0) return "transaction without changes";
  const more = changes.length > CHANGES_MAX ? ` and ${changes.length - CHANGES_MAX} more` : "";
  return `transaction: ${changes.slice(0, CHANGES_MAX).join(", ")}${more}`;
}

/** Such as `lease grant` for `lease_grant`. */
function otherText({ v2, ...request }: RequestJson): string {
  if (v2?.method !== undefined) return `${v2.method} ${v2.path}`;
  const parts = Object.entries(request).filter(
    ([name, value]) => name !== "header" && typeof value === "object",
  );
  const name = parts[0]?.[0] ?? "no change";
  return name.startsWith("confChange") ? "change of the members" : name.replaceAll("_", " ");
}

function changesIn(
  wording: Pick<Wording, "key">,
  { put, delete_range: deletion, txn }: RequestJson,
): string[] {
  if (put !== undefined) {
    const value = bytesOf(put.value);
    // The lines of a log have masked values.
    const size = equalBytes(value, SECRET_MASK) ? "" : `, ${value.length} bytes`;
    return [`put ${keyText(wording, put.key)}${size}`];
  }
  if (deletion !== undefined) return [`delete ${rangeText(wording, deletion)}`];
  return [...(txn?.success ?? []), ...(txn?.failure ?? [])].flatMap((operation) =>
    changesIn(wording, requestOfOperation(operation)),
  );
}

function rangeText(wording: Pick<Wording, "key">, { key, range_end: end }: KeyJson): string {
  if (end === undefined) return keyText(wording, key);
  const { high } = intervalOfPrefix(bytesOf(key));
  if (high !== undefined && equalBytes(high, bytesOf(end))) {
    return `all keys that begin with ${keyText(wording, key)}`;
  }
  const isOpen = bytesOf(end).every((byte) => byte === 0);
  return `all keys from ${keyText(wording, key)} ${isOpen ? "on" : `to before ${keyText(wording, end)}`}`;
}

/** Not a `Buffer`, whose `slice` shares its memory. */
const bytesOf = (text: string | undefined): Uint8Array =>
  new Uint8Array(Buffer.from(text ?? "", "base64"));
const keyText = (wording: Pick<Wording, "key">, key: string | undefined): string =>
  wording.key(bytesOf(key));

/** Whether the request can make a new revision. */
export function mayChangeKeys(request: RequestJson): boolean {
  return request.lease_revoke !== undefined || changedKey(request) !== undefined;
}

/** The first key that the request may put or delete; undefined if it names none. */
export function changedKey({
  put,
  delete_range: deletion,
  txn,
}: RequestJson): Uint8Array | undefined {
  const key = put?.key ?? deletion?.key;
  if (key !== undefined) return bytesOf(key);
  for (const operation of [...(txn?.success ?? []), ...(txn?.failure ?? [])]) {
    const found = changedKey(requestOfOperation(operation));
    if (found !== undefined) return found;
  }
  return undefined;
}

function requestOfOperation(operation: OperationJson): RequestJson {
  const { request_put: put, request_delete_range: deletion, request_txn: txn } = operation;
  return {
    ...(put === undefined ? {} : { put }),
    ...(deletion === undefined ? {} : { delete_range: deletion }),
    ...(txn === undefined ? {} : { txn }),
  };
}

export function outcomeView(mark: Mark, isBranchShown = false): OutcomeView {
  return { ...outcomeOf(mark), outcomeText: markText(mark, isBranchShown) };
}

export function requestView(
  wording: Wording,
  { index, time, member, user, request }: TouchingEntry,
): RequestView {
  const summary = new RequestSummaries({ seesEachWrite: false }).describe(request, time);
  const text = summary ?? requestText(wording, InternalRaftRequest.toJSON(request) as RequestJson);
  const sender = senderOf(user, request.leaseRevoke !== undefined);
  return { index, time: zonedBounds(time, wording.time), member, user: sender, text };
}
