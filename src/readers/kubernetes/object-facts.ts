/**
 * Reads the name and the timestamps of a Kubernetes object, for the commands that show the history
 * in etcd's log (`tools/history/`). The log has no timestamps of its own, so these times help to
 * date its entries.
 *
 * A log has millions of objects. So protobuf is not decoded here: only the fields of `ObjectFacts`
 * are read.
 */
import { WireError, WireReader, WireType } from "../../base/binary/wire.ts";
import { isProtobufObject, readEnvelope } from "./decode-object.ts";
import { KubernetesError } from "./errors.ts";
import { fieldsOf, textOf, type Json, type JsonObject } from "./json.ts";
import { readValue } from "./read-value.ts";
import { mayBeObject } from "./shown-value.ts";
import { decodeText } from "./text.ts";

const LEASE_GROUP = "coordination.k8s.io/";

/** The numbers of the protobuf fields that are read, as `generated/schema.ts` has them. */
const OBJECT_FIELD = { metadata: 1, spec: 2 };
const METADATA_FIELD = {
  name: 1,
  namespace: 3,
  creation: 8,
  deletion: 9,
  grace: 10,
  managedFields: 17,
};
const MANAGER_FIELD = { manager: 1, time: 4 };
const LEASE_RENEW_TIME_FIELD = 4;
const TIME_SECONDS_FIELD = 1;

const NO_BYTES = new Uint8Array(0);

/** A time is in whole seconds since 1970. A missing time is 0, and a missing string is empty. */
export interface ObjectFacts {
  readonly kind: string;
  readonly namespace: string;
  readonly name: string;
  readonly createdAt: number;
  /** When the deletion of the object was requested. */
  readonly deletedAt: number;
  /** When a Lease was renewed, by its holder's clock. The other times are by the API server's clock. */
  readonly renewedAt: number;
  /** The clients that have set fields, and when each last did so. */
  readonly managers: readonly { readonly manager: string; readonly at: number }[];
}

/** Returns undefined for a value that is no object, is encrypted, or is damaged. */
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

/** Returns the latest time in an object, or 0. The object cannot have been written before then. */
export function newestTime({ createdAt, deletedAt, renewedAt, managers }: ObjectFacts): number {
  return managers.reduce(
    (newest, { at }) => Math.max(newest, at),
    Math.max(createdAt, deletedAt, renewedAt),
  );
}

/** Returns when a deletion was requested. `deletionTimestamp` is the end of the grace period. */
function deletionTime(deadline: number, graceSeconds: number): number {
  return Math.max(0, deadline - graceSeconds);
}

function factsOfJson(object: JsonObject): ObjectFacts {
  const metadata = fieldsOf(object["metadata"]);
  const { managedFields, deletionGracePeriodSeconds: grace } = metadata;
  const isLease =
    object["kind"] === "Lease" && textOf(object["apiVersion"]).startsWith(LEASE_GROUP);
  return {
    kind: textOf(object["kind"]),
    namespace: textOf(metadata["namespace"]),
    name: textOf(metadata["name"]),
    createdAt: secondsOf(metadata["creationTimestamp"]),
    deletedAt: deletionTime(
      secondsOf(metadata["deletionTimestamp"]),
      typeof grace === "number" ? grace : 0,
    ),
    renewedAt: isLease ? secondsOf(fieldsOf(object["spec"])["renewTime"]) : 0,
    managers: (Array.isArray(managedFields) ? managedFields : [])
      .map(fieldsOf)
      .map((entry) => ({ manager: textOf(entry["manager"]), at: secondsOf(entry["time"]) })),
  };
}

/** Parses a timestamp. Returns 0 if it is missing, invalid or before 1970. */
function secondsOf(json: Json | undefined): number {
  const seconds = Math.floor(Date.parse(textOf(json)) / 1000);
  return seconds > 0 ? seconds : 0;
}

function factsOfProtobuf(value: Uint8Array): ObjectFacts {
  const { apiVersion, kind, raw } = readEnvelope(value);
  const metadata = bytesIn(raw, OBJECT_FIELD.metadata);

  const managers: ObjectFacts["managers"][number][] = [];
  const reader = new WireReader(metadata);
  while (seekField(reader, METADATA_FIELD.managedFields, WireType.bytes)) {
    const entry = reader.bytes();
    managers.push({
      manager: decodeText(bytesIn(entry, MANAGER_FIELD.manager)),
      at: timeIn(entry, MANAGER_FIELD.time),
    });
  }

  const deadline = timeIn(metadata, METADATA_FIELD.deletion);
  const isLease = kind === "Lease" && apiVersion.startsWith(LEASE_GROUP);
  return {
    kind,
    namespace: decodeText(bytesIn(metadata, METADATA_FIELD.namespace)),
    name: decodeText(bytesIn(metadata, METADATA_FIELD.name)),
    createdAt: timeIn(metadata, METADATA_FIELD.creation),
    deletedAt:
      deadline === 0 ? 0 : deletionTime(deadline, integerIn(metadata, METADATA_FIELD.grace)),
    renewedAt: isLease ? timeIn(bytesIn(raw, OBJECT_FIELD.spec), LEASE_RENEW_TIME_FIELD) : 0,
    managers,
  };
}

/** Returns the seconds of a message's timestamp field, or 0 if the field is missing. */
function timeIn(message: Uint8Array, field: number): number {
  return integerIn(bytesIn(message, field), TIME_SECONDS_FIELD);
}

/** Returns a message's length-delimited field, or no bytes if the field is missing. */
function bytesIn(message: Uint8Array, field: number): Uint8Array {
  const reader = new WireReader(message);
  return seekField(reader, field, WireType.bytes) ? reader.bytes() : NO_BYTES;
}

/** Returns a message's integer field, or 0 if the field is missing or negative. */
function integerIn(message: Uint8Array, field: number): number {
  const reader = new WireReader(message);
  if (!seekField(reader, field, WireType.varint)) return 0;
  return Math.max(0, Number(BigInt.asIntN(64, reader.varint64())));
}

/** Moves the reader to the next value of a field. Returns false if there is none. */
function seekField(reader: WireReader, field: number, wireType: number): boolean {
  while (!reader.done) {
    const tag = reader.tag();
    if (tag === field * 8 + wireType) return true;
    reader.skip(tag);
  }
  return false;
}
