/**
 * Lets a `LeaseTimeToLiveResponse` carry its keys in encoded form. A lease may have a million keys,
 * and creating an object for each key would cost more than all other work.
 */
import { concatBytes } from "../../binary/bytes.ts";
import { LeaseTimeToLiveResponse } from "../generated/etcdserverpb/lease.ts";

/** The tag of the repeated field `keys`, which is the last field of the response. */
export const TAG_LEASE_KEYS = 0x2a;

const encodedKeys = new WeakMap<LeaseTimeToLiveResponse, Uint8Array>();

/**
 * Attaches encoded keys to a response. They are decoded only if `response.keys` is read.
 *
 * @param fields The elements of the field `keys`, each with its tag and length.
 */
export function withEncodedKeys(
  response: LeaseTimeToLiveResponse,
  fields: Uint8Array,
): LeaseTimeToLiveResponse {
  let decoded: Uint8Array[] | undefined;
  Object.defineProperty(response, "keys", {
    enumerable: true,
    get: () => {
      decoded ??= LeaseTimeToLiveResponse.decode(fields).keys;
      return decoded;
    },
  });
  encodedKeys.set(response, fields);
  return response;
}

/**
 * Encodes a response without decoding its attached keys. The result equals that of the generated
 * codec.
 */
export function encodeTimeToLive(response: LeaseTimeToLiveResponse): Uint8Array {
  const fields = encodedKeys.get(response);
  if (fields === undefined) return LeaseTimeToLiveResponse.encode(response).finish();
  const { header, ID, TTL, grantedTTL } = response;
  return concatBytes([
    LeaseTimeToLiveResponse.encode({ header, ID, TTL, grantedTTL, keys: [] }).finish(),
    fields,
  ]);
}
