/**
 * Makes the same calls over gRPC, the gateway or websockets. Like nginx and curl, it sends without
 * waiting for the server's SETTINGS. An error is a response with the field `error`.
 */
import { Agent, request, type ClientRequest, type OutgoingHttpHeaders } from "node:http";
import { connect, type ClientHttp2Session, type IncomingHttpHeaders } from "node:http2";
import type { Readable } from "node:stream";
import { gatewayRoutes } from "../../../../src/server/gateway/routes.ts";
import { AUTH_CALLS, authPath, type AuthCall } from "../../../support/auth.ts";
import { METHODS } from "../../../support/client.ts";
import { CONCURRENCY_CALLS } from "../../../support/concurrency.ts";
import { toJson } from "../../../support/json.ts";
import { decode, encode, type Message, type MessageName } from "../../../support/messages.ts";
import type { Setting } from "./plan.ts";

type Signature = readonly [path: string, request: MessageName, response: MessageName];

const STREAMS = {
  Watch: ["/etcdserverpb.Watch/Watch", "WatchRequest", "WatchResponse"],
  LeaseKeepAlive: [
    "/etcdserverpb.Lease/LeaseKeepAlive",
    "LeaseKeepAliveRequest",
    "LeaseKeepAliveResponse",
  ],
} as const;

export type Call = keyof (typeof METHODS &
  typeof AUTH_CALLS &
  typeof CONCURRENCY_CALLS &
  typeof STREAMS);

const SIGNATURES = Object.fromEntries([
  ...Object.entries(METHODS).map(([name, { path, request, response }]) => [
    name,
    [path, request, response],
  ]),
  ...Object.entries(AUTH_CALLS).map(([name, [request, response = "AuthNamesResponse"]]) => [
    name,
    [authPath(name as AuthCall), request, response],
  ]),
  ...Object.entries({ ...CONCURRENCY_CALLS, ...STREAMS }),
]) as Readonly<Record<Call, Signature>>;

const JSON_PATHS = new Map([...gatewayRoutes()].map(([route, { path }]) => [path, route]));
const WINDOW_BYTES = 16 * 2 ** 20;
const CLOSED = { error: "the connection has ended" };

type Receive = (response: Message) => void;

export class Caller {
  readonly protocol: Setting["protocol"];
  token: string | undefined;
  readonly #port: number;
  readonly #agent = new Agent({ keepAlive: true });
  readonly #sockets: Readable[] = [];
  #session: ClientHttp2Session | undefined;

  constructor(protocol: Setting["protocol"], port: number, token?: string) {
    this.protocol = protocol;
    this.#port = port;
    this.token = token;
  }

  /** Resolves to the first response. */
  call(call: Call, message: Message = {}): Promise<Message> {
    return new Promise((resolve) => this.open(call, [message], resolve));
  }

  /** For the set-up. @throws if the response is an error */
  async must(call: Call, message: Message = {}): Promise<Message> {
    const response = await this.call(call, message);
    if ("error" in response) throw new Error(`${call}: ${JSON.stringify(response["error"])}`);
    return response;
  }

  /**
   * Sends all messages at once. The last response is always an error, which says how the call
   * ended.
   */
  open(call: Call, messages: readonly Message[], receive: Receive): void {
    if (this.protocol === "grpc") return void this.stream(call, messages, receive);
    const [path, name] = SIGNATURES[call];
    const bodies = messages.map((message) => Buffer.from(toJson(name, message)));
    if (this.protocol === "websocket") this.#websocket(path, bodies, receive);
    else this.#gateway(path, bodies, receive);
  }

