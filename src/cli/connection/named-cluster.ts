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

  const io = processIo();
  const hasVariable = ENDPOINT_VARIABLES.some((name) => io.env[name]);
  const hasClusterDir = maybeClusterDir(flags.clusterDir, io.env) !== undefined;
  if (!hasVariable && !hasClusterDir) return undefined;

  const { endpoints } = await resolveGlobals({ ...flags }, io);
  return endpoints.join(",");
}
