/**
 * Binds and serves the client ports and the metrics ports that `client-port-plan.ts` has planned.
 *
 * The ports are bound before the member starts. Connections wait until the ports are served, either
 * by the member or by autopilot's stand-in.
 */
import type { Address } from "../../base/platform/address.ts";
import type { Log } from "../../base/platform/log.ts";
import type { Platform } from "../../base/platform/platform.ts";
import { BoundPort, type PortTls, type SharedPort } from "../../net/grpc/port.ts";
import type { Tls } from "../../net/tls/load-tls.ts";
import {
  type ClientPortDependencies,
  type ServablePort,
  serveClientPort,
  serveMetricsPort,
} from "../../server/api/client-port.ts";
import { serveStandIn, type StandInDependencies } from "../../server/api/stand-in.ts";
import { connectionLimits, grpcLimitsOf } from "./client-limits.ts";
import {
  type ClientPortsOptions,
  covers,
  hasTlsUrl,
  type ListenUrl,
  planClientPorts,
  type PlannedPort,
  type PortTraffic,
} from "./client-port-plan.ts";
import { type ClientPortsTls, loadClientPortsTls } from "./client-port-tls.ts";

interface BoundClientPort extends PlannedPort {
  readonly bound: BoundPort;
}

/** The kinds of connections that a port accepts. It may accept both. */
interface PortSecurity {
  /** Undefined if the port accepts no TLS connections. */
  readonly tls: PortTls | undefined;
  readonly allowPlaintext: boolean;
}

export class BoundClientPorts {
  /** The URLs that serve gRPC. Like the next two lists, they have the ports that the system chose. */
  readonly clientUrls: readonly string[];
  /** The URLs that serve only HTTP. */
  readonly httpUrls: readonly string[];
  readonly metricsUrls: readonly string[];
  /** The certificates of the client URLs. Undefined if no URL uses TLS. */
  readonly tls: Tls | undefined;

  readonly #options: ClientPortsOptions;
  readonly #ports: readonly BoundClientPort[];
  readonly #portsTls: ClientPortsTls | undefined;
  readonly #log: Log;
  /** Whether the addresses stay bound when the served ports stop. `serveStandIn` sets it. */
  #staysBound = false;

  private constructor(
    options: ClientPortsOptions,
    ports: readonly BoundClientPort[],
    portsTls: ClientPortsTls | undefined,
    log: Log,
  ) {
    this.#options = options;
    this.#ports = ports;
    this.#portsTls = portsTls;
    this.#log = log;
    this.tls = portsTls?.loaded;
    this.clientUrls = boundUrls(ports, ["grpc+http", "grpc"]);
    this.httpUrls = boundUrls(ports, ["http"]);
    this.metricsUrls = boundUrls(ports, ["metrics"]);
  }

  /**
   * Binds all ports, and loads their certificates. A failure leaves nothing open.
   *
   * @throws PortError, TlsError, DiskError
   */
  static async bind(
    options: ClientPortsOptions,
    dataDir: string,
    platform: Platform,
  ): Promise<BoundClientPorts> {
    const plan = planClientPorts(options);
    const limits = connectionLimits(plan.length, options.servesPeers, platform);
    const boundPorts = new Map<PlannedPort, BoundPort>();
    try {
      // 1. Bind the ports that no other port covers.
      for (const planned of plan) {
        if (maybeCoveringPort(plan, planned) !== undefined) continue;
        boundPorts.set(planned, await BoundPort.bind(planned.address, limits));
      }

      // 2. The system would not bind 127.0.0.1:2379 beside 0.0.0.0:2379. So a covered port takes
      //    over the connections to its address from the port that covers it.
      for (const planned of plan) {
        const covering = maybeCoveringPort(plan, planned);
        if (covering === undefined || planned.address.kind !== "tcp") continue;
        boundPorts.set(planned, boundPorts.get(covering)!.within(planned.address.host));
      }

      // 3. Load the certificates.
      const portsTls = await loadClientPortsTls(options, plan, dataDir, platform);
      const ports = plan.map((planned) => ({ ...planned, bound: boundPorts.get(planned)! }));
      return new BoundClientPorts(options, ports, portsTls, platform.log);
    } catch (error) {
      await Promise.all(boundPorts.values().map((bound) => bound.close()));
      throw error;
    }
  }