  close(): void {
    this.#session?.destroy();
    this.#agent.destroy();
    for (const socket of this.#sockets) socket.destroy();
  }

  /** Like `open` over gRPC. Returns a function that sends a further message. */
  stream(call: Call, messages: readonly Message[], receive: Receive): (message: Message) => void {
    const [path, name, responseName] = SIGNATURES[call];
    this.#session ??= connect(
      `http://127.0.0.1:${this.#port}`,
      { settings: { initialWindowSize: WINDOW_BYTES }, maxSessionMemory: 4_096 },
      (session) => session.setLocalWindowSize(WINDOW_BYTES),
    ).on("error", () => {}); // each stream reports it
    if (this.#session.destroyed || this.#session.closed) {
      receive(CLOSED);
      return () => {};
    }
    const stream = this.#session.request({
      ":method": "POST",
      ":path": path,
      "content-type": "application/grpc",
      te: "trailers",
      token: this.token,
    });
    const onFields = ({ "grpc-status": code, "grpc-message": text }: IncomingHttpHeaders): void => {
      if (code !== undefined) {
        receive({ error: `${String(code)} ${decodeURIComponent(String(text))}` });
      }
    };
    stream
      .on("response", onFields)
      .on("trailers", (fields: IncomingHttpHeaders) => stream.on("end", () => onFields(fields)));
    stream.on("error", () => {}).on("close", () => receive(CLOSED));
    readFrames(stream, grpcHead, (bytes) => receive(decode(responseName, bytes)));
    const body = Buffer.concat(messages.flatMap((message) => grpcFrame(encode(name, message))));
    if (call in STREAMS) stream.write(body);
    else stream.end(body);
    return (message) => void stream.write(Buffer.concat(grpcFrame(encode(name, message))));
  }

  #request(
    method: string,
    path: string,
    headers: OutgoingHttpHeaders,
    receive: Receive,
  ): ClientRequest {
    const target = { host: "127.0.0.1", port: this.#port, path: JSON_PATHS.get(path) };
    return request({ ...target, method, headers, agent: this.#agent }).on("error", () =>
      receive(CLOSED),
    );
  }

  #gateway(path: string, bodies: readonly Buffer[], receive: Receive): void {
    const sent = this.#request(
      "POST",
      path,
      this.token === undefined ? {} : { authorization: this.token },
      receive,
    );
    sent.end(Buffer.concat(bodies)).on("response", (response) => {
      let line = "";
      response.setEncoding("latin1").on("data", (text: string) => {
        const [first, ...more] = text.split("\n");
        line += first;
        for (const next of more) {
          receive(fromJson(line));
          line = next;
        }
      });
      response
        .on("error", () => {})
        .on("close", () => receive(line === "" ? CLOSED : fromJson(line)));
    });
  }

  /** Parses each frame by itself, as some clients do. */
  #websocket(path: string, bodies: readonly Buffer[], receive: Receive): void {
    const headers = {
      connection: "Upgrade",
      upgrade: "websocket",
      "sec-websocket-version": "13",
      "sec-websocket-key": btoa("sixteen letters."),
    };
    const sent = this.#request("GET", path, headers, receive).end();
    sent.on("response", ({ statusCode }) =>
      receive({ error: `no upgrade, but the status ${statusCode}` }),
    );
    sent.on("upgrade", (_, socket, first) => {
      this.#sockets.push(socket.on("error", () => {}).on("close", () => receive(CLOSED)));
      socket.unshift(first);
      readFrames(socket, websocketHead, (bytes, type) =>
        receive(
          type === 0x88
            ? { error: `close frame ${bytes.readUInt16BE()}` }
            : fromJson(bytes.toString("latin1")),
        ),
      );
      socket.write(Buffer.concat(bodies.flatMap(websocketFrame)));
    });
  }
}

function fromJson(text: string): Message {
  let parsed: { result?: Message; error?: unknown; code?: number; message?: string };
  try {
    parsed = JSON.parse(text) as typeof parsed;
  } catch {
    return { error: `no JSON: ${text.slice(0, 40)}` };
  }
  const { code, message } =
    typeof parsed.error === "object" ? (parsed.error as typeof parsed) : parsed;
  return code === undefined
    ? (parsed.result ?? (parsed as Message))
    : { error: `${code} ${message}` };
}

/**
 * The sizes of a frame's head and payload. The payload counts as empty while the head is
 * incomplete.
 */
type Head = (bytes: Buffer) => [head: number, payload: number];

const grpcHead: Head = (bytes) => [5, bytes.length < 5 ? 0 : bytes.readUInt32BE(1)];

const websocketHead: Head = (bytes) => {
  if (bytes[1] === 127) return [10, bytes.length < 10 ? 0 : bytes.readUInt32BE(6)];
  return bytes[1] === 126 ? [4, bytes.length < 4 ? 0 : bytes.readUInt16BE(2)] : [2, bytes[1] ?? 0];
};

function readFrames(
  stream: Readable,
  headOf: Head,
  onPayload: (bytes: Buffer, type: number) => void,
): void {
  let parts: Buffer[] = [];
  let missing = 0;
  stream.on("data", (part: Buffer) => {
    parts.push(part);
    missing -= part.length;
    if (missing > 0) return;
    for (let rest = Buffer.concat(parts); ;) {
      const [head, payload] = headOf(rest);
      [parts, missing] = [[rest], head + payload - rest.length];
      if (missing > 0) return;
      onPayload(rest.subarray(head, head + payload), rest[0]!);
      rest = rest.subarray(head + payload);
    }
  });
}

function grpcFrame(payload: Uint8Array): Uint8Array[] {
  const head = Buffer.alloc(5);
  head.writeUInt32BE(payload.length, 1);
  return [head, payload];
}

function websocketFrame(payload: Buffer): Uint8Array[] {
  const { length } = payload;
  const size = maskedLengthOf(length);
  const mask = Uint8Array.of(1, 2, 3, 4);
  for (let i = 0; i < length; i++) payload[i]! ^= mask[i & 3]!;
  return [Uint8Array.of(0x81, ...size), mask, payload];
}

/** Encodes the length of a masked WebSocket frame. */
function maskedLengthOf(length: number): number[] {
  if (length < 126) return [128 | length];
  if (length < 65_536) return [254, length >> 8, length];
  return [255, 0, 0, 0, 0, length >> 24, length >> 16, length >> 8, length];
}
