/**
 * Builds logs of arbitrary records, including invalid ones, and has a naive implementation of the
 * encoder: protobuf written field by field with 64-bit integers, without any of the optimizations
 * of `RecordEncoder`.
 */
import { concatBytes } from "../../../base/binary/bytes.ts";
import { WireWriter } from "../../../base/binary/wire.ts";
import { crc32cPortable } from "../../../base/binary/crc32c.ts";
import {
  encodeEntry,
  encodeHardState,
  type ConfState,
  type Entry,
  type HardState,
} from "../../../base/proto/raft.ts";
import { encodeWalSnapshot } from "../../../base/proto/wal.ts";
import type { SimDisk } from "../../../../sim/disk.ts";
import { RecordType } from "../format/encoder.ts";
import { segmentName } from "../segment-names.ts";
import { WAL_DIRECTORY, METADATA } from "./fixture.ts";

/** Encodes one frame as the format's documentation describes it. */
export function naiveFrame(type: number, crc: number, data: Uint8Array | undefined): Uint8Array {
  const writer = new WireWriter();
  writer.uintField(1, type).uintField(2, crc);
  if (data !== undefined) writer.bytesField(3, data);
  const record = writer.finish();
  const padding = (8 - (record.length % 8)) % 8;
  const lengthField = BigInt(record.length) | (padding === 0 ? 0n : BigInt(0x80 | padding) << 56n);
  const header = new Uint8Array(8);
  new DataView(header.buffer).setBigUint64(0, lengthField, true);
  return concatBytes([header, record, new Uint8Array(padding)]);
}

/** Builds segments record by record and writes them to a disk. */
export class LogBuilder {
  #crc = 0;
  #frames: Uint8Array[] = [];
  readonly #segments: { readonly name: string; readonly bytes: Uint8Array }[] = [];
  #sequence = -1;
  #index = 0;

  /** The offset of the next record in the current segment. */
  get offset(): number {
    return this.#frames.reduce((sum, frame) => sum + frame.length, 0);
  }

  record(type: number, data?: Uint8Array): this {
    if (data !== undefined && type !== RecordType.crc) this.#crc = crc32cPortable(this.#crc, data);
    this.#frames.push(naiveFrame(type, this.#crc, data));
    return this;
  }

  raw(bytes: Uint8Array): this {
    this.#frames.push(bytes);
    return this;
  }

  /** Begins a segment with its head. `index` becomes part of the segment's name. */
  segment(index = 0, metadata = METADATA): this {
    return this.bareSegment(index).record(RecordType.crc).record(RecordType.metadata, metadata);
  }

  /** Begins a segment without a head. */
  bareSegment(index = 0): this {
    this.#finish(0);
    this.#sequence++;
    this.#index = index;
    return this;
  }

  /** Begins the first segment as `createWal` does. */
  begin(): this {
    return this.segment().snapshot(0, 0);
  }

  entry(...entries: readonly Entry[]): this {
    for (const entry of entries) this.record(RecordType.entry, encodeEntry(entry));
    return this;
  }

  state(state: HardState): this {
    return this.record(RecordType.state, encodeHardState(state));
  }

  snapshot(index: number, term: number, confState?: ConfState): this {
    return this.record(RecordType.snapshot, encodeWalSnapshot({ index, term, confState }));
  }

  #finish(zeros: number): void {
    if (this.#sequence < 0) return;
    const bytes = concatBytes([...this.#frames, new Uint8Array(zeros)]);
    this.#segments.push({ name: segmentName(this.#sequence, this.#index), bytes });
    this.#frames = [];
  }

  /** Writes the log to a disk, with zeros after the last segment. */
  onto(disk: SimDisk, zeros = 4096): void {
    this.#finish(zeros);
    for (const { name, bytes } of this.#segments) disk.writeAll(`${WAL_DIRECTORY}/${name}`, bytes);
    this.#sequence = -1;
  }
}
