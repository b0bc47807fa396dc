/**
 * Decides which HTTP requests the web server of `walnut open` accepts. This file does no I/O.
 *
 * The server listens only on loopback. But other users of the machine can connect there, and so can
 * every web page in the user's browser. Three checks keep them out:
 *
 * - Every path begins with a random secret, which neither other users nor other sites know.
 * - The browser names a foreign site in the headers `Origin` and `Sec-Fetch-Site` of its requests.
 * - A site that points its own DNS name to 127.0.0.1 (DNS rebinding) has that name in `Host`.
 */
import { timingSafeEqual } from "node:crypto";

/** The parts of an HTTP request on which the decision depends. */
export interface RequestHead {
  readonly method?: string | undefined;
  readonly url?: string | undefined;
  readonly headers: {
    readonly host?: string | undefined;
    readonly origin?: string | undefined;
    readonly "sec-fetch-site"?: string | string[] | undefined;
  };
}

type RejectionStatus = 403 | 404 | 405 | 421;

/** The decision on a request. */
export type Admission =
  /** `path` is the part after the secret, without a leading `/`. */
  | { readonly kind: "admitted"; readonly path: string; readonly parameters: URLSearchParams }
  /** `reason` is the body of the response. */
  | { readonly kind: "rejected"; readonly status: RejectionStatus; readonly reason: string };

/** The path behind the page's Reload button. It is the only path that needs a POST. */
export const RELOAD_PATH = "api/forget";

/**
 * Admits or rejects a request.
 *
 * @param port the port on which the server listens
 */
export function admit(
  { method, url = "", headers }: RequestHead,
  port: number,
  secret: string,
): Admission {
  const { host, origin } = headers;
  const isOwnHost = host === `127.0.0.1:${port}` || host === `localhost:${port}`;
  if (!isOwnHost) return rejection(421, "wrong Host");
  if (origin !== undefined && origin !== `http://${host}`) return rejection(403, "wrong Origin");

  // The URL has the form `/SECRET/PATH?QUERY`.
  const [, givenSecret = "", pathAndQuery] = /^\/([^/?]*)(?:\/(.*))?$/s.exec(url) ?? [];
  if (!isEqualInConstantTime(givenSecret, secret) || pathAndQuery === undefined) {
    return rejection(404, "Not found. Open the whole address that `walnut open` has printed.");
  }
  const [path = "", query = ""] = pathAndQuery.split(/\?(.*)/s);

  // A link on another site may lead to the page itself, but not to its scripts or views.
  // The value `none` means that the user has entered the address, or has opened a bookmark.
  const site = headers["sec-fetch-site"];
  const isFromAnotherSite = site !== undefined && site !== "same-origin" && site !== "none";
  if (isFromAnotherSite && path !== "") return rejection(403, "requested by another site");

  const isReload = path === RELOAD_PATH;
  const allowedMethod = isReload ? "POST" : "GET";
  if (method !== allowedMethod) return rejection(405, "wrong method");
  // A browser sends `Origin` with every POST, so a POST without it does not come from the page.
  if (isReload && origin === undefined) return rejection(403, "no Origin");

  return { kind: "admitted", path, parameters: new URLSearchParams(query) };
}

function rejection(status: RejectionStatus, reason: string): Admission {
  return { kind: "rejected", status, reason };
}

function isEqualInConstantTime(given: string, secret: string): boolean {
  const givenBytes = Buffer.from(given);
  const secretBytes = Buffer.from(secret);
  return givenBytes.length === secretBytes.length && timingSafeEqual(givenBytes, secretBytes);
}
