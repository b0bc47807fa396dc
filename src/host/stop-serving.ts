/** The order in which a member and its client ports stop. */
import type { SharedPort } from "../net/grpc/port.ts";
import type { Member } from "../server/member/member.ts";

/**
 * The time that calls in progress get to finish when a member stops. As in etcd, it is the default
 * request timeout.
 */
export const STOP_GRACE_MS = 7_000;

/**
 * Stops a member gracefully, together with the ports that serve it.
 *
 * @param beforePortsStop called when the member has given up its leadership
 */
export async function stopServing(
  member: Member,
  ports: readonly SharedPort[],
  beforePortsStop?: () => void,
): Promise<void> {
  // 1. Transfer the leadership while clients are still served, so that they are hardly interrupted.
  await member.resign();
  beforePortsStop?.();

  // 2. End the streams, which would not finish in time. Their clients reconnect to other members.
  member.endStreams();

  // 3. Let the remaining calls finish, and only then stop the member that serves them.
  await Promise.all(ports.map((port) => port.stop(STOP_GRACE_MS)));
  await member.stop();
}
