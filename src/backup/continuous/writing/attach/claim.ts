/**
 * Guards a backup that may belong to another cluster. A cluster that was restored, forced, copied or moved asks the owner first, and a
 * cluster that has lost its backup to a history without writes takes it back.
 */
import { joinPath, publishFile } from "../../../../base/platform/index.js";
import {
  decideTakeBack,
  OWNER_SILENT_MS,
  type BackupSource,
  type SourceStatus,
  type TakeBack,
} from "../../../service/index.js";
import type { BackupDependencies } from "../../dependencies.js";
import { TWIN_KEY } from "../../format/keys.js";
import { decodeTwinEnd, encodeRecord, REFUSAL_FILE, type TwinEnd } from "../../format/records.js";
import type { OwnerProbe } from "../../owner-check.js";
import { maybeRecord, undefinedIfUnreadable, writeRecord } from "../../reading/objects.js";
import { maybeSuccession, type Newest } from "./attach-facts.js";
import { isStranger } from "./seats.js";
import { weigh } from "./weigh.js";

export interface ClaimDependencies extends BackupDependencies {
  readonly source: BackupSource;
  readonly probe: OwnerProbe;
}

/** `open`: the owner still has time to answer. `owned`: the owner runs, or did when this member asked earlier. */
export type Permission = "free" | "open" | "owned";

export class Claim {
  /** Whether the owner has yet to answer the last question. */
  isAsking = false;
  readonly #d: ClaimDependencies;
  /** The timeline that this writer has last written, and one that it can never take back. */
  #heldId: string | undefined;
  #lostId: string | undefined;
  /** The timeline that the open question is about. */
  #askedId: string | undefined;
  #hasSeenTwin = false;

  constructor(d: ClaimDependencies) {
    this.#d = d;
  }

  /** The end of the backup at which a copy at the same addresses was last rejected. @throws BackupError */
  maybeTwinEnd(): Promise<TwinEnd | undefined> {
    return maybeRecord(this.#d.store, TWIN_KEY, decodeTwinEnd).catch(undefinedIfUnreadable);
  }

  /** Whether to ask the owner before using a timeline that the logs allow this member to continue or follow. @param twinEnd see `maybeTwinEnd` */
  mustAsk(status: SourceStatus, { timeline, head }: Newest, twinEnd: TwinEnd | undefined): boolean {
    const { id, clusterId, start, cause } = timeline.record;
    const position = head?.position ?? start;
    // This member may belong to that copy or to the original. Only a new request in the backup tells their logs apart, also after a take-back.
    const followsTwin = twinEnd?.timelineId === id || (twinEnd?.clusterId === clusterId && cause === "hand-over");
    if (followsTwin && (position.mark?.index ?? 0) <= twinEnd.markIndex) return true;
    if (id === this.#heldId) return false;
    if (this.#hasSeenTwin) return true;
    const isCopy = status.isCopy === true && this.#heldId === undefined;
    return clusterId !== status.clusterId || isCopy || isStranger(status, position);
  }

  /** Tries to take the backup back for a member whose log the newest timeline does not continue. @throws BackupError, DiskError */
  async takeBack(status: SourceStatus, newest: Newest): Promise<TakeBack> {
    const { walDir, memberDir } = this.#d.source;
    const { timelineId } = newest.end;
    if (this.#lostId === timelineId || status.uncheckedAfter !== undefined) return "no";
    const weights = await weigh(this.#d, { ...status, walDir, memberDir, seat: status, writesMax: 1 }, newest);
    if (weights.backup !== 0) this.#lostId = timelineId;
    // This process has seen the other cluster take the backup, so it is the original, although both have the same addresses.
    const isWitness = weights.taker === "twin" && this.#heldId === timelineId;
    const way = decideTakeBack(isWitness ? { ...weights, taker: "elsewhere" } : weights);
    // A process that has never held the backup may belong to a cluster that was given up, and the other one may be its successor.
    return way !== "no" && this.#heldId === undefined ? "unless-answered" : way;
  }

  /** Whether the owner has answered this member before. A later frame that this member's log continues is that of a fellow member. */
  async wasRefused({ end }: Newest, mustAsk: boolean): Promise<boolean> {
    const note = await maybeSuccession(this.#d, this.#d.source, REFUSAL_FILE);
    return note?.timelineId === end.timelineId && (mustAsk || note.sequence === end.sequence);
  }

  /** @param isFinal whether an answer also holds when the owner is down later @throws BackupError, DiskError */
  async ask(status: SourceStatus, { timeline, head, end }: Newest, isFinal: boolean): Promise<Permission> {
    const { clusterId, start } = timeline.record;
    const needsLeader = clusterId === status.clusterId;
    const isNew = this.#askedId !== end.timelineId;
    const { answeredBy, silentMs } = await this.#d.probe.ask({ clusterId, needsLeader }, isNew);
    this.#askedId = answeredBy === undefined ? end.timelineId : undefined;
    this.isAsking = answeredBy === undefined && silentMs < OWNER_SILENT_MS;
    if (answeredBy === undefined) return this.isAsking ? "open" : "free";
    // A lone member may be what a disaster has left, and an answer of an earlier release may come from a fellow member.
    if (isFinal && (answeredBy === "leader" || (answeredBy === "unknown" && !needsLeader)))
      await this.#noteRefusal({ ...end, clusterId, markIndex: (head?.position ?? start).mark?.index ?? 0 });
    return "owned";
  }

  /** An answer to an earlier question no longer counts: it may come from a fellow member that has led meanwhile. */
  dropQuestion(): void {
    this.#askedId = undefined;
    this.isAsking = false;
  }

  /** Another leader of this cluster ID has answered, so this member may be a copy, and must ask before it goes on. */
  onTwin(): void {
    this.#heldId = undefined;
    this.#hasSeenTwin = true;
  }

  onAttached(timelineId: string): void {
    this.#heldId = timelineId;
    this.#hasSeenTwin = false;
    this.#d.probe.forget(); // others may wait for an answer to the same question, which this member now gives
    this.dropQuestion();
  }

  async #noteRefusal(note: TwinEnd): Promise<void> {
    // To the other members of such a copy, their election looks like an ordinary one.
    if (this.#hasSeenTwin) await writeRecord(this.#d.store, TWIN_KEY, note);
    const path = joinPath(this.#d.source.memberDir, REFUSAL_FILE);
    await publishFile(this.#d.disk, `${path}.tmp`, path, (file) => file.write([encodeRecord(note)], 0));
  }
}
