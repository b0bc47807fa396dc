/**
 * The HTTP server of `walnut open`. It serves the page and its views to the browser of this user:
 *
 * - `/SECRET/` is the page. Its script and its style sheets are in the same directory.
 * - `/SECRET/api/VIEW` is a view (`view-response.ts`).
 * - `/SECRET/api/forget` makes the explorer read the source anew.
 * - `/once-…` redirects one request to the page (`ticket.ts`).
 *
 * `guard.ts` decides which requests are accepted.
 */
import { randomBytes } from "node:crypto";
import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { readOwnFile } from "../../base/platform/node/own-files.ts";
import type { Explorer } from "./explorer.ts";
import { admit, RELOAD_PATH } from "./guard.ts";
import type { LiveCluster } from "./live/live-cluster.ts";
import { PAGE_DIRECTORY } from "./page-directory.ts";
import { Ticket } from "./ticket.ts";
import { sendText, sendView, type ViewReaders } from "./view-response.ts";

const SECRET_BYTES = 24;
const TICKET_REJECTED_TEXT =
  "This address works only once, for its own user. Open the address that `walnut open` has printed.";

/** The files of the page, by their paths after the secret. No other file is ever served. */
const PAGE_FILES: ReadonlyMap<string, { readonly name: string; readonly type: string }> = new Map([
  ["", { name: "index.html", type: "text/html; charset=utf-8" }],
  ["style.css", { name: "style.css", type: "text/css; charset=utf-8" }],
  ["timeline.css", { name: "timeline.css", type: "text/css; charset=utf-8" }],
  ["live.css", { name: "live.css", type: "text/css; charset=utf-8" }],
  ["page.js", { name: "page.js", type: "text/javascript; charset=utf-8" }],
]);

/**
 * The page shows keys and values that any client can have written. So it may load nothing from
 * another origin, may run no inline script, and has no way to turn a text into HTML.
 */
const CONTENT_SECURITY_POLICY = [
  "default-src 'none'",
  "script-src 'self'",
  "style-src 'self'",
  "connect-src 'self'",
  "img-src data:",
  "base-uri 'none'",
  "form-action 'none'",
  "frame-ancestors 'none'",
  "require-trusted-types-for 'script'",
  "trusted-types 'none'",
].join("; ");

/** Every response has these headers. */
const SECURITY_HEADERS = {
  "content-security-policy": CONTENT_SECURITY_POLICY,
  "cache-control": "no-store",
  "cross-origin-opener-policy": "same-origin",
  "cross-origin-resource-policy": "same-origin",
  "referrer-policy": "no-referrer",
  "x-content-type-options": "nosniff",
  "x-frame-options": "DENY",
};

/** A server that is listening. */
export interface ExplorerServer {
  /** The address of the page. It contains the secret. */
  readonly url: string;
  /**
   * An address that redirects this user to `url`, once. Use it as the argument of a browser, since
   * all users of the machine can read a process's arguments.
   */
  readonly ticketUrl: string;
  /** Stops listening, and ends all connections. */
  close(): Promise<void>;
}

/**
 * Starts the server. It listens on 127.0.0.1 only.
 *
 * @param port 0 chooses any free port
 * @param onBug receives the errors that neither the source nor the system has caused
 * @param live reads the live views, if a running server was opened
 */
export async function serveExplorer(
  explorer: Explorer,
  port: number,
  onBug: (error: unknown) => void,
  live?: LiveCluster,
): Promise<ExplorerServer> {
  const secret = randomBytes(SECRET_BYTES).toString("base64url");
  const ticket = new Ticket();

  const server = createServer((request, response) => {
    for (const [name, value] of Object.entries(SECURITY_HEADERS)) response.setHeader(name, value);
    if (request.url === ticket.path) {
      redeemTicket(ticket, secret, request, response);
      return;
    }
    route({ explorer, live }, portOf(server), secret, request, response).catch((error: unknown) => {
      onBug(error);
      response.destroy();
    });
  });

  await new Promise<void>((resolve, reject) => {
    server.once("error", reject);
    server.listen({ port, host: "127.0.0.1", exclusive: true }, resolve);
  });

  const origin = `http://127.0.0.1:${portOf(server)}`;
  return {
    url: `${origin}/${secret}/`,
    ticketUrl: `${origin}${ticket.path}`,
    close: () =>
      new Promise((resolve) => {
        server.close(() => resolve());
        server.closeAllConnections();
      }),
  };
}

function portOf(server: Server): number {
  return (server.address() as AddressInfo).port;
}

/** Redirects a request for the ticket's path to the page, if the ticket admits it. */
function redeemTicket(
  ticket: Ticket,
  secret: string,
  request: IncomingMessage,
  response: ServerResponse,
): void {
  const isAdmitted = ticket.use(request.socket);
  if (isAdmitted) {
    response.setHeader("location", `/${secret}/`);
    sendText(response, 303, "");
  } else {
    sendText(response, 403, TICKET_REJECTED_TEXT);
  }
}

/**
 * Responds to any request but that for the ticket. The expected errors of a view go to the page.
 * Any other error is thrown, as is a failure to reload or to read a file of the page.
 */
async function route(
  readers: ViewReaders,
  port: number,
  secret: string,
  request: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  const admission = admit(request, port, secret);
  if (admission.kind === "rejected") {
    sendText(response, admission.status, admission.reason);
    return;
  }

  const { path, parameters } = admission;
  const file = PAGE_FILES.get(path);
  const view = /^api\/([a-z]+)$/.exec(path)?.[1];
  if (file !== undefined) {
    response.setHeader("content-type", file.type);
    response.end(readOwnFile(join(PAGE_DIRECTORY, file.name)));
  } else if (path === RELOAD_PATH) {
    await readers.explorer.reload();
    sendText(response, 204, "");
  } else if (view !== undefined) {
    await sendView(readers, { view, parameters }, response);
  } else {
    sendText(response, 404, "Not found");
  }
}
