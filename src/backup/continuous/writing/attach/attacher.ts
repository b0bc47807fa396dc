/** Finds or begins the timeline that a member writes: carries out `decideAttach`. */
import { BackupError, type BackupSource, type SourceStatus } from "../../../service/index.js";
import type { BackupDependencies } from "../../dependencies.js";
import { disputeKey } from "../../format/keys.js";
import { encodeRecord, type TimelineRecord } from "../../format/records.js";
import { Timeline } from "../../reading/timeline.js";
import {
  compareLog,
  compareWithNewest,
  maybeMarkAt,
  maybeNewest,
  maybeSuccession,
  type Compared,
  type Newest,
} from "./attach-facts.js";
import { Chain } from "../log/chain.js";
import { CommittedLog } from "../log/committed-log.js";
import { decideAttach } from "./decide-attach.js";
import type { BackupOptions } from "../options.js";
import type { Scratch } from "../scratch.js";
import {
  commitSnapshot,
  copySource,
  FIRST_PLACE,
  uploadSnapshot,
  type DatabaseCopy,
  type UploadedSnapshot,
} from "../snapshots.js";
import { commitTimeline, nextRecord } from "./succession.js";
import type { Work } from "../work.js";

/** Intervals between uploads after which a leader has applied all that others could upload. */
const BEHIND_INTERVALS_MAX = 5;

export interface AttacherDependencies extends BackupDependencies {
  readonly options: BackupOptions;
  readonly source: BackupSource;
  readonly scratch: Scratch;
  readonly work: Work;
}

/** `began` is set for a new timeline. */
export interface Attached {
  readonly chain: Chain;
  readonly began?: { readonly cause: TimelineRecord["cause"]; readonly snapshotBytes: number };
}

/** The first snapshot of a timeline that has not begun yet. */
interface FirstUpload extends UploadedSnapshot {
  readonly previousId: string | undefined;
  hasManifest: boolean;
}

export class Attacher {
  readonly #d: AttacherDependencies;
  /** The timeline that this member has marked as disputed. */
  #disputedId: string | undefined;
  /** Since when the member has not reached an entry of the backup, on the monotonic clock. */
  #behind: { readonly index: number; readonly since: number } | undefined;
  /** The copy for a new timeline whose upload has failed. */
  #copy: DatabaseCopy | undefined;
  /** That copy in the store, if a later step has failed. The next attempt goes on from that step. */
  #upload: FirstUpload | undefined;

  constructor(d: AttacherDependencies) {
    this.#d = d;
  }

  get hasCopy(): boolean {
    return this.#copy !== undefined;
  }

  /**
   * @param statusNow is asked after the store, so that the member has had time to apply what is there
   * @returns undefined if the member must wait
   * @throws BackupError, DiskError
   */
  async attach(statusNow: () => Promise<SourceStatus>): Promise<Attached | undefined> {
    const d = this.#d;
    const began = d.clock.now();
    const newest = await maybeNewest(d);
    const succession = await maybeSuccession(d, d.source);
    const status = await statusNow();
    const compared = newest && (await compareWithNewest(d, d.source.walDir, status, newest));
    const decision = decideAttach({
      url: d.store.url,
      status,
      newest: newest && { ...newest, record: newest.timeline.record },
      comparison: compared?.comparison,
      succession,
      isLongBehind: this.#isLongBehind(status, newest, compared),
    });
    if (decision.kind !== "continue") await compared?.log?.close();
    if (decision.kind === "begin") return this.#begin(status, newest, decision.cause);
    await this.dropCopy();
    if (decision.kind === "reject" && decision.isTwin) await this.#dispute(newest!);
    if (decision.kind === "reject") throw new BackupError("BACKUP_OTHER_CLUSTER", decision.reason);
    if (decision.kind === "wait") return undefined;
    return { chain: new Chain(d, d.options, newest!.timeline, newest!.head!, compared!.log!, began) };
  }

