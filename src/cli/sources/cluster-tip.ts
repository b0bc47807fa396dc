/**
 * Asks the members of a cluster how far they have applied their log, so that a backup can be
 * compared with them. A backup is also read after its cluster is gone, so it is no error if the
 * members cannot be reached.
 */
import { CodedError } from "../../base/errors.ts";
import { seconds } from "../../base/units.ts";
import type { ClientOptions } from "../../client/client.ts";
import type { ClusterTip } from "../../readers/cluster/backup-reach.ts";
import { isKnown } from "../../readers/cluster/facts.ts";
import { EndpointProbe } from "../../readers/cluster/probe/endpoint-probe.ts";
import { processIo } from "../io/command-io.ts";
import { CommandFailure } from "../io/failure.ts";
import type { ParsedFlags } from "../connection/global-flag-values.ts";
import { resolveGlobals } from "../connection/global-flags.ts";

const CALL_TIMEOUT_MS = seconds(3);

/**
 * Returns the options with which root connects to the members that a cluster directory lists.
 * Returns undefined if the directory lacks the files for that, as when it has only the backup's URL
 * and key.
 *
 * @param flags the flags for a connection, which take precedence over the directory
 */
export async function maybeRootOptions(
  clusterDir: string,
  flags: ParsedFlags = {},
): Promise<ClientOptions | undefined> {
  // Node would print a deprecation warning for every TLS connection to an IP address.
  process.noDeprecation = true;
  try {
    const { client } = await resolveGlobals({ ...flags, clusterDir }, processIo());
    return client;
  } catch (error) {
    if (error instanceof CodedError || error instanceof CommandFailure) return undefined;
    throw error;
  }
}

/**
 * Asks all members at once. Returns the leader's response as soon as it arrives. Without a leader,
 * it returns the response of the member that has applied most, or undefined if none responds.
 */
export async function maybeClusterTip(
  options: ClientOptions | undefined,
): Promise<ClusterTip | undefined> {
  if (options === undefined) return undefined;
  const probes = options.endpoints.map(
    (endpoint) => new EndpointProbe(endpoint, { ...options, callTimeoutMs: CALL_TIMEOUT_MS }),
  );
  try {
    const leaderTip = Promise.withResolvers<ClusterTip>();
    const responses = probes.map(async (probe) => {
      const tip = await maybeTipOf(probe);
      if (tip?.isLeader === true) leaderTip.resolve(tip);
      return tip;
    });
    const newestTip = Promise.all(responses).then(maybeNewest);
    return await Promise.race([leaderTip.promise, newestTip]);
  } finally {
    for (const probe of probes) probe.close();
  }
}

function maybeNewest(responses: readonly (ClusterTip | undefined)[]): ClusterTip | undefined {
  const tips = responses.filter((tip) => tip !== undefined);
  return tips.sort((a, b) => b.index - a.index)[0];
}

async function maybeTipOf(probe: EndpointProbe): Promise<ClusterTip | undefined> {
  const { list, isUnreachable } = await probe.list();
  if (isUnreachable) return undefined;
  const sample = await probe.sample();
  if (!isKnown(sample)) return undefined;

  const backupPage = await probe.backup();
  const members = isKnown(list) ? list.members : [];
  return {
    endpoint: probe.endpoint,
    isLeader: sample.isLeader,
    clusterId: sample.clusterId === null ? undefined : BigInt(`0x${sample.clusterId}`),
    index: sample.appliedIndex,
    members: members.map(({ ID, name }) => ({ id: BigInt.asUintN(64, ID), name })),
    backup: backupPage !== null && isKnown(backupPage) ? backupPage : undefined,
  };
}
