/** A server on its own port, with a simulated clock. Closed at the end of the test. */
import { once } from "node:events";
import net from "node:net";
import type { TestContext } from "node:test";
import type { StreamedResponse } from "../messages.ts";
import { type HttpHandler, HttpServer, type HttpServerOptions } from "../server.ts";
import { ManualClock } from "./manual-clock.ts";

export interface HttpFixture {
  readonly port: number;
  readonly clock: ManualClock;
  /** The server's ends of the connections. */
  readonly sockets: readonly net.Socket[];
}

export async function httpFixture(
  t: TestContext,
  handlers: Readonly<Record<string, HttpHandler<StreamedResponse>>>,
  options: Partial<HttpServerOptions> = {},
): Promise<HttpFixture> {
  const clock = new ManualClock();
  const table = new Map(Object.entries(handlers));
  const server = new HttpServer<StreamedResponse>(
    { bodyBytesMax: 1_000, ...options },
    { clock, table },
  );
  const listener = net.createServer((socket) => server.accept(socket));
  const sockets: net.Socket[] = [];
  listener.on("connection", (socket) => sockets.push(socket));
  await once(listener.listen(0, "127.0.0.1"), "listening");
  t.after(async () => {
    server.destroy();
    await once(listener.close(), "close");
  });
  return { port: (listener.address() as net.AddressInfo).port, clock, sockets };
}
