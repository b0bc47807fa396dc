/**
 * TLS for the ports of a member, independent of the protocol above it (docs/operate/tls.md). This
 * file assembles the parts from the settings.
 *
 * Apart from ML-DSA, Walnut must accept exactly the certificates that etcd accepts, and OpenSSL's
 * rules differ from Go's in both directions. So OpenSSL only performs the handshake, and its
 * verdict on the other side's certificate is ignored. Where the settings require a verification, it
 * follows Go's rules (`x509/`), and runs after the handshake, before anything is sent on the
 * connection.
 *
 * The parts of a port are:
 *
 * - `CertificateFiles` has the port's own certificates and the trusted CAs. It reloads changed
 *   files before each handshake, so a renewal needs no restart.
 * - `ServerTls` verifies incoming connections, and `ClientTls` verifies outgoing connections.
 * - `Revocations` has the revocation lists.
 * - `VerifiedConnections` tracks the accepted connections. It closes them if their certificate is
 *   revoked later, or their CA is removed.
 */
import type { Log } from "../../base/platform/log.ts";
import { CertificateFiles } from "./certificate-files.ts";
import { type ValidityPeriod, validityPeriodsOf } from "./validity-periods.ts";
import { type ClientTls, ReloadingClientTls } from "./client-tls.ts";
import { Revocations } from "./revocation/revocations.ts";
import { ReloadingServerTls, type ServerTls } from "./server-tls.ts";
import { assertConsistent, type TlsSettings } from "./settings.ts";
import { VerifiedConnections } from "./verified-connections.ts";

/** The TLS of one port, in both directions. */
export interface Tls {
  readonly server: ServerTls;
  readonly client: ClientTls;
  readonly connections: VerifiedConnections;
  /** Returns the validity periods of the certificates that are in use now. */
  readonly validityPeriods: () => readonly ValidityPeriod[];
}

/**
 * Loads the files that the settings name, and creates the TLS of a port.
 *
 * @throws TlsError `TLS_INVALID` for unreadable files, a key that does not match, or invalid
 *   settings
 */
export function loadTls(settings: TlsSettings, log: Log): Tls {
  assertConsistent(settings);
  const files = new CertificateFiles(settings, log);
  const connections = new VerifiedConnections(files, log, new Revocations(settings, log));
  return {
    server: new ReloadingServerTls(settings, files, connections, log),
    client: new ReloadingClientTls(settings, files, connections),
    connections,
    validityPeriods: () => validityPeriodsOf(files.current()),
  };
}

/**
 * Creates only the outgoing side of TLS. It is for a member that has no certificate, but dials
 * members that have one, as in a cluster with both http and https peer URLs.
 *
 * @throws TlsError `TLS_INVALID` if the authority's file is unreadable or invalid
 */
export function loadClientTls(
  settings: Pick<TlsSettings, "trustedAuthority" | "serverName">,
  log: Log,
): ClientTls {
  const files = new CertificateFiles(settings, log);
  return new ReloadingClientTls(settings, files, new VerifiedConnections(files, log));
}
