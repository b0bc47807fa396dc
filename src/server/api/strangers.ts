/**
 * Keeps a monitoring port from revealing what the client port protects.
 *
 * Many clusters have no users, and rely on client certificates alone. Their port for monitoring
 * often asks for no certificate. A client that comes to such a port without a certificate is a
 * _stranger_: the client port would turn it away. So Walnut's own pages must not show a stranger
 * any names, URLs or keys, even while authentication is disabled.
 */
import type { ClientSecurity } from "../../net/grpc/handler.ts";
import type { HttpRequest } from "../../net/http/messages.ts";
import type { HttpHandler } from "../../net/http/server.ts";

/** Serves a page that shows less, or nothing, to a stranger. */
export type PageHandler = (request: HttpRequest, isStranger: boolean) => ReturnType<HttpHandler>;

/** Says whether a port can have strangers. */
export interface StrangerRule {
  /**
   * True if this port serves no keys, while a client port of the same member asks its clients for a
   * certificate.
   */
  readonly expectsCertificate?: boolean;
}

/** Whether a client with these TLS credentials is a stranger on a port with this rule. */
export function isStranger(
  { expectsCertificate }: StrangerRule,
  security: ClientSecurity | undefined,
): boolean {
  return expectsCertificate === true && security?.commonName === undefined;
}

/**
 * Returns the HTTP handler for a page on a port. It tells the page whether its client is a
 * stranger.
 */
export function pageOn(port: StrangerRule, page: PageHandler): HttpHandler {
  return (request) => page(request, isStranger(port, request.security));
}
