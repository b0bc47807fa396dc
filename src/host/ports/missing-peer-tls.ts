/**
 * Explains the wait of a member that has lost its TLS settings, as after a restart without
 * `--cluster-dir`. Without this, its log would only blame the other members' certificates.
 *
 * The member goes on waiting, because a proxy in front of the member may handle TLS for it.
 */
import type { Log } from "../../base/platform/log.ts";
import type { ClusterView } from "../../server/member/cluster/reconfiguration.ts";

/**
 * Warns if the other members dial this one only with TLS. Call it while a member without a peer
 * certificate waits for its cluster.
 */
export function warnIfPeersExpectTls({ members, localId }: ClusterView, log: Log): void {
  const peerUrls = members.find(({ id }) => id === localId)?.peerUrls ?? [];
  const usesOnlyTls = peerUrls.length > 0 && peerUrls.every((url) => /^(https|unixs):/.test(url));
  if (members.length === 1 || !usesOnlyTls) return;
  log.warn(
    "the other members connect to this member with TLS, but it has no peer certificate. Unless a proxy handles TLS for it, start it with its --cluster-dir, or with --peer-cert-file, --peer-key-file and --peer-trusted-ca-file",
    { "peer-urls": peerUrls },
  );
}
