/**
 * The client's health probe, which asks a member whether it can serve. A probe sends two calls at
 * once:
 *
 * - A linearizable read. In every version of etcd, it succeeds only on a voter that reaches a
 *   quorum and applies its log.
 * - A request for the status, which adds what only the member itself knows: that it is corrupt, or
 *   that its disk is stalled.
 */
import { describeError } from "../../base/errors.ts";
import { KVDefinition, RangeRequest } from "../../base/proto/generated/etcdserverpb/kv.ts";
import {
  MaintenanceDefinition,
  StatusResponse,
} from "../../base/proto/generated/etcdserverpb/maintenance.ts";
import type { Metadata } from "../../net/channel/request-headers.ts";
import { ANONYMOUS, type Credentials, type Login } from "../calls/login.ts";
import { asRpcError, isClosed, isMemberFault } from "../errors.ts";
import { within } from "../timers.ts";
import type { Member } from "./member.ts";

/**
 * This metadata marks the calls of a probe, so that the faults that `walnut/testing` injects skip
 * them.
 */
export const PROBE_METADATA = "walnut-probe";

const RANGE_PATH = `/${KVDefinition.fullName}/Range`;
const STATUS_PATH = `/${MaintenanceDefinition.fullName}/Status`;

/**
 * The read of a probe. It is sent without a token: a member checks permissions only after it has
 * confirmed the read with a quorum, so a denial counts as a success, too.
 */
const PROBE_READ = RangeRequest.create({
  key: new TextEncoder().encode("health"),
  countOnly: true,
});

/** The member that a probe goes to, and what ends the probe. */
interface ProbeTarget {
  readonly member: Member;
  readonly deadline: number;
  readonly signal: AbortSignal;
}

/** The probe has ended before the member responded. That is not recorded as the member's fault. */
class NoResponseError extends Error {}

export class Probe {
  readonly #login: Login;
  /**
   * The credentials with which a request for the status was denied. The status is not requested
   * with them again, because that would only add to the server's count of errors.
   */
  #deniedCredentials: Credentials | undefined;

  constructor(login: Login) {
    this.#login = login;
  }

  /**
   * Returns whether the member serves. If the member reports a problem, that is recorded in
   * `member.fault`. The result is false at the deadline, and when the signal is aborted.
   */
  async passes(member: Member, deadline: number, signal: AbortSignal): Promise<boolean> {
    const target: ProbeTarget = { member, deadline, signal };
    try {
      const request = RangeRequest.encode(PROBE_READ).finish();
      const read = sendProbeCall(target, RANGE_PATH, ANONYMOUS.requiringLeader, request);
      await Promise.all([read, this.#checkStatus(target)]);
      return true;
    } catch (error) {
      if (!(error instanceof NoResponseError)) member.fault = describeError(error);
      return false;
    }
  }

  /** @throws Error with the problem that the member reports about itself; as `sendProbeCall` */
  async #checkStatus(target: ProbeTarget): Promise<void> {
    const credentials = this.#login.cachedCredentials ?? ANONYMOUS;
    if (credentials === this.#deniedCredentials) return;

    const response = await sendProbeCall(target, STATUS_PATH, credentials.plain, new Uint8Array(0));
    if (response === undefined) {
      this.#deniedCredentials = credentials;
      return;
    }

    // Each member lists the alarms of all members, so an alarm counts only with this member's ID.
    const { header, errors } = StatusResponse.decode(response);
    const ownFaultPattern = new RegExp(
      `^memberID:\\s*${header?.memberId}\\s+alarm:\\s*CORRUPT|^walnut: the disk is stalled`,
    );
    const fault = errors.find((text) => ownFaultPattern.test(text));
    if (fault !== undefined) throw new Error(fault.trim());
  }
}

/**
 * Sends one call of a probe.
 *
 * @returns the encoded response; undefined if the call has failed without a fault of the member,
 *   such as for a denied permission
 * @throws RpcError if the member is at fault or the client is closed; NoResponseError
 */
async function sendProbeCall(
  { member, deadline, signal }: ProbeTarget,
  path: string,
  metadata: Metadata,
  message: Uint8Array,
): Promise<Uint8Array | undefined> {
  // The call has no deadline of its own, so that the end of the wait cannot be mistaken for an
  // error that the member has sent.
  const call = member.channel.call({
    path,
    metadata: [...metadata, [PROBE_METADATA, "true"]],
    message,
    decode: (bytes) => bytes,
    deadline: Infinity,
  });

  // Only the signal can fail this wait, and that counts as no response, too.
  const responseOrError = call.response.catch(asRpcError);
  const outcome = await within(responseOrError, deadline, signal).catch(() => undefined);
  if (outcome === undefined) {
    call.abort(new Error("the probe has ended"));
    throw new NoResponseError();
  }

  member.isSilent = false;
  if (!(outcome instanceof Error)) return outcome;
  if (isClosed(outcome) || isMemberFault(outcome)) throw outcome;
  return undefined;
}
