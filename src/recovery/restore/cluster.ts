/**
 * Calculates the cluster of a restored member from the flags: its members, their IDs, and the
 * cluster ID. The list of members and the token must be the same for all members.
 *
 * The checks are those of etcd's `VerifyBootstrap`, in the same order and with the same texts.
 */
import { parseInitialCluster } from "../../base/addresses/initial-cluster.ts";
import { parsePeerUrls } from "../../base/addresses/peer-urls.ts";
import { compareIds } from "../../base/compare-ids.ts";
import { computeClusterId, computeMemberId, type Member } from "../../storage/membership/member.ts";
import {
  asWritten,
  differingUrls,
  haveSameUrls,
  type ResolvedUrls,
} from "../../storage/membership/peer-addresses.ts";
import { RestoreError } from "./errors.ts";

/** etcd's flags of the same names. */
export interface ClusterOptions {
  readonly name: string;
  /** `name=URL,name=URL,…`. A name occurs more than once if its member has several URLs. */
  readonly initialCluster: string;
  readonly initialClusterToken: string;
  readonly initialAdvertisePeerUrls: readonly string[];
}

/** The cluster that a restore creates. */
export interface NewCluster {
  readonly clusterId: bigint;
  /** All members, in ascending order of their IDs. */
  readonly members: readonly Member[];
  /** The member whose data directory is created. */
  readonly self: Member;
}

type UrlsByName = ReadonlyMap<string, readonly string[]>;

/** The peer URLs in the flags. */
interface PeerUrls {
  /** This member's URLs in `--initial-cluster`. */
  readonly listed: readonly string[];
  /** This member's URLs in `--initial-advertise-peer-urls`. */
  readonly advertised: readonly string[];
  /** The URLs of all members in `--initial-cluster`. */
  readonly urlsByName: UrlsByName;
}

/**
 * Returns the URLs whose hosts must be resolved for `newCluster`. They are this member's URLs in
 * which the two flags differ, because different names may stand for the same address.
 *
 * @throws RestoreError `RESTORE_CLUSTER_INVALID`
 */
export function urlsToResolve(options: ClusterOptions): string[] {
  const { listed, advertised } = parseUrlFlags(options);
  return listed.length === advertised.length ? differingUrls(listed, advertised) : [];
}

/**
 * Checks the flags, and returns the cluster that they describe.
 *
 * @param resolved the addresses of `urlsToResolve`. By default, URLs are compared as written
 * @throws RestoreError `RESTORE_CLUSTER_INVALID`
 */
export function newCluster(
  options: ClusterOptions,
  resolved: ResolvedUrls = { addressOf: asWritten, failure: undefined },
): NewCluster {
  const peerUrls = parseUrlFlags(options);
  const { urlsByName } = peerUrls;
  checkOwnUrls(options.name, peerUrls, resolved);
  const allUrls = [...urlsByName.values()].flat();
  if (new Set(allUrls).size !== allUrls.length) {
    throw invalidClusterError(`initial cluster ${clusterText(urlsByName)} has duplicate url`);
  }

  const members = [...urlsByName].map(([name, urls]): Member => ({
    id: computeMemberId(urls, options.initialClusterToken),
    name,
    peerUrls: urls,
    isLearner: false,
    clientUrls: [],
  }));
  members.sort((a, b) => compareIds(a.id, b.id));

  // `parseUrlFlags` has checked that the list has this name.
  const self = members.find(({ name }) => name === options.name)!;
  return { clusterId: computeClusterId(members.map(({ id }) => id)), members, self };
}

function parseUrlFlags(options: ClusterOptions): PeerUrls {
  const advertised = mustParseUrls(options.initialAdvertisePeerUrls);
  const urlsByName = new Map<string, readonly string[]>();
  for (const [name, urls] of parseInitialCluster(options.initialCluster)) {
    urlsByName.set(name, mustParseUrls(urls));
  }

  const listed = urlsByName.get(options.name);
  if (listed === undefined) {
    throw invalidClusterError(
      `couldn't find local name "${options.name}" in the initial cluster configuration`,
    );
  }
  return { listed, advertised, urlsByName };
}

function mustParseUrls(texts: readonly string[]): readonly string[] {
  const parsed = parsePeerUrls(texts);
  if ("fault" in parsed) throw invalidClusterError(parsed.fault);
  return parsed.urls;
}

/** Checks that both flags give this member the same URLs, as etcd's `advertiseMatchesCluster`. */
function checkOwnUrls(
  name: string,
  { listed, advertised }: PeerUrls,
  { addressOf, failure }: ResolvedUrls,
): void {
  if (haveSameUrls(listed, advertised, addressOf)) return;

  const onlyListed = listed.filter((url) => !advertised.includes(url));
  if (onlyListed.length > 0) {
    const addressesText = (urls: readonly string[]): string =>
      urls.map((url) => JSON.stringify(addressOf(url))).join(" ");
    const items = onlyListed.map((url) => `${name}=${url}`).join(",");
    const cause =
      failure ?? `resolved urls: ${addressesText(advertised)} != ${addressesText(listed)}`;
    throw invalidClusterError(
      `--initial-cluster has ${items} but missing from ` +
        `--initial-advertise-peer-urls=${advertised.join(",")} (${cause})`,
    );
  }

  const onlyAdvertised = advertised.filter((url) => !listed.includes(url));
  if (onlyAdvertised.length > 0) {
    throw invalidClusterError(
      `--initial-advertise-peer-urls has ${onlyAdvertised.join(",")} but missing from ` +
        `--initial-cluster=${clusterText(new Map([[name, advertised]]))}`,
    );
  }
}

/** Formats members as the value of `--initial-cluster`. */
function clusterText(urlsByName: UrlsByName): string {
  const items = [...urlsByName].flatMap(([name, urls]) => urls.map((url) => `${name}=${url}`));
  return items.sort().join(",");
}

function invalidClusterError(detail: string): RestoreError {
  return new RestoreError("RESTORE_CLUSTER_INVALID", detail);
}
