/**
 * The subcommands `hand-over` and `fetch` of `walnut archive`.
 *
 * Only one cluster may write to a backup at a time. `hand-over` lets the operator choose that
 * cluster. `fetch` serves the archives of earlier releases, which are copies of files.
 */
import { resolve } from "node:path";
import { fetchArchive } from "../../backup/archive/fetch.ts";
import { handOver } from "../../backup/continuous/hand-over.ts";
import { openBackupDependencies } from "../../backup/continuous/node/dependencies.ts";
import { shellPath } from "../../base/display/shell-word.ts";
import { NodeDisk } from "../../base/platform/node/disk.ts";
import type { OwnContext } from "../../cli/command/command.ts";
import { print } from "../../cli/print/print.ts";
import { withBar } from "../../cli/print/progress.ts";
import { runForFile } from "./shell-command.ts";

/** The values of the flags of `archive fetch`. */
interface FetchFlags {
  readonly restoreCommand: string;
  readonly all?: boolean;
  readonly index?: number;
}

const SAME_ID_ADVICE = [
  "That is also the ID of the cluster that wrote the ended timeline. If you meant another cluster, repeat this with the ID that `walnut doctor` shows.",
  "A cluster that has moved keeps its ID, but so does a clone. If both run with this URL, either may get the backup: stop the clone, and repeat this.",
];

/**
 * `archive hand-over` ends the newest timeline of a backup, and lets the cluster with the given
 * hexadecimal ID begin the next timeline.
 *
 * @throws BackupError
 */
export async function archiveHandOver(
  { platform }: OwnContext,
  [url]: [string],
  { clusterId }: { readonly clusterId: string },
): Promise<void> {
  const dependencies = await openBackupDependencies({ url }, platform);
  try {
    const ended = await handOver(dependencies, clusterId);
    print(
      `Timeline ${ended.timeline} of ${dependencies.store.url}, from cluster ${ended.clusterId}, has ended. It can be restored until retention removes it.`,
      `Cluster ${clusterId} begins the next timeline within a minute, if it runs with this URL. If you use \`walnut archive run\`, restart it.`,
    );
    if (ended.clusterId === clusterId) print(...SAME_ID_ADVICE);
  } finally {
    dependencies.store.close();
  }
}

/**
 * `archive fetch` downloads an archive of Walnut 0.7.0 or earlier into a local directory. It runs
 * the user's `--restore-command` for each file.
 *
 * @throws ArchiveError
 */
export async function archiveFetch(
  { rejectUrl }: OwnContext,
  [path]: [string],
  { restoreCommand, all, index }: FetchFlags,
): Promise<void> {
  rejectUrl(
    "<dir>",
    path,
    "give a local directory; --restore-command says where the files come from",
  );
  const archive = resolve(path);
  const download = (to: string, name: string): Promise<void> =>
    runForFile(restoreCommand, archive, to, name);
  // The download must suffice to recover every state from this entry on.
  const earliestIndex = all === true ? 0 : index;
  const { fetched, present } = await withBar("Fetching", (show) =>
    fetchArchive(new NodeDisk(), archive, download, earliestIndex, show),
  );
  print(
    `${archive}: ${fetched.length} files fetched, ${present.length} were there already`,
    `Check the archive with: walnut archive verify ${shellPath(path)}`,
  );
}
