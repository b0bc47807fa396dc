/** The backup's URL in a cluster directory, for the commands that read a backup. */
import { ClusterDir } from "./cluster-dir.js";
import { readConfiguration } from "./configuration.js";
import { FILES, refuse } from "./layout.js";

/** Undefined if the cluster has no backup. @throws ClusterDirError, ArgumentError */
export function maybeBackupUrlIn(clusterDir: string): string | undefined {
  return readConfiguration(new ClusterDir(clusterDir)).given.get("backup-url") || undefined;
}

/** @throws ClusterDirError, ArgumentError */
export function mustBackupUrlIn(clusterDir: string): string {
  const path = new ClusterDir(clusterDir).pathOf(FILES.configuration);
  return maybeBackupUrlIn(clusterDir) ?? refuse(`${path} has no backup-url: name a backup's URL, or another source`);
}
