/** Logs the incoming connections that TLS has rejected, with the fields that etcd logs. */
import type { Socket } from "node:net";
import type { TLSSocket } from "node:tls";
import { remoteText } from "../../base/addresses/addresses.ts";
import type { Log } from "../../base/platform/log.ts";
import { subjectOf } from "./certificate-summary.ts";
import { handshakeFailure } from "./handshake-failure.ts";
import { serialOf } from "./revocation/revocation-list.ts";
import { maybeClockAdvice } from "./x509/connection.ts";
import { hostsOf } from "./x509/hosts.ts";

/**
 * Logs a rejected client, with the certificate that it has sent. A client that has merely
 * disconnected is logged only at the level `debug`.
 *
 * @param error the error of the handshake, or the reason for rejecting the certificate
 * @param persists whether handshakes keep failing. A client that disconnects after it has received
 *   the server's certificate has usually canceled its dial, so that is a warning only if it
 *   persists.
 */
export function logRejectedConnection(
  log: Pick<Log, "warn" | "debug">,
  message: string,
  socket: TLSSocket,
  error: Error | string,
  persists = false,
): void {
  const { text, isEarlyDisconnect } =
    typeof error === "string"
      ? { text: error, isEarlyDisconnect: false }
      : handshakeFailure(error, persists && hasSentCertificate(socket));

  const certificate = socket.destroyed ? undefined : socket.getPeerX509Certificate();
  const { servername } = socket as { readonly servername?: string | false | null };
  const fields: Record<string, unknown> = {
    "remote-addr": remoteAddressOf(socket),
    "server-name": typeof servername === "string" ? servername : "",
  };
  if (certificate !== undefined) {
    const { addresses, names } = hostsOf(certificate);
    fields["ip-addresses"] = addresses;
    fields["dns-names"] = names;
    fields["subject"] = subjectOf(certificate);
    fields["serial"] = serialOf(certificate);
  }
  fields["error"] = text;
  const advice = certificate === undefined ? undefined : maybeClockAdvice([certificate]);
  if (advice !== undefined) fields["advice"] = advice;

  if (isEarlyDisconnect) log.debug(message, fields);
  else log.warn(message, fields);
}

/**
 * Returns whether the server has responded to the client's ClientHello, and so has sent its
 * certificate.
 */
function hasSentCertificate(socket: TLSSocket): boolean {
  return (underlyingSocketOf(socket)?.bytesWritten ?? 0) > 0;
}

/**
 * Returns the client's address. A TLS socket loses that address when it is closed. The underlying
 * socket keeps it, if it was read before.
 */
function remoteAddressOf(socket: TLSSocket): string {
  const source = underlyingSocketOf(socket) ?? socket;
  return source.remoteAddress === undefined ? "" : remoteText(source);
}

/** Returns the plain socket that a TLS socket wraps, from a private field of Node. */
function underlyingSocketOf(socket: TLSSocket): Socket | undefined {
  return (socket as { readonly _parent?: Socket | null })._parent ?? undefined;
}
