/**
 * Finds the members of a new cluster by DNS (`--discovery-srv`), like etcd's `srv.GetCluster`.
 *
 * The SRV records `_etcd-server-ssl._tcp.DOMAIN` (for https) and `_etcd-server._tcp.DOMAIN` (for
 * http) have the host and the peer port of each member:
 *
 *     _etcd-server._tcp.example.com. 300 IN SRV 0 0 2380 m1.example.com.
 *
 * A record has no member name. This member recognizes its own record by comparing addresses with
 * those of its peer URLs. It names the other members by numbers. That is harmless, because the ID
 * of a member is computed from its URLs, and not from its name.
 */
import { canonicalAddress } from "../../../base/addresses/ip-address.ts";
import { describeError } from "../../../base/errors.ts";
import type { Log } from "../../../base/platform/log.ts";
import { resolveHost } from "../../../base/platform/node/dns/names.ts";
import { lookUpSrv } from "../../../base/platform/node/dns/srv-lookup.ts";
import { rejectFlag } from "../../environment/argument-error.ts";

/** Where the SRV records are. */
export interface SrvDiscovery {
  readonly domain: string;
  /** The suffix that follows the service's name after a dash (`--discovery-srv-name`), or empty. */
  readonly serviceName: string;
}

/** The queries to DNS. Tests replace them. */
export interface NameService {
  /** Returns the SRV records of a name. */
  srv(
    name: string,
  ): Promise<
    readonly { readonly name: string; readonly port: number; readonly priority: number }[]
  >;
  /** Returns the IP addresses of a host, with the preferred address first. */
  addresses(host: string): Promise<readonly string[]>;
}

/** A peer URL with its resolved addresses, such as `10.0.0.1:2380`. */
interface ResolvedUrl {
  readonly url: string;
  readonly scheme: string;
  readonly addresses: readonly string[];
}

/** The peer URLs of the members, by name. */
type MemberUrls = Map<string, string[]>;

/** The services to look up, in this order, each with the scheme of its members' URLs. */
const SRV_SERVICES = [
  { service: "etcd-server-ssl", scheme: "https" },
  { service: "etcd-server", scheme: "http" },
] as const;

const SYSTEM_NAME_SERVICE: NameService = {
  srv: (name) => lookUpSrv(name),
  addresses: resolveHost,
};

/**
 * Returns the initial cluster that DNS lists.
 *
 * @throws ArgumentError if DNS lists no member, or does not list this member
 */
export async function discoverCluster(
  { domain, serviceName }: SrvDiscovery,
  member: { readonly name: string; readonly peerUrls: readonly string[] },
  log: Log,
  nameService: NameService = SYSTEM_NAME_SERVICE,
): Promise<MemberUrls> {
  const suffix = serviceName === "" ? "" : `-${serviceName}`;
  const cluster: MemberUrls = new Map();
  const failures: string[] = [];

  for (const { service, scheme } of SRV_SERVICES) {
    const query = `_${service}${suffix}._tcp.${domain}`;
    try {
      const listedUrls = await lookUpListedUrls(query, scheme, nameService);
      const ownUrls = await Promise.all(
        member.peerUrls.map((url) => resolveOwnUrl(url, nameService)),
      );
      addMembers(cluster, listedUrls, member.name, ownUrls);
    } catch (error) {
      // A domain may have only one of the services, so a failure matters only if nothing is found.
      failures.push(`${query}: ${describeError(error)}`);
    }
  }

  const nodes = [...cluster].flatMap(([name, urls]) => urls.map((url) => `${name}=${url}`));
  for (const node of nodes) log.info("got bootstrap from DNS for etcd-server", { node });

  if (nodes.length === 0) {
    const reason = failures.join("; ") || "no host of a record has an address";
    rejectFlag(`--discovery-srv=${domain}: DNS lists no member (${reason})`);
  }
  if (!cluster.has(member.name)) {
    rejectFlag(
      `--discovery-srv=${domain}: cannot find local etcd member "${member.name}" in SRV records (${nodes.join(", ")}): a record must have the address and the port of one of --initial-advertise-peer-urls=${member.peerUrls.join(",")}`,
    );
  }
  return cluster;
}

/**
 * Adds the URLs of one service to the cluster. It skips a host without an address, and this
 * member's own record if the member uses another scheme at that address.
 */
function addMembers(
  cluster: MemberUrls,
  listedUrls: readonly ResolvedUrl[],
  ownName: string,
  ownUrls: readonly ResolvedUrl[],
): void {
  let otherMemberCount = 0;
  for (const { url, scheme, addresses } of listedUrls) {
    if (addresses.length === 0) continue;

    const ownUrl = ownUrls.find((candidate) =>
      candidate.addresses.some((address) => addresses.includes(address)),
    );
    if (ownUrl === undefined) {
      cluster.getOrInsert(String(otherMemberCount), []).push(url);
      otherMemberCount++;
    } else if (ownUrl.scheme === scheme) {
      cluster.getOrInsert(ownName, []).push(url);
    }
  }
}

/** Returns the peer URLs in the SRV records of one service, ordered by their priority. */
async function lookUpListedUrls(
  query: string,
  scheme: string,
  nameService: NameService,
): Promise<ResolvedUrl[]> {
  const records = await nameService.srv(query);
  const resolutions = records
    .toSorted((a, b) => a.priority - b.priority)
    .map(async ({ name, port }) => {
      const host = name.replace(/\.$/, "");
      // A host that cannot be resolved gets no addresses, and `addMembers` skips it.
      const addresses = await resolveAddresses(host, port, nameService).catch(() => []);
      return { url: `${scheme}://${host}:${port}`, scheme, addresses };
    });
  return Promise.all(resolutions);
}

async function resolveOwnUrl(url: string, nameService: NameService): Promise<ResolvedUrl> {
  const { protocol, hostname, port } = new URL(url);
  const scheme = protocol.slice(0, -1);
  const host = hostname.replace(/^\[|\]$/g, "");
  // `URL` drops a port that is the default of its scheme.
  const defaultPort = scheme === "https" ? 443 : 80;
  const portNumber = port === "" ? defaultPort : Number(port);
  return { url, scheme, addresses: await resolveAddresses(host, portNumber, nameService) };
}

/**
 * Returns the first IPv4 address and the first IPv6 address of a host, each with the port. Both are
 * needed because etcd compares the IPv4 address, whichever family the system prefers.
 */
async function resolveAddresses(
  host: string,
  port: number,
  nameService: NameService,
): Promise<string[]> {
  const resolvedAddresses = await nameService.addresses(host);
  const addresses = resolvedAddresses.map((address) => canonicalAddress(address) ?? address);
  const firstIpv4 = addresses.find((address) => !address.includes(":"));
  const firstIpv6 = addresses.find((address) => address.includes(":"));
  return [firstIpv4, firstIpv6]
    .filter((address) => address !== undefined)
    .map((address) => `${address}:${port}`);
}
