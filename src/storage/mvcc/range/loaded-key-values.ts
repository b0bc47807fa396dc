/**
 * The encoded key-values of a `Range` response, when they are in memory. They have one of two
 * forms: blocks (`key-value-blocks.ts`), or a single buffer for a small result. `DeferredKeyValues`
 * is the third form, for a result that stays in `db`.
 */
import { WireReader } from "../../../base/binary/wire.ts";
import { decodeKeyValue } from "../../../base/proto/fast/key-value.ts";
import { bytesFieldSize, writeBytesField } from "../../../base/proto/fast/varint.ts";
import type { KeyValue } from "../../../base/proto/generated/mvccpb/kv.ts";
import type { CooperativeTask } from "../../../base/cooperative-task.ts";
import { KeyValueBlocks, TAG_KVS } from "./key-value-blocks.ts";
import { KEYS_PER_STEP, type EncodedKeyValues } from "./range-query.ts";

/** Key-values that were read into blocks, together with their order in the response. */
export class KeyValuesInBlocks implements EncodedKeyValues {
  readonly length: number;
  readonly bytes: number;
  readonly #blocks: KeyValueBlocks;
  readonly #addresses: Float64Array;
  readonly #order: Uint32Array | undefined;

  /**
   * @param addresses the address of each key-value in `blocks`
   * @param order the positions in `addresses`, in the order of the response. Undefined if the
   *   blocks and the addresses already have that order, so that the blocks can be sent as they
   *   are.
   */
  constructor(blocks: KeyValueBlocks, addresses: Float64Array, order: Uint32Array | undefined) {
    this.length = addresses.length;
    this.bytes = blocks.bytes;
    this.#blocks = blocks;
    this.#addresses = addresses;
    this.#order = order;
  }

  parts(): Iterable<Uint8Array> {
    if (this.#order === undefined) return this.#blocks.parts();
    return this.#blocks.partsInOrder(this.#order, this.#addresses);
  }

  *decode(): CooperativeTask<KeyValue[]> {
    const keyValues: KeyValue[] = [];
    for (let slot = 0; slot < this.length; slot++) {
      const position = this.#order === undefined ? slot : this.#order[slot]!;
      keyValues.push(decodeKeyValue(this.#blocks.keyValueAt(this.#addresses[position]!)));
      if (slot % KEYS_PER_STEP === 0) yield;
    }
    return keyValues;
  }
}

/** The result of every range that returns no key-values. */
export const NO_KEY_VALUES: EncodedKeyValues = new KeyValuesInBlocks(
  new KeyValueBlocks(0),
  new Float64Array(0),
  undefined,
);

/** A copy of a few key-values in one buffer. It is cheaper to create than blocks and addresses. */
export class FewKeyValues implements EncodedKeyValues {
  readonly length: number;
  readonly bytes: number;
  readonly #fields: Uint8Array;

  /** @param keyValues encoded `KeyValue`s, in the order of the response */
  constructor(keyValues: readonly Uint8Array[]) {
    this.length = keyValues.length;
    this.bytes = keyValues.reduce((bytes, keyValue) => bytes + bytesFieldSize(keyValue.length), 0);
    this.#fields = new Uint8Array(this.bytes);

    let offset = 0;
    for (const keyValue of keyValues) {
      offset = writeBytesField(this.#fields, offset, TAG_KVS, keyValue);
    }
  }

  parts(): Uint8Array[] {
    return [this.#fields];
  }

  *decode(): CooperativeTask<KeyValue[]> {
    yield;
    const keyValues: KeyValue[] = [];
    const reader = new WireReader(this.#fields);
    while (!reader.done) {
      reader.tag();
      keyValues.push(decodeKeyValue(reader.bytes()));
    }
    return keyValues;
  }
}
