/** Reads an encoded `RangeResponse`, whose pairs may be too many to be decoded at once. */
import { concatBytes, WireReader } from "../../base/binary/bytes.js";
import { KeyValue, RangeResponse } from "../../base/proto/index.js";

const TAG_KVS = 0x12;

/** Pairs that may be decoded only when it is their turn. */
export type Pairs = Iterable<KeyValue> & { readonly length: number };

/** A `RangeResponse`, decoded or not. */
export type Range = Omit<RangeResponse, "kvs"> & { readonly kvs: Pairs };

export function readRange(response: Uint8Array): Range {
  const otherFields: Uint8Array[] = [];
  let length = 0;
  for (const reader = new WireReader(response); !reader.done;) {
    const start = reader.offset;
    const tag = reader.tag();
    reader.skip(tag);
    if (tag === TAG_KVS) length++;
    else otherFields.push(response.subarray(start, reader.offset));
  }
  return {
    ...RangeResponse.decode(concatBytes(otherFields)),
    kvs: { length, [Symbol.iterator]: () => pairsIn(response) },
  };
}

function* pairsIn(response: Uint8Array): Generator<KeyValue> {
  for (const reader = new WireReader(response); !reader.done;) {
    const tag = reader.tag();
    if (tag === TAG_KVS) yield KeyValue.decode(reader.bytes());
    else reader.skip(tag);
  }
}