  async dropCopy(): Promise<void> {
    const copy = this.#copy;
    this.#copy = undefined;
    this.#upload = undefined;
    if (copy !== undefined) await this.#d.scratch.remove(copy.path);
  }

  /** The difference cannot be seen once the log has lost the entry, and then no member may take it for a gap. */
  async #dispute({ timeline, end }: Newest): Promise<void> {
    if (this.#disputedId === end.timelineId) return;
    await this.#d.store.create(disputeKey(timeline.number), encodeRecord(end));
    this.#disputedId = end.timelineId;
  }

  #isLongBehind({ appliedIndex }: SourceStatus, newest: Newest | undefined, compared: Compared | undefined): boolean {
    const { clock, options } = this.#d;
    if (compared?.comparison !== "behind" || appliedIndex >= (this.#behind?.index ?? Infinity))
      this.#behind = undefined;
    if (compared?.comparison !== "behind") return false;
    this.#behind ??= { index: newest!.head?.position.index ?? Infinity, since: clock.now() };
    return clock.now() - this.#behind.since >= BEHIND_INTERVALS_MAX * options.uploadMs;
  }

  async #uploadFirst(
    status: SourceStatus,
    previous: Newest | undefined,
    cause: TimelineRecord["cause"],
  ): Promise<FirstUpload> {
    const d = this.#d;
    const copy = await this.#freshCopy(status);
    const [kept, previousId] = [this.#upload, previous?.end.timelineId];
    if (kept?.manifest.timeline.cause === cause && kept.previousId === previousId) return kept;
    const { index, at } = copy;
    const now = await d.source.status();
    const mark = await maybeMarkAt(d.disk, d.source.walDir, now, index);
    const start = {
      index,
      at,
      mark,
      voters: now.voters,
      memberIds: now.memberIds,
      revision: now.revision,
      logBytes: 0,
    };
    const record = nextRecord(d, previous, { clusterId: status.clusterId, cause, start });
    const uploaded = await uploadSnapshot(d, record, copy, FIRST_PLACE, d.work.pace);
    return (this.#upload = { ...uploaded, previousId, hasManifest: false });
  }

  async #begin(
    status: SourceStatus,
    previous: Newest | undefined,
    cause: TimelineRecord["cause"],
  ): Promise<Attached | undefined> {
    const d = this.#d;
    const uploaded = await this.#uploadFirst(status, previous, cause);
    const { timeline: record, index } = uploaded.manifest;
    if (!uploaded.hasManifest) await commitSnapshot(d, uploaded);
    uploaded.hasManifest = true;
    const began = d.clock.now();
    const isCommitted = await commitTimeline(d, previous, record);
    await this.dropCopy();
    if (!isCommitted) return undefined;
    const head = { sequence: 0, position: record.start, successor: undefined };
    const log = new CommittedLog(d.disk, d.source.walDir, index + 1);
    return {
      chain: new Chain(d, d.options, new Timeline(d, record), head, log, began),
      began: { cause, snapshotBytes: uploaded.manifest.bytes },
    };
  }

  /** The log must still continue it. It is then also later than the end of a timeline that the log no longer continues. */
  async #isUsable({ at, index }: DatabaseCopy, status: SourceStatus): Promise<boolean> {
    const { clock, options, disk, source } = this.#d;
    const ageMsMax = this.#upload === undefined ? options.snapshotMsMin : options.snapshotMsMax;
    if (Math.abs(clock.wallNow() - at) >= ageMsMax) return false;
    const { comparison, log } = await compareLog(disk, source.walDir, status, { index });
    await log?.close();
    return comparison === "continues";
  }

  async #freshCopy(status: SourceStatus): Promise<DatabaseCopy> {
    const { scratch, source, work } = this.#d;
    const kept = this.#copy;
    if (kept !== undefined && (await this.#isUsable(kept, status))) return kept;
    await this.dropCopy();
    const path = await scratch.pathFor(status.databaseBytes);
    try {
      return (this.#copy = await copySource(this.#d, source, path, work.pace));
    } catch (error) {
      await scratch.remove(path);
      throw error;
    }
  }
}
