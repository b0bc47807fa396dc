/**
 * The key of a lock or a candidate is attached to a lease, so that the key disappears when its
 * owner dies. etcd's clients call this lease a session.
 */
import type { CallContext } from "../member/contract.ts";
import type { MemberCalls } from "./requests.ts";

/** The TTL of a lease that is granted because the caller has named none, as in etcd. */
const NEW_LEASE_SECONDS = 60;

/**
 * Returns the caller's lease, or grants a new lease if `lease` is 0.
 *
 * The server does not renew a new lease. The caller can, after it has learned the ID from the key
 * in the response. If the caller cancels before that, the lease expires.
 *
 * This does not check that the caller's lease exists. If it does not, the put of the key fails.
 */
export async function callerLeaseOrNew(
  member: MemberCalls,
  lease: bigint,
  context: CallContext,
): Promise<bigint> {
  if (lease !== 0n) return lease;
  const { ID } = await member.leases.leaseGrant({ ID: 0n, TTL: NEW_LEASE_SECONDS }, context);
  return ID;
}
