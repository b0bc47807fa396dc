/**
 * Decides which members a restored cluster has. The flags of `snapshot restore` say that, as in
 * etcdutl. Where they have their defaults, a cluster directory supplies the members.
 *
 * A restore either replaces the cluster of the snapshot (`restoredCluster`), or makes a _copy_ that
 * runs beside it (`copyCluster`).
 */
import { randomUUID } from "node:crypto";
import { resolve } from "node:path";
import { initialClusterOf, type ListedMember } from "../../../base/addresses/member-list.ts";
import type { RestoreOptions } from "../../../recovery/restore/restore.ts";
import { badArguments } from "../../io/failure.ts";
import { PEER_URL_DEFAULT } from "../../../config/cluster-dir/layout.ts";
import type { RestoreFlags } from "./restore-flags.ts";

/** The defaults of `--name` and `--initial-cluster-token`. */
const DEFAULT_NAME = "default";
const DEFAULT_TOKEN = "etcd-cluster";

/** The options of a restore that describe the new cluster, and where its member keeps the WAL. */
type ClusterSettings = Pick<
  RestoreOptions,
  "initialCluster" | "initialAdvertisePeerUrls" | "initialClusterToken" | "copyOf" | "walDir"
>;

/**
 * Returns the settings for a restore that replaces a cluster. A cluster directory supplies all its
 * members, so that the same command makes one cluster, on however many machines it is run.
 */
export async function restoredCluster(
  flags: RestoreFlags,
  clusterDir: string | undefined,
): Promise<ClusterSettings> {
  const { name, initialCluster, initialAdvertisePeerUrls, initialClusterToken } = flags;
  const members = await membersIn(clusterDir);
  const walDir = members.length === 0 ? undefined : await maybeWalDirIn(clusterDir!);

  const hasDefaultAddresses =
    initialCluster === `${DEFAULT_NAME}=${PEER_URL_DEFAULT}` &&
    initialAdvertisePeerUrls === PEER_URL_DEFAULT;
  if (members.length === 0 || !hasDefaultAddresses) {
    return {
      initialCluster,
      initialAdvertisePeerUrls: initialAdvertisePeerUrls.split(","),
      initialClusterToken,
      walDir,
    };
  }

  const { peerUrls } = mustFindMember(members, name, clusterDir!);
  // Several members must derive the same IDs from the token. A single member gets a random token,
  // so that its IDs differ from those of an earlier restore of the same file.
  const needsRandomToken = members.length === 1 && initialClusterToken === DEFAULT_TOKEN;
  return {
    initialCluster: initialClusterOf(members),
    initialAdvertisePeerUrls: peerUrls,
    initialClusterToken: needsRandomToken ? randomUUID() : initialClusterToken,
    walDir,
  };
}

/**
 * Returns the settings for a copy. A copy has a random cluster ID, which no second machine could
 * repeat, so it begins with one member.
 *
 * If `--name` has its default, and no member has that name, the cluster directory is taken to be
 * the source's, and the copy is a _drill_: a trial restore beside production.
 */
export async function copyCluster(
  flags: RestoreFlags,
  clusterDir: string | undefined,
): Promise<ClusterSettings> {
  const { name, initialAdvertisePeerUrls: advertisedUrls } = flags;
  const members = await membersIn(clusterDir);
  const hasMembers = members.length > 0;
  const isDrill =
    hasMembers && name === DEFAULT_NAME && members.every((member) => member.name !== name);
  const sourceBackupUrl = isDrill ? await maybeBackupUrlIn(clusterDir!) : undefined;

  let peerUrls: readonly string[];
  if (!hasMembers || advertisedUrls !== PEER_URL_DEFAULT) {
    peerUrls = advertisedUrls.split(",");
  } else if (isDrill) {
    peerUrls = [advertisedUrls.replace("http:", "https:")];
  } else {
    peerUrls = mustFindMember(members, name, clusterDir!).peerUrls;
  }

  return {
    initialCluster: peerUrls.map((url) => `${name}=${url}`).join(","),
    initialAdvertisePeerUrls: peerUrls,
    initialClusterToken: randomUUID(),
    // The WAL directory in the source's configuration belongs to the source's member.
    walDir: hasMembers && !isDrill ? await maybeWalDirIn(clusterDir!) : undefined,
    copyOf: {
      // An old snapshot may not have the source's present addresses, so they are recorded here.
      peerUrls: isDrill ? members.flatMap((member) => member.peerUrls) : [],
      backupUrl: sourceBackupUrl?.replace(/\/+$/, ""),
    },
  };
}

/** Tells the user how to start the data directory of a copy. */
export function copyAdvice({ walDir }: Pick<RestoreOptions, "walDir">): string {
  return (
    `it is a copy, and never writes to its source's backup. Start it with this --data-dir${walDir === undefined ? "" : " and --wal-dir"}: ` +
    "with the source's settings it runs alone, and with peer URLs of its own, further members can join it"
  );
}

/** Names the flags of a restore that the start of its member must repeat. */
export function flagsToRepeat({ walDir }: Pick<RestoreOptions, "walDir">): string {
  return walDir === undefined ? "--name and --data-dir" : "--name, --data-dir and --wal-dir";
}

/**
 * Returns the members that the cluster directory lists. There are none without a directory, or if
 * the directory has only the certificate authorities.
 */
async function membersIn(clusterDir: string | undefined): Promise<ListedMember[]> {
  if (clusterDir === undefined) return [];
  const { ClusterDir } = await import("../../../config/cluster-dir/cluster-dir.ts");
  const directory = new ClusterDir(clusterDir);
  return directory.maybeEndpoints() === undefined ? [] : directory.members();
}

/** Returns the `wal-dir` of the cluster directory's configuration, as an absolute path. */
async function maybeWalDirIn(clusterDir: string): Promise<string | undefined> {
  const { maybeSettingIn } = await import("../../../config/cluster-dir/configuration.ts");
  const path = maybeSettingIn(clusterDir, "wal-dir");
  return path && resolve(path);
}

/** Returns the backup URL of the cluster directory's configuration. */
async function maybeBackupUrlIn(clusterDir: string): Promise<string | undefined> {
  const configuration = await import("../../../config/cluster-dir/configuration.ts");
  return configuration.maybeBackupUrlIn(clusterDir);
}

function mustFindMember(
  members: readonly ListedMember[],
  name: string,
  clusterDir: string,
): ListedMember {
  const namedMember = members.find((member) => member.name === name);
  if (namedMember !== undefined) return namedMember;
  const names = members.map((member) => member.name).join(", ");
  throw badArguments(`--name must be a member of ${clusterDir}: ${names}`);
}
