/**
 * Compares the files of a member with the backup before the member starts, for example so that an
 * old disk does not serve old data. These functions only read. They implement `compare`,
 * `countWrites` and `entriesAfter` of `BackupService`.
 */
import type { Entry } from "../../../../base/proto/raft.ts";
import { mebibytes } from "../../../../base/units.ts";
import type { BackupComparison, StoredMember } from "../../../service/contract.ts";
import type { BackupError } from "../../../service/errors.ts";
import { UNCOUNTED, type WriteCounts } from "../../../service/histories.ts";
import { advertisedBy } from "../../../service/peer-addresses.ts";
import type { BackupDependencies } from "../../dependencies.ts";
import { Catalog } from "../../reading/catalog.ts";
import { undefinedIfUnreadable } from "../../reading/objects.ts";
import { mustHaveTimeline, Timeline } from "../../reading/timeline.ts";
import { framesAfter } from "../../reading/walk.ts";
import { audit } from "../maintenance/audit.ts";
import { listTimeline } from "../maintenance/listing.ts";
import { compareWithNewest } from "./compare-log.ts";
import { countWrites } from "./count-writes.ts";
import { isOpenTimeline, mayContinue, relationToBackup, stateOf, tenureOf } from "./finding.ts";
import { knownPosition, maybeNewestTimeline, type NewestTimeline } from "./newest-timeline.ts";
import { maybeReadNote } from "./notes.ts";

/** `entriesAfter` ends with the frame that brings its entries to this size. */
const BATCH_BYTES = mebibytes(8);

/**
 * Says how the member's history relates to the backup, and where the backup ends.
 *
 * @throws BackupError, DiskError
 */
export async function compareMember(
  dependencies: BackupDependencies,
  member: StoredMember,
): Promise<BackupComparison> {
  const newest = await maybeNewestTimeline(dependencies);
  if (newest === undefined) return { relation: "ahead", end: undefined, replaced: [] };

  // The member does not run, so its whole log counts as applied.
  const { clusterId, last, uncheckedAfter } = member;
  const status = { clusterId, appliedIndex: last.index, term: last.term, uncheckedAfter };
  const comparison = await compareWithNewest(dependencies, member, status, newest);
  const ancestors = await ancestorsOf(dependencies, newest.timeline);
  const record = { ...newest.timeline.record, ancestors };
  const restoreNote = await maybeReadNote(dependencies, member);
  const facts = { status, newest: { ...newest, timeline: { record } }, comparison, restoreNote };
  const relation = relationToBackup(facts);

  // If the backup is the member's own, its cluster has replaced all others that the backup names.
  const isOwnBackup = relation === "same" || relation === "behind" || relation === "ahead";
  const otherClusterIds = [...ancestors, record.clusterId].filter((id) => id !== clusterId);

  const position = await knownPosition(newest);
  const successor = newest.head?.successor;
  return {
    relation,
    replaced: isOwnBackup ? otherClusterIds : [],
    end: {
      clusterId: record.clusterId,
      index: position.index,
      at: position.at,
      revision: position.revision,
      voters: advertisedBy(position),
      memberIds: position.memberIds,
      ...(successor !== undefined && { successor }),
    },
    tenure: tenureOf(newest),
    state: stateOf(newest),
    hasDiverged: comparison === "parted" && isOpenTimeline(newest),
    mayContinue: mayContinue(facts),
  };
}

/**
 * Counts the client writes of the member and of the backup since their fork. It also reports if the
 * backup's newest state is damaged, since a person chooses between the two sides by this result.
 *
 * @throws BackupError, DiskError
 */
export async function countWritesOfMember(
  dependencies: BackupDependencies,
  member: StoredMember,
): Promise<WriteCounts> {
  const newest = await maybeNewestTimeline(dependencies);
  if (newest === undefined) return UNCOUNTED;

  const ownLog = { ...member, appliedIndex: member.last.index, term: member.last.term };
  const backupSide = await timelineToCount(dependencies, member, newest);
  const counts = await countWrites(dependencies, ownLog, backupSide);

  // The counts are valid whatever the audit says, so any error of it but damage is dropped.
  const listing = await listTimeline(dependencies.store, newest.timeline);
  const auditResult = await audit(
    dependencies,
    newest.timeline,
    listing,
    newest.end.sequence,
  ).catch((error: BackupError) => error);
  const isDamaged = "code" in auditResult && auditResult.code === "BACKUP_DAMAGED";
  return isDamaged ? { ...counts, damage: auditResult.detail } : counts;
}

/**
 * Returns some megabytes of the newest timeline's entries after `index`. The list is empty at the
 * timeline's end, and if the timeline belongs to another cluster.
 *
 * @throws BackupError
 */
export async function entriesAfter(
  dependencies: BackupDependencies,
  clusterId: string,
  index: number,
): Promise<Entry[]> {
  const timeline = await mustHaveTimeline(dependencies);
  if (timeline.record.clusterId !== clusterId) return [];

  const end = await timeline.end();
  const batches: Entry[][] = [];
  let bytes = 0;
  for await (const frame of framesAfter(timeline, index, end)) {
    batches.push(await timeline.entries(frame));
    bytes += frame.header.plainBytes;
    if (bytes >= BATCH_BYTES) break;
  }
  return batches.flat().filter((entry) => entry.index > index);
}

/**
 * Returns the timeline whose writes count as the backup's, which is normally the newest. But a
 * restore by autopilot can be interrupted after it has sealed the member's timeline. The backup's
 * side is then the next timeline, which has a snapshot and no record yet.
 */
async function timelineToCount(
  dependencies: BackupDependencies,
  { clusterId }: StoredMember,
  newest: NewestTimeline,
): Promise<NewestTimeline> {
  const isSealed = newest.head?.successor !== undefined;
  const isMembersTimeline = newest.timeline.record.clusterId === clusterId;
  if (!isSealed || !isMembersTimeline) return newest;

  const catalog = await Catalog.open(dependencies);
  const { timeline, end } = catalog.newest;
  // After a restore by hand, the new cluster may serve writes that the bucket does not show.
  if (timeline.record.restore === undefined) return newest;
  const head = await timeline.head(end).catch(undefinedIfUnreadable);
  return { timeline, end, head };
}

/**
 * Returns the cluster IDs of the timelines before this timeline. Records of release 0.1.0 do not
 * name the earlier clusters, so the timelines that are still there are read, too.
 */
async function ancestorsOf(
  dependencies: BackupDependencies,
  { record }: Timeline,
): Promise<string[]> {
  const ancestors = new Set(record.ancestors);
  const numbers = await Timeline.numbers(dependencies);
  for (const number of numbers.filter((each) => each < record.number)) {
    const earlier = await Timeline.open(dependencies, number);
    ancestors.add(earlier.record.clusterId);
    if (earlier.record.ancestors !== undefined) break;
  }
  return [...ancestors];
}
