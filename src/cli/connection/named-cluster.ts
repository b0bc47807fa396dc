/**
 * Finds the running cluster that one of Walnut's own commands reads if it has no other source. The
 * rules are those of `get`, with two differences:
 *
 * - There is no default address, because the user may just have forgotten the source.
 * - `--endpoints` overrides its variable instead of conflicting with it, because `undo` writes only
 *   if that flag is given.
 */
import { maybeClusterDir } from "../../config/cluster-dir/layout.ts";
import { processIo } from "../io/command-io.ts";
import { parseEndpoints } from "./client-flags.ts";
import { resolveGlobals } from "./global-flags.ts";

const ENDPOINT_VARIABLES = [
  "ETCDCTL_ENDPOINTS",
  "ETCDCTL_DISCOVERY_SRV",
  "ETCDCTL_DEFAULT_ENDPOINTS",
];

export interface ClusterNameFlags {
  readonly endpoints?: string | undefined;
  readonly clusterDir?: string | undefined;
}

/**
 * Returns the endpoints of the cluster, separated by commas. Returns undefined if no flag and no
 * variable names a cluster.
 *
 * @throws CommandFailure for an invalid flag or variable; ClusterDirError
 */
export async function maybeNamedEndpoints(flags: ClusterNameFlags): Promise<string | undefined> {
  if (flags.endpoints !== undefined) return parseEndpoints(flags.endpoints).join(",");
  if (!namesCluster(flags)) return undefined;

  const { endpoints } = await resolveGlobals({ ...flags }, processIo());
  return endpoints.join(",");
}

/** Whether a flag or a variable names a cluster. */
export function namesCluster({ endpoints, clusterDir }: ClusterNameFlags): boolean {
  const { env } = processIo();
  if (endpoints !== undefined || ENDPOINT_VARIABLES.some((name) => env[name])) return true;
  return maybeClusterDir(clusterDir, env) !== undefined;
}
