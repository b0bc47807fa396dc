/**
 * `walnut undo` lists the keys that some requests have deleted or overwritten. With `--endpoints`,
 * it writes their old values back as ordinary transactions. The source is never changed.
 *
 * This file reads the flags, and finds the source of the plan, which is the list of those keys with
 * their old values:
 *
 * - Files: a data directory, a snapshot, an archive or a backup (`from-files.ts`).
 * - A running cluster (`from-cluster.ts`).
 *
 * `carry-out.ts` then lists or writes the plan. The exit code is 1 if a key was skipped or may be
 * missing, or if the command has failed, and otherwise 0.
 */
import { resolve } from "node:path";
import { logSourceOf } from "../../../readers/log/log-source.ts";
import { maybeLogOf } from "../../../readers/source/source-parts.ts";
import { clusterIdOf } from "../find-plan.ts";
import { OWN_CLUSTER } from "../../../config/cluster-dir/layout.ts";
import type { NodePlatform, OwnContext } from "../../../cli/command/command.ts";
import { clientsOf, parseEndpoints } from "../../../cli/connection/client-flags.ts";
import { maybeNamedEndpoints } from "../../../cli/connection/named-cluster.ts";
import { backupPointOf } from "../../../cli/sources/backup-flags.ts";
import { entryUpTo } from "../../history/command/entry-up-to.ts";
import type { LocalSource } from "../../../cli/sources/fetched-backup.ts";
import { replaySources, withCurrentLog } from "../../../cli/sources/local-source.ts";
import { withoutSyncs } from "../../../cli/sources/scratch.ts";
import { maybeSourceAt, sourceOrClusterAt } from "../../../cli/sources/source.ts";
import { undoFromCluster } from "./from-cluster.ts";
import { undoFromFiles } from "./from-files.ts";
import { maybeSinglePoint, pointsOf } from "./points.ts";
import type { UndoFlags, UndoRequest } from "./request.ts";
import { checkClusterId } from "./same-cluster.ts";
import { type Selection, selectionOf } from "./selection-flags.ts";

const EXIT_FAILED = 1;

/** Runs the command, and returns its exit code. */
export async function undo(
  context: OwnContext,
  [argument]: [string?],
  flags: UndoFlags,
): Promise<number> {
  const platform = withoutSyncs(context.platform);
  checkPointFlags(context, flags);
  const selection = selectionOf(flags, flags.from, context.reject);

  const source = await sourceOrClusterAt(platform.disk, argument ?? OWN_CLUSTER, flags);
  // A backup is fetched up to its end, because the later entries show which keys were changed
  // again.
  const from = maybeSinglePoint(flags) ?? backupPointOf(flags.from);
  const need = { kind: "log", from, to: undefined, isReplayed: true } as const;
  const isComplete =
    source.kind === "server"
      ? await undoFromCluster(platform, { url: source.given, argument, flags, selection })
      : await withCurrentLog(platform, source, flags, need, (local) =>
          undoFromLocalSource(platform, local, flags, selection),
        );
  return isComplete ? 0 : EXIT_FAILED;
}

/** Checks that the flags name the requests in exactly one way, or name only a namespace. */
function checkPointFlags({ reject }: OwnContext, flags: UndoFlags): void {
  const { index, revision, from, to, namespace } = flags;
  const wayCount = [index, revision, from ?? to].filter((value) => value !== undefined).length;
  if (wayCount > 1 || (wayCount === 0 && namespace === undefined)) {
    reject(
      "name the request, with either --index or --revision; several with --from and --to; or a deleted namespace with --namespace",
    );
  }
  if ((from === undefined) !== (to === undefined)) {
    reject("give both --from and --to; `--to end` includes the newest request");
  }
}

/** @throws CommandFailure if `--endpoints` names another cluster than that of the log */
async function undoFromLocalSource(
  platform: NodePlatform,
  { source, timeline, endpoint: respondingMember }: LocalSource,
  flags: UndoFlags,
  selection: Selection,
): Promise<boolean> {
  const { disk } = platform;
  const foundLog = await maybeLogOf(disk, source, await maybeSourceAt(disk, flags.walDir));
  const log = foundLog === undefined ? undefined : await logSourceOf(disk, foundLog);
  const sources = { ...(await replaySources(disk, source, flags)), log };
  const { walDir } = sources;
  const path = source.kind === "archive" ? source.directory : resolve(source.given);
  const request: UndoRequest = {
    ...flags,
    source: source.given,
    points: await pointsOf(flags, (ms, use) => entryUpTo(platform, path, walDir, ms, use)),
    isSingle: maybeSinglePoint(flags) !== undefined,
    timeline,
    suggestedEndpoints:
      respondingMember === undefined ? undefined : await maybeNamedEndpoints(flags),
  };
  if (flags.endpoints === undefined) {
    return undoFromFiles(platform, sources, { request, selection, writer: undefined });
  }

  const clients = await clientsOf({ ...flags, endpoints: undefined });
  try {
    const endpoints = parseEndpoints(flags.endpoints).join(",");
    const writer = clients.open(endpoints);
    const { header } = await writer.memberList(false);
    const logClusterId = walDir === undefined ? undefined : await clusterIdOf(platform, walDir);
    checkClusterId(
      { name: endpoints, clusterId: header?.clusterId },
      { name: "the log", clusterId: logClusterId },
    );
    return await undoFromFiles(platform, sources, { request, selection, writer });
  } finally {
    clients.close();
  }
}
