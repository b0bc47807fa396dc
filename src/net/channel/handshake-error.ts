/**
 * Explains to a client's user why a connection has failed because of TLS. This file does no I/O.
 *
 * The errors of OpenSSL and of the socket rarely name the cause, and a server that rejects a client
 * often just closes the connection. So the cause is inferred from three facts: the error, how far
 * the handshake had come, and what the client knows about its own certificate.
 */

/** What the user has to correct. */
export type HandshakeFault =
  /** The server uses TLS, and the client does not. */
  | "needs-tls"
  /** The client uses TLS, and the server does not. */
  | "has-no-tls"
  /** The two sides have no TLS version or no cipher suite in common. */
  | "tls-versions"
  /** The client does not trust the issuer of the server's certificate. */
  | "server-authority"
  /** The server's certificate is not for the name to which the client connects. */
  | "server-name"
  /** The server's certificate has expired, or is not valid yet. */
  | "server-validity"
  /** The client rejects the server's certificate for any other reason. */
  | "server-certificate"
  /** The server requires a client certificate, and the client has none. */
  | "no-certificate"
  /** The server does not trust the issuer of the client's certificate. */
  | "client-authority"
  /** The client's certificate has expired, or is not valid yet. */
  | "client-validity"
  /** The server rejects the client's certificate for any other reason. */
  | "client-certificate";

/** The client and the server do not agree on TLS, or on a certificate. */
export class HandshakeError extends Error {
  readonly fault: HandshakeFault;
  /** False if the server has merely closed the connection, which it also does when it stops. */
  readonly isCertain: boolean;

  constructor(
    fault: HandshakeFault,
    message: string,
    options: ErrorOptions & { isCertain?: boolean } = {},
  ) {
    super(message, options);
    this.fault = fault;
    this.isCertain = options.isCertain ?? true;
  }
}

/** What a client knows about its own certificate. */
export interface OwnCertificate {
  /** If the certificate is not valid now, a text that completes the sentence "the certificate …". */
  readonly validityProblem: string | undefined;
  /** The certificate's issuer, unless that is an authority which the client itself trusts. */
  readonly foreignIssuer: string | undefined;
}

/** How far a handshake had come when it failed. */
export type HandshakeStage =
  /** The client has sent its hello. */
  | "hello"
  /** The two sides have agreed on keys. */
  | "keys"
  /** The client's side of the handshake is complete. */
  | "complete";

/** The beginning of the text for each connection that the server has ended. */
export const SERVER_CLOSED = "the server closed the connection";

const SERVER_REJECTS = "the server rejects the client's certificate";

/** OpenSSL's codes for a response that is not TLS. */
const NOT_TLS_CODES =
  /^ERR_SSL_(WRONG_VERSION_NUMBER|PACKET_LENGTH_TOO_LONG|UNKNOWN_PROTOCOL|RECORD_LAYER_FAILURE)$/;

/** The alerts with which a server rejects a hello. */
const HELLO_ALERTS = /protocol version|handshake failure|insufficient security/;

/**
 * The alerts with which a server rejects a client's certificate. TLS 1.2 has no alert of its own
 * for a missing certificate, so "handshake failure" is among them.
 */
const CERTIFICATE_ALERTS = /certificate|unknown ca|handshake failure|access denied/;

/**
 * Explains the failure of a TLS connection on which the server has sent no data. An error that has
 * nothing to do with TLS is returned as it is.
 *
 * @param own undefined for a client without a certificate
 */
export function explainHandshake(
  cause: Error,
  stage: HandshakeStage,
  own: OwnCertificate | undefined,
): Error {
  const { code: anyCode, reason } = cause as { readonly code?: unknown; readonly reason?: string };
  // The code of a timeout is a number.
  const code = typeof anyCode === "string" ? anyCode : "";
  const alert = maybeAlert(cause);

  if (stage === "hello" && NOT_TLS_CODES.test(code)) return noTlsError(cause);

  if (alert !== undefined) {
    if (stage === "hello" && HELLO_ALERTS.test(alert)) {
      const text = "the server accepts none of the client's TLS versions and cipher suites";
      return new HandshakeError("tls-versions", text, { cause });
    }
    if (stage !== "hello" && CERTIFICATE_ALERTS.test(alert)) {
      return explainCertificateAlert(cause, alert, own);
    }
    return new Error(`remote error: tls: ${alert}`, { cause });
  }

  // The stage "keys" counts, too: with TLS 1.2, Walnut closes the connection of a rejected client
  // before its last message of the handshake.
  if (stage !== "hello" && isSilentClose(cause)) return explainSilentClose(cause, own);

  if (code.startsWith("ERR_SSL_") && reason !== undefined) {
    return new Error(`tls: ${reason}`, { cause });
  }
  return cause;
}

