/**
 * TLS for incoming connections, with etcd's rules.
 *
 * - With a trusted authority, or if client certificates are required, clients need a certificate
 *   for client authentication that is signed by the authority (by default, one of the system's), by
 *   Go's rules (`x509/chain.ts`).
 * - If a client certificate contains addresses or hosts, the client's address must match, unless
 *   this is disabled.
 * - Allowed common names and hostnames apply to client certificates. Revoked certificates are
 *   rejected.
 *
 * Invariants:
 *
 * - A handshake uses the current content of the files.
 * - If certificates are required, sessions are not resumed: each connection is verified with the
 *   current files.
 * - A certificate cannot be replaced later: renegotiation is disabled, as in Go.
 */
import { constants, type X509Certificate } from "node:crypto";
import type { SecureContextOptions, Server, TlsOptions, TLSSocket } from "node:tls";
import { remoteHost } from "../../base/addresses/addresses.ts";
import { describeError } from "../../base/errors.ts";
import type { Log } from "../../base/platform/log.ts";
import { wallNow } from "../../base/platform/node/real-time.ts";
import type { CertificateFiles } from "./certificate-files.ts";
import { commonNameOf, clientAddressProblem, allowedNamesProblem } from "./certificate-names.ts";
import { cipherList, SIGNATURE_ALGORITHMS } from "./cipher-suites.ts";
import type { LoadedCertificates } from "./loaded-certificates.ts";
import type { TlsSettings } from "./settings.ts";
import { type VerifiedChain, VerifiedChains } from "./verified-chains.ts";
import type { VerifiedConnections } from "./verified-connections.ts";
import { versionProblem, versionsOf } from "./versions.ts";
import { peerCertificatesOf } from "./x509/connection.ts";
import { hostsOf } from "./x509/hosts.ts";

/**
 * Why a client is rejected, or undefined if it is accepted. It is a promise only if a name must be
 * resolved.
 */
type Verdict = string | undefined | Promise<string | undefined>;

/** TLS for incoming connections. */
export interface ServerTls {
  /** Returns the options for creating a TLS server. */
  options(): TlsOptions;
  /**
   * Gives a server the current certificates if the files have changed. Call it before each
   * handshake.
   */
  refresh(server: Server): void;
  /**
   * Verifies a client after its handshake. Returns why it is rejected, or undefined if it is
   * accepted. The result is a promise only if a name must be resolved.
   */
  rejectionReason(socket: TLSSocket): Verdict;
  /**
   * Returns the common name of the client's certificate, or undefined if no certificate was
   * requested.
   */
  commonName(socket: TLSSocket): string | undefined;
}

/**
 * Makes a server accept the certificates that OpenSSL's verification would reject, because
 * `rejectionReason` verifies them instead. A client without any certificate must still be rejected
 * during the handshake, with an alert, which `rejectUnauthorized: false` would prevent.
 *
 * Node has no option for this combination. But it reads the connection's field
 * `_rejectUnauthorized` after the handshake, and passes the connection to `keylog` listeners before
 * that. If a version of Node lacks the field, this fails safe: OpenSSL's verification then applies
 * in addition to Walnut's.
 */
function ignoreOpenSslResult(server: Server): void {
  server.on("keylog", (_secrets, socket) => {
    (socket as { _rejectUnauthorized?: boolean })._rejectUnauthorized = false;
  });
}

/** A `ServerTls` that uses the current contents of the certificate files for each handshake. */
export class ReloadingServerTls implements ServerTls {
  readonly #settings: TlsSettings;
  readonly #files: CertificateFiles;
  readonly #connections: VerifiedConnections;
  readonly #chains = new VerifiedChains();
  /** The trusted chain of each connection, which caches its common name. */
  readonly #chainsBySocket = new WeakMap<TLSSocket, VerifiedChain>();
  /** The certificates that each server currently uses. */
  readonly #certificatesInUse = new WeakMap<Server, LoadedCertificates>();

  constructor(
    settings: TlsSettings,
    files: CertificateFiles,
    connections: VerifiedConnections,
    log: Log,
  ) {
    this.#settings = settings;
    this.#files = files;
    this.#connections = connections;
    const problem = connections.revocations.reload();
    if (problem !== undefined) {
      log.warn("all clients are rejected until the revocation list can be read", {
        error: problem,
      });
    }
  }

