/**
 * One member of a cluster: its attributes, its ID, and its JSON in etcd's format.
 *
 * An ID is the first eight bytes of a SHA-1, read as a big-endian number:
 *
 * - A member's ID hashes its sorted peer URLs and the cluster token. If the member is added to a
 *   running cluster, the hash also covers the time of the addition, in seconds.
 * - A cluster's ID hashes the IDs of its initial members, in ascending order.
 *
 * So members that start with the same `--initial-cluster` and token compute the same IDs without
 * communicating.
 */
import { sha1 } from "@noble/hashes/legacy.js";
import { compareIds } from "../../base/compare-ids.ts";
import { isObject } from "../../base/input/json.ts";
import { goJsonString } from "../../base/go/go-quote.ts";
import { hexText, textFromUtf8, utf8FromText } from "../../base/binary/text.ts";
import { CodedError } from "../../base/errors.ts";

/** The attributes that configuration changes set, because raft needs them. */
interface RaftAttributes {
  readonly peerUrls: readonly string[];
  readonly isLearner: boolean;
}

/** The attributes that a member publishes through the log when it starts. */
export interface MemberAttributes {
  /** The name of an added member is empty until it has published its attributes. */
  readonly name: string;
  readonly clientUrls: readonly string[];
}

export interface Member extends RaftAttributes, MemberAttributes {
  readonly id: bigint;
}

/** The context of a configuration change that adds or promotes a member. */
export interface ChangeContext {
  readonly member: Member;
  /** A promotion has the same type of change as the addition of a voter. This flag marks it. */
  readonly isPromote: boolean;
}

/** Thrown for bytes, from the disk or the network, that are not in etcd's format for members. */
export class MembershipFormatError extends CodedError<"MEMBERSHIP_MALFORMED"> {
  override readonly name = "MembershipFormatError";
}

/**
 * Computes the ID of a member, like etcd's `computeMemberID`.
 *
 * @param addedAtSeconds when the member is added to a running cluster, in seconds since 1970. It is
 *   undefined for an initial member.
 */
export function computeMemberId(
  peerUrls: readonly string[],
  clusterToken: string,
  addedAtSeconds?: number,
): bigint {
  const urls = peerUrls.toSorted().join("");
  const timestamp = addedAtSeconds === undefined ? "" : String(Math.floor(addedAtSeconds));
  return hashToId(utf8FromText(urls + clusterToken + timestamp));
}

/** Computes the ID of a cluster from the IDs of its initial members, like etcd's `genID`. */
export function computeClusterId(memberIds: readonly bigint[]): bigint {
  const bytes = new Uint8Array(8 * memberIds.length);
  const view = new DataView(bytes.buffer);
  for (const [position, id] of memberIds.toSorted(compareIds).entries()) {
    view.setBigUint64(8 * position, id);
  }
  return hashToId(bytes);
}

/**
 * Returns the members of a new cluster, in ascending order of ID.
 *
 * @param peerUrlsByName the content of `--initial-cluster`
 */
export function initialMembers(
  peerUrlsByName: ReadonlyMap<string, readonly string[]>,
  clusterToken: string,
): Member[] {
  const members = [...peerUrlsByName].map(([name, peerUrls]) => ({
    id: computeMemberId(peerUrls, clusterToken),
    peerUrls: peerUrls.toSorted(),
    isLearner: false,
    name,
    clientUrls: [],
  }));
  return members.sort((a, b) => compareIds(a.id, b.id));
}

/** Returns an ID as etcd prints it and uses it in keys: in hexadecimal, without leading zeros. */
export function memberIdText(id: bigint): string {
  return hexText(id);
}

/** @throws MembershipFormatError unless the text has 1 to 16 hexadecimal digits */
export function parseMemberId(text: string): bigint {
  if (!/^[0-9a-f]{1,16}$/i.test(text)) {
    throw new MembershipFormatError(
      "MEMBERSHIP_MALFORMED",
      `"${text}" is not a member ID (1 to 16 hexadecimal digits)`,
    );
  }
  return BigInt(`0x${text}`);
}

function hashToId(bytes: Uint8Array): bigint {
  const digest = sha1(bytes);
  return new DataView(digest.buffer, digest.byteOffset).getBigUint64(0);
}

// ---- Encoding. The text is built by hand, because its bytes must be the same as Go's. ----

