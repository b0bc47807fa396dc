/** The HTTP port on which `walnut archive run` serves its Prometheus metrics. */
import { createServer, type Server } from "node:http";
import { ArchiveError } from "../../backup/archive/errors.ts";

/**
 * Listens on an address, and serves the text that `page` returns at `/metrics`.
 *
 * @throws ArchiveError `ARCHIVE_FLAG_UNUSABLE`
 */
export async function serveMetrics(address: string, page: () => string): Promise<Server> {
  try {
    return await listen(address, page);
  } catch (error) {
    throw new ArchiveError(
      "ARCHIVE_FLAG_UNUSABLE",
      `cannot serve metrics on ${address} (${(error as Error).message}): give --listen-metrics-url a free address, such as http://127.0.0.1:9109`,
    );
  }
}

async function listen(address: string, page: () => string): Promise<Server> {
  const url = new URL(address);
  const server = createServer((request, response) => {
    const isPage = request.url === "/metrics" && request.method === "GET";
    response.writeHead(isPage ? 200 : 404, {
      "content-type": "text/plain; version=0.0.4; charset=utf-8",
    });
    response.end(isPage ? page() : "see /metrics\n");
  });

  // A URL has brackets around an IPv6 address, which `listen` does not take.
  const host = url.hostname.replace(/^\[|\]$/g, "");
  const listening = Promise.withResolvers<void>();
  server.once("error", listening.reject);
  server.listen({ port: Number(url.port || 80), host, exclusive: true }, listening.resolve);
  await listening.promise;
  return server;
}
