/**
 * Decides which cluster may write a backup. This file does no I/O. The header of
 * `continuous/backup.ts` lists all safeguards against a second writer, and their limits.
 *
 * **The danger.** A clone of production's disks has production's cluster ID and backup URL, and
 * cannot tell that it is a clone. If it uploaded, a later restore would return the clone's keys.
 * Nor may a member restore the backup, or start from an old disk, while the real cluster still
 * runs.
 *
 * **The mechanism.** A member appends to a timeline only if its own log continues it. After a
 * start, that is not enough, because the log of a clone continues it, too. So a leader that may be
 * a copy leaves a question in the backup storage, and waits for `OWNER_SILENT_MS`. If the owner
 * answers, the cluster serves its clients but uploads nothing. If two writers still race for one
 * frame, the storage's conditional write lets only one of them win, provided that the storage
 * supports such writes (`continuous/writing/checked-store.ts`).
 *
 * **The states.** A process is in one of the four phases of `Ownership`. The writer, the start of a
 * member and the restore pass events to `step`, and carry out the effects that it returns. `RULES`
 * is the transition table.
 *
 * **What never happens without a person.** No client's write is dropped from the newest timeline,
 * and no backup moves to a cluster at other addresses.
 *
 * The comments use these words, which docs/internals/ownership.md defines in full:
 *
 * - The _owner_ is the cluster that writes the newest timeline. Its _tenure_ is the timelines that
 *   it has written in a row.
 * - The _original_ is a process that has written the backup, and has lost it to a history that has
 *   uploaded no client's write. It may take the backup back.
 * - An _order_ is a person's command to take over the backup: `walnut autopilot continue`.
 */
import { OWNER_SILENT_MS, type Addressee, type OwnerReply } from "./contract.ts";
import type { Relation, WriteCounts } from "./histories.ts";

/** What one process knows about its right to write the backup. */
export interface Ownership {
  /**
   * - `owner`: Nothing speaks against this process's cluster. Every process begins in this phase.
   * - `asking`: The process may belong to a copy, and uploads nothing until that is settled.
   * - `cleared`: The doubt is settled, and the process may go on. A writer becomes `owner` again
   *   when it has attached to a timeline.
   * - `rejected`: The backup belongs to another cluster, or to another history of this cluster.
   */
  readonly phase: "owner" | "asking" | "cleared" | "rejected";
  /** The tenure to which this process has last written. Undefined until it has written. */
  readonly held?: string | undefined;
  /** The tenure of another owner, during which this process's cluster serves without a backup. */
  readonly conflict?: string | undefined;
  /** The question that this process is asking the owner, if there is one. */
  readonly question?: Question | undefined;
}

/** The state of a process that has just started. */
export const AT_START: Ownership = { phase: "owner" };

/** A question, left in the backup storage, whether the owner still runs. */
interface Question {
  readonly to: Addressee;
  /** Whether the question must be written anew, so that an earlier answer does not count. */
  readonly isNew: boolean;
  /** Whether a leader has answered once already. See `mayComeFromDeposedLeader`. */
  readonly isRepeated?: boolean | undefined;
  /** What made the writer ask. Undefined if the asker is a member that does not serve yet. */
  readonly view?: WriterView;
}

/**
 * How a member's log relates to the newest timeline of the backup.
 *
 * - `empty`: There is no backup.
 * - `granted`: A restore or a hand-over has ended the timeline, and has named this cluster as its
 *   successor.
 * - `restored`: The cluster was restored from the backup's present end.
 * - `proven`: The log has the backup's very last entry, in the same history.
 * - `unproven`: Nothing shows another history, but the log cannot prove the last entry.
 * - `behind`: The member has not applied the backup's last entry yet.
 * - `parted`: The log has the backup's last request, but has diverged after it.
 * - `conflict`: The backup has another history.
 */
export type Finding =
  | "empty"
  | "granted"
  | "restored"
  | "proven"
  | "unproven"
  | "behind"
  | "parted"
  | "conflict";

/** What a writer has found in the backup storage, in its log, and in the files beside its log. */
export interface WriterView {
  readonly finding: Finding;
  /** The tenure of the newest timeline. It is empty if there is no backup. */
  readonly tenure: string;
  /** The cluster of the newest timeline. `needsLeader` is set if it has the writer's cluster ID. */
  readonly owner: Addressee;
  readonly isLeader: boolean;
  /** Whether the backup reaches the entry that the member had applied when it began to serve. */
  readonly reachesStart?: boolean;
  /** Whether the cluster shares no peer address with the cluster that wrote the backup's end. */
  readonly isElsewhere?: boolean;
  /** Whether the member went on alone without having compared its log with the backup. */
  readonly isUnchecked?: boolean;
  /** Whether a person has ordered this cluster to take over the backup in its present state. */
  readonly isOrdered?: boolean;
  /**
   * Set if the owner of this tenure has answered this member before. It says whether the backup had
   * its present end at that time.
   */
  readonly answered?: "at-this-end" | "earlier" | undefined;
  /** The clients' writes on both sides since the fork. Set for a leader in a conflict. */
  readonly counts?: WriteCounts | undefined;
}

