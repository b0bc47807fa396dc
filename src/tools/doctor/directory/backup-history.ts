/**
 * Decides whether a continuous backup has the same history as a data directory. Only then may
 * `walnut doctor` offer the backup as a way to get lost entries back.
 *
 * The cluster ID is not enough, because a cluster can keep its ID through a restore or a start with
 * `--force-new-cluster`. So the members are compared, too, and so are the "marks": the requests
 * that the backup has noted for single log indexes.
 */
import { maybeMarkOf } from "../../../backup/continuous/format/entries.ts";
import type {
  Position,
  RequestMark,
  TimelineRecord,
} from "../../../backup/continuous/format/records.ts";
import type { Platform } from "../../../base/platform/platform.ts";
import { readCommitted } from "../../../recovery/replay/committed-entries.ts";
import type { DirectoryFacts } from "../../../recovery/verdict/read-directory.ts";
import { lastKnownIndex } from "../../../recovery/verdict/rules/loss.ts";
import { identityOf, membersOf } from "../../../recovery/verdict/rules/membership.ts";
import { historyOf } from "../../../recovery/verdict/rules/own-files.ts";
import { memberIdText } from "../../../storage/membership/member.ts";

/** The newest timeline of a backup, and the position at which it ends. */
export interface BackupEnd {
  readonly record: TimelineRecord;
  readonly position: Position;
}

/** Returns false if anything in the directory contradicts the backup. */
export async function isOfSameHistory(
  platform: Platform,
  facts: DirectoryFacts,
  { record, position }: BackupEnd,
): Promise<boolean> {
  const { cluster } = identityOf(facts);
  // Only the log has the cluster ID, so it is null for a directory without its log.
  if (cluster !== null && cluster !== record.clusterId) return false;

  // If the directory lacks the cluster ID, or the backup's last entry, the members must be the
  // same.
  const needsSameMembers = cluster === null || position.index > lastKnownIndex(facts);
  if (needsSameMembers) {
    const memberIds = membersOf(facts).map(({ id }) => memberIdText(id));
    if (memberIds.toSorted().join() !== position.memberIds?.toSorted().join()) return false;
  }

  for (const mark of [record.start.mark, position.mark]) {
    if (mark !== undefined && (await hasOtherRequest(platform, facts, mark))) return false;
  }
  return true;
}

/** Whether the directory's log has a committed entry at the mark's index, but another request. */
async function hasOtherRequest(
  platform: Platform,
  facts: DirectoryFacts,
  { index, request }: RequestMark,
): Promise<boolean> {
  const ranges = historyOf(facts)?.ranges ?? [];
  const isInLog = ranges.some(({ low, high }) => low <= index && index <= high);
  if (!isInLog) return false;

  // Only the first entry of the first batch is needed.
  const after = { index: index - 1, term: 0 };
  for await (const entries of readCommitted(platform, facts.layout.walDir, { after })) {
    return maybeMarkOf(entries.slice(0, 1))?.request !== request;
  }
  return false;
}