  /**
   * Serves a member on all ports, beginning with the connections that have waited. Call it only
   * once, or once after each `serveStandIn`.
   */
  serve(dependencies: ClientPortDependencies): SharedPort[] {
    return this.#ports.map((port) => this.#servePort(port, dependencies));
  }

  /** Serves one port, and logs the lines that etcd logs for it. Start scripts wait for these. */
  #servePort(port: BoundClientPort, common: ClientPortDependencies): SharedPort {
    const { http, clientLimits } = this.#options;
    const { urls, traffic } = port;
    const dependencies = { ...common, expectsCertificate: this.#expectsCertificate(port) };
    const servable = this.#servable(port);
    const { tls, allowPlaintext } = this.#securityOf(port);

    if (traffic === "metrics") {
      for (const { text } of urls) this.#log.info("serving metrics", { address: text });
      return serveMetricsPort(servable, dependencies, { http, tls, allowPlaintext });
    }

    const options = { ...grpcLimitsOf(clientLimits), traffic, http, tls, allowPlaintext };
    const served = serveClientPort(servable, dependencies, options);
    this.#log.info("ready to serve client requests");
    const fields = { traffic, address: addressText(served.address) };
    if (allowPlaintext) {
      this.#log.info("serving client traffic insecurely; this is strongly discouraged!", fields);
    }
    if (tls !== undefined) this.#log.info("serving client traffic securely", fields);
    return served;
  }

  /**
   * Lets the stand-in respond in place of a member, until the next `serve`. From the first call on,
   * the addresses stay bound until `close`.
   */
  serveStandIn(common: StandInDependencies): SharedPort[] {
    this.#staysBound = true;
    return this.#ports.map((port) => {
      const http = port.traffic === "metrics" ? undefined : this.#options.http;
      const dependencies = { ...common, expectsCertificate: this.#expectsCertificate(port) };
      return serveStandIn(this.#servable(port), dependencies, { http, ...this.#securityOf(port) });
    });
  }

  /**
   * Releases the addresses. Call it if the ports were never served, or if they have had a stand-in.
   * Otherwise, stopping the served ports releases them.
   */
  async close(): Promise<void> {
    await Promise.all(this.#ports.map(({ bound }) => bound.close()));
  }

  /**
   * Whether this port's pages hide names and URLs from a client without a certificate (see
   * `server/api/strangers.ts`). A port that serves keys to such a client has nothing to hide.
   */
  #expectsCertificate({ traffic }: PlannedPort): boolean {
    const isHttpWithoutGateway = traffic === "http" && this.#options.http?.gateway === false;
    const servesNoKeys = traffic === "metrics" || isHttpWithoutGateway;
    return servesNoKeys && this.#portsTls?.apiAsksForCertificates === true;
  }

  #servable({ bound }: BoundClientPort): ServablePort {
    if (!this.#staysBound) return bound;
    return { serve: (dependencies) => bound.lend(dependencies) };
  }

  #securityOf(port: PlannedPort): PortSecurity {
    const tls = port.traffic === "metrics" ? this.#portsTls?.forMetrics : this.#portsTls?.forApi;
    return {
      tls: hasTlsUrl(port) ? tls : undefined,
      allowPlaintext: port.urls.some((url) => !url.usesTls),
    };
  }
}

/** Returns another port with the same traffic that would receive the connections to `port`. */
function maybeCoveringPort(
  plan: readonly PlannedPort[],
  port: PlannedPort,
): PlannedPort | undefined {
  return plan.find(
    (candidate) =>
      candidate !== port && candidate.traffic === port.traffic && covers(candidate, port),
  );
}

/** Returns the URLs of the ports with these kinds of traffic, with the addresses that were bound. */
function boundUrls(ports: readonly BoundClientPort[], traffics: readonly PortTraffic[]): string[] {
  return ports
    .filter(({ traffic }) => traffics.includes(traffic))
    .flatMap(({ urls, bound }) => urls.map((url) => urlText(url, bound.address)));
}

function urlText({ usesTls }: ListenUrl, address: Address): string {
  const plainScheme = address.kind === "unix" ? "unix" : "http";
  const scheme = usesTls ? `${plainScheme}s` : plainScheme;
  return `${scheme}://${addressText(address)}`;
}

/** Returns `HOST:PORT`, with an IPv6 address in brackets, or the path of a Unix socket. */
function addressText(address: Address): string {
  if (address.kind === "unix") return address.path;
  const host = address.host.includes(":") ? `[${address.host}]` : address.host;
  return `${host}:${address.port}`;
}
