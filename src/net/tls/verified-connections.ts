/**
 * Tracks the verified connections of a port, by the certificate of the other side. This serves two
 * purposes:
 *
 * - A connection can live for months, so verifying its handshake is not enough. Connections are
 *   closed when their certificate is revoked, or when its CA is no longer trusted.
 * - `walnut doctor` and other commands ask which certificates are in use.
 *
 * Invariant: a file that is in the middle of being copied closes no connection. So changed CAs take
 * effect here only when two checks in a row have read the same CAs, and a revocation list only when
 * it can be parsed.
 */
import type { X509Certificate } from "node:crypto";
import type { TLSSocket } from "node:tls";
import { COMMAND_ORGANIZATION, type PortCertificates } from "../../base/certificates.ts";
import { DAY_MS } from "../../base/units.ts";
import { remoteHost } from "../../base/addresses/addresses.ts";
import type { Log } from "../../base/platform/log.ts";
import { clearInterval, setInterval, wallNow } from "../../base/platform/node/real-time.ts";
import type { CertificateFiles } from "./certificate-files.ts";
import { summaryOf } from "./certificate-summary.ts";
import { Revocations } from "./revocation/revocations.ts";
import type { Purpose } from "./x509/chain.ts";
import { isTrustedAt } from "./x509/connection.ts";
import type { TrustedCertificates } from "./x509/trusted.ts";

/** The interval at which open connections are checked against the files. */
const CHECK_INTERVAL_MS = 2_000;
/** The number of recently used client certificates that are remembered for the report. */
const RECENT_MAX = 1_000;

/** A certificate that the other side has presented, with the connections that use it. */
interface CertificateUse {
  /** The chain as it was sent, with the other side's own certificate first. */
  readonly sent: readonly X509Certificate[];
  /** Whether the other side is the client or the server of these connections. */
  readonly purpose: Purpose;
  /** The open connections. */
  readonly sockets: Set<TLSSocket>;
  /** The CAs against which the chain was last verified. */
  trusted: TrustedCertificates;
  /** When the first of these connections was verified. All times are in milliseconds since 1970. */
  readonly validAt: number;
  /** The users whose tokens were sent with this certificate. */
  tokenUsers: Set<string>;
  /** The remote address of the latest connection. */
  address: string;
  /** When the certificate was first used, even before these connections. */
  firstConnectedAt: number;
  /** When the latest connection was opened. */
  connectedAt: number;
  /** When a connection was last closed. Until then, it equals `validAt`. */
  seenAt: number;
}

export class VerifiedConnections {
  readonly revocations: Revocations;
  readonly #files: CertificateFiles;
  readonly #log: Log;

  /** The certificates with open connections, by their purpose and the fingerprints of their chain. */
  readonly #openUses = new Map<string, CertificateUse>();
  readonly #usesBySocket = new WeakMap<TLSSocket, CertificateUse>();
  /**
   * The certificates that clients have used recently, by fingerprint, with the oldest first. Many
   * clients connect for each request, so the open connections alone would miss them.
   */
  readonly #recentUses = new Map<string, CertificateUse>();

  /** The timer of the periodic check. It runs only while a connection is open. */
  #timer: NodeJS.Timeout | undefined;
  /** The trusted CAs at the previous check. */
  #trustedBefore: TrustedCertificates | undefined;

  constructor(files: CertificateFiles, log: Log, revocations = new Revocations({}, log)) {
    this.revocations = revocations;
    this.#files = files;
    this.#log = log;
  }

  /**
   * Adds a connection that has just been verified, and tracks it until it closes.
   *
   * @param purpose the role of the other side
   */
  add(
    socket: TLSSocket,
    sent: readonly X509Certificate[],
    purpose: Purpose,
    trusted: TrustedCertificates,
  ): void {
    if (socket.destroyed) return;

    const id = [purpose, ...sent.map(({ fingerprint256 }) => fingerprint256)].join();
    const use = this.#openUses.getOrInsertComputed(id, () => newUse(sent, purpose, trusted));
    use.sockets.add(socket);
    this.#usesBySocket.set(socket, use);
    this.#remember(use, socket);

    this.#timer ??= setInterval(() => this.closeUntrusted(), CHECK_INTERVAL_MS).unref();
    socket.once("close", () => {
      use.sockets.delete(socket);
      use.seenAt = wallNow();
      if (use.sockets.size === 0) this.#openUses.delete(id);
      if (this.#openUses.size > 0) return;
      clearInterval(this.#timer);
      this.#timer = undefined;
    });
  }

  /**
   * Returns the set for a connection's `ClientSecurity.tokenUsers`, or undefined if the connection
   * was not verified.
   */
  tokenUsersOf(socket: TLSSocket): Set<string> | undefined {
    return this.#usesBySocket.get(socket)?.tokenUsers;
  }

  /**
   * Notes a rejected client for the report, but only if its certificate has expired and was trusted
   * until then.
   */
  addRejected(
    socket: TLSSocket,
    sent: readonly X509Certificate[],
    trusted: TrustedCertificates,
  ): void {
    const expiredAt = Date.parse(sent[0]!.validTo);
    if (expiredAt < wallNow() && isTrustedAt(expiredAt, sent, trusted, "client")) {
      this.#remember(newUse(sent, "client", trusted), socket);
    }
  }

  /**
   * Reads the files that have changed, so that a member without connections also learns of
   * revocations and removed CAs.
   */
  reloadFiles(): void {
    this.revocations.reload();
    this.#files.poll();
  }

  /**
   * Runs the periodic check. It closes the connections whose certificate is revoked, or whose CA is
   * no longer trusted.
   */
  closeUntrusted(): void {
    this.#closeRevoked();
    this.#closeWithoutAuthority();
  }

  #closeWithoutAuthority(): void {
    const { trusted, pem } = this.#files.current().authorities;
    const isSettled = trusted === this.#trustedBefore;
    this.#trustedBefore = trusted;
    // An empty file of CAs is a mistake, such as a copy to a full disk.
    if (!isSettled || pem.length === 0) return;

    for (const use of this.#openUses.values()) {
      if (use.trusted === trusted) continue;
      use.trusted = trusted;
      // A certificate that has only expired keeps its connections, as in etcd. So it is enough that
      // the new CAs trust it at the time of its first connection.
      const isStillTrusted = [wallNow(), use.validAt].some((time) =>
        isTrustedAt(time, use.sent, trusted, use.purpose),
      );
      if (isStillTrusted) continue;

      const { subject, issuer } = summaryOf(use.sent[0]!);
      const fields = { subject, issuer, connections: use.sockets.size };
      this.#log.info("closing connections whose authority is no longer trusted", fields);
      for (const socket of use.sockets) socket.destroy();
    }
  }

  #closeRevoked(): void {
    this.revocations.reload();
    for (const { sent, purpose, sockets } of this.#openUses.values()) {
      // As in etcd, revocation lists apply only to incoming connections.
      if (purpose !== "client") continue;
      const serial = this.revocations.maybeRevoked(sent);
      if (serial === undefined) continue;

      const fields = { subject: summaryOf(sent[0]!).subject, serial, connections: sockets.size };
      this.#log.info("closing connections whose certificate is revoked", fields);
      for (const socket of sockets) socket.destroy();
    }
  }

