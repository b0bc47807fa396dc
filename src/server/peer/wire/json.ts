/**
 * Encodes and decodes the JSON bodies of the peer protocol, as Go's `encoding/json` writes them in
 * etcd. Each decoder throws a `PeerError` with the code `PEER_MALFORMED` for invalid input.
 */
import { isObject } from "../../../base/input/json.ts";
import { textFromUtf8 } from "../../../base/binary/text.ts";
import { decodeMember, encodeMember, type Member } from "../../../storage/membership/member.ts";
import type { HashKVResponse } from "../../../base/proto/generated/etcdserverpb/maintenance.ts";
import type { PeerVersions } from "../../../storage/membership/peer-transport.ts";
import { PeerError } from "../errors.ts";

/** Encodes the response of `/members` and of a promotion. */
export function encodeMembers(members: readonly Member[]): string {
  return `[${members.map((member) => textFromUtf8(encodeMember(member))).join(",")}]\n`;
}

export function decodeMembers(text: string): Member[] {
  // IDs exceed JavaScript's safe integers, so they are quoted before parsing. Quotes inside a JSON
  // string are escaped, so `"id":` with an unescaped quote is always the field.
  const withQuotedIds = text.replace(/(?<!\\)"id":\s*(\d+)/g, '"id":"$1"');
  const value = parse(withQuotedIds, "members");
  if (!Array.isArray(value)) throw malformed("members", text);

  try {
    return value.map((item) => decodeMember(new TextEncoder().encode(JSON.stringify(item))));
  } catch (cause) {
    throw malformed("members", text, cause);
  }
}

/** Encodes the response of `/version`. */
export function encodeVersions({ server, cluster, storage }: PeerVersions): string {
  return JSON.stringify({ etcdserver: server, etcdcluster: cluster, storage });
}

/** Decodes the versions of the server and the cluster. The storage version is ignored. */
export function decodeVersions(text: string): PeerVersions {
  const { etcdserver: server, etcdcluster: cluster } = parseObject(text, "versions");
  if (typeof server !== "string" || typeof cluster !== "string") throw malformed("versions", text);
  return { server, cluster };
}

/** Encodes the request of `/members/hashkv`. Like Go, it omits a revision of 0. */
export function encodeHashKvRequest(revision: number): string {
  return revision === 0 ? "{}" : JSON.stringify({ revision });
}

/** Returns the revision that a request of `/members/hashkv` asks for. */
export function decodeHashKvRequest(text: string): number {
  const revision = parseObject(text, "hashKV request")["revision"] ?? 0;
  if (typeof revision !== "number" || !Number.isSafeInteger(revision)) {
    throw malformed("hashKV request", text);
  }
  return revision;
}

/** Encodes the response of `/members/hashkv`. Like Go, it omits each field that is 0. */
export function encodeHashKv({
  header,
  hash,
  compactRevision,
  hashRevision,
}: HashKVResponse): string {
  const revision = header?.revision ?? 0;
  return JSON.stringify({
    header: revision === 0 ? {} : { revision },
    ...(hash === 0 ? {} : { hash }),
    ...(compactRevision === 0 ? {} : { compact_revision: compactRevision }),
    ...(hashRevision === 0 ? {} : { hash_revision: hashRevision }),
  });
}

/** Decodes the response of `/members/hashkv`. Of its header, only the revision is read. */
export function decodeHashKv(text: string): HashKVResponse {
  const fields = parseObject(text, "hashKV");
  const header = (fields["header"] ?? {}) as Readonly<Record<string, unknown>>;
  const integerOf = (value: unknown): number => {
    if (value === undefined) return 0;
    if (typeof value !== "number" || !Number.isSafeInteger(value)) throw malformed("hashKV", text);
    return value;
  };
  return {
    header: { clusterId: 0n, memberId: 0n, revision: integerOf(header["revision"]), raftTerm: 0 },
    hash: integerOf(fields["hash"]),
    compactRevision: integerOf(fields["compact_revision"]),
    hashRevision: integerOf(fields["hash_revision"]),
  };
}

/** Parses a JSON object. `what` names the body in the error. */
function parseObject(text: string, what: string): Readonly<Record<string, unknown>> {
  const value = parse(text, what);
  if (!isObject(value)) throw malformed(what, text);
  return value;
}

function parse(text: string, what: string): unknown {
  try {
    return JSON.parse(text) as unknown;
  } catch (cause) {
    throw malformed(what, text, cause);
  }
}

function malformed(what: string, text: string, cause?: unknown): PeerError {
  const detail = `invalid ${what} from another member: ${text.slice(0, 200)}`;
  return new PeerError("PEER_MALFORMED", detail, cause === undefined ? undefined : { cause });
}
