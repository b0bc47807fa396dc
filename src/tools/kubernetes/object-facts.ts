/**
 * The name of an object and the times in it. Protobuf is read only as far as needed, since a log
 * has millions of objects.
 */
import { WireError, WireReader, WireType } from "../../base/binary/wire.ts";
import { isProtobufObject, readEnvelope } from "./decode-object.ts";
import { KubernetesError } from "./errors.ts";
import { isJsonObject, type Json, type JsonObject } from "./json.ts";
import { readValue } from "./read-value.ts";
import { mayBeObject } from "./shown-value.ts";
import { decodeText } from "./simple-values.ts";

/** Times are whole seconds since 1970, and 0 where the object has none. Texts are empty then. */
export interface ObjectFacts {
  readonly kind: string;
  readonly namespace: string;
  readonly name: string;
  readonly createdAt: number;
  /** When its deletion was requested. */
  readonly deletedAt: number;
  /** Of a Lease, by the clock of its holder. The other times are the API server's. */
  readonly renewedAt: number;
  /** The clients that have set fields, and when each did so last. */
  readonly managers: readonly { readonly manager: string; readonly at: number }[];
}

/** Undefined for a value that is no object, is encrypted, or is damaged. */
export function readObjectFacts(value: Uint8Array): ObjectFacts | undefined {
  if (!mayBeObject(value)) return undefined;
  if (!isProtobufObject(value)) {
    const stored = readValue(value);
    return stored.kind === "object" ? factsOfJson(stored.object) : undefined;
  }
  try {
    return factsOfProtobuf(value);
  } catch (error) {
    if (error instanceof KubernetesError || error instanceof WireError) return undefined;
    throw error;
  }
}

/** The latest time in an object: it cannot have been written before. 0 if it has none. */
export function newestTime({ createdAt, deletedAt, renewedAt, managers }: ObjectFacts): number {
  return managers.reduce(
    (newest, { at }) => Math.max(newest, at),
    Math.max(createdAt, deletedAt, renewedAt),
  );
}

const LEASE_GROUP = "coordination.k8s.io/";

/** `deletionTimestamp` is the end of the grace period. */
const deletionTime = (deadline: number, graceSeconds: number): number =>
  Math.max(0, deadline - graceSeconds);

// ---- JSON -----------------------------------------------------------------------------------------------------------

function factsOfJson(object: JsonObject): ObjectFacts {
  const fields = (json: Json | undefined): JsonObject => (isJsonObject(json) ? json : {});
  const text = (json: Json | undefined): string => (typeof json === "string" ? json : "");
  const time = (json: Json | undefined): number =>
    Math.max(0, Math.floor(Date.parse(text(json)) / 1000) || 0);
  const metadata = fields(object["metadata"]);
  const { managedFields, deletionGracePeriodSeconds: grace } = metadata;
  const isLease = object["kind"] === "Lease" && text(object["apiVersion"]).startsWith(LEASE_GROUP);
  return {
    kind: text(object["kind"]),
    namespace: text(metadata["namespace"]),
    name: text(metadata["name"]),
    createdAt: time(metadata["creationTimestamp"]),
    deletedAt: deletionTime(
      time(metadata["deletionTimestamp"]),
      typeof grace === "number" ? grace : 0,
    ),
    renewedAt: isLease ? time(fields(object["spec"])["renewTime"]) : 0,
    managers: (Array.isArray(managedFields) ? managedFields : [])
      .map(fields)
      .map((entry) => ({ manager: text(entry["manager"]), at: time(entry["time"]) })),
  };
}

// ---- protobuf -------------------------------------------------------------------------------------------------------

/** Numbers of fields, as in `generated/schema.ts`. */
const OBJECT = { metadata: 1, spec: 2 };
const META = { name: 1, namespace: 3, creation: 8, deletion: 9, grace: 10, managedFields: 17 };
const MANAGED = { manager: 1, time: 4 };
const RENEW_TIME = 4;
const SECONDS = 1;

const NOTHING = new Uint8Array(0);

function factsOfProtobuf(value: Uint8Array): ObjectFacts {
  const { apiVersion, kind, raw } = readEnvelope(value);
  const metadata = bytesIn(raw, OBJECT.metadata);
  const timeIn = (message: Uint8Array, field: number): number =>
    integerIn(bytesIn(message, field), SECONDS);
  const managers: ObjectFacts["managers"][number][] = [];
  for (const reader = new WireReader(metadata); seek(reader, META.managedFields, WireType.bytes);) {
    const entry = reader.bytes();
    managers.push({
      manager: decodeText(bytesIn(entry, MANAGED.manager)),
      at: timeIn(entry, MANAGED.time),
    });
  }
  const deadline = timeIn(metadata, META.deletion);
  const isLease = kind === "Lease" && apiVersion.startsWith(LEASE_GROUP);
  return {
    kind,
    namespace: decodeText(bytesIn(metadata, META.namespace)),
    name: decodeText(bytesIn(metadata, META.name)),
    createdAt: timeIn(metadata, META.creation),
    deletedAt: deadline === 0 ? 0 : deletionTime(deadline, integerIn(metadata, META.grace)),
    renewedAt: isLease ? timeIn(bytesIn(raw, OBJECT.spec), RENEW_TIME) : 0,
    managers,
  };
}

function bytesIn(message: Uint8Array, field: number): Uint8Array {
  const reader = new WireReader(message);
  return seek(reader, field, WireType.bytes) ? reader.bytes() : NOTHING;
}

/** 0 for a missing or negative one. */
function integerIn(message: Uint8Array, field: number): number {
  const reader = new WireReader(message);
  return seek(reader, field, WireType.varint)
    ? Math.max(0, Number(BigInt.asIntN(64, reader.varint64())))
    : 0;
}

/** Moves to the next value of a field; false if there is none. */
function seek(reader: WireReader, field: number, wireType: number): boolean {
  while (!reader.done) {
    const tag = reader.tag();
    if (tag === field * 8 + wireType) return true;
    reader.skip(tag);
  }
  return false;
}