/** The fields of each kind of event. */
interface Events {
  /** A writer has compared its log with the backup. */
  look: WriterView;
  /** A member that does not serve yet wants to force a cluster, or to restore the backup. */
  want: { readonly owner: Addressee };
  /** The process has checked whether its question has an answer. */
  reply: OwnerReply;
  /** The writer has continued or begun a timeline of this tenure. */
  attached: { readonly tenure: string };
  /** The upload role has changed. `isFollower` means that the member hears from a leader. */
  role: { readonly isFollower: boolean };
  /** A member that does not run yet has compared its files with the backup. */
  start: {
    readonly relation: Relation;
    /**
     * Whether the cluster has already served clients while the backup had its present owner, or a
     * person has ordered it to serve.
     */
    readonly isKnown: boolean;
    /** Whether the log has the backup's last request, and has diverged only after it. */
    readonly hasDiverged?: boolean | undefined;
  };
}

export type OwnershipEvent = {
  [Kind in keyof Events]: Events[Kind] & { readonly kind: Kind };
}[keyof Events];

/**
 * What the caller of `step` must do.
 *
 * - `note-dispute`: Write `disputed.json` to the backup, if the conflict is within one cluster ID.
 * - `note-answer`: Save the owner's answer in the data directory, so that it also holds while the
 *   owner is down.
 * - `ask`: Ask the owner, and pass the result to `step` as a `reply`.
 * - `continue`: Append to the newest timeline.
 * - `begin`: Begin a new timeline with a snapshot.
 * - `reject`: Report that the cluster is not backed up.
 * - `release`: Start the member, although the backup has moved on.
 */
export type Effect =
  | "note-dispute"
  | "note-answer"
  | "ask"
  | "continue"
  | "begin"
  | "reject"
  | "release";

/** A row of the transition table. */
interface Rule<Event> {
  /** The condition as a sentence, from which the table of the manual is generated. */
  readonly when: string;
  readonly applies: (event: Event, state: Ownership) => boolean;
  /** The next phase. Without one, the phase stays as it is. */
  readonly phase?: Ownership["phase"];
  readonly effects?: readonly Effect[];
}

/** The rules for each kind of event. The first rule that applies wins. */
export const RULES: { readonly [Kind in keyof Events]: readonly Rule<Events[Kind]>[] } = {
  look: [
    {
      when: "A leader finds the backup empty or granted.",
      applies: (view) => view.isLeader && isFree(view),
      phase: "owner",
      effects: ["begin"],
    },
    {
      when: "A leader in a conflict has an order, and no answer since.",
      applies: hasPendingOrder,
      phase: "asking",
      effects: ["ask"],
    },
    {
      when: "There is a conflict that the member cannot settle.",
      applies: cannotSettleConflict,
      phase: "rejected",
      effects: ["note-dispute", "reject"],
    },
    {
      when: "The original has writes, and the backup has none.",
      applies: isOriginalWithWrites,
      phase: "cleared",
      effects: ["begin"],
    },
    {
      when: "Neither the original nor the backup has writes.",
      applies: isOriginal,
      phase: "asking",
      effects: ["note-dispute", "ask"],
    },
    {
      when: "The owner has answered this member before.",
      applies: earlierAnswerCounts,
      phase: "rejected",
      effects: ["note-dispute", "reject"],
    },
    {
      when: "A member that may not be the owner cannot act.",
      applies: mustWait,
      phase: "asking",
    },
    {
      when: "A leader in doubt is elsewhere, and has no order.",
      applies: mayBeCloneOfStoppedOwner,
      phase: "rejected",
      effects: ["reject"],
    },
    {
      when: "A leader is in doubt.",
      applies: isInDoubt,
      phase: "asking",
      effects: ["note-dispute", "ask"],
    },
    {
      when: "The log is proven.",
      applies: (view) => view.finding === "proven",
      phase: "owner",
      effects: ["continue"],
    },
    {
      when: "The member is behind or does not lead.",
      applies: cannotAct,
      phase: "owner",
    },
    {
      when: "The log is unproven.",
      applies: always,
      phase: "owner",
      effects: ["begin"],
    },
  ],

  want: [
    {
      when: "A member is about to force a cluster or to restore.",
      applies: always,
      phase: "asking",
      effects: ["ask"],
    },
  ],

  reply: [
    {
      // A change of the role drops the question. All rules after this one can rely on a question.
      when: "The role has changed since the question.",
      applies: (_reply, state) => state.question === undefined,
    },
    {
      when: "A leader with the writer's cluster ID has answered for the first time.",
      applies: mayComeFromDeposedLeader,
      phase: "asking",
    },
    {
      when: "A leader has answered a writer that is not the original.",
      applies: isLastingAnswer,
      phase: "rejected",
      effects: ["note-answer", "reject"],
    },
    {
      when: "There is any other answer.",
      applies: (reply) => reply.answeredBy !== undefined,
      phase: "rejected",
      effects: ["reject"],
    },
    {
      when: "The owner still has time to answer.",
      applies: (reply) => reply.silentMs < OWNER_SILENT_MS,
      phase: "asking",
    },
    {
      when: "The owner is silent, and the log is proven.",
      applies: (_reply, state) => state.question!.view?.finding === "proven",
      phase: "cleared",
      effects: ["continue"],
    },
    {
      when: "The owner is silent.",
      applies: always,
      phase: "cleared",
      effects: ["begin"],
    },
  ],

  attached: [
    {
      when: "The writer has continued or begun a timeline.",
      applies: always,
      phase: "owner",
    },
  ],

  role: [
    {
      when: "The member follows a leader.",
      applies: (role) => role.isFollower,
      phase: "owner",
    },
  ],

  start: [
    {
      when: "The backup has not moved on, or does not respond.",
      applies: (start) => !["behind", "forked", "replaced"].includes(start.relation),
    },
    {
      when: "The cluster has served beside this tenure, or was ordered to.",
      applies: (start) => start.isKnown,
      phase: "cleared",
      effects: ["release"],
    },
    {
      when: "The log has diverged, so it lacks no request.",
      applies: (start) => start.hasDiverged === true,
      phase: "cleared",
      effects: ["release"],
    },
    {
      when: "The data has not served since the backup moved on.",
      applies: always,
      phase: "rejected",
    },
  ],
};

