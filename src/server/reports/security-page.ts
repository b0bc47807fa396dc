/**
 * The JSON page `/walnut/security`, on which a member tells root how its ports are protected.
 * `walnut doctor` and `walnut authority` read it. Times are in ISO 8601 unless noted.
 *
 * A _cluster directory_ is the directory of `--cluster-dir`, which has the member list, the
 * certificate authorities and the secrets of a cluster.
 */
import type { PortCertificates } from "../../base/certificates.ts";
import type { DeniedCall } from "./denied-call.ts";

export const SECURITY_PATH = "/walnut/security";

/**
 * The name of the revocation list in a cluster directory. If this file exists beside
 * `--trusted-ca-file`, a member reads it.
 */
export const REVOKED_CLIENTS_FILE = "revoked-clients.crl";

export interface SecurityPage {
  readonly isAuthEnabled: boolean;
  /** The listen URLs for clients without TLS. */
  readonly plainClientUrls: readonly string[];
  readonly client: PortSecurity;
  readonly peer: PortSecurity;
  /**
   * The files of the member's cluster directory. This is missing without `--cluster-dir`, and for a
   * member of an earlier release.
   */
  readonly folder?: readonly ClusterDirFile[] | undefined;
  /** The calls that the member has denied in the last hour. Earlier releases do not report them. */
  readonly denied?: readonly DeniedCall[] | undefined;
}

/**
 * The current state of a file in a cluster directory. A file that the member does not need is left
 * out.
 */
export interface ClusterDirFile {
  readonly name: string;
  /** A fingerprint of the file's relevant content, or null if the file is missing or invalid. */
  readonly fingerprint: string | null;
  /**
   * The name of another file whose secret is part of the fingerprint. Two fingerprints can be
   * compared only if that other file is the same on both members.
   */
  readonly keyedWith?: string | undefined;
  /** Whether the file has a change that applies only at the member's next start. */
  readonly awaitsRestart?: boolean | undefined;
  /** Set on the file with root's password if root has a different password in the cluster. */
  readonly isNotInUse?: boolean | undefined;
}

/**
 * Returns the files of a member's cluster directory.
 *
 * @param rootHasOtherPassword Tells whether root has a password that differs from the given
 *   password.
 */
export type DescribeClusterDir = (
  rootHasOtherPassword: (password: string) => Promise<boolean>,
) => Promise<readonly ClusterDirFile[]>;

/** How the client port or the peer port is protected. */
export interface PortSecurity extends PortCertificates {
  /** The listen URLs that other machines can use without a certificate or a password. */
  readonly openUrls: readonly string[];
}
