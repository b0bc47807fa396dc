/**
 * Decides which requests of web pages are rejected.
 *
 * A browser runs the code of any site, on a machine that may be able to reach a member. CORS does
 * not protect the member, because it only hides responses: a page can still post, and open a
 * websocket. So the member rejects a browser's request unless `--cors` names the page's origin.
 *
 * A site can also let its own name point to the member's address, which is called DNS rebinding.
 * Its page then has the same origin as the member, and sends no `Origin` with a GET. Only the name
 * in `Host` gives it away. Over TLS this attack fails, because the browser notices that the
 * member's certificate is not for that name.
 */
import { isIP } from "node:net";
import { isFromBrowser } from "../../net/http/browsers.ts";
import type { HttpHead } from "../../net/http/messages.ts";

/**
 * A GET of these paths is allowed under any host name. They reveal nothing about keys or clients,
 * and some monitors call them with the headers of a browser.
 */
const PROBE_PATHS = /^\/(?:version$|health$|livez(?:\/|$)|readyz(?:\/|$))/;

export class WebPages {
  /** Whether `--cors` is `*`, which turns all checks of this class off. */
  readonly allowsAllOrigins: boolean;
  readonly #allowedOrigins: ReadonlySet<string>;
  /** The host names that the operator has vouched for, in either of the two flags. */
  readonly #trustedHostnames: ReadonlySet<string>;

  /**
   * @param cors the allowed origins, or `*`
   * @param hostWhitelist host names that the operator vouches for. Its `*` vouches for no name.
   */
  constructor(cors: readonly string[], hostWhitelist: readonly string[]) {
    const urls = cors.filter((origin) => URL.canParse(origin)).map((origin) => new URL(origin));
    // `--cors` requires a port, but a browser leaves out the default ports 80 and 443. So does
    // `URL`.
    const browserOrigins = urls.map(({ protocol, host }) => `${protocol}//${host}`);
    this.allowsAllOrigins = cors.includes("*");
    this.#allowedOrigins = new Set([...cors, ...browserOrigins]);
    this.#trustedHostnames = new Set([...hostWhitelist, ...urls.map(({ hostname }) => hostname)]);
  }

  allowsOrigin(origin: string): boolean {
    return this.allowsAllOrigins || this.#allowedOrigins.has(origin);
  }

  /**
   * Returns a text that says why a request is rejected, and which flag would allow it. Returns
   * undefined if the request may pass.
   *
   * @param hostname the request's header `Host`, without the port
   */
  maybeRejectionReason(head: HttpHead, hostname: string): string | undefined {
    if (this.allowsAllOrigins) return undefined;
    const origin = head.header("origin");
    if (origin === undefined) return this.#maybeRejectHostname(head, hostname);
    return this.#maybeRejectOrigin(head, hostname, origin);
  }

  /** Checks a request with `Origin`. Programs send that header too, and are not rejected for it. */
  #maybeRejectOrigin(head: HttpHead, hostname: string, origin: string): string | undefined {
    const mayBeFromPage =
      isFromBrowser(head) || (isSameOrigin(head, origin) && this.#mayBeRebound(head, hostname));
    if (!mayBeFromPage || this.allowsOrigin(origin)) return undefined;
    return `web pages may call this server only if --cors names their origin: if you trust this page, add --cors=${corsFlagValueOf(origin)}`;
  }

  /** Checks a request without `Origin`, which may be a page's read after DNS rebinding. */
  #maybeRejectHostname(head: HttpHead, hostname: string): string | undefined {
    // With any other method, a page would have sent `Origin`.
    const isRead = head.method === "GET" || head.method === "HEAD";
    if (!isRead || PROBE_PATHS.test(head.path)) return undefined;
    if (!isFromBrowser(head) || !this.#mayBeRebound(head, hostname)) return undefined;
    return (
      "a browser may not use this host name without TLS, because any site can let its name point here: " +
      `use the IP address, or, if the name is yours, add --host-whitelist='*,${hostname}'`
    );
  }

  /** Whether the host name may belong to a foreign site that has pointed it at this member. */
  #mayBeRebound({ security }: HttpHead, hostname: string): boolean {
    const hasTls = security !== undefined;
    if (hasTls || this.#trustedHostnames.has(hostname) || hostname === "localhost") return false;
    const isIpAddress = isIP(hostname.replace(/^\[(.*)\]$/, "$1")) !== 0;
    return !isIpAddress;
  }
}

/**
 * Whether this may be the request of a page to its own origin. In such a request, a page can
 * overwrite most headers, and so disguise its browser. It can also hide its origin as `null`. A
 * page can do neither in the handshake of a websocket, so this returns false for a handshake.
 */
function isSameOrigin(head: HttpHead, origin: string): boolean {
  if (head.header("upgrade") !== undefined) return false;
  return origin === "null" || origin === `http://${head.header("host")}`;
}

/** Returns the value of `--cors` that would allow an origin. */
function corsFlagValueOf(origin: string): string {
  // Only `*` allows a page without a host, such as a local file.
  if (!/^https?:\/\//.test(origin)) return "'*'";

  const hasPort = /:\d+$/.test(origin);
  if (hasPort) return origin;
  const defaultPort = origin.startsWith("https:") ? 443 : 80;
  return `${origin}:${defaultPort}`;
}
