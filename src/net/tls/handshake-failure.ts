/** Converts handshake errors to Go's texts, which users of etcd look for in logs. */

/** Go's texts, by the error code of OpenSSL or Node. */
const GO_TEXTS: Readonly<Record<string, string>> = {
  ERR_SSL_HTTP_REQUEST: "tls: first record does not look like a TLS handshake",
  ERR_SSL_WRONG_VERSION_NUMBER: "tls: first record does not look like a TLS handshake",
  ERR_SSL_UNSUPPORTED_PROTOCOL: "tls: client offered only unsupported versions",
  ERR_SSL_NO_SHARED_CIPHER: "tls: no cipher suite supported by both client and server",
  ERR_SSL_NO_APPLICATION_PROTOCOL: "tls: client requested unsupported application protocols",
  ERR_SSL_PEER_DID_NOT_RETURN_A_CERTIFICATE: "tls: client didn't provide a certificate",
};

export interface HandshakeFailure {
  readonly text: string;
  /**
   * Whether the client has merely disconnected early, as the probes of a load balancer and canceled
   * dials do. That deserves no warning.
   */
  readonly isEarlyDisconnect: boolean;
}

/**
 * The text for a client that may have rejected the certificate. Go's clients send the alert "bad
 * certificate" then, but Node's clients can only disconnect.
 */
const DISCONNECTED_AFTER_CERTIFICATE =
  "EOF: the client disconnected after receiving this member's certificate, perhaps as a bad certificate; check its authorities and its clock";

/**
 * Describes a failed handshake of an incoming connection.
 *
 * @param error the error of the server's `tlsClientError` event
 * @param suspectsCertificate whether a disconnect is attributed to the server's certificate
 */
export function handshakeFailure(error: Error, suspectsCertificate: boolean): HandshakeFailure {
  const {
    code = "",
    message,
    reason = message,
  } = error as NodeJS.ErrnoException & { readonly reason?: string };
  if (code === "ECONNRESET" || code === "EPIPE") {
    return suspectsCertificate
      ? { text: DISCONNECTED_AFTER_CERTIFICATE, isEarlyDisconnect: false }
      : { text: "EOF", isEarlyDisconnect: true };
  }
  return { text: alertIn(error) ?? GO_TEXTS[code] ?? `tls: ${reason}`, isEarlyDisconnect: false };
}

/**
 * Returns Go's text for the TLS alert that the other side has sent, or undefined if the error is no
 * alert.
 */
export function alertIn({ code = "" }: NodeJS.ErrnoException): string | undefined {
  // OpenSSL's name contains the TLS version that introduced the alert.
  const alert = /(?:TLSV1\d*|SSLV3|SSL\/TLS)_ALERT_(.+)$/.exec(code)?.[1];
  if (alert === undefined) return undefined;
  const text = alert.toLowerCase().replaceAll("_", " ");
  return `remote error: tls: ${text === "unknown ca" ? "unknown certificate authority" : text}`;
}