/**
 * Encodes a member as `{"id":…,"peerURLs":[…],"isLearner":true,"name":…,"clientURLs":[…]}`. Each of
 * the last three fields is omitted if it is false or empty.
 */
export function encodeMember(member: Member): Uint8Array {
  return utf8FromText(objectJson(memberFields(member)));
}

/** Encodes the context of an addition or a promotion: the member's fields, then `"isPromote"`. */
export function encodeChangeContext({ member, isPromote }: ChangeContext): Uint8Array {
  return utf8FromText(objectJson([...memberFields(member), `"isPromote":${isPromote}`]));
}

/**
 * Encodes the attributes that a member publishes. This is the value of `/0/members/ID/attributes`
 * in the v2 store, and in the v2 request with which etcd 3.5 publishes them.
 */
export function attributesJson(attributes: MemberAttributes): string {
  return objectJson(attributeFields(attributes));
}

function memberFields(member: Member): string[] {
  const fields = [`"id":${member.id}`, `"peerURLs":${stringListJson(member.peerUrls)}`];
  if (member.isLearner) fields.push('"isLearner":true');
  return [...fields, ...attributeFields(member)];
}

function attributeFields({ name, clientUrls }: MemberAttributes): string[] {
  const fields: string[] = [];
  if (name !== "") fields.push(`"name":${goJsonString(name)}`);
  if (clientUrls.length > 0) fields.push(`"clientURLs":${stringListJson(clientUrls)}`);
  return fields;
}

function objectJson(fields: readonly string[]): string {
  return `{${fields.join(",")}}`;
}

/** Encodes a list of strings. An empty list becomes `null`, as a nil slice does in Go. */
function stringListJson(texts: readonly string[]): string {
  return texts.length === 0 ? "null" : `[${texts.map(goJsonString).join(",")}]`;
}

// ---- Decoding ----

/** @throws MembershipFormatError */
export function decodeMember(bytes: Uint8Array): Member {
  return readMember(parseObject(textFromUtf8(bytes), "member"));
}

/** @throws MembershipFormatError */
export function decodeChangeContext(bytes: Uint8Array): ChangeContext {
  const json = parseObject(textFromUtf8(bytes), "configuration change");
  return { member: readMember(json), isPromote: json["isPromote"] === true };
}

/** @throws MembershipFormatError */
export function decodeAttributes(text: string): MemberAttributes {
  return readAttributes(parseObject(text, "attributes"));
}

type JsonObject = Readonly<Record<string, unknown>>;

function readMember(json: JsonObject): Member {
  const id = json["id"];
  if (typeof id !== "string") throw malformedError("member", `"id" is ${JSON.stringify(id)}`);
  return {
    id: BigInt(id),
    peerUrls: readStringList(json, "peerURLs"),
    isLearner: json["isLearner"] === true,
    ...readAttributes(json),
  };
}

function readAttributes(json: JsonObject): MemberAttributes {
  const name = json["name"] ?? "";
  if (typeof name !== "string") {
    throw malformedError("attributes", `"name" is ${JSON.stringify(name)}`);
  }
  return { name, clientUrls: readStringList(json, "clientURLs") };
}

/** Reads a field that is a list of strings. A missing field and `null` are both an empty list. */
function readStringList(json: JsonObject, field: string): string[] {
  const value = json[field] ?? [];
  if (!Array.isArray(value) || !value.every((item) => typeof item === "string")) {
    throw malformedError("member", `"${field}" is ${JSON.stringify(value)}`);
  }
  return value;
}

/**
 * Parses a JSON object. Its `id` is returned as a string of digits, because JavaScript would round
 * a number of 64 bits.
 *
 * @param subject what the object describes, for errors
 */
function parseObject(text: string, subject: string): JsonObject {
  // A quote inside a JSON string is escaped, so `"id":` with a bare quote can only be the field.
  const withQuotedId = text.replace(/(?<!\\)"id":\s*(\d+)/g, `"id":"$1"`);

  let value: unknown;
  try {
    value = JSON.parse(withQuotedId);
  } catch (cause) {
    const detail = `${subject} is not JSON: ${text.slice(0, 200)}`;
    throw new MembershipFormatError("MEMBERSHIP_MALFORMED", detail, { cause });
  }
  if (!isObject(value)) throw malformedError(subject, text.slice(0, 200));
  return value;
}

function malformedError(subject: string, found: string): MembershipFormatError {
  return new MembershipFormatError("MEMBERSHIP_MALFORMED", `${subject}: ${found}`);
}
