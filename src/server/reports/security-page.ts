/**
 * The JSON page `/walnut/security`, on which a member tells root how its ports are protected.
 * `walnut doctor` and `walnut authority` read it. Times are in ISO 8601 unless noted.
 *
 * A _cluster directory_ is the directory of `--cluster-dir`, which has the member list, the
 * certificate authorities and the secrets of a cluster.
 */
import { DAY_MS } from "../../base/units.ts";
import type { DeniedCall } from "./denied-call.ts";

export const SECURITY_PATH = "/walnut/security";

/** The organization in the certificate that a command issues for itself with `--cluster-dir`. */
export const COMMAND_ORGANIZATION = "walnut command";

/** The lifetime of the certificate that a member issues for itself. */
export const MEMBER_CERTIFICATE_MS: number = 365.25 * DAY_MS;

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

/** The certificates that a port trusts, has seen, and rejects. */
export interface PortCertificates {
  /**
   * The trusted authorities whose private keys the member has, newest last. `isSigner` marks the
   * authority that signs new certificates. The list is empty if the member issues no certificates.
   */
  readonly authorities: readonly (CertificateSummary & {
    readonly id: string;
    readonly isSigner: boolean;
  })[];
  /**
   * The certificates of the other side of all open connections, and those that clients have used
   * within the last day.
   */
  readonly inUse: readonly UsedCertificate[];
  /**
   * The serial numbers in `REVOKED_CLIENTS_FILE`. This is missing for a member of an earlier
   * release, which ignores that file.
   */
  readonly revoked?: readonly string[] | undefined;
  /**
   * The serial numbers that have disappeared from that file. The member still rejects their
   * certificates.
   */
  readonly revokedEarlier?: readonly string[] | undefined;
}

export interface CertificateSummary {
  readonly subject: string;
  readonly issuer: string;
  readonly notBefore: string;
  readonly notAfter: string;
  /** Whether this is the certificate of an authority. */
  readonly canSign: boolean;
}

/** A certificate that a client or a peer has presented. */
export interface UsedCertificate extends CertificateSummary {
  /**
   * The ID of the certificate's issuer among the port's `authorities`, or null if another authority
   * has signed it.
   */
  readonly authorityId: string | null;
  /** The address from which the certificate was last used. It is empty for a unix socket. */
  readonly address: string;
  /**
   * The users that have logged in with a password, and have sent their tokens on connections with
   * this certificate. Earlier releases do not report them.
   */
  readonly tokenUsers?: readonly string[] | undefined;
  /** When the first connection with this certificate began. Earlier releases do not report it. */
  readonly firstConnectedAt?: string | undefined;
  /** When the latest connection with this certificate began. */
  readonly connectedAt: string;
  /**
   * The number of open connections. It is 0 if all have ended, or were rejected because the
   * certificate has expired.
   */
  readonly connections: number;
}