  get #requiresCertificates(): boolean {
    const { clientCertificateRequired = false, trustedAuthority } = this.#settings;
    return clientCertificateRequired || trustedAuthority !== undefined;
  }

  options(): TlsOptions {
    const required = this.#requiresCertificates;
    return {
      ...this.#contextOptions(this.#files.current()),
      requestCert: required,
      rejectUnauthorized: required,
    };
  }

  #contextOptions({ server, authorities }: LoadedCertificates): SecureContextOptions {
    // A resumed session would skip the verification of the client's certificate.
    const ticketOption = this.#requiresCertificates ? constants.SSL_OP_NO_TICKET : 0;
    return {
      ...server,
      // The names of these CAs are sent to clients, which may choose their certificate accordingly.
      ca: [...authorities.pem],
      sigalgs: SIGNATURE_ALGORITHMS,
      ...versionsOf(this.#settings),
      ciphers: cipherList(this.#settings.cipherSuites ?? []),
      honorCipherOrder: true,
      secureOptions: constants.SSL_OP_NO_RENEGOTIATION | ticketOption,
    };
  }

  refresh(server: Server): void {
    const loaded = this.#files.current();
    const used = this.#certificatesInUse.get(server);
    if (used === loaded) return;

    const isNewServer = used === undefined;
    if (isNewServer && this.#requiresCertificates) ignoreOpenSslResult(server);
    this.#certificatesInUse.set(server, loaded);
    server.setSecureContext(this.#contextOptions(loaded));
  }

  rejectionReason(socket: TLSSocket): Verdict {
    const wrongVersion = versionProblem(socket, this.#settings);
    if (wrongVersion !== undefined) return wrongVersion;
    // Ignore certificates that were not requested.
    if (!this.#requiresCertificates) return undefined;

    try {
      const verdict = this.#verify(socket);
      return verdict instanceof Promise ? verdict.catch(describeError) : verdict;
    } catch (error) {
      // An exception must not escape, because it would end the process.
      return describeError(error);
    }
  }

  #verify(socket: TLSSocket): Verdict {
    const received = peerCertificatesOf(socket);
    if (received.length === 0) return "tls: client didn't provide a certificate";

    // 1. The chain must lead to a trusted CA.
    const { trusted } = this.#files.current().authorities;
    const chain = this.#chains.verify(received, trusted, wallNow());
    if (typeof chain === "string") {
      this.#connections.addRejected(socket, received, trusted);
      return chain;
    }
    this.#chainsBySocket.set(socket, chain);
    // From here on, use the cached certificates, so that the received copies can be freed.
    const { sent } = chain;
    const certificate = sent[0]!;

    // 2. The certificate must have an allowed name.
    const nameProblem = allowedNamesProblem(certificate, this.#settings);
    if (nameProblem !== undefined) {
      this.#connections.addRejected(socket, sent, trusted);
      return nameProblem;
    }

    // 3. It must match the client's address, and must not be revoked. The revocation lists are
    //    checked last, because they may change while a name is resolved.
    const conclude = (addressReason: string | undefined): string | undefined => {
      const reason = addressReason ?? this.#connections.revocations.rejectionReason(sent);
      if (reason === undefined) this.#connections.add(socket, sent, "client", trusted);
      return reason;
    };
    if (this.#settings.anyClientAddress === true) return conclude(undefined);
    const addressVerdict = socketAddressProblem(certificate, socket);
    return addressVerdict instanceof Promise
      ? addressVerdict.then(conclude)
      : conclude(addressVerdict);
  }

  commonName(socket: TLSSocket): string | undefined {
    const chain = this.#chainsBySocket.get(socket);
    if (chain !== undefined) {
      chain.commonName ??= commonNameOf(chain.sent[0]!);
      return chain.commonName;
    }
    if (!this.#requiresCertificates) return undefined;
    const certificate = socket.getPeerX509Certificate();
    return certificate === undefined ? undefined : commonNameOf(certificate);
  }
}

/**
 * Like `clientAddressProblem`, but also handles unix sockets. Their clients have no address, so
 * only a certificate without hosts matches.
 */
function socketAddressProblem(certificate: X509Certificate, socket: TLSSocket): Verdict {
  const address = remoteHost(socket);
  if (address !== undefined) return clientAddressProblem(certificate, address);

  const { names, addresses } = hostsOf(certificate);
  const hosts = [...addresses, ...names].join(", ");
  if (hosts === "") return undefined;
  return `x509: certificate is valid for ${hosts}, and the client has no address`;
}
