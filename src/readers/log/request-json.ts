/**
 * Converts the request in a log entry to JSON, for the `--json` output of commands such as `walnut
 * wal dump`. As in protobuf's JSON mapping, bytes become base64 and 64-bit integers become strings.
 * Unlike the text of `describe-request.ts`, the JSON has every value in full.
 */
import { textFromUtf8 } from "../../base/binary/text.ts";
import { describeError } from "../../base/errors.ts";
import { base64FromBytes } from "../../base/proto/base64.ts";
import { InternalRaftRequest } from "../../base/proto/generated/etcdserverpb/raft_internal.ts";
import { decodeRaftRequest } from "../../base/proto/raft-request.ts";
import {
  decodeConfChange,
  decodeConfChangeV2,
  type Entry,
  EntryType,
} from "../../base/proto/raft.ts";
import { memberIdText } from "../../storage/membership/member.ts";
import { CONF_CHANGE_NAMES } from "./describe-request.ts";

/**
 * Returns a value for `JSON.stringify`, which is null for an empty entry. It never throws: an entry
 * that cannot be decoded becomes its bytes and the reason.
 */
export function entryRequestJson({ type, data }: Entry): unknown {
  try {
    if (type === EntryType.confChange) return { confChange: confChangeJson(data) };
    if (type === EntryType.confChangeV2) return { confChangeV2: confChangeV2Json(data) };
    return normalEntryJson(data);
  } catch (error) {
    return { undecodable: base64FromBytes(data), why: describeError(error) };
  }
}

function confChangeJson(data: Uint8Array): object {
  const { id, type, nodeId, context } = decodeConfChange(data);
  return {
    id: String(id),
    type: CONF_CHANGE_NAMES[type],
    nodeId: memberIdText(nodeId),
    context: textFromUtf8(context),
  };
}

function confChangeV2Json(data: Uint8Array): object {
  const { transition, changes, context } = decodeConfChangeV2(data);
  return {
    transition,
    changes: changes.map(({ type, nodeId }) => ({
      type: CONF_CHANGE_NAMES[type],
      nodeId: memberIdText(nodeId),
    })),
    context: base64FromBytes(context),
  };
}

function normalEntryJson(data: Uint8Array): unknown {
  if (data.length === 0) return null;

  const decoded = decodeRaftRequest(data);
  if (decoded.kind === "v3") return InternalRaftRequest.toJSON(decoded.request);
  const { id, method, path, val } = decoded.request;
  return { v2: { id: String(id), method, path, val } };
}
