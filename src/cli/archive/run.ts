/** `walnut archive run`: runs the archiver until SIGTERM or SIGINT. */
import { createHash } from "node:crypto";
import { createServer, type Server } from "node:http";
import { constants, setPriority } from "node:os";
import { resolve } from "node:path";
import { samplesText } from "../../server/api/metrics/text-format.js";
import {
  ARCHIVE_METRICS,
  ArchiveError,
  Archiver,
  archiveSamples,
  type SnapshotSource,
} from "../../backup/archive/index.js";
import { hexText } from "../../base/binary/text.js";
import { logOf } from "../../tools/inspect/source-parts.js";
import { nodePlatform } from "../../base/platform/node/index.js";
import type { Client } from "../../client/index.js";
import { type ArchiveFlags, finiteTime, parseTime } from "./flags.js";
import { parseRate } from "../command-line/flag-values.js";
import { clientsOf, type Clients } from "../connection/client-flags.js";
import { ShellCommand } from "./shell-command.js";
import { sourceAt } from "../sources/source.js";

/** How long the archive command may run after a signal; less than the 30 s after which Kubernetes kills a process. */
const STOP_MS_MAX = 20_000;

/** Runs until a signal arrives. @throws ArchiveError, SourceError, CommandFailure */
export async function runArchiver(dataDir: string, flags: ArchiveFlags): Promise<void> {
  setPriority(constants.priority.PRIORITY_BELOW_NORMAL); // the server comes first; commands inherit it
  const platform = nodePlatform({ log: { level: "info" } });
  const { log, clock } = platform;
  const archive = resolve(flags.to);
  const walFolder = (await logOf(platform.disk, await sourceAt(platform.disk, dataDir))).layout.walDir;
  const clients = await clientsOf(flags);
  const { endpoints } = clients;
  const command = flags.archiveCommand === undefined ? undefined : new ShellCommand(flags.archiveCommand, archive);
  let metrics: Server | undefined;
  try {
    const archiver = await Archiver.open(
      { ...platform, sha256: () => createHash("sha256") },
      {
        walFolder,
        archive,
        server: new Endpoints(clients, endpoints),
        copyIntervalMs: parseTime(flags.copyInterval)!,
        snapshotIntervalMs: parseTime(flags.snapshotInterval)!,
        keepMs: finiteTime(flags.keep),
        bytesPerSecondMax: parseRate(flags.maxReadRate)!,
        runCommand: command === undefined ? undefined : (path, name) => command.run(path, name),
        archiveTimeoutMs: parseTime(flags.archiveTimeout),
      },
    );
    const stop = (signal: NodeJS.Signals): void => {
      log.info("stopping", { signal });
      archiver.stop();
      clients.close();
      setTimeout(() => command?.stop(), STOP_MS_MAX).unref();
    };
    process.once("SIGTERM", stop).once("SIGINT", stop);
    if (flags.listenMetricsUrl !== undefined) {
      metrics = await serveMetrics(flags.listenMetricsUrl, () =>
        samplesText(ARCHIVE_METRICS, archiveSamples(archiver.figures, clock.wallNow()), plainNumber),
      );
    }
    log.info("archiving", { log: walFolder, to: archive, endpoints });
    await archiver.run();
  } finally {
    clients.close();
    metrics?.close();
    metrics?.closeAllConnections();
  }
}

/** Takes status and snapshots from the first endpoint that responds. */
class Endpoints implements SnapshotSource {
  readonly #servers: readonly { readonly endpoint: string; readonly client: Client }[];
  #chosen = 0;

  constructor(clients: Clients, endpoints: readonly string[]) {
    this.#servers = endpoints.map((endpoint) => ({ endpoint, client: clients.open(endpoint) }));
  }

  async status(): Promise<{ clusterId: string; appliedIndex: number }> {
    let failure: unknown;
    for (const [at, { endpoint, client }] of this.#servers.entries()) {
      try {
        const { header, raftAppliedIndex } = await client.status(endpoint);
        this.#chosen = at;
        return { clusterId: hexText(header?.clusterId ?? 0n), appliedIndex: raftAppliedIndex };
      } catch (error) {
        failure ??= error;
      }
    }
    throw failure as Error;
  }

  async *snapshot(): AsyncGenerator<Uint8Array> {
    const { endpoint, client } = this.#servers[this.#chosen]!;
    for await (const { blob } of client.snapshot(endpoint)) yield blob;
  }
}

/** Serves the page at `/metrics`. @throws ArchiveError `ARCHIVE_FLAG_UNUSABLE` */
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
    response.writeHead(isPage ? 200 : 404, { "content-type": "text/plain; version=0.0.4; charset=utf-8" });
    response.end(isPage ? page() : "see /metrics\n");
  });
  await new Promise<void>((resolve, reject) => {
    server.once("error", reject);
    server.listen(
      { port: Number(url.port || 80), host: url.hostname.replace(/^\[|\]$/g, ""), exclusive: true },
      resolve,
    );
  });
  return server;
}

/** Scripts may read the indexes of this page, which have no exponent. */
const plainNumber = (value: number): string => (value === Infinity ? "+Inf" : String(value));
