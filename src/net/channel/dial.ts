/**
 * Opens the socket for a connection of Walnut's gRPC client: over TCP to any address of a name, to
 * a Unix socket, through a proxy, and with TLS.
 *
 * If only one side uses TLS, a server usually just closes the connection. So this file can also
 * probe a port with a second connection, which lets an error name the real cause.
 */
import { once } from "node:events";
import { connect, isIP, type Socket } from "node:net";
import type { SecureContext, TLSSocket } from "node:tls";
import { connectToHost } from "../../base/platform/node/host-connection.ts";
import {
  explainHandshake,
  type HandshakeStage,
  isSilentClose,
  maybeAlert,
  noTlsError,
  type OwnCertificate,
  SERVER_CLOSED,
  serverCertificateError,
} from "./handshake-error.ts";
import { connectThrough, type Proxy } from "./proxy.ts";
import { realClock, startTimer, stopTimer, withNextTick } from "./real-time.ts";
import { isEmptyTarget, type Target } from "./target.ts";

/** The timeout of a probe. */
const PROBE_MS_MAX = 1_000;

/** The preface of HTTP/2, and an empty SETTINGS frame. */
const HTTP2_GREETING = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0";

/** The TLS settings of outgoing connections. */
export interface Security {
  readonly context: SecureContext;
  /**
   * Returns why the server's certificate is rejected, or undefined if it is valid. No data is sent
   * before this check.
   */
  readonly rejectionReason: (socket: TLSSocket) => string | undefined;
  /** Describes the client's certificate, to explain a rejection. Undefined without a certificate. */
  readonly ownCertificate?: (() => OwnCertificate) | undefined;
  /** The name to request from the server (SNI). The default is the target's name. */
  readonly serverName?: string;
  /** The protocol to offer (ALPN). The default is `h2`. */
  readonly protocol?: string;
}

/**
 * Resolves with a connected socket, from which none of the server's data has been read. After an
 * abort, no socket is left open.
 *
 * @throws Error of the system or of the proxy, or a `HandshakeError`
 */
export async function dial(
  target: Target,
  proxy: Proxy | undefined,
  security: Security | undefined,
  signal: AbortSignal,
): Promise<Socket> {
  if (isEmptyTarget(target)) throw new Error("the endpoint has no address");
  const socket = await openSocket(target, proxy, signal);
  const onAbort = (): void => void socket.destroy(signal.reason as Error);
  signal.addEventListener("abort", onAbort, { once: true });

  try {
    signal.throwIfAborted();
    if (target.kind === "tcp" && proxy !== undefined) {
      await withNextTick(() => connectThrough(socket, proxy, target));
    }
    if (security === undefined) return socket;
    return await startTls(socket, security, target);
  } catch (error) {
    socket.destroy();
    // A server without TLS may close the connection when it gets a TLS hello.
    const mayLackTls = security !== undefined && !signal.aborted && isSilentClose(error as Error);
    if (mayLackTls && (await speaksHttp2(target, proxy, undefined, signal))) {
      throw noTlsError(error as Error);
    }
    throw signal.aborted ? signal.reason : error;
  } finally {
    signal.removeEventListener("abort", onAbort);
  }
}

/**
 * Probes whether a port responds to a TLS hello with TLS. Nothing follows the handshake, so the
 * server's certificate is not verified.
 */
export async function speaksTls(
  target: Target,
  proxy: Proxy | undefined,
  signal: AbortSignal,
): Promise<boolean> {
  const tls = await import("node:tls");
  const context = tls.createSecureContext({ ca: [] });

  return probe(target, proxy, signal, async (socket) => {
    try {
      const tlsSocket = await startTls(
        socket,
        { context, rejectionReason: () => undefined },
        target,
      );
      tlsSocket.destroy();
      return true;
    } catch (error) {
      // A server that rejects the handshake with an alert speaks TLS, too.
      const { cause } = error as Error;
      return cause instanceof Error && maybeAlert(cause) !== undefined;
    }
  });
}

