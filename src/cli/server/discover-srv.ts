/**
 * Finds the members of a new cluster by DNS (`--discovery-srv`), as etcd does: the SRV records
 * `_etcd-server-ssl._tcp.DOMAIN` (https) and `_etcd-server._tcp.DOMAIN` (http) contain the host and
 * the port of each. This member is the record whose address equals that of one of its own peer
 * URLs. The others are named by numbers: their real names are not known yet, and their IDs are
 * computed from their URLs.
 *
 *     _etcd-server._tcp.example.com. 300 IN SRV 0 0 2380 m1.example.com.
 *
 * `clusterOf` evaluates the records; `discoverCluster` queries the system's DNS.
 */
import { describeError } from "../../base/errors.ts";
import { canonicalAddress } from "../../base/addresses/ip-address.ts";
import type { Log } from "../../base/platform/log.ts";
import { resolveHost } from "../../base/platform/node/dns/names.ts";
import { lookUpSrv } from "../../base/platform/node/dns/srv-lookup.ts";
import { ArgumentError } from "./arguments.ts";

/** Where the records are. */
export interface SrvDiscovery {
  readonly domain: string;
  /** Suffix of the service's name, after a dash (`--discovery-srv-name`); empty for none. */
  readonly serviceName: string;
}

/** The queries to DNS. */
export interface NameService {
  srv(
    name: string,
  ): Promise<
    readonly { readonly name: string; readonly port: number; readonly priority: number }[]
  >;
  /** The addresses of a host, the preferred one first. */
  addresses(host: string): Promise<readonly string[]>;
}

/** A record with the addresses of its host, such as `10.0.0.1:2380`. */
export interface FoundRecord {
  readonly scheme: "http" | "https";
  readonly host: string;
  readonly port: number;
  readonly addresses: readonly string[];
}

/** One of this member's own peer URLs. */
interface OwnUrl {
  readonly scheme: string;
  readonly addresses: readonly string[];
}

type Cluster = Map<string, string[]>;

/**
 * The members in the records. A host without an address is skipped, and so is this member's own
 * record where its scheme differs from that of its URL.
 *
 * @param records of one service, by priority
 */
function clusterOf(records: readonly FoundRecord[], name: string, own: readonly OwnUrl[]): Cluster {
  const cluster: Cluster = new Map();
  let number = 0;
  for (const { scheme, host, port, addresses } of records) {
    if (addresses.length === 0) continue;
    const self = own.find((url) => url.addresses.some((address) => addresses.includes(address)));
    const memberName = self === undefined ? String(number++) : name;
    if (self !== undefined && self.scheme !== scheme) continue;
    const url = `${scheme}://${host}:${port}`;
    cluster.getOrInsert(memberName, []).push(url);
  }
  return cluster;
}

/** @throws ArgumentError where DNS lists no member, or not this one */
export async function discoverCluster(
  { domain, serviceName }: SrvDiscovery,
  member: { readonly name: string; readonly peerUrls: readonly string[] },
  log: Log,
  names: NameService = SYSTEM_NAMES,
): Promise<Cluster> {
  const suffix = serviceName === "" ? "" : `-${serviceName}`;
  const failures: string[] = [];
  const cluster: Cluster = new Map();
  for (const [service, scheme] of [
    [`etcd-server-ssl${suffix}`, "https"],
    [`etcd-server${suffix}`, "http"],
  ] as const) {
    const query = `_${service}._tcp.${domain}`;
    try {
      const found = clusterOf(
        await recordsOf(query, scheme, names),
        member.name,
        await ownUrls(member.peerUrls, names),
      );
      for (const [name, urls] of found) cluster.getOrInsert(name, []).push(...urls);
    } catch (error) {
      failures.push(`${query}: ${describeError(error)}`);
    }
  }
  const nodes = [...cluster].flatMap(([name, urls]) => urls.map((url) => `${name}=${url}`));
  for (const node of nodes) log.info("got bootstrap from DNS for etcd-server", { node });
  if (nodes.length === 0) {
    throw invalid(
      domain,
      `DNS lists no member (${failures.join("; ") || "no host of a record has an address"})`,
    );
  }
  if (!cluster.has(member.name)) {
    const detail = `cannot find local etcd member "${member.name}" in SRV records (${nodes.join(", ")}): a record must have the address and the port of one of --initial-advertise-peer-urls=${member.peerUrls.join(",")}`;
    throw invalid(domain, detail);
  }
  return cluster;
}

async function recordsOf(
  query: string,
  scheme: FoundRecord["scheme"],
  names: NameService,
): Promise<FoundRecord[]> {
  const records = [...(await names.srv(query))].sort((a, b) => a.priority - b.priority);
  return Promise.all(
    records.map(async ({ name, port }) => {
      const host = name.replace(/\.$/, "");
      return {
        scheme,
        host,
        port,
        addresses: await addressesOf(host, port, names).catch(() => []),
      };
    }),
  );
}

function ownUrls(peerUrls: readonly string[], names: NameService): Promise<OwnUrl[]> {
  return Promise.all(
    peerUrls.map(async (text) => {
      const { protocol, hostname, port } = new URL(text);
      const scheme = protocol.slice(0, -1);
      const defaultPort = scheme === "https" ? 443 : 80;
      const number = port === "" ? defaultPort : Number(port);
      return {
        scheme,
        addresses: await addressesOf(hostname.replace(/^\[|\]$/g, ""), number, names),
      };
    }),
  );
}

/** The first address of each family. etcd compares the one of IPv4, whichever the system prefers. */
async function addressesOf(host: string, port: number, names: NameService): Promise<string[]> {
  const all = (await names.addresses(host)).map((address) => canonicalAddress(address) ?? address);
  const firsts = [
    all.find((address) => !address.includes(":")),
    all.find((address) => address.includes(":")),
  ];
  return firsts.flatMap((address) => (address === undefined ? [] : `${address}:${port}`));
}

function invalid(domain: string, detail: string): ArgumentError {
  return new ArgumentError("FLAG_INVALID", `--discovery-srv=${domain}: ${detail}`);
}

const SYSTEM_NAMES: NameService = {
  srv: (name) => lookUpSrv(name),
  addresses: resolveHost,
};
