/**
 * Lets a response carry its key-values _packed_, which means in encoded form. Hundreds of thousands
 * of decoded key-values would occupy the garbage collector, and with it the event loop, for longer
 * than other clients should wait.
 */
import { runToCompletion, type CooperativeTask } from "../../cooperative-task.ts";
import type { KeyValue } from "../generated/mvccpb/kv.ts";

/** Encoded key-values. They can be read only once, with either `parts` or `decode`. */
export interface PackedKeyValues {
  /** The total size of all parts. */
  readonly bytes: number;
  /**
   * Yields whole elements of the field `RangeResponse.kvs`, each with its tag and length. A part is
   * valid until the next part is requested.
   */
  parts(): Iterable<Uint8Array>;
  decode(): CooperativeTask<KeyValue[]>;
  /**
   * Releases the revisions that the key-values have pinned. Call it if nobody is going to read
   * them.
   */
  discard?(): void;
}

const packedByResponse = new WeakMap<object, PackedKeyValues>();

/** Attaches packed key-values to a response. They are decoded only if `field` is read. */
export function withPackedKeyValues<
  Field extends "kvs" | "prevKvs",
  Response extends Record<Field, KeyValue[]>,
>(response: Response, field: Field, packed: PackedKeyValues): Response {
  let decoded: KeyValue[] | undefined;
  Object.defineProperty(response, field, {
    enumerable: true,
    get: () => {
      decoded ??= runToCompletion(packed.decode());
      return decoded;
    },
  });
  packedByResponse.set(response, packed);
  return response;
}

/** Returns the packed key-values of a response, or undefined if its key-values are ordinary objects. */
export function packedKeyValuesOf(response: object): PackedKeyValues | undefined {
  return packedByResponse.get(response);
}
