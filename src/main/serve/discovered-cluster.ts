/**
 * Completes the settings of a new member with its initial cluster, which a discovery service or DNS
 * supplies. A member that has a WAL needs no discovery, because it reads its cluster from its
 * data.
 */
import { readdirSync } from "node:fs";
import type { Log } from "../../base/platform/log.ts";
import type { ServerOptions } from "../../host/options.ts";
import { checkOptions, type MemberOptions } from "../../server/member/options.ts";
import { layoutOf } from "../../storage/data-directory/layout.ts";
import type { GivenFlags } from "../../config/server/given-flags.ts";
import { rejectNewMember } from "../../config/server/mistakes/ignored-settings.ts";
import type { ServerSettings } from "../../config/server/settings/settings.ts";
import { discoverCluster, type SrvDiscovery } from "../../config/server/discovery/discover-srv.ts";
import type { DiscoveryService } from "../../config/server/discovery/settings.ts";

type SettingsWithoutDiscovery = Omit<ServerSettings, "discovery" | "discoveryService">;

/**
 * The settings after the discovery, all of which must be options of the server. Any other setting
 * would be lost at the start, so it turns this type into `never` until it is handled in this file.
 */
type DiscoveredSettings = keyof SettingsWithoutDiscovery extends keyof ServerOptions
  ? SettingsWithoutDiscovery
  : never;

/**
 * Runs the discovery that the settings ask for, if the member is new.
 *
 * @throws DiscoveryError, MemberError, or the ArgumentError of `discoverCluster` or
 *   `rejectNewMember`
 */
export async function withDiscoveredCluster(
  { discovery, discoveryService, ...settings }: ServerSettings,
  given: GivenFlags,
  log: Log,
): Promise<DiscoveredSettings> {
  const { member } = settings;
  const { walDir } = layoutOf(member.dataDir, member.walDir);
  if (mayHaveWal(walDir)) {
    if (discoveryService !== undefined) {
      log.warn(
        "discovery token is ignored since cluster already initialized; valid logs are found",
        { "wal-dir": walDir },
      );
    }
    return settings;
  }

  rejectNewMember(given);
  if (discovery !== undefined) return withClusterFromDns(discovery, settings, log);
  // As in etcd, the discovery service only bootstraps new clusters.
  if (discoveryService === undefined || member.initialClusterState === "existing") return settings;
  return { ...settings, member: await withClusterFromService(discoveryService, member, log) };
}

/**
 * Whether the directory has a WAL segment, or cannot be read. An empty directory does not count,
 * because `--wal-dir` is often the mount point of a disk.
 */
function mayHaveWal(walDir: string): boolean {
  try {
    return readdirSync(walDir).some((name) => name.endsWith(".wal"));
  } catch (error) {
    // The member reports other errors when it starts.
    return (error as NodeJS.ErrnoException).code !== "ENOENT";
  }
}

/** Registers the member in the discovery service, and waits until its cluster is complete. */
async function withClusterFromService(
  service: DiscoveryService,
  member: MemberOptions,
  log: Log,
): Promise<MemberOptions> {
  // A member that cannot start must not become one of the initial members.
  checkOptions(member);

  log.info("Bootstrapping cluster using v3 discovery.");
  const { discoverByService } = await import("./service-client.ts");
  const applicant = { name: member.name, peerUrls: member.initialAdvertisePeerUrls };
  const initialCluster = await discoverByService(service, applicant, log);

  const nodes = [...initialCluster].flatMap(([name, urls]) => urls.map((url) => `${name}=${url}`));
  log.info("discovery joined cluster successfully", { cluster: nodes.join(",") });
  return { ...member, initialCluster };
}

/** Looks the cluster up in DNS, and adapts the member's peer URLs and peer TLS to the result. */
async function withClusterFromDns(
  discovery: SrvDiscovery,
  { member, peerTls, ...otherSettings }: DiscoveredSettings,
  log: Log,
): Promise<DiscoveredSettings> {
  const { name, initialAdvertisePeerUrls: peerUrls } = member;
  const initialCluster = await discoverCluster(discovery, { name, peerUrls }, log);

  // The other members know this member by the URLs in DNS, so it advertises those URLs.
  const urlsInDns = initialCluster.get(name) ?? [];
  const initialAdvertisePeerUrls = urlsInDns.length === peerUrls.length ? urlsInDns : peerUrls;

  // DNS can name any host. So unless the cluster has its own CA, the certificates of the members
  // must be valid for the domain, as in etcd.
  const usesTls = [...initialCluster.values()].flat().some((url) => url.startsWith("https:"));
  const checksDomain = usesTls && peerTls?.trustedCaFile === undefined;
  return {
    ...otherSettings,
    member: { ...member, initialCluster, initialAdvertisePeerUrls },
    peerTls: checksDomain ? { ...peerTls, serverName: discovery.domain } : peerTls,
  };
}
