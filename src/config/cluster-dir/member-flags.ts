/**
 * Decides which flags a cluster directory stands for on one member: its URLs, mutual TLS,
 * authentication, autopilot and the key of the backup. This file does no I/O.
 */
import { isIP } from "node:net";
import { join } from "node:path";
import { hostOfUrl, isLoopback } from "../../base/addresses/addresses.ts";
import {
  clientUrlOf,
  initialClusterOf,
  type ListedMember,
} from "../../base/addresses/member-list.ts";
import type { FlagName } from "../server/flags.ts";
import { type GivenFlags, valuesOf } from "../server/given-flags.ts";
import { FILES, rejectDirectory } from "./layout.ts";

/** What the decision needs to know about the directory and the machine. */
interface ClusterDirFacts {
  /** The path of the cluster directory. */
  readonly clusterDir: string;
  readonly members: readonly ListedMember[];
  /** The IP addresses of this machine. */
  readonly addresses: readonly string[];
  /** Whether the member is a copy of the cluster (`drill.ts`), and so not in the list of members. */
  readonly isDrill?: boolean;
}

/**
 * Returns the flags that apply unless the user sets them. None of them contradicts another flag
 * that the user has set.
 *
 * @param explicitFlags the flags from `walnut.yml`, the variables and the command line
 * @throws ClusterDirError if the member's name does not fit the list of members
 */
export function impliedFlags(facts: ClusterDirFacts, explicitFlags: GivenFlags): GivenFlags {
  const pathOf = (file: string): string => join(facts.clusterDir, file);
  const { isSet } = valuesOf(explicitFlags);
  const allowHttp = explicitFlags.get("allow-http");

  // A drill gets its URLs from `maybeDrillFlags`.
  const flags = new Map<FlagName, string>(
    facts.isDrill === true
      ? []
      : urlFlags(mustFindOwnMember(facts, explicitFlags.get("name")), facts, allowHttp),
  );

  // Autopilot's part `members` follows the file of members. Without that part, the list is fixed.
  flags.set("autopilot", "true");
  const hasMembersPart = /^true$|members/.test(explicitFlags.get("autopilot") ?? "true");
  if (hasMembersPart && !isSet("initial-cluster")) {
    flags.set("autopilot-members-file", pathOf(FILES.members));
  } else {
    flags.set("initial-cluster", initialClusterOf(facts.members));
  }
  flags.set("prefix-quota-file", pathOf(FILES.quotas));

  // On each port, the member issues its own certificate, unless the user gives it one.
  flags.set("trusted-ca-file", pathOf(FILES.client.certificates));
  flags.set("client-cert-auth", "true");
  flags.set("gateway-cert-auth", "true");
  if (!isSet("cert-file")) flags.set("ca-key-file", pathOf(FILES.client.keys));

  flags.set("peer-trusted-ca-file", pathOf(FILES.peer.certificates));
  if (allowHttp !== "all") flags.set("peer-client-cert-auth", "true");
  if (!isSet("peer-cert-file")) flags.set("peer-ca-key-file", pathOf(FILES.peer.keys));

  // During a move to TLS, authentication would lock out the clients that have no certificate yet.
  if (allowHttp === undefined) flags.set("initial-root-password-file", pathOf(FILES.rootPassword));

  const hasEncryptedBackup =
    isSet("backup-url") && explicitFlags.get("backup-recipient") !== "none";
  if (hasEncryptedBackup) flags.set("backup-identity-file", pathOf(FILES.backupKey));
  return flags;
}

/** Returns this member's entry in the list, and checks that it belongs on this machine. */
function mustFindOwnMember(facts: ClusterDirFacts, name: string | undefined): ListedMember {
  // Every machine has a loopback address, so such an address identifies no machine.
  const localMembers = membersOnThisMachine(facts).filter(
    (member) => !isLoopback(peerHostOf(member)),
  );
  const rejectName = (problem: string): never => {
    const candidates = localMembers.length > 0 ? localMembers : facts.members;
    const names = candidates.map((member) => member.name).join(" or ");
    const advice = `set --name (ETCD_NAME) to ${names}, or correct ${join(facts.clusterDir, FILES.members)}`;
    rejectDirectory(`${problem}: ${advice}`);
  };

  if (name === undefined) return rejectName("this member has no name");
  const ownMember = facts.members.find((member) => member.name === name);
  if (ownMember === undefined) return rejectName(`the list of members has no "${name}"`);

  // An address that no interface has may still lead here, through NAT. But that is not assumed on
  // the machine of another member.
  const host = peerHostOf(ownMember);
  const isOtherMachine = localMembers.length > 0 && !localMembers.includes(ownMember);
  if (isIP(host) !== 0 && isOtherMachine) {
    rejectName(
      `${name} is at ${host}, but this machine has the address of ${localMembers[0]!.name}`,
    );
  }
  return ownMember;
}

/** Returns the URLs that the member advertises and listens on, with http where that is allowed. */
function urlFlags(
  ownMember: ListedMember,
  facts: ClusterDirFacts,
  allowHttp: string | undefined,
): GivenFlags {
  const asHttp = (url: string): string => url.replace(/^https:/, "http:");
  const clientUrl = clientUrlOf(ownMember);
  const clientUrls = allowHttp === undefined ? [clientUrl] : [asHttp(clientUrl), clientUrl];
  const peerUrls = allowHttp === "all" ? ownMember.peerUrls.map(asHttp) : ownMember.peerUrls;

  return new Map<FlagName, string>([
    ["advertise-client-urls", clientUrls.join(",")],
    ["listen-client-urls", clientUrls.map((url) => listenUrlOf(url, facts)).join(",")],
    ["initial-advertise-peer-urls", peerUrls.join(",")],
    ["listen-peer-urls", peerUrls.map((url) => listenUrlOf(url, facts)).join(",")],
  ]);
}

/**
 * Returns the URL to listen on for an advertised URL. A member normally listens on all interfaces,
 * so that localhost, a host name and a floating address all work. It keeps to its own address if
 * that is a loopback address, or if several members share the machine.
 */
function listenUrlOf(url: string, facts: ClusterDirFacts): string {
  const host = hostOfUrl(url);
  if (host === undefined || isLoopback(host)) return url;
  const sharesMachine = isIP(host) !== 0 && membersOnThisMachine(facts).length > 1;
  if (sharesMachine) return url;

  const mayBeIpv6 =
    isIP(host) !== 4 && [host, ...facts.addresses].some((address) => isIP(address) === 6);
  return url.replace(/\/\/.*:/, mayBeIpv6 ? "//[::]:" : "//0.0.0.0:");
}

/** Returns the members that are listed with an IP address of this machine. */
function membersOnThisMachine({ members, addresses }: ClusterDirFacts): ListedMember[] {
  return members.filter((member) => addresses.includes(peerHostOf(member)));
}

function peerHostOf({ peerUrls }: ListedMember): string {
  return hostOfUrl(peerUrls[0]!) ?? "";
}
