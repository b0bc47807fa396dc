/**
 * The files of a cluster directory, and how a command finds that directory
 * (docs/start/secure-cluster.md). `cluster-dir.ts` explains the idea.
 *
 * Every command loads this file, so it must not import the code that reads the directory.
 */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { CodedError } from "../../base/errors.ts";
import { REVOKED_CLIENTS_FILE } from "../../server/reports/security-page.ts";
import type { Environment } from "../environment/environment.ts";

/** The two ports of a member. Each port has its own certificate authority. */
export const PORTS = ["peer", "client"] as const;
export type Port = (typeof PORTS)[number];

/** The secrets that `walnut authority` can replace, besides the authorities. */
export const SECRETS = ["backup-key", "root-password"] as const;
export type Secret = (typeof SECRETS)[number];

/** The names of the files in a cluster directory. */
export const FILES = {
  /** The settings of all members, in the format of etcd's configuration file. */
  configuration: "walnut.yml",
  /** The list of members, with one `NAME=HOST` in each line. */
  members: "members",
  /** The quotas of prefixes. This file is optional. */
  quotas: "quotas",
  rootPassword: "root-password",
  /** The private keys of the backup, in the format of age. */
  backupKey: "backup-key.txt",

  // `walnut authority` writes these three files while it replaces a secret. No member reads them.
  newRootPassword: "root-password.new",
  newBackupKey: "backup-key.new.txt",
  oldBackupKeys: "backup-key.old.txt",

  /** The record of issued client certificates. It exists only after the first certificate. */
  issued: "issued-clients.jsonl",
  /** The revocation list for client certificates. It exists only after the first revocation. */
  revoked: REVOKED_CLIENTS_FILE,

  // The certificates and the private keys of each port's authorities.
  peer: { certificates: "peer-ca.pem", keys: "peer-ca-key.pem" },
  client: { certificates: "client-ca.pem", keys: "client-ca-key.pem" },
} as const;

/** The names of the files in a client directory, which `walnut certificate` writes for one user. */
export const CLIENT_FILES = {
  ca: "ca.pem",
  cert: "cert.pem",
  key: "key.pem",
  endpoints: "endpoints",
} as const;

/** The word that stands for the backup of the cluster directory, in place of a backup's URL. */
export const OWN_BACKUP = "backup:";

/**
 * The word that makes `undo` read the history of the running cluster, even if the cluster directory
 * has a backup.
 */
export const OWN_CLUSTER = "cluster:";

/** The variable that names the file with the backup's keys, if there is no cluster directory. */
export const IDENTITY_VARIABLE = "WALNUT_BACKUP_IDENTITY_FILE";

/** etcd's default peer URL for a restored member. A cluster directory replaces it. */
export const PEER_URL_DEFAULT = "http://localhost:2380";

/**
 * The data directory that printed commands suggest, as the manual does. It is a sibling of
 * `/var/lib/etcd/default`, which is the default of Debian's unit.
 */
export const SUGGESTED_DATA_DIR = "/var/lib/etcd/cluster";

/**
 * An error about a cluster directory. Its codes are:
 *
 * - `CLUSTER_DIR_INVALID`: a file is missing, unreadable or invalid, or does not fit this member.
 * - `CLUSTER_DIR_REFUSED`: a command, such as `init`, did not do what was asked.
 */
export class ClusterDirError extends CodedError<"CLUSTER_DIR_INVALID" | "CLUSTER_DIR_REFUSED"> {
  override readonly name = "ClusterDirError";
}

/** @throws ClusterDirError `CLUSTER_DIR_REFUSED` */
export function rejectCommand(detail: string): never {
  throw new ClusterDirError("CLUSTER_DIR_REFUSED", detail);
}

/** @throws ClusterDirError `CLUSTER_DIR_INVALID` */
export function rejectDirectory(detail: string, options?: ErrorOptions): never {
  throw new ClusterDirError("CLUSTER_DIR_INVALID", detail, options);
}

/**
 * Whether a path is a client directory, which `walnut certificate` has written. Such a directory is
 * enough to connect to the cluster, but has no settings and no authority.
 */
export function isClientDir(path: string): boolean {
  return (
    existsSync(join(path, CLIENT_FILES.cert)) && !existsSync(join(path, FILES.client.certificates))
  );
}

/**
 * Returns the cluster directory or client directory of a command: the value of its flag, or else of
 * a variable. A server does not use this function, and ignores `ETCDCTL_CLUSTER_DIR`.
 *
 * @throws ClusterDirError if the two variables name different clusters, because either may be left
 *   over
 */
export function maybeClusterDir(flag: unknown, environment: Environment): string | undefined {
  if (typeof flag === "string") return flag;
  const { ETCDCTL_CLUSTER_DIR: commandDir, WALNUT_CLUSTER_DIR: serverDir } = environment;
  if (commandDir && serverDir && areOfDifferentClusters(commandDir, serverDir)) {
    rejectCommand(
      `ETCDCTL_CLUSTER_DIR names ${commandDir}, but WALNUT_CLUSTER_DIR names ${serverDir}, which belongs to another cluster: ` +
        "unset one of them, or give --cluster-dir",
    );
  }
  return environment[clusterDirVariable(environment)] || undefined;
}

/** Returns the name of the variable from which a command takes its directory. */
export function clusterDirVariable(environment: Environment): string {
  return environment["ETCDCTL_CLUSTER_DIR"] ? "ETCDCTL_CLUSTER_DIR" : "WALNUT_CLUSTER_DIR";
}

/** Whether two directories both trust some client authorities, but have none in common. */
function areOfDifferentClusters(pathA: string, pathB: string): boolean {
  const a = authorityTextsIn(pathA);
  const b = authorityTextsIn(pathB);
  return a.size > 0 && b.size > 0 && a.isDisjointFrom(b);
}

/** Returns the certificate of each client authority in a directory, as base64. */
function authorityTextsIn(path: string): Set<string> {
  const file = join(path, isClientDir(path) ? CLIENT_FILES.ca : FILES.client.certificates);
  try {
    const text = readFileSync(file, "latin1").replaceAll(/\s/g, "");
    return new Set(text.match(/(?<=BEGINCERTIFICATE-----)[^-]+/g));
  } catch {
    // The directory of a server may be closed to this user. It then shows no other cluster.
    return new Set();
  }
}

/**
 * Like `maybeClusterDir`, but returns undefined for a client directory. It is for commands that use
 * the files of `walnut init` if they have them, and also work without them.
 */
export function maybeAdministratorDir(flag: unknown, environment: Environment): string | undefined {
  const path = maybeClusterDir(flag, environment);
  return path === undefined || isClientDir(path) ? undefined : path;
}

/**
 * Like `maybeClusterDir`, for a command that needs a directory.
 *
 * @throws ClusterDirError if neither the flag nor a variable is set
 */
export function mustClusterDir(flag: unknown, environment: Environment): string {
  const path = maybeClusterDir(flag, environment);
  if (path === undefined) {
    rejectCommand("this command needs --cluster-dir, the directory that `walnut init` wrote");
  }
  return path;
}
