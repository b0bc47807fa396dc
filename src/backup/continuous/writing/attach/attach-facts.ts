/** Gathers the facts for `decideAttach`. */
import { joinPath, type Disk } from "../../../../base/platform/index.js";
import type { Entry } from "../../../../base/proto/raft.js";
import { mebibytes } from "../../../../base/units.js";
import {
  BackupError,
  isUnreadable,
  type BackupEnd,
  type BackupSource,
  type SourceStatus,
} from "../../../service/index.js";
import type { BackupDependencies } from "../../dependencies.js";
import { maybeMarkOf } from "../../format/entries.js";
import { disputeKey } from "../../format/keys.js";
import {
  decodeSuccession,
  RECORD_BYTES_MAX,
  SUCCESSION_FILE,
  type Mark,
  type Position,
  type Succession,
} from "../../format/records.js";
import { maybeRecord } from "../../reading/objects.js";
import { headOrFault, Timeline, type Head } from "../../reading/timeline.js";
import { CommittedLog, type Applied } from "../log/committed-log.js";
import type { Comparison } from "./decide-attach.js";

/** Entries before a snapshot that are searched for a request. */
const MARK_ENTRIES_MAX = 64;
const BATCH_BYTES = mebibytes(1);

/** The newest timeline. Without a head if that cannot be read. */
export interface Newest {
  readonly timeline: Timeline;
  readonly end: BackupEnd;
  readonly head: Head | undefined;
}

/** @throws BackupError */
export async function maybeNewest(d: BackupDependencies): Promise<Newest | undefined> {
  const timeline = await Timeline.maybeNewest(d);
  if (timeline === undefined) return undefined;
  const end = await timeline.end();
  const head = await headOrFault(timeline, end);
  if (!(head instanceof BackupError)) return { timeline, end, head };
  d.log.warn("the newest object of the backup cannot be used", { error: head.message });
  return { timeline, end, head: undefined };
}

/** With `continues`, `log` is ready to return the entry after the head; the caller closes it. */
export type Compared =
  | { readonly comparison: "continues"; readonly log: CommittedLog }
  | { readonly comparison: Exclude<Comparison, "continues">; readonly log?: undefined };

/** Undefined for the timeline of another cluster. @throws DiskError, BackupError */
export async function compareWithNewest(
  d: BackupDependencies,
  walDir: string,
  status: Applied & Pick<SourceStatus, "clusterId" | "uncheckedAfter">,
  newest: Newest,
): Promise<Compared | undefined> {
  const { record, number } = newest.timeline;
  if (record.clusterId !== status.clusterId) return undefined;
  const position = await knownPosition(newest);
  const compared = await compareLog(d.disk, walDir, status, position);
  const isUnproven = compared.comparison === "continues" && newest.head === undefined;
  if (compared.comparison !== "missing" && !isUnproven) return compared;
  await compared.log?.close();
  // The log no longer shows whether it has the backup's entries, so a recorded dispute decides.
  const isDisputed = (await maybeRecord(d.store, disputeKey(number), () => true)) === true;
  return isDisputed || position.index > (status.uncheckedAfter ?? Infinity) ? { comparison: "disputed" } : compared;
}

/** The end of a timeline. If its newest frame cannot be read, the last entry that it is still known to have. */
export async function knownPosition({ timeline, end, head }: Newest): Promise<Position> {
  if (head !== undefined) return head.position;
  const before = await headOrFault(timeline, { ...end, sequence: Math.max(0, end.sequence - 1) });
  const position = before instanceof BackupError ? timeline.record.start : before.position;
  const { index = 0, at = 0, revision } = (await timeline.snapshots()).at(-1) ?? {};
  return index > position.index
    ? { index, at, revision, voters: position.voters, logBytes: position.logBytes }
    : position;
}

/** @throws DiskError, BackupError */
export async function compareLog(
  disk: Disk,
  walDir: string,
  status: Applied,
  { index, mark }: Pick<Position, "index" | "mark">,
): Promise<Compared> {
  if (mark !== undefined && mark.index <= status.appliedIndex) {
    const log = new CommittedLog(disk, walDir, mark.index);
    const upTo = Math.min(index, status.appliedIndex);
    const own = await readAll(log, { ...status, appliedIndex: upTo }, mark.index);
    const differs = own !== "missing" && own.length > 0 && maybeMarkOf(own.slice(0, 1))?.request !== mark.request;
    await log.close();
    if (differs) return { comparison: "differs" };
    if (own !== "missing" && own.at(-1)?.index !== index) return { comparison: "behind" };
  }
  if (index > status.appliedIndex) return { comparison: "behind" };
  // A log with the mark may still lack the next entry, if a leader's snapshot has followed.
  const trial = new CommittedLog(disk, walDir, index + 1);
  const next = await trial.read(status, 1); // the reader closes its file after an error
  await trial.close();
  if (next === "missing") return { comparison: "missing" };
  return { comparison: "continues", log: new CommittedLog(disk, walDir, index + 1) };
}

/** The mark of a snapshot that was just taken. */
export async function maybeMarkAt(
  disk: Disk,
  walDir: string,
  applied: Applied,
  index: number,
): Promise<Mark | undefined> {
  for (const first of [Math.max(1, index - MARK_ENTRIES_MAX), index]) {
    const log = new CommittedLog(disk, walDir, first);
    const entries = await readAll(log, { ...applied, appliedIndex: index }, first);
    await log.close();
    if (entries !== "missing") return maybeMarkOf(entries);
  }
  return undefined;
}

/** Reads the entries as far as the log shows them to be committed. */
async function readAll(log: CommittedLog, applied: Applied, first: number): Promise<Entry[] | "missing"> {
  const all: Entry[] = [];
  while (first + all.length <= applied.appliedIndex) {
    const entries = await log.read(applied, BATCH_BYTES);
    if (entries === "missing") return entries;
    if (entries.length === 0) break;
    for (const entry of entries) all.push(entry);
  }
  return all;
}

export async function maybeSuccession(
  { disk, log }: BackupDependencies,
  { memberDir }: Pick<BackupSource, "memberDir">,
  name = SUCCESSION_FILE,
): Promise<Succession | undefined> {
  const path = joinPath(memberDir, name);
  const found = await disk.stat(path);
  if (found === undefined) return undefined;
  const file = await disk.open(path, "read");
  try {
    const bytes = new Uint8Array(Math.min(found.size, RECORD_BYTES_MAX));
    return decodeSuccession(bytes.subarray(0, await file.read(bytes, 0)));
  } catch (error) {
    if (!isUnreadable(error)) throw error;
    log.warn("ignoring a file that is not a note about the backup", { path });
    return undefined;
  } finally {
    await file.close();
  }
}
