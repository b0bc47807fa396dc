/**
 * Finds out how far the continuous backup of a cluster directory reaches, and to which data
 * directories it belongs. It only reads.
 */
import { maybeMarkOf } from "../../backup/continuous/format/entries.ts";
import type {
  RequestMark,
  Position,
  TimelineRecord,
} from "../../backup/continuous/format/records.ts";
import { Catalog } from "../../backup/continuous/reading/catalog.ts";
import { CodedError, describeError } from "../../base/errors.ts";
import { whilePending } from "../../base/platform/node/dns/pending-lookups.ts";
import { seconds } from "../../base/units.ts";
import { readCommitted } from "../../recovery/replay/committed-entries.ts";
import { lastKnownIndex } from "../../recovery/verdict/rules/loss.ts";
import { identityOf, membersOf } from "../../recovery/verdict/rules/membership.ts";
import { historyOf } from "../../recovery/verdict/rules/own-files.ts";
import type { DirectoryFacts } from "../../recovery/verdict/read-directory.ts";
import { memberIdText } from "../../storage/membership/member.ts";
import type { KnownBackup } from "../../tools/doctor/directory/ways/new-directory.ts";
import { ClusterDir } from "../cluster-dir/cluster-dir.ts";
import { maybeSettingIn } from "../cluster-dir/configuration.ts";
import type { NodePlatform } from "../command-line/command.ts";
import { note } from "../print/print.ts";
import { withStore } from "../sources/backup-store.ts";
import { maybeIdentityIn } from "../sources/own-backup.ts";

/** For all requests together: the verdict does not need the store, and a person waits for it. */
const STORE_TIMEOUT_SECONDS = 8;

interface BackupEnd {
  readonly record: TimelineRecord;
  readonly position: Position;
}

/** The backup, for each directory whose history it has. A note says why it is left out. */
export async function findBackups(
  platform: NodePlatform,
  clusterDir: string,
  directories: readonly DirectoryFacts[],
): Promise<Map<DirectoryFacts, KnownBackup>> {
  const found = new Map<DirectoryFacts, KnownBackup>();
  const signal = AbortSignal.timeout(seconds(STORE_TIMEOUT_SECONDS));
  try {
    const url = maybeSettingIn(clusterDir, "backup-url");
    if (url === undefined) return found;
    const identityFile = maybeIdentityIn(new ClusterDir(clusterDir));
    const end = await readEnd(platform, url, signal);
    const flags = identityFile ? [`--backup-identity-file=${identityFile}`] : [];
    const backup = { path: url, hasHash: true, flags, index: end.position.index };
    for (const facts of directories) {
      if (await isOfSameHistory(platform, facts, end)) found.set(facts, backup);
      else {
        note(
          `the backup ${url} is not considered for ${facts.directory}: it may have another history`,
        );
      }
    }
  } catch (error) {
    if (!(error instanceof CodedError)) throw error;
    // A call to a mount that hangs cannot be canceled, and would keep the process as a lookup does.
    if (signal.aborted) void whilePending(new Promise(() => undefined));
    const why = signal.aborted
      ? `its store has not responded within ${STORE_TIMEOUT_SECONDS} s`
      : describeError(error);
    note(`the backup is not considered, although it may have what is lost: ${why}`);
  }
  return found;
}

/** It needs no key, because positions are not encrypted. */
function readEnd(platform: NodePlatform, url: string, signal: AbortSignal): Promise<BackupEnd> {
  return withStore(
    platform,
    url,
    { backupIdentityFile: "" },
    async (d) => {
      const catalog = await Catalog.open(d);
      return { record: catalog.newest.timeline.record, position: await catalog.lastPosition() };
    },
    signal,
  );
}

/** A restored or forced cluster can keep its ID, so the members and the requests are compared, too. */
async function isOfSameHistory(
  platform: NodePlatform,
  facts: DirectoryFacts,
  { record, position }: BackupEnd,
): Promise<boolean> {
  const { cluster } = identityOf(facts);
  if (cluster !== null && cluster !== record.clusterId) return false;
  if (cluster === null || position.index > lastKnownIndex(facts)) {
    const ids = membersOf(facts).map(({ id }) => memberIdText(id));
    if (ids.toSorted().join() !== position.memberIds?.toSorted().join()) return false;
  }
  for (const mark of [record.start.mark, position.mark]) {
    if (mark !== undefined && (await hasOtherRequest(platform, facts, mark))) return false;
  }
  return true;
}

async function hasOtherRequest(
  platform: NodePlatform,
  facts: DirectoryFacts,
  { index, request }: RequestMark,
): Promise<boolean> {
  if (!historyOf(facts)?.ranges.some(({ low, high }) => low <= index && index <= high)) {
    return false;
  }
  for await (const entries of readCommitted(platform, facts.layout.walDir, {
    after: { index: index - 1, term: 0 },
  })) {
    return maybeMarkOf(entries.slice(0, 1))?.request !== request;
  }
  return false;
}
