/** Converts the lease IDs that programs pass to the client, which may be text. */
import { exactBigint } from "../../base/input/exact-integers.ts";

/**
 * Returns a lease ID as a signed 64-bit integer. Responses have that form, so the result can be
 * compared with the ID in a response.
 *
 * @throws TypeError if `id` is not an exact integer
 */
export function exactLeaseId(id: unknown): bigint {
  return BigInt.asIntN(64, exactBigint(id, "the ID of a lease"));
}
