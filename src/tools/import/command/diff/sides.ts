/** Divides the arguments of `walnut diff` into the sources of side a, and the source of side b. */
import type { OwnContext } from "../../../../cli/command/command.ts";
import {
  type ClusterNameFlags,
  maybeNamedEndpoints,
} from "../../../../cli/connection/named-cluster.ts";
import { type ListedSource, listSources, type PrefixFlags } from "../source-list.ts";
import type { AnySource } from "../any-source.ts";

export interface Sides {
  /** These sources are merged into one, as `import` merges them. */
  readonly a: readonly ListedSource[];
  readonly b: AnySource;
}

/**
 * Finds the two sides. Side b is the last argument, or else the cluster that the flags and the
 * environment variables name.
 */
export async function sidesOf(
  { platform, reject }: OwnContext,
  words: readonly string[],
  flags: ClusterNameFlags & PrefixFlags,
): Promise<Sides> {
  const list = await listSources(platform.disk, words, "use", flags);
  if (!areAllOnSideA(list, flags)) {
    if (flags.endpoints !== undefined) {
      reject("--endpoints takes the place of the second source: give only one of them");
    }
    return { a: list.slice(0, -1), b: list.at(-1)!.source };
  }

  const endpoints = await maybeNamedEndpoints(flags);
  if (endpoints !== undefined) return { a: list, b: { kind: "server", given: endpoints } };
  const lastSource = list.length === 1 ? "a second source" : "a cluster as the last argument";
  return reject(`name ${lastSource}, or a running cluster with --endpoints URL or --cluster-dir`);
}

/**
 * Whether all arguments belong to side a, so that side b is a cluster. A list of files is compared
 * with the cluster, so that the arguments of an import also serve for its `diff`. Two plain files
 * are compared with each other, unless a flag names a cluster. An environment variable is not
 * enough for that, because it may be set for other commands.
 */
function areAllOnSideA(
  list: readonly ListedSource[],
  { endpoints, clusterDir }: ClusterNameFlags,
): boolean {
  if (list.length === 1) return true;
  if (list.at(-1)!.source.kind !== "keys") return false;

  const hasDestination = list.some(({ destination }) => destination !== undefined);
  if (endpoints !== undefined || hasDestination || list.length > 2) return true;

  // `--cluster-dir` is also needed to open a backup or a server that is compared with a file. So it
  // names side b only if both arguments are files.
  const hasOnlyFiles = list.every(({ source }) => source.kind === "keys");
  return hasOnlyFiles && clusterDir !== undefined;
}
