/**
 * TLS for outgoing connections, with etcd's rules: the server's certificate must be signed by a
 * trusted authority (by default, one of the system's) and be valid for the URL's host; the common
 * name does not count as a host. Allowed names apply to the server's certificate, too.
 *
 * Invariant: a connection is verified before anything is sent. Node's own check is disabled,
 * because OpenSSL's rules differ from Go's (`x509/chain.ts`).
 */
import { constants } from "node:crypto";
import {
  type ConnectionOptions,
  createSecureContext,
  type SecureContext,
  type TLSSocket,
} from "node:tls";
import { describeError } from "../../base/errors.ts";
import type { CertificateFiles } from "./certificate-files.ts";
import { allowedNamesProblem } from "./certificate-names.ts";
import { cipherList, SIGNATURE_ALGORITHMS } from "./cipher-suites.ts";
import { TlsError } from "./errors.ts";
import type { LoadedCertificates } from "./loaded-certificates.ts";
import type { TlsSettings } from "./settings.ts";
import { versionProblem, versionsOf } from "./versions.ts";
import type { VerifiedConnections } from "./verified-connections.ts";
import {
  maybeClockAdvice,
  peerCertificatesOf,
  serverCertificateProblem,
} from "./x509/connection.ts";
import type { KeyPair } from "./x509/key-pair.ts";

/** TLS for outgoing connections. */
export interface ClientTls {
  /**
   * Returns the options for a new connection. They verify nothing, so the caller must pass the
   * socket to `verify` after its handshake.
   */
  options(): ConnectionOptions;
  /** Checks the server's certificate for the dialed host, and destroys the socket if it is rejected. */
  verify(socket: TLSSocket, host: string): void;
}

/**
 * Creates a context with Go's versions, cipher suites and signature algorithms. The context trusts
 * no CA, so the caller must verify each server with `serverCertificateProblem`.
 *
 * @param clientPair the certificate to present to the server, if any
 */
export function clientContext(
  clientPair: KeyPair | undefined,
  settings: Pick<TlsSettings, "minVersion" | "maxVersion" | "cipherSuites"> = {},
): SecureContext {
  return createSecureContext({
    ...clientPair,
    ca: [],
    ...versionsOf(settings),
    ciphers: cipherList(settings.cipherSuites ?? []),
    sigalgs: SIGNATURE_ALGORITHMS,
    // A renegotiation could replace the certificate after it was verified.
    secureOptions: constants.SSL_OP_NO_RENEGOTIATION,
  });
}

/** A `ClientTls` that uses the current contents of the certificate files for each connection. */
export class ReloadingClientTls implements ClientTls {
  readonly #settings: TlsSettings;
  readonly #files: CertificateFiles;
  readonly #connections: VerifiedConnections;
  /**
   * The last context, and the certificates that it was made from. It is reused until they change,
   * because unreachable members are dialed again and again.
   */
  #cached: { readonly loaded: LoadedCertificates; readonly context: SecureContext } | undefined;

  constructor(settings: TlsSettings, files: CertificateFiles, connections: VerifiedConnections) {
    this.#settings = settings;
    this.#files = files;
    this.#connections = connections;
  }

  options(): ConnectionOptions {
    const loaded = this.#files.current();
    if (this.#cached?.loaded !== loaded) {
      this.#cached = { loaded, context: clientContext(loaded.client, this.#settings) };
    }
    return { secureContext: this.#cached.context, rejectUnauthorized: false };
  }

  verify(socket: TLSSocket, host: string): void {
    let reason = versionProblem(socket, this.#settings);
    if (reason === undefined && this.#settings.unverified !== true) {
      try {
        reason = this.#verifyCertificate(socket, this.#settings.serverName ?? host);
      } catch (error) {
        // An exception must not escape, because that would leave the connection open.
        reason = describeError(error);
      }
    }
    if (reason !== undefined) socket.destroy(new TlsError("TLS_REFUSED", reason));
  }

  /**
   * Returns why the server's certificate is rejected. If it is accepted, registers the connection
   * and returns undefined.
   */
  #verifyCertificate(socket: TLSSocket, serverName: string): string | undefined {
    const sent = peerCertificatesOf(socket);
    const { trusted } = this.#files.current().authorities;
    const reason =
      serverCertificateProblem(sent, trusted, serverName) ??
      allowedNamesProblem(sent[0]!, this.#settings);
    if (reason === undefined) {
      this.#connections.add(socket, sent, "server", trusted);
      return undefined;
    }

    const advice = maybeClockAdvice(sent);
    return advice === undefined ? reason : `${reason}; ${advice}`;
  }
}