/** Probes whether a port speaks HTTP/2, with the given TLS or without TLS. No request is sent. */
export function speaksHttp2(
  target: Target,
  proxy: Proxy | undefined,
  security: Security | undefined,
  signal: AbortSignal,
): Promise<boolean> {
  return probe(target, proxy, signal, async (plainSocket) => {
    let socket = plainSocket;
    if (security !== undefined) socket = await startTls(plainSocket, security, target);

    // The wait below gets the first error, and later errors do not matter.
    socket.on("error", () => undefined);
    socket.resume().write(HTTP2_GREETING);
    const event: unknown[] = await Promise.race([once(socket, "data"), once(socket, "close")]);

    // An HTTP/2 server begins with a short frame of type 4, which is SETTINGS.
    const [firstBytes] = event;
    return firstBytes instanceof Uint8Array && firstBytes[0] === 0 && firstBytes[3] === 4;
  });
}

/**
 * Runs `check` on a new connection without TLS, and then closes that connection. Returns false if
 * anything fails or takes too long.
 */
async function probe(
  target: Target,
  proxy: Proxy | undefined,
  signal: AbortSignal,
  check: (socket: Socket) => Promise<boolean>,
): Promise<boolean> {
  const ended = new AbortController();
  const endProbe = (): void => ended.abort();
  const timer = startTimer(PROBE_MS_MAX, endProbe).unref();
  signal.addEventListener("abort", endProbe);

  try {
    signal.throwIfAborted();
    const socket = await dial(target, proxy, undefined, ended.signal);
    socket.on("error", endProbe);
    ended.signal.addEventListener("abort", () => socket.destroy());
    return await check(socket);
  } catch {
    // A probe only helps to explain another failure, so its own failure is not reported.
    return false;
  } finally {
    stopTimer(timer);
    signal.removeEventListener("abort", endProbe);
    endProbe();
  }
}

/** Connects to the target, or to the proxy of a TCP target. */
function openSocket(
  target: Target,
  proxy: Proxy | undefined,
  signal: AbortSignal,
): Promise<Socket> {
  if (target.kind === "unix") {
    return whenConnected(withNextTick(() => connect({ path: target.path })));
  }
  return connectToHost(proxy ?? target, signal, {
    clock: realClock,
    open: (host, port) =>
      withNextTick(() => connect({ host, port, noDelay: true, keepAlive: true })),
  });
}

function whenConnected(socket: Socket): Promise<Socket> {
  return new Promise((resolve, reject) => {
    socket.once("error", reject);
    socket.once("connect", () => {
      socket.off("error", reject);
      resolve(socket);
    });
  });
}

/** Does the TLS handshake on a connected socket, and checks the server's certificate. */
async function startTls(socket: Socket, security: Security, target: Target): Promise<Socket> {
  const { context, rejectionReason, protocol = "h2" } = security;
  const serverName = security.serverName ?? (target.kind === "tcp" ? target.host : "localhost");
  const tls = await import("node:tls");

  return new Promise((resolve, reject) => {
    const tlsSocket = withNextTick(() =>
      tls.connect({
        socket,
        secureContext: context,
        ALPNProtocols: [protocol],
        // `rejectionReason` verifies the certificate below.
        rejectUnauthorized: false,
        // SNI does not allow IP addresses.
        ...(isIP(serverName) === 0 ? { servername: serverName } : {}),
      }),
    );

    // The meaning of a failure depends on how far the handshake has come.
    let stage: HandshakeStage = "hello";
    tlsSocket.once("keylog", () => {
      stage = "keys";
    });
    const onError = (error: Error): void =>
      reject(explainHandshake(error, stage, security.ownCertificate?.()));
    const onClose = (): void => onError(new Error(`${SERVER_CLOSED} during the TLS handshake`));
    tlsSocket.once("error", onError).once("close", onClose);

    tlsSocket.once("secureConnect", () => {
      tlsSocket.off("error", onError).off("close", onClose);
      // Deno can report the server's alert before the caller listens, which would end the process.
      // This listener catches that error, and has it emitted again later.
      tlsSocket.on("error", (error) => tlsSocket.destroy(error));

      const reason = rejectionReason(tlsSocket);
      if (reason === undefined) {
        resolve(tlsSocket);
      } else {
        tlsSocket.destroy();
        reject(serverCertificateError(reason));
      }
    });
  });
}
