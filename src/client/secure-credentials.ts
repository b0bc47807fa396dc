/**
 * TLS credentials of a client. Server certificates are verified by Go's rules, as in etcd's client: they must be
 * signed by the given authority, or by one of the system's, and be valid for the endpoint's host.
 */
import type { SecureContext, TLSSocket } from "node:tls";
import type { Security } from "../net/channel/index.js";
import {
  clientContext,
  pemBlocks,
  readPair,
  sentBy,
  systemAuthorities,
  trustedFrom,
  serverCertificateProblem,
} from "../net/tls/index.js";

/** PEM files, and how to verify the server. */
export interface ClientTls {
  readonly ca?: Uint8Array | undefined;
  readonly cert?: Uint8Array | undefined;
  readonly key?: Uint8Array | undefined;
  readonly anyServer?: boolean | undefined;
  /** The name that servers' certificates must be for, instead of the endpoint's. */
  readonly serverName?: string | undefined;
}

/** TLS context of outgoing connections, and the check of the server's certificate. */
export interface ClientTlsContext {
  /** For connections without Node's own check (`rejectUnauthorized: false`). */
  readonly context: SecureContext;
  /** Why the server's certificate is rejected; undefined if it is valid. Send nothing before this check. */
  readonly rejectionReason: (socket: TLSSocket) => string | undefined;
}

/** @param host of the endpoint */
function clientTlsContext(host: string, tls: ClientTls = {}): ClientTlsContext {
  const { cert, key, anyServer = false, serverName = host } = tls;
  const context = clientContext(cert === undefined || key === undefined ? undefined : readPair(cert, key));
  if (anyServer) return { context, rejectionReason: () => undefined };
  const trusted = tls.ca === undefined ? systemAuthorities() : trustedFrom(pemBlocks(tls.ca));
  return { context, rejectionReason: (socket) => serverCertificateProblem(sentBy(socket), trusted, serverName) };
}

/** @param target `host:port`, or `unix:path` */
export function securityOf(target: string, tls?: ClientTls): Security {
  const context = clientTlsContext(hostOf(target), tls);
  return tls?.serverName === undefined ? context : { ...context, serverName: tls.serverName };
}

/** The host that a certificate must be valid for; `localhost` for a unix socket. */
function hostOf(target: string): string {
  if (target.startsWith("unix:")) return "localhost";
  return target.replace(/:\d+$/, "").replace(/^\[(.*)\]$/, "$1");
}
