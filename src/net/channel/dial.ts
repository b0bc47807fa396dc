/** Opens the socket of a connection: TCP with all addresses of a name, unix sockets, proxies, and TLS. */
import { connect, isIP, type Socket } from "node:net";
import type { SecureContext, TLSSocket } from "node:tls";
import { connectToHost } from "../../base/platform/node/host-connection.js";
import { connectThrough, type Proxy } from "./proxy.js";
import { realClock, withNextTick } from "./real-time.js";
import type { Target } from "./target.js";

/** TLS of outgoing connections. */
export interface Security {
  readonly context: SecureContext;
  /** Why the server's certificate is rejected; undefined if it is valid. Nothing is sent before this check. */
  readonly rejectionReason: (socket: TLSSocket) => string | undefined;
  /** The name to request from the server (SNI), instead of the target's. */
  readonly serverName?: string;
  /** The protocol to offer (ALPN), instead of `h2`. */
  readonly protocol?: string;
}

/**
 * Resolves with a connected socket on which nothing was read; after an abort none is left open.
 *
 * @throws Error with the cause: the system's, the proxy's, or why the certificate is rejected
 */
export async function dial(
  target: Target,
  proxy: Proxy | undefined,
  security: Security | undefined,
  signal: AbortSignal,
): Promise<Socket> {
  const socket = await openSocket(target, proxy, signal);
  const onAbort = (): void => void socket.destroy(signal.reason as Error);
  signal.addEventListener("abort", onAbort, { once: true });
  try {
    signal.throwIfAborted();
    if (target.kind === "tcp" && proxy !== undefined) await withNextTick(() => connectThrough(socket, proxy, target));
    if (security === undefined) return socket;
    const name = security.serverName ?? (target.kind === "tcp" ? target.host : "localhost");
    return await secure(socket, security, name);
  } catch (error) {
    socket.destroy();
    throw signal.aborted ? signal.reason : error;
  } finally {
    signal.removeEventListener("abort", onAbort);
  }
}

function openSocket(target: Target, proxy: Proxy | undefined, signal: AbortSignal): Promise<Socket> {
  if (target.kind === "unix") return connected(withNextTick(() => connect({ path: target.path })));
  return connectToHost(proxy ?? target, signal, {
    clock: realClock,
    open: (host, port) => withNextTick(() => connect({ host, port, noDelay: true, keepAlive: true })),
  });
}

function connected(socket: Socket): Promise<Socket> {
  return new Promise((resolve, reject) => {
    socket.once("error", reject);
    socket.once("connect", () => {
      socket.off("error", reject);
      resolve(socket);
    });
  });
}

/** Performs the TLS handshake. */
async function secure(socket: Socket, security: Security, name: string): Promise<Socket> {
  const { context, rejectionReason, protocol = "h2" } = security;
  const tls = await import("node:tls");
  return new Promise((resolve, reject) => {
    const secured = withNextTick(() =>
      tls.connect({
        socket,
        secureContext: context,
        ALPNProtocols: [protocol],
        rejectUnauthorized: false, // verified below
        ...(isIP(name) === 0 ? { servername: name } : {}),
      }),
    );
    const onClose = (): void => reject(new Error("the server closed the connection during the TLS handshake"));
    secured.once("error", reject).once("close", onClose);
    secured.once("secureConnect", () => {
      secured.off("error", reject).off("close", onClose);
      const reason = rejectionReason(secured);
      if (reason === undefined) return resolve(secured);
      secured.destroy();
      reject(new Error(reason));
    });
  });
}
