/** Decides which flags a cluster directory stands for on one member. No I/O. */
import { isIP } from "node:net";
import { join } from "node:path";
import {
  clientUrlOf,
  initialClusterOf,
  type ListedMember,
} from "../../base/addresses/member-list.ts";
import { hostOfUrl, isLoopback } from "../../base/addresses/addresses.ts";
import type { GivenFlags } from "../server/arguments.ts";
import type { FlagName } from "../server/flags.ts";
import { ClusterDirError, FILES } from "./layout.ts";

export interface ClusterDirFacts {
  /** The path of the cluster directory. */
  readonly folder: string;
  readonly members: readonly ListedMember[];
  /** The IP addresses of this machine. */
  readonly addresses: readonly string[];
  /** Whether the member is a copy of this folder's cluster, which is none of its members. */
  readonly isDrill?: boolean;
}

type Flags = Partial<Record<FlagName, string>>;

/**
 * The flags that apply unless they are set. None of them contradicts another flag that is set.
 *
 * @param set by the configuration file, the variables and the command line
 * @throws ClusterDirError if the member's name does not fit the list
 */
export function impliedFlags(facts: ClusterDirFacts, set: GivenFlags): GivenFlags {
  const path = (file: string): string => join(facts.folder, file);
  const has = (name: FlagName): boolean => (set.get(name) ?? "") !== "";
  const managesMembers =
    /^true$|members/.test(set.get("autopilot") ?? "true") && !has("initial-cluster");
  const allowHttp = set.get("allow-http");
  const flags: Flags = {
    ...(facts.isDrill === true ? {} : urlFlags(ownLine(facts, set.get("name")), facts, allowHttp)),
    autopilot: "true",
    ...(managesMembers
      ? { "autopilot-members-file": path(FILES.members) }
      : { "initial-cluster": initialClusterOf(facts.members) }),
    "prefix-quota-file": path(FILES.quotas),
    "trusted-ca-file": path(FILES.client.certificates),
    "client-cert-auth": "true",
    "gateway-cert-auth": "true",
    ...(has("cert-file") ? {} : { "ca-key-file": path(FILES.client.keys) }),
    "peer-trusted-ca-file": path(FILES.peer.certificates),
    ...(allowHttp === "all" ? {} : { "peer-client-cert-auth": "true" }),
    ...(has("peer-cert-file") ? {} : { "peer-ca-key-file": path(FILES.peer.keys) }),
    // Authentication would lock out the clients that have no certificate yet.
    ...(allowHttp !== undefined ? {} : { "initial-root-password-file": path(FILES.rootPassword) }),
    ...(has("backup-url") && set.get("backup-recipient") !== "none"
      ? { "backup-identity-file": path(FILES.backupKey) }
      : {}),
  };
  return new Map(Object.entries(flags) as [FlagName, string][]);
}

const hostOf = ({ peerUrls }: ListedMember): string => hostOfUrl(peerUrls[0]!) ?? "";

const membersHere = ({ members, addresses }: ClusterDirFacts): ListedMember[] =>
  members.filter((member) => addresses.includes(hostOf(member)));

function ownLine(facts: ClusterDirFacts, name: string | undefined): ListedMember {
  const own = facts.members.find((member) => member.name === name);
  const here = membersHere(facts).filter((member) => !isLoopback(hostOf(member)));
  const reject = (what: string): never => {
    const names = (here.length > 0 ? here : facts.members)
      .map((member) => member.name)
      .join(" or ");
    const wayOut = `set --name (ETCD_NAME) to ${names}, or correct ${join(facts.folder, FILES.members)}`;
    throw new ClusterDirError("CLUSTER_DIR_INVALID", `${what}: ${wayOut}`);
  };
  if (own === undefined) {
    return reject(
      name === undefined ? "this member has no name" : `the list of members has no "${name}"`,
    );
  }
  // An address that no interface has may still lead here, through NAT. But not if this is the
  // machine of another member.
  if (isIP(hostOf(own)) !== 0 && here.length > 0 && !here.includes(own)) {
    reject(
      `${own.name} is at ${hostOf(own)}, but this machine has the address of ${here[0]!.name}`,
    );
  }
  return own;
}

function urlFlags(own: ListedMember, facts: ClusterDirFacts, allowHttp: string | undefined): Flags {
  const asHttp = (url: string): string => url.replace(/^https:/, "http:");
  const clientUrl = clientUrlOf(own);
  const clientUrls = allowHttp !== undefined ? [asHttp(clientUrl), clientUrl] : [clientUrl];
  const peerUrls = allowHttp === "all" ? own.peerUrls.map(asHttp) : own.peerUrls;
  const listening = (urls: readonly string[]): string =>
    urls.map((url) => listenUrl(url, facts)).join(",");
  return {
    "advertise-client-urls": clientUrls.join(","),
    "listen-client-urls": listening(clientUrls),
    "initial-advertise-peer-urls": peerUrls.join(","),
    "listen-peer-urls": listening(peerUrls),
  };
}

/**
 * All interfaces, so that localhost, a host name and a floating address work. Members that share a
 * machine each keep to their address.
 */
function listenUrl(url: string, facts: ClusterDirFacts): string {
  const host = hostOfUrl(url);
  if (
    host === undefined ||
    isLoopback(host) ||
    (isIP(host) !== 0 && membersHere(facts).length > 1)
  ) {
    return url;
  }
  const mayBeIpv6 =
    isIP(host) !== 4 && [host, ...facts.addresses].some((address) => isIP(address) === 6);
  return url.replace(/\/\/.*:/, mayBeIpv6 ? "//[::]:" : "//0.0.0.0:");
}
