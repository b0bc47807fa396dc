/** What an endpoint serves beside gRPC: HTTP pages such as `/metrics`, and its certificates. Connects as the client does, also through a proxy. */
import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { get, type IncomingMessage } from "node:http";
import type { Socket } from "node:net";
import { dial, type Security } from "../net/channel/dial.js";
import { explainHandshake } from "../net/channel/handshake-error.js";
import { proxyFor } from "../net/channel/proxy.js";
import { authorityOf, parseTarget } from "../net/channel/target.js";
import { pemBlocks, sentBy } from "../net/tls/index.js";
import type { ClientOptions } from "./client.js";
import { parseEndpoint } from "./endpoint.js";
import { securityOf } from "./secure-credentials.js";

export { summaryOf } from "../net/tls/index.js";

/** The options of a client that decide how it connects. */
export type DialOptions = Pick<ClientOptions, "tls" | "proxyVariables">;

/** etcd's largest page, the metrics with all histograms, has less than a tenth of it. */
const PAGE_BYTES_MAX = 16 * 1024 * 1024;

/** Whether the client connects to an endpoint with TLS. */
export function usesTls(endpoint: string, { tls }: DialOptions): boolean {
  return parseEndpoint(endpoint).secure ?? tls !== undefined;
}

/**
 * Requests a page with GET. Nothing is sent before the server's certificate is verified.
 *
 * @throws Error of the connection, or the signal's reason
 */
export async function fetchPage(
  endpoint: string,
  path: string,
  options: DialOptions,
  signal: AbortSignal,
  headers: Readonly<Record<string, string>> = {},
): Promise<{ readonly status: number; readonly text: string }> {
  const { target } = parseEndpoint(endpoint);
  const security = usesTls(endpoint, options) ? securityOf(target, options.tls) : undefined;
  const socket = await connect(target, security, options, signal);
  try {
    const request = get({
      createConnection: () => socket,
      path,
      headers: { ...headers, host: authorityOf(target) },
      signal,
    });
    request.on("error", () => undefined); // after the head, the response has the error, too
    socket.resume(); // paused after the answer of a proxy
    const [response] = (await once(request, "response")) as [IncomingMessage];
    let text = "";
    for await (const part of response.setEncoding("utf8")) {
      text += part as string;
      if (text.length > PAGE_BYTES_MAX) throw new Error(`${path} has more than ${PAGE_BYTES_MAX} bytes`);
    }
    return { status: response.statusCode!, text };
  } catch (error) {
    if (signal.aborted) throw signal.reason;
    const isUnanswered = security !== undefined && socket.bytesRead === 0;
    throw isUnanswered ? explainHandshake(error as Error, "complete", security.ownCertificate?.()) : error;
  } finally {
    socket.destroy();
  }
}

/**
 * The certificates that a port sends, its own first. They are not verified, so that an expired one is seen, too; nothing follows the handshake.
 *
 * @throws Error of the connection, or the signal's reason
 */
export async function certificatesAt(
  url: string,
  options: DialOptions,
  signal: AbortSignal,
): Promise<X509Certificate[]> {
  const { target } = parseEndpoint(url);
  let sent: X509Certificate[] = [];
  const security: Security = {
    ...securityOf(target, { ...options.tls, anyServer: true }),
    rejectionReason: (socket) => void (sent = sentBy(socket)),
  };
  (await connect(target, security, options, signal)).destroy();
  return sent;
}

/** The certificates in a PEM file of the options. Like the client, skips the blocks that cannot be parsed. */
export function certificatesIn(file: Uint8Array | undefined): X509Certificate[] {
  const blocks = file === undefined ? [] : pemBlocks(file).filter(({ label }) => label === "CERTIFICATE");
  return blocks.flatMap(({ bytes }) => {
    try {
      return [new X509Certificate(bytes)];
    } catch {
      return [];
    }
  });
}

function connect(
  text: string,
  security: Security | undefined,
  options: DialOptions,
  signal: AbortSignal,
): Promise<Socket> {
  const target = parseTarget(text);
  const proxy = target.kind === "tcp" ? proxyFor(target, options.proxyVariables ?? process.env) : undefined;
  return dial(target, proxy, security && { ...security, protocol: "http/1.1" }, signal);
}
