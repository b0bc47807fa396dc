/**
 * The server for the hostile clients: handlers of all kinds, and short timeouts. As a separate
 * process, it prints its port. For each line on its standard input, it prints how long the event
 * loop was blocked, or its memory usage for the line `memory`. It exits at the end of the input:
 *
 *     node test/server/transport/hostile-server.ts
 */
import { monitorEventLoopDelay } from "node:perf_hooks";
import {
  GRPC_SERVER_DEFAULTS,
  GrpcServer,
  type Handler,
  HttpServer,
  SharedPort,
} from "../../../src/net/grpc/exports.ts";
import { GRPC_LIMITS, type GrpcLimits } from "../../../src/net/grpc/limits.ts";
import { NodeClock } from "../../../src/base/platform/node/clock.ts";

/**
 * A tenth of the default timeouts, so that tests of inactive clients end within seconds. Limits in
 * bytes and budgets are the defaults.
 */
const IMPATIENT: GrpcLimits = {
  ...GRPC_LIMITS,
  sweepMs: 100,
  firstBytesMs: 2_000,
  greetingMs: 1_000,
  settingsMs: 2_000,
  frameMs: 2_000,
  requestStallMs: 6_000,
  answerStallMs: 12_000,
  connectionStallMs: 6_000,
  unreadStallMs: 1_000,
};

/** Few enough that a short script reaches the limit. */
const STREAMS_MAX = 1_000;

const LARGE = new Uint8Array(1_000_000);

const HANDLERS: Readonly<Record<string, Handler>> = {
  "/t.T/Echo": { kind: "unary", handle: (request) => request },
  "/t.T/Large": { kind: "unary", handle: () => LARGE.slice() },
  "/t.T/Hang": {
    kind: "unary",
    handle: (_request, call) =>
      new Promise((_resolve, reject) => {
        call.signal.addEventListener("abort", () => reject(new Error("gone")), { once: true });
      }),
  },
  "/t.T/Endless": {
    kind: "serverStreaming",
    handle: async function* (_request, call) {
      while (!call.signal.aborted) yield await Promise.resolve(LARGE.subarray(0, 20_000));
    },
  },
  "/t.T/Chat": {
    kind: "bidirectional",
    handle: (stream) => {
      stream.onMessage = (message) => void stream.send(message);
      stream.onEnd = () => stream.end();
    },
  },
  "/t.T/Sink": {
    kind: "bidirectional",
    handle: (stream) => {
      stream.onEnd = () => stream.end();
    },
  },
};

export async function hostileServer(): Promise<{
  grpc: GrpcServer;
  shared: SharedPort;
  port: number;
}> {
  const clock = new NodeClock();
  const grpc = new GrpcServer(
    {
      ...GRPC_SERVER_DEFAULTS,
      streamsMax: STREAMS_MAX,
      messageBytesMax: 1_500_000,
      gzip: true,
      limits: IMPATIENT,
    },
    {
      clock,
      handlers: new Map(Object.entries(HANDLERS)),
      mapError: (error) => ({
        status: 2,
        text: error instanceof Error ? error.message : String(error),
      }),
    },
  );
  const http = new HttpServer({ bodyBytesMax: 1_000 }, { clock, table: new Map() });
  const shared = await SharedPort.listen(
    { kind: "tcp", host: "127.0.0.1", port: 0 },
    { clock, grpc, http },
  );
  return { grpc, shared, port: shared.address.kind === "tcp" ? shared.address.port : 0 };
}

if (process.argv[1] === import.meta.filename) {
  const { shared, port } = await hostileServer();
  console.log(port);
  const delay = monitorEventLoopDelay({ resolution: 1 });
  delay.enable();
  // Responds to each line with the longest time that the event loop was blocked since the last one,
  // in milliseconds, or with the memory in use after a garbage collection.
  process.stdin.on("data", (line: Buffer) => {
    if (String(line) === "memory\n") {
      global.gc?.();
      const { heapUsed, external } = process.memoryUsage();
      console.log(heapUsed + external);
      return;
    }
    console.log((delay.max / 1e6).toFixed(1));
    delay.reset();
  });
  process.stdin.on("end", () => void shared.stop(1_000).then(() => process.exit(0)));
}
