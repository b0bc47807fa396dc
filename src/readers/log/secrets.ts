/**
 * Masks the secrets in a log entry: passwords, password hashes, session tokens, and values with
 * credentials of Kubernetes. People often share a dump of the log, so commands such as `walnut wal
 * dump` show secrets only on request.
 *
 * The entry is encoded again with the mask in it. So the secrets are missing from every form of
 * output, even from the raw bytes in JSON. An entry that cannot be decoded is not masked.
 */
import { MASK } from "../../base/display/mask.ts";
import { InternalRaftRequest } from "../../base/proto/generated/etcdserverpb/raft_internal.ts";
import { latin1FromBytes } from "../../base/binary/text.ts";
import { EntryType, type Entry } from "../../base/proto/raft.ts";
import { decodeRaftRequest } from "../../base/proto/raft-request.ts";
import { encodeV2Request } from "../../base/proto/v2-request.ts";
import { withoutKubernetesSecrets } from "./kubernetes-secrets.ts";

/** The kinds of requests that carry credentials of etcd's users, and the fields that hold them. */
const AUTH_REQUEST_KINDS = ["authenticate", "authUserAdd", "authUserChangePassword"] as const;
const SECRET_FIELDS: readonly string[] = ["password", "hashedPassword", "simpleToken"];

/** The v2 API stores its users as keys below this path, with the hashes of their passwords. */
const V2_USERS_PATH = "security/users";

/**
 * Every value that must be masked has one of these byte sequences in itself or in its key: the
 * magic number of Kubernetes' protobuf, of a compression frame or of CBOR, a field of a Kubernetes
 * object in JSON, or a telling part of the key.
 */
const SECRET_VALUE_HINTS = new RegExp(
  String.raw`k8s\0|\0k8s|\xd9\xd9\xf7|kind"|apiVersion"|/secrets/|${V2_USERS_PATH}`,
);

/**
 * Returns a copy of the entry with its secrets masked. Returns the entry itself if it has no
 * secrets or cannot be decoded.
 */
export function withoutSecrets(entry: Entry): Entry {
  if (entry.type !== EntryType.normal || !mayHaveSecrets(entry.data)) return entry;

  let decoded: ReturnType<typeof decodeRaftRequest>;
  try {
    decoded = decodeRaftRequest(entry.data);
  } catch {
    // The caller runs into the same error when it describes the entry, and deals with it there.
    return entry;
  }

  if (decoded.kind === "v2") {
    if (!decoded.request.path.includes(V2_USERS_PATH)) return entry;
    return { ...entry, data: encodeV2Request({ ...decoded.request, val: MASK }) };
  }

  const masked = maskRequest(decoded.request);
  if (masked === decoded.request) return entry;
  return { ...entry, data: InternalRaftRequest.encode(masked).finish() };
}

/**
 * Rules out most entries of a log without decoding them. It searches the bytes for the protobuf
 * tags of `AUTH_REQUEST_KINDS`, and for `SECRET_VALUE_HINTS`. A false match only costs time.
 */
function mayHaveSecrets(data: Uint8Array): boolean {
  for (let at = 1; at < data.length; at++) {
    const byte = data[at];
    // The tag of field 1012, `authenticate`.
    if (byte === 0x3f && data[at - 1] === 0xa2) return true;
    // The tags of the fields 1100, `auth_user_add`, and 1103, `auth_user_change_password`.
    if (byte === 0x44 && (data[at - 1] === 0xe2 || data[at - 1] === 0xfa)) return true;
  }
  return SECRET_VALUE_HINTS.test(latin1FromBytes(data));
}

function maskRequest(request: InternalRaftRequest): InternalRaftRequest {
  const authKind = AUTH_REQUEST_KINDS.find((kind) => request[kind] !== undefined);
  if (authKind === undefined) return withoutKubernetesSecrets(request);
  return { ...request, [authKind]: maskSecretFields(request[authKind]!) };
}

/** Returns a copy of a message with its `SECRET_FIELDS` masked. An empty field stays empty. */
function maskSecretFields(message: object): object {
  const fields = Object.entries(message).map(([name, value]: [string, unknown]) => {
    const isSecret = value !== "" && SECRET_FIELDS.includes(name);
    return [name, isSecret ? MASK : value] as const;
  });
  return Object.fromEntries(fields);
}