  /**
   * Describes the port for the security page (`server/reports/security-page.ts`), which `walnut
   * doctor` reads: the CAs whose keys the member has, the revocations, and the unrevoked
   * certificates that are in use or were used in the last day.
   */
  report(): PortCertificates {
    this.revocations.reload();
    const { ownAuthorities } = this.#files.current();
    const authorities = ownAuthorities?.all.map(({ certificate }) => certificate.x509) ?? [];
    const recent = [...this.#recentUses.values()].filter(
      ({ seenAt }) => wallNow() - seenAt < DAY_MS,
    );
    const uses = [...new Set([...this.#openUses.values(), ...recent])];
    return {
      authorities: authorities.map((authority) => ({
        ...summaryOf(authority),
        id: authority.fingerprint256,
        isSigner: authority === ownAuthorities?.signer.certificate.x509,
      })),
      ...this.revocations.report(),
      inUse: uses
        .filter(({ sent }) => this.revocations.maybeRevoked(sent) === undefined)
        .map((use) => describeUse(use, authorities)),
    };
  }

  /**
   * Records a new connection in its certificate's entry. A client's certificate also becomes the
   * most recent entry of `#recentUses`.
   */
  #remember(use: CertificateUse, socket: TLSSocket): void {
    use.address = remoteHost(socket) ?? "";
    use.connectedAt = wallNow();
    if (use.purpose === "server") return;

    const { ca: canSign, fingerprint256 } = use.sent[0]!;
    // Bun and Deno return undefined for an empty subject.
    const subject = (use.sent[0]!.subject as string | undefined) ?? "";
    // Each run of a `walnut` command issues a new certificate for itself. These certificates share
    // one entry for each subject, because they would otherwise push out the certificates of real
    // clients.
    const key = subject.includes(`O=${COMMAND_ORGANIZATION}`) ? subject : fingerprint256;
    const previous = this.#recentUses.get(key);
    if (previous?.sent[0]!.fingerprint256 === fingerprint256) {
      use.firstConnectedAt = previous.firstConnectedAt;
      use.tokenUsers = previous.tokenUsers;
    }
    this.#recentUses.delete(key);
    this.#recentUses.set(key, use);
    if (this.#recentUses.size > RECENT_MAX) {
      this.#recentUses.delete(this.#recentUses.keys().next().value!);
    }

    if (previous === undefined && canSign) {
      const message =
        "a client's certificate can sign other certificates; replace it with one that has CA:FALSE";
      this.#log.warn(message, { subject, "remote-addr": use.address });
    }
  }
}

function newUse(
  sent: readonly X509Certificate[],
  purpose: Purpose,
  trusted: TrustedCertificates,
): CertificateUse {
  const now = wallNow();
  return {
    sent,
    purpose,
    trusted,
    sockets: new Set(),
    tokenUsers: new Set(),
    address: "",
    validAt: now,
    firstConnectedAt: now,
    connectedAt: now,
    seenAt: now,
  };
}

/** Describes a certificate in use, and names which of the member's own CAs has issued it, if any. */
function describeUse(
  use: CertificateUse,
  authorities: readonly X509Certificate[],
): PortCertificates["inUse"][number] {
  const leaf = use.sent[0]!;
  return {
    ...summaryOf(leaf),
    authorityId:
      authorities.find((authority) => leaf.checkIssued(authority))?.fingerprint256 ?? null,
    address: use.address,
    connectedAt: new Date(use.connectedAt).toISOString(),
    firstConnectedAt: new Date(use.firstConnectedAt).toISOString(),
    connections: use.sockets.size,
    tokenUsers: [...use.tokenUsers],
  };
}
