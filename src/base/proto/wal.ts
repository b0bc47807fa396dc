/**
 * The codecs of the small messages in a WAL (etcd's `walpb`) and in a `.snap` file. They write the
 * same bytes as etcd, and follow the conventions of `raft.ts`.
 */
import { EMPTY_BYTES } from "../binary/bytes.ts";
import { WireReader, WireType, WireWriter } from "../binary/wire.ts";
import { decodeConfState, encodeConfState, type ConfState } from "./raft.ts";

/**
 * A snapshot record in a WAL, with the index, the term and (since etcd 3.5) the configuration of
 * the snapshot.
 */
export interface WalSnapshot {
  readonly index: number;
  readonly term: number;
  readonly confState: ConfState | undefined;
}

export function encodeWalSnapshot(snapshot: WalSnapshot): Uint8Array {
  const writer = new WireWriter(64);
  writer.uintField(1, snapshot.index).uintField(2, snapshot.term);
  if (snapshot.confState !== undefined) writer.bytesField(3, encodeConfState(snapshot.confState));
  return writer.finish();
}

export function decodeWalSnapshot(bytes: Uint8Array): WalSnapshot {
  const reader = new WireReader(bytes);
  let index = 0;
  let term = 0;
  let confState: ConfState | undefined;
  while (!reader.done) {
    const tag = reader.tag();
    if (tag === 0x08) index = reader.varint();
    else if (tag === 0x10) term = reader.varint();
    else if (tag === 0x1a) confState = decodeConfState(reader.bytes());
    else reader.skip(tag);
  }
  return { index, term, confState };
}

/**
 * The metadata record of every segment, which identifies the member and its cluster (etcd's
 * `etcdserverpb.Metadata`).
 */
export interface WalMetadata {
  readonly nodeId: bigint;
  readonly clusterId: bigint;
}

/** Encodes the metadata for `createWal` in etcd's format, which Walnut's commands can read. */
export function encodeWalMetadata(metadata: WalMetadata): Uint8Array {
  return new WireWriter(32)
    .uint64Field(1, metadata.nodeId)
    .uint64Field(2, metadata.clusterId)
    .finish();
}

/** Decodes the metadata of a log. @throws WireError */
export function decodeWalMetadata(bytes: Uint8Array): WalMetadata {
  const reader = new WireReader(bytes);
  let nodeId = 0n;
  let clusterId = 0n;
  while (!reader.done) {
    const tag = reader.tag();
    if (tag === 0x08) nodeId = reader.varint64();
    else if (tag === 0x10) clusterId = reader.varint64();
    else reader.skip(tag);
  }
  return { nodeId, clusterId };
}

/**
 * The content of a `.snap` file (etcd's `snappb.Snapshot`): an encoded raft snapshot and its
 * checksum.
 */
export interface SnapshotEnvelope {
  readonly crc: number;
  readonly data: Uint8Array;
}

/**
 * Encodes the bytes of an envelope that precede its data. The caller appends the data, which may be
 * too large to copy.
 */
export function encodeEnvelopeHead({ crc, data }: SnapshotEnvelope): Uint8Array {
  return new WireWriter(32).uintField(1, crc).tag(2, WireType.bytes).varint(data.length).finish();
}

export function decodeSnapshotEnvelope(bytes: Uint8Array): SnapshotEnvelope {
  const reader = new WireReader(bytes);
  let crc = 0;
  let data = EMPTY_BYTES;
  while (!reader.done) {
    const tag = reader.tag();
    if (tag === 0x08) crc = reader.varint();
    else if (tag === 0x12) data = reader.bytes();
    else reader.skip(tag);
  }
  return { crc, data };
}