/**
 * Returns the state after an event, and the effects to carry out in order. If no rule applies, the
 * phase stays, and there are no effects.
 */
export function step(
  state: Ownership,
  event: OwnershipEvent,
): { state: Ownership; effects: readonly Effect[] } {
  const rules = RULES[event.kind] as readonly Rule<OwnershipEvent>[];
  const rule = rules.find(({ applies }) => applies(event, state));
  const phase = rule?.phase ?? state.phase;
  const effects = rule?.effects ?? [];
  return { state: { ...state, phase, ...changedFields(state, event, effects) }, effects };
}

/**
 * Returns the role in which a process answers the question whether its cluster runs, or undefined
 * if it does not answer. A possible copy answers as `member`, which is enough to prevent a
 * restore.
 */
export function answersAs(
  { phase }: Ownership,
  isLeader: boolean,
): "leader" | "member" | undefined {
  if (phase === "rejected") return undefined;
  return phase === "owner" && isLeader ? "leader" : "member";
}

/** Whether the log and the backup have different entries. */
export function isConflict(finding: Finding): boolean {
  return finding === "conflict" || finding === "parted";
}

/** Returns the fields of the state, other than the phase, that an event changes. */
function changedFields(
  state: Ownership,
  event: OwnershipEvent,
  effects: readonly Effect[],
): Partial<Ownership> {
  const { question, conflict } = state;
  const isRejected = effects.includes("reject");
  switch (event.kind) {
    case "look":
      return {
        question: effects.includes("ask") ? questionOfWriter(event, question) : undefined,
        conflict: isConflict(event.finding) || isRejected ? event.tenure : conflict,
      };
    case "want": {
      const isNew = question?.to.clusterId !== event.owner.clusterId;
      return { question: { to: event.owner, isNew } };
    }
    case "reply":
      if (isRejected) return { question: undefined, conflict: question!.view?.tenure };
      if (question === undefined || event.answeredBy === undefined) return {};
      return { question: { ...question, isRepeated: true } };
    case "attached":
      return { held: event.tenure, conflict: undefined, question: undefined };
    case "role":
      // The question is dropped, because its answer may come from a member of this same cluster
      // that has led meanwhile.
      return { question: undefined, conflict: event.isFollower ? undefined : conflict };
    case "start":
      return {};
  }
}

/** Returns a writer's question. It continues the previous question if the tenure is the same. */
function questionOfWriter(view: WriterView, previous: Question | undefined): Question {
  const isNew = previous?.view?.tenure !== view.tenure;
  return { to: view.owner, view, isNew, isRepeated: !isNew && previous.isRepeated };
}

function always(): boolean {
  return true;
}

/** Whether the backup has no owner that this cluster could displace. */
function isFree({ finding }: WriterView): boolean {
  return finding === "empty" || finding === "granted";
}

