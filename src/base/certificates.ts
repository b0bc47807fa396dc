/**
 * What the ports, the page `/walnut/security` and the commands all say about certificates. Times
 * are in ISO 8601.
 */
import { DAY_MS } from "./units.ts";

/** The organization in the certificate that a command issues for itself with `--cluster-dir`. */
export const COMMAND_ORGANIZATION = "walnut command";

/** The lifetime of the certificate that a member issues for itself. */
export const MEMBER_CERTIFICATE_MS: number = 365.25 * DAY_MS;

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
