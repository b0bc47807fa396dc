/** Finds or begins the timeline that a member writes: carries out `decideAttach`, with the permission of `Claim`. */
import { BackupError, type SourceStatus } from "../../../service/index.js";
import { disputeKey } from "../../format/keys.js";
import { encodeRecord, type TimelineRecord, type TwinEnd } from "../../format/records.js";
import { Timeline } from "../../reading/timeline.js";
import {
  hasEntryAfter,
  compareWithNewest,
  proofAt,
  maybeNewest,
  maybeSuccession,
  type Newest,
} from "./attach-facts.js";
import { Chain } from "../log/chain.js";
import { CommittedLog } from "../log/committed-log.js";
import { Claim, type ClaimDependencies } from "./claim.js";
import { decideAttach, ownedReason, type Attachment, type Comparison } from "./decide-attach.js";
import { countOwn } from "./weigh.js";
import type { BackupOptions } from "../options.js";
import type { Scratch } from "../scratch.js";
import {
  commitSnapshot,
  copySource,
  FIRST_POSITION,
  uploadSnapshot,
  type DatabaseCopy,
  type UploadedSnapshot,
} from "../snapshots.js";
import { commitTimeline, nextRecord } from "./succession.js";
import type { Pacer } from "../pacer.js";

/** Intervals between uploads after which a leader has applied all that others could upload. */
const BEHIND_INTERVALS_MAX = 5;

export interface AttacherDependencies extends ClaimDependencies {
  readonly options: BackupOptions;
  readonly scratch: Scratch;
  readonly pacer: Pacer;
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

/** Returns false while the owner has time to answer. @throws BackupError `BACKUP_OTHER_CLUSTER` if it has answered */
type OwnerCheck = () => Promise<boolean>;

export class Attacher {
  /** Whether the last attempt has found that the backup belongs, or may belong, to another cluster. */
  isOutsider = false;
  readonly claim: Claim;
  readonly #d: AttacherDependencies;
  /** The timeline that this member has marked as disputed. */
  #disputedId: string | undefined;
  /** Since when the member has not reached an entry of the backup, on the monotonic clock. */
  #behind: { readonly index: number; readonly since: number } | undefined;
  /** The copy for a new timeline whose upload has failed. */
  #copy: DatabaseCopy | undefined;
  /** That copy as it was uploaded, if a later step has failed. The next attempt continues from that step. */
  #upload: FirstUpload | undefined;

  constructor(d: AttacherDependencies) {
    this.#d = d;
    this.claim = new Claim(d);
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
    const [newest, twinEnd] = await Promise.all([maybeNewest(d), this.claim.maybeTwinEnd()]);
    const succession = await maybeSuccession(d, d.source);
    const status = await statusNow();
    const compared = newest && (await compareWithNewest(d, d.source.walDir, status, newest));
    const decision = decideAttach({
      url: d.store.url,
      status,
      newest: newest && { ...newest, record: newest.timeline.record },
      comparison: compared,
      succession,
      isLongBehind: this.#isLongBehind(status, newest, compared),
    });
    if (decision.kind === "reject") return await this.#takeBack(status, newest!, decision);
    const mayWrite = await this.#ownerCheckFor(status, newest, decision, twinEnd);
    if (decision.kind === "begin") return await this.#begin(status, newest, decision.cause, mayWrite);
    await this.dropCopy();
    if (decision.kind === "wait" || !(await mayWrite())) return undefined;
    const log = new CommittedLog(d.disk, d.source.walDir, newest!.head!.position.index + 1);
    return this.#onAttached({ chain: new Chain(d, d.options, newest!.timeline, newest!.head!, log, began) });
  }

  async dropCopy(): Promise<void> {
    const copy = this.#copy;
    this.#copy = undefined;
    this.#upload = undefined;
    if (copy !== undefined) await this.#d.scratch.remove(copy.path);
  }

  #onAttached(attached: Attached): Attached {
    this.claim.onAttached(attached.chain.timeline.record.id);
    this.isOutsider = false;
    return attached;
  }