/** Whether the member may neither ask nor begin a timeline: it is behind, or does not lead. */
function cannotAct({ finding, isLeader }: WriterView): boolean {
  return finding === "behind" || !isLeader;
}

/** Whether a leader in a conflict has an order, and the owner has not answered at the present end. */
function hasPendingOrder({ isLeader, isOrdered, finding, answered }: WriterView): boolean {
  return isLeader && isOrdered === true && isConflict(finding) && answered !== "at-this-end";
}

/**
 * Whether the member is in a conflict that needs a person. A leader settles two kinds by itself: it
 * may take the backup back, or its log has diverged only after the backup's last request.
 */
function cannotSettleConflict(view: WriterView, state: Ownership): boolean {
  const lacksNoRequest = view.finding === "parted" && view.isLeader;
  return isConflict(view.finding) && !mayTakeBack(view, state) && !lacksNoRequest;
}

/**
 * Whether the cluster may take back a backup that was its own until the fork. That requires that
 * the backup has no client's write since, so that nothing is lost.
 */
function mayTakeBack({ counts, isUnchecked }: WriterView, { held }: Ownership): boolean {
  if (isUnchecked === true || counts?.backup !== 0) return false;
  if (counts.own === undefined || counts.holder === undefined) return false;
  if (counts.holder !== "restored-here") return true;

  // A cluster that was restored at the same addresses may have served clients, unless this process
  // has run there meanwhile.
  return counts.own > 0 && held !== undefined;
}

/**
 * Whether this process has written the backup and may take it back. Any other process may belong to
 * a cluster that was given up.
 */
function isOriginal(view: WriterView, state: Ownership): boolean {
  if (!mayTakeBack(view, state)) return false;
  // At the same addresses, either side may be the original. So this process counts as the original
  // only if it has written during the backup's present tenure.
  if (view.counts!.holder === "copied-here") return state.held === view.tenure;
  return Boolean(state.held);
}

/** Whether this process is the original, and has clients' writes that the backup lacks. */
function isOriginalWithWrites(view: WriterView, state: Ownership): boolean {
  return isOriginal(view, state) && view.counts!.own! > 0;
}

/** Whether the member must ask the owner before it uploads. Any start may be that of a copy. */
function isInDoubt(view: WriterView, { held }: Ownership): boolean {
  const { finding, tenure, reachesStart } = view;
  if (isFree(view)) return false;
  if (isConflict(finding) || finding === "restored") return true;

  // A member publishes itself with a new request before it serves. So a backup that has this
  // request was written by the member's own cluster, which has asked already.
  const hasOwnStart = finding === "proven" && reachesStart === true;
  return held !== tenure && !hasOwnStart;
}

/**
 * Whether a member that cannot act must also stop answering as the owner.
 *
 * That holds for a member in doubt. It also holds for a leader that is behind a backup that it has
 * not written: it may have another history, and its answer would make the real owner conclude that
 * it is a copy itself.
 */
function mustWait(view: WriterView, state: Ownership): boolean {
  if (!cannotAct(view)) return false;
  const holdsBackup = state.phase === "owner" && state.held === view.tenure;
  return isInDoubt(view, state) || (view.isLeader && !holdsBackup);
}

/**
 * Whether the member is in doubt, and has saved an answer of the owner that still counts. If the
 * backup has grown since with entries of this log, the answer came from the member's own cluster.
 */
function earlierAnswerCounts(view: WriterView, state: Ownership): boolean {
  if (view.answered === undefined) return false;
  const logAgrees = view.finding === "proven" || view.finding === "behind";
  const mayBeFromOwnCluster = view.answered === "earlier" && logAgrees;
  return !mayBeFromOwnCluster && isInDoubt(view, state);
}

/**
 * Whether a member in doubt runs at other addresses than the owner, and has no order. Asking would
 * prove nothing, because an owner is switched off exactly when its machines are cloned.
 */
function mayBeCloneOfStoppedOwner(view: WriterView, state: Ownership): boolean {
  return view.isElsewhere === true && view.isOrdered !== true && isInDoubt(view, state);
}

/**
 * Whether an answer must be saved, so that it also holds after a restart. Only a leader's answer to
 * a writer other than the original is saved. A member without a leader may be left over from a
 * disaster.
 */
function isLastingAnswer({ answeredBy }: OwnerReply, state: Ownership): boolean {
  const { view } = state.question!;
  if (view === undefined || isOriginal(view, state)) return false;
  return answeredBy === "leader";
}

/**
 * Whether an answer may come from a deposed leader of the writer's own cluster. Such a leader
 * answers until it notices the election, so the writer asks a second time.
 */
function mayComeFromDeposedLeader({ answeredBy }: OwnerReply, state: Ownership): boolean {
  const { to, view, isRepeated } = state.question!;
  return answeredBy === "leader" && to.needsLeader && view !== undefined && isRepeated !== true;
}
