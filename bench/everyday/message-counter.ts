/** Counts the raft messages between the members of a cluster, which no metric of etcd does: a proxy in front of each peer port decodes them. */
import { once } from "node:events";
import { createServer, type IncomingMessage, request, type Server, type ServerResponse } from "node:http";
import { PEER_MESSAGE_BYTES_MAX } from "../../src/base/limits.js";
import { AppendDecoder } from "../../src/server/peer/append-stream.js";
import { isLinkHeartbeat, MessageDecoder, type StreamDecoder } from "../../src/server/peer/message-stream.js";
import { freePort } from "../../test/support/ports.js";
import type { MemberConfig } from "../../test/support/servers.js";

const HOST = "127.0.0.1";

export class MessageCounter {
  readonly #proxies: Server[] = [];
  #messages = 0;

  /** Messages so far, without those that only keep a connection open. */
  get messages(): number {
    return this.#messages;
  }

  /** Listens on a member's peer port. Returns the flags that make the member listen behind the proxy. */
  async intercept({ peerPort }: MemberConfig): Promise<string[]> {
    const port = await freePort();
    const proxy = createServer((incoming, response) => this.#forward(incoming, response, port));
    this.#proxies.push(proxy);
    await once(proxy.listen(peerPort, HOST), "listening");
    return ["--listen-peer-urls", `http://${HOST}:${port}`];
  }

  close(): void {
    for (const proxy of this.#proxies) proxy.close().closeAllConnections();
  }

  #forward(incoming: IncomingMessage, response: ServerResponse, port: number): void {
    const { method, url: path = "", headers } = incoming;
    if (path === "/raft") this.#messages++; // a message for which no stream is open
    const forwarded = request({ host: HOST, port, method, path, headers, agent: false }, (answer) => {
      response.writeHead(answer.statusCode!, answer.headers).flushHeaders();
      const decoder = answer.statusCode === 200 ? decoderOf(path) : undefined;
      answer.on("data", (chunk: Buffer) => {
        decoder?.push(chunk, (message) => {
          if (!isLinkHeartbeat(message)) this.#messages++;
        });
      });
      answer.on("error", () => response.destroy()).pipe(response);
    });
    forwarded.on("error", () => response.destroy()); // the member is not running, and its peer tries again
    response.on("close", () => forwarded.destroy());
    incoming.pipe(forwarded);
  }
}

function decoderOf(path: string): StreamDecoder | undefined {
  if (path.startsWith("/raft/stream/message/")) return new MessageDecoder(PEER_MESSAGE_BYTES_MAX);
  if (!path.startsWith("/raft/stream/msgapp/")) return undefined;
  return new AppendDecoder({ local: 1n, remote: 2n }, PEER_MESSAGE_BYTES_MAX); // the IDs do not affect the count
}