/**
 * Returns the name of the TLS alert that an error reports, such as `unknown ca`. It is read from
 * the error's message, because the errors of writes have it nowhere else.
 */
export function maybeAlert({ message }: Error): string | undefined {
  // Deno writes `UnknownCA`.
  const denoName = /^received fatal alert: (\w+)/.exec(message)?.[1];
  if (denoName !== undefined) {
    return denoName.replaceAll(/(?<=[a-z])(?=[A-Z])/g, " ").toLowerCase();
  }

  // Node writes `tlsv1 alert unknown ca`, and Bun writes `TLSV1_ALERT_UNKNOWN_CA`.
  const words = message.replaceAll("_", " ").toLowerCase();
  return /(?:tlsv1\d*|sslv3|ssl\/tls) alert ([a-z ]+)/.exec(words)?.[1];
}

/** Whether an error means that the server has ended the connection without giving a reason. */
export function isSilentClose({ code, message }: NodeJS.ErrnoException): boolean {
  if (code === "ECONNRESET" || code === "EPIPE") return true;
  // The reason of a GOAWAY would follow a colon.
  return message.startsWith(SERVER_CLOSED) && !message.includes(":");
}

/** Returns the error for a client that uses TLS on a port without TLS. */
export function noTlsError(cause: Error): HandshakeError {
  return new HandshakeError("has-no-tls", "the server does not use TLS on this port", { cause });
}

/** Returns the error for a server's certificate that the client rejects. `reason` is Go's text. */
export function serverCertificateError(reason: string): HandshakeError {
  return new HandshakeError(serverCertificateFault(reason), reason);
}

function serverCertificateFault(reason: string): HandshakeFault {
  if (reason.includes("unknown authority")) return "server-authority";
  if (reason.includes("has expired or is not yet valid")) return "server-validity";
  const wrongName =
    /is valid for|not valid for any names|validate certificate for|legacy Common Name/;
  return wrongName.test(reason) ? "server-name" : "server-certificate";
}

/** Explains an alert with which the server has rejected the client's certificate. */
function explainCertificateAlert(
  cause: Error,
  alert: string,
  own: OwnCertificate | undefined,
): HandshakeError {
  const error = (fault: HandshakeFault, text: string): HandshakeError =>
    new HandshakeError(fault, text, { cause });

  if (own === undefined) {
    return error("no-certificate", "the server requires a client certificate, and none was given");
  }
  if (own.validityProblem !== undefined) return ownValidityError(cause, own.validityProblem);

  switch (alert) {
    case "certificate expired":
      return error("client-validity", `${SERVER_REJECTS}, which is not valid at the server's time`);
    case "unknown ca":
      return error("client-authority", `${SERVER_REJECTS}, whose authority it does not trust`);
    case "certificate revoked":
      return error("client-certificate", `${SERVER_REJECTS}, which is revoked`);
    default:
      if (own.foreignIssuer !== undefined) return foreignIssuerError(cause, own.foreignIssuer);
      return error("client-certificate", `${SERVER_REJECTS} (${alert})`);
  }
}

/**
 * Explains a connection that the server has closed without an alert. Walnut sends no alert for any
 * certificate that it rejects, and etcd sends none for a revoked certificate.
 */
function explainSilentClose(cause: Error, own: OwnCertificate | undefined): HandshakeError {
  if (own?.validityProblem !== undefined) return ownValidityError(cause, own.validityProblem);
  if (own?.foreignIssuer !== undefined) return foreignIssuerError(cause, own.foreignIssuer);

  // Nothing is known to be wrong, so the server may also just have stopped.
  const closed = `${SERVER_CLOSED} after the TLS handshake`;
  const options = { cause, isCertain: false };
  if (own === undefined) {
    const text = `${closed}, perhaps because it requires a client certificate`;
    return new HandshakeError("no-certificate", text, options);
  }
  const text = `${closed}, as it does if the client's certificate is revoked or not allowed`;
  return new HandshakeError("client-certificate", text, options);
}

function ownValidityError(cause: Error, problem: string): HandshakeError {
  return new HandshakeError("client-validity", `${SERVER_REJECTS}, which ${problem}`, { cause });
}

function foreignIssuerError(cause: Error, issuer: string): HandshakeError {
  const text = `${SERVER_REJECTS}, probably because it does not trust the authority ${issuer}`;
  return new HandshakeError("client-authority", text, { cause });
}
