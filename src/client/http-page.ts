/**
 * Fetches what an endpoint serves beside gRPC: HTTP pages such as `/metrics`, and its certificates.
 * The functions connect as a `Client` does, with the same TLS settings and through the same proxy.
 */
import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { get, type IncomingMessage } from "node:http";
import type { Socket } from "node:net";
import { speaksHttp2, dial, type Security } from "../net/channel/dial.ts";
import {
  explainHandshake,
  HandshakeError,
  isSilentClose,
  maybeAlert,
} from "../net/channel/handshake-error.ts";
import { type Proxy, proxyFor } from "../net/channel/proxy.ts";
import { authorityOf, parseTarget, type Target } from "../net/channel/target.ts";
import { peerCertificatesOf } from "../net/tls/x509/connection.ts";
import { pemBlocks } from "../net/tls/x509/pem.ts";
import type { ClientOptions } from "./client.ts";
import { parseEndpoint } from "./endpoint.ts";
import { securityOf } from "./secure-credentials.ts";

export { summaryOf } from "../net/tls/certificate-summary.ts";

/** The options of a client that decide how it connects. */
export type DialOptions = Pick<ClientOptions, "tls" | "proxyVariables">;

/** The HTTP status and the body of a page. */
interface Page {
  readonly status: number;
  readonly text: string;
}

/** etcd's largest page, the metrics with all histograms, has less than a tenth of this size. */
const PAGE_BYTES_MAX = 16 * 1024 * 1024;

/** A port accepts this client with HTTP/2, but does not respond to its HTTP/1.1 requests. */
export class GrpcOnlyError extends Error {
  constructor(cause: unknown) {
    const detail =
      "with --listen-client-http-urls, the metrics and the other pages are on another port";
    super(`the client port serves only gRPC; ${detail}`, { cause });
  }
}

/** Whether the client connects to an endpoint with TLS. */
export function usesTls(endpoint: string, { tls }: DialOptions): boolean {
  return parseEndpoint(endpoint).secure ?? tls !== undefined;
}

/**
 * Requests a page with GET. Nothing is sent before the server's certificate is verified.
 *
 * @throws GrpcOnlyError; Error of the connection, or the signal's reason
 */
export async function fetchPage(
  endpoint: string,
  path: string,
  options: DialOptions,
  signal: AbortSignal,
  headers: Readonly<Record<string, string>> = {},
): Promise<Page> {
  const { target } = parseEndpoint(endpoint);
  const security = usesTls(endpoint, options) ? securityOf(target, options.tls) : undefined;
  try {
    const socket = await connect(target, security, options, signal);
    return await requestPage(socket, { target, security, path, headers }, signal);
  } catch (error) {
    if (signal.aborted || !mayBeGrpcOnly(error as Error)) throw error;

    // The port serves only gRPC if a second connection, with HTTP/2, gets a response.
    const address = parseTarget(target);
    const hasGrpc = await speaksHttp2(address, proxyOf(address, options), security, signal);
    throw hasGrpc ? new GrpcOnlyError(error) : error;
  }
}

/**
 * Whether the error of an HTTP/1.1 request could come from a port that serves only gRPC. Such a
 * port rejects the protocol in the TLS handshake, responds with an HTTP/2 frame, or closes the
 * connection.
 */
function mayBeGrpcOnly(error: NodeJS.ErrnoException): boolean {
  if (error instanceof HandshakeError) {
    return error.cause instanceof Error && isSilentClose(error.cause);
  }

  const sentOtherProtocol = error.message.startsWith("Parse Error: Expected HTTP/");
  // Node says "aborted" if the connection was closed after the response had begun.
  const closedWithoutResponse = isSilentClose(error) && error.message !== "aborted";
  if (sentOtherProtocol || closedWithoutResponse) return true;

  const cause = error.cause instanceof Error ? error.cause : error;
  return maybeAlert(cause) === "no application protocol";
}

interface PageRequest {
  readonly target: string;
  readonly security: Security | undefined;
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
}

/** Sends the request on a connected socket, reads the whole page, and closes the socket. */
async function requestPage(
  socket: Socket,
  { target, security, path, headers }: PageRequest,
  signal: AbortSignal,
): Promise<Page> {
  try {
    const request = get({
      createConnection: () => socket,
      path,
      headers: { ...headers, host: authorityOf(target) },
      signal,
    });
    // The error can be ignored here. Before the head of the response, `once` throws it, and after
    // that, the loop over the response does.
    request.on("error", () => undefined);
    // The socket is paused if the response of a proxy was read from it.
    socket.resume();

    const [response] = (await once(request, "response")) as [IncomingMessage];
    let text = "";
    for await (const part of response.setEncoding("utf8")) {
      text += part as string;
      if (text.length > PAGE_BYTES_MAX) {
        throw new Error(`${path} has more than ${PAGE_BYTES_MAX} bytes`);
      }
    }
    return { status: response.statusCode!, text };
  } catch (error) {
    if (signal.aborted) throw signal.reason;

    // With TLS 1.3, a server rejects the client's certificate only after the client has completed
    // its part of the handshake. So a failure before the first byte may still be a failure of TLS.
    const mayBeTlsRejection = security !== undefined && socket.bytesRead === 0;
    if (!mayBeTlsRejection) throw error;
    throw explainHandshake(error as Error, "complete", security.ownCertificate?.());
  } finally {
    socket.destroy();
  }
}

/**
 * Returns the certificates that a port sends, with the port's own certificate first. They are not
 * verified, so that an expired certificate can be seen, too. Nothing is sent after the handshake.
 *
 * @throws Error of the connection, or the signal's reason
 */
export async function certificatesAt(
  url: string,
  options: DialOptions,
  signal: AbortSignal,
): Promise<X509Certificate[]> {
  const { target } = parseEndpoint(url);
  let certificates: X509Certificate[] = [];
  const security: Security = {
    ...securityOf(target, { ...options.tls, anyServer: true }),
    rejectionReason: (socket) => {
      certificates = peerCertificatesOf(socket);
      return undefined;
    },
  };
  const socket = await connect(target, security, options, signal);
  socket.destroy();
  return certificates;
}

/** Returns the certificates in a PEM file of the client's options. */
export function certificatesIn(file: Uint8Array | undefined): X509Certificate[] {
  if (file === undefined) return [];
  const blocks = pemBlocks(file).filter(({ label }) => label === "CERTIFICATE");
  return blocks.flatMap(({ bytes }) => {
    try {
      return [new X509Certificate(bytes)];
    } catch {
      // The client, too, skips a block that cannot be parsed.
      return [];
    }
  });
}

/** Opens a connection for HTTP/1.1 to `host:port` or `unix:path`. */
function connect(
  target: string,
  security: Security | undefined,
  options: DialOptions,
  signal: AbortSignal,
): Promise<Socket> {
  const address = parseTarget(target);
  const http1Security: Security | undefined =
    security === undefined ? undefined : { ...security, protocol: "http/1.1" };
  return dial(address, proxyOf(address, options), http1Security, signal);
}

function proxyOf(target: Target, { proxyVariables }: DialOptions): Proxy | undefined {
  return target.kind === "tcp" ? proxyFor(target, proxyVariables ?? process.env) : undefined;
}