  /** An ordinary restart or election needs no permission, and neither does a cluster that the timeline was sealed for. */
  async #ownerCheckFor(
    status: SourceStatus,
    newest: Newest | undefined,
    { kind }: Attachment,
    twinEnd: TwinEnd | undefined,
  ): Promise<OwnerCheck> {
    if (newest === undefined || newest.head?.successor === status.clusterId) return () => Promise.resolve(true);
    const mustAsk = this.claim.mustAsk(status, newest, twinEnd);
    this.isOutsider = mustAsk;
    if (kind !== "wait" && (await this.claim.wasRefused(newest, mustAsk))) this.#refuse(status);
    return mustAsk ? () => this.#ask(status, newest, true) : () => Promise.resolve(true);
  }

  async #ask(status: SourceStatus, newest: Newest, isFinal: boolean): Promise<boolean> {
    if (status.role !== "leader") return false;
    const permission = await this.claim.ask(status, newest, isFinal);
    if (permission === "owned") this.#refuse(status);
    return permission === "free";
  }

  #refuse(status: SourceStatus): never {
    this.isOutsider = true;
    throw new BackupError("BACKUP_OTHER_CLUSTER", ownedReason({ url: this.#d.store.url, status }));
  }

  async #takeBack(
    status: SourceStatus,
    newest: Newest,
    { reason, isTwin }: Attachment & { readonly kind: "reject" },
  ): Promise<Attached | undefined> {
    this.isOutsider = true;
    const way = status.role === "leader" ? await this.claim.takeBack(status, newest) : "no";
    const isFinal = way === "unless-answered";
    if (way !== "now" && isTwin) await this.#dispute(newest);
    if (way === "no" || (isFinal && (await this.claim.wasRefused(newest, true)))) {
      await this.dropCopy();
      throw new BackupError("BACKUP_OTHER_CLUSTER", reason);
    }
    const mayWrite = async (): Promise<boolean> => way === "now" || this.#ask(status, newest, isFinal);
    const attached = await this.#begin(status, newest, "hand-over", mayWrite, true);
    if (attached !== undefined) {
      this.#d.log.warn(
        "took the backup back from another cluster, which had put no client's write into it: check who else has this backup URL",
        { url: this.#d.store.url, "other-voters": newest.head!.position.voters.join(" ") },
      );
    }
    return attached;
  }

  /** Records that the histories differ. Once the log has lost the entry, a member could otherwise mistake the difference for a gap. */
  async #dispute({ timeline, end }: Newest): Promise<void> {
    if (this.#disputedId === end.timelineId) return;
    await this.#d.store.create(disputeKey(timeline.number), encodeRecord(end));
    this.#disputedId = end.timelineId;
  }

  #isLongBehind({ appliedIndex }: SourceStatus, newest: Newest | undefined, compared: Comparison | undefined): boolean {
    const { clock, options } = this.#d;
    if (compared !== "behind" || appliedIndex >= (this.#behind?.index ?? Infinity)) this.#behind = undefined;
    if (compared !== "behind") return false;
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
    const proof = await proofAt(d.disk, d.source.walDir, now, index);
    const start = {
      index,
      at,
      ...proof,
      voters: now.voters,
      memberIds: now.memberIds,
      revision: now.revision,
      movedTo: now.movedTo,
      logBytes: 0,
    };
    const { walDir, memberDir } = d.source;
    const earlyWrites =
      cause === "restore" ? await countOwn(d, { ...now, walDir, memberDir, appliedIndex: index }, 0) : undefined;
    const record = nextRecord(d, previous, { clusterId: status.clusterId, cause, start, earlyWrites });
    const uploaded = await uploadSnapshot(d, record, copy, FIRST_POSITION, d.pacer.pace);
    return (this.#upload = { ...uploaded, previousId, hasManifest: false });
  }

  async #begin(
    status: SourceStatus,
    previous: Newest | undefined,
    cause: TimelineRecord["cause"],
    mayWrite: OwnerCheck,
    isForTwin?: boolean,
  ): Promise<Attached | undefined> {
    const d = this.#d;
    if (!(await mayWrite())) return undefined;
    const uploaded = await this.#uploadFirst(status, previous, cause);
    if (!(await mayWrite())) return undefined; // the owner may have answered during the upload
    const { timeline: record, index } = uploaded.manifest;
    if (!uploaded.hasManifest) await commitSnapshot(d, uploaded);
    uploaded.hasManifest = true;
    const began = d.clock.now();
    const isCommitted = await commitTimeline(d, previous, record, isForTwin);
    await this.dropCopy();
    if (!isCommitted) return undefined;
    const head = { sequence: 0, position: record.start, successor: undefined };
    const log = new CommittedLog(d.disk, d.source.walDir, index + 1);
    return this.#onAttached({
      chain: new Chain(d, d.options, new Timeline(d, record), head, log, began),
      began: { cause, snapshotBytes: uploaded.manifest.bytes },
    });
  }

  /** A copy is usable if the log still continues it. It is then also newer than the end of a timeline that the log no longer continues. */
  async #isUsable({ at, index }: DatabaseCopy, status: SourceStatus): Promise<boolean> {
    const { clock, options, disk, source } = this.#d;
    const ageMsMax = this.#upload === undefined ? options.snapshotMsMin : options.snapshotMsMax;
    if (Math.abs(clock.wallNow() - at) >= ageMsMax) return false;
    return hasEntryAfter(disk, source.walDir, status, index);
  }

  async #freshCopy(status: SourceStatus): Promise<DatabaseCopy> {
    const { scratch, source, pacer } = this.#d;
    const kept = this.#copy;
    if (kept !== undefined && (await this.#isUsable(kept, status))) return kept;
    await this.dropCopy();
    const path = await scratch.pathFor(status.databaseBytes);
    try {
      return (this.#copy = await copySource(this.#d, source, path, pacer.pace));
    } catch (error) {
      await scratch.remove(path);
      throw error;
    }
  }
}
