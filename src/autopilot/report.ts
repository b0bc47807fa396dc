/**
 * The protocol between members with autopilot: one member sends a `Question`, and the other
 * responds with a `Report` of its state. Both are JSON (docs/internals/formats/peer.md), so the
 * names of the fields must not change.
 *
 * A question never requests a change of the membership, not even to join. Instead the leader sends
 * questions to the members that the cluster should have (`wanted-list.ts`), and decides from their
 * reports.
 *
 * IDs are hexadecimal strings. Unknown fields are ignored, so that later versions can add some.
 */
import { fork } from "../storage/membership/forks.ts";
import { malformed } from "./errors.ts";
import { memberIdText, type Member } from "../storage/membership/member.ts";
import type { LogPoint } from "../storage/membership/forks.ts";
import { type RevisionBump, revisionBumpList } from "../storage/data-directory/revision-bumps.ts";
import type { History } from "../backup/service/histories.ts";
import {
  count,
  flag,
  id,
  idText,
  list,
  object,
  optional,
  text,
  type Reader,
  readJson,
} from "../base/input/json.ts";

/** A request for a report. The optional fields ask for more, or carry data to the member. */
export interface Question {
  /** The member ID of the asker, or its `Report.process` if it has no ID. */
  readonly id: bigint;
  /** Set by a member that runs. */
  readonly isRunning?: boolean | undefined;
  /** Asks for `Running.hasQuorum`. */
  readonly confirm?: boolean | undefined;
  /**
   * The password of root, for a member that has reported `needsRoot`. It is checked only in the
   * cluster with this ID.
   */
  readonly root?: { readonly clusterId: bigint; readonly password: string } | undefined;
  /**
   * Asks the member to check its files, and to report the result in `RepairReport.files`. A damaged
   * member draws this number once, and repeats it until it has the result.
   */
  readonly check?: bigint | undefined;
  /**
   * Describes the part of `db` that is attached to the question, for a member that has reported
   * `wanted`.
   */
  readonly piece?: Piece | undefined;
  /**
   * Asks for `Report.writes`, after a cluster's log has split into two histories. The value is the
   * index of the last entry that both share.
   */
  readonly writesAfter?: number | undefined;
  /**
   * The term that this entry has in the history that was started with `--force-new-cluster`; see
   * `CountWrites`.
   */
  readonly forkTerm?: number | undefined;
}

/** A part of a `db` that is being copied to a damaged member. `transfer` repeats `Wanted.transfer`. */
export interface Piece {
  readonly clusterId: bigint;
  readonly transfer: bigint;
  readonly offset: number;
  readonly totalBytes: number;
}

/** A damaged member's request for the `db` of the member `from`. */
export interface Wanted {
  readonly memberId: bigint;
  readonly from: bigint;
  /** Identifies one attempt to copy `db`. The number is random, and new for each attempt. */
  readonly transfer: bigint;
  readonly receivedBytes: number;
}

/** What the part `repair` adds to a report. */
export interface RepairReport {
  /** The result of `Question.check`: `sound`, `damaged` or `checking`. */
  readonly files?: string | undefined;
  readonly wanted?: Wanted | undefined;
}

/** What the part `space` adds to a report. */
export interface SpaceReport {
  /** The member's quota; undefined if it has none. */
  readonly quotaBytes?: number | undefined;
  /**
   * The size to which the disk limits `db` (see `diskLimitOf`); undefined if the disk is no limit,
   * or is unknown.
   */
  readonly diskLimitBytes?: number | undefined;
  /** Whether `--auto-compaction-retention` is set. */
  readonly hasRetention: boolean;
  /** Whether the member will defragment as soon as no other member objects. */
  readonly claimsTurn: boolean;
  readonly isDefragmenting: boolean;
  /** The oldest revision that one of its watchers has still to receive; undefined without watchers. */
  readonly watchedRevision?: number | undefined;
}

/** A member that runs, with or without a quorum. */
export interface Running {
  readonly kind: "running";
  readonly clusterId: bigint;
  readonly memberId: bigint;
  /** The ID of the leader; 0n if there is none. */
  readonly leader: bigint;
  readonly term: number;
  /**
   * Entries up to this index are committed and on the member's disk, so its log can never again end
   * before it.
   */
  readonly storedIndex: number;
  readonly members: readonly Member[];
  /** The cluster version; empty until the cluster has decided on one. */
  readonly clusterVersion: string;
  /** Whether a new member must know the password of root. */
  readonly needsRoot: boolean;
  /**
   * Whether a majority has confirmed the leader since the question arrived. Always false without
   * `Question.confirm`.
   */
  readonly hasQuorum: boolean;
  readonly space?: SpaceReport | undefined;
  /** What this member knows about the member that has sent the question. */
  readonly asker: {
    readonly isRemoved: boolean;
    /** The highest `storedIndex` that the asker has reported to this process. */
    readonly storedIndex: number;
    readonly isPasswordWrong: boolean;
  };
}

/** How far a member's process has come. */
export type ProcessState =
  /** The member has files, or has not checked its directory yet. */
  | { readonly kind: "starting" }
  /** The member has no data. `agreed` is the ID of the cluster that it is ready to bootstrap, or 0n. */
  | { readonly kind: "empty"; readonly agreed: bigint }
  | Running;

/** The history on the disk of one member. */
export interface MemberHistory extends History {
  /** The member's ID, in hexadecimal. */
  readonly memberId: string;
  /** The index and the term of the last entry of its log. */
  readonly last: LogPoint;
  /** The revision of its `db`; 0 if `db` cannot be read. */
  readonly revision: number;
  /**
   * The revision bumps in this history: the jumps of the revision after writes may have been lost.
   * Releases before 0.8.0 omit them.
   */
  readonly raises?: readonly RevisionBump[] | undefined;
  /**
   * Set while another cluster owns the backup, so that this cluster is not backed up
   * (`Ownership.conflict`). All members keep this field and the next, because any majority may be
   * the one that starts next.
   */
  readonly conflict?: string | undefined;
  /**
   * The states of the backup in which a person has ordered this cluster to take it over
   * (`SourceStatus.takesOver`).
   */
  readonly takesOver?: readonly string[] | undefined;
}

/** The backup's settings on one member. It has no secret. */
export interface BackupReport {
  /** The backup URL; empty without a backup. */
  readonly url: string;
  /** `BackupService.keyIds`. */
  readonly keyIds: readonly string[];
  /**
   * Identifies the end of the backup that the member finds at that URL, or is `none` or `unknown`.
   * It is missing until the member has checked.
   */
  readonly end?: string | undefined;
  /** The time of the backup's last entry, if the member has found one. */
  readonly at?: number | undefined;
}

/** Identifies the member whose files a person has set aside. */
export interface GivenUp extends Pick<MemberHistory, "clusterId" | "memberId"> {
  /** The number of forced starts in its history; undefined if that is unknown. */
  readonly forkCount?: number | undefined;
}

/** A person's choice between two histories of one cluster. Each is given as its `sideOf`. */
export interface Decision {
  readonly kept: string;
  readonly lost: string;
}

/** What a member with autopilot says about itself. */
export interface Report {
  /**
   * Identifies the process. The number is random, and new at each start. An empty member joins with
   * it as its member ID, so that no ID is used twice.
   */
  readonly process: bigint;
  readonly name: string;
  /** The parts of autopilot that are turned on. */
  readonly parts: readonly string[];
  readonly leaderPriority: number;
  /** The member's list of members, as `WantedList.text`. */
  readonly list: string;
  readonly standing: ProcessState;
  readonly repair?: RepairReport | undefined;
  /**
   * Set once the member has read its files, unless they are unusable. Only the part `members` sends
   * it.
   */
  readonly history?: MemberHistory | undefined;
  /** The peer URLs of current members that this member's list has ever contained. */
  readonly listedUrls?: readonly string[] | undefined;
  /** Set by a member without data. */
  readonly backup?: BackupReport | undefined;
  /**
   * Set if the member's latest move of its files was ordered by a person, with `walnut autopilot
   * set-aside`.
   */
  readonly givenUp?: GivenUp | undefined;
  /**
   * The number of client writes after `Question.writesAfter`. `count` is missing if the log does
   * not reach back that far. The presence of this field also shows that the member will obey a
   * `decision` that another member reports.
   */
  readonly writes?: { readonly count?: number | undefined } | undefined;
  /**
   * Set for a short time after a person has given this process an order that chooses between two
   * histories.
   */
  readonly decision?: Decision | undefined;
}

/** Encodes a question or a report as JSON, with IDs in hexadecimal. */
export function encode(message: Question | Report): string {
  return JSON.stringify(message, (_name, value: unknown) =>
    typeof value === "bigint" ? memberIdText(value) : value,
  );
}

/**
 * Parses a question.
 *
 * @throws AutopilotError `AUTOPILOT_MALFORMED`
 */
export function decodeQuestion(json: string): Question {
  return readJson(json, question, "the question", malformed);
}

/**
 * Parses a report.
 *
 * @throws AutopilotError `AUTOPILOT_MALFORMED`
 */
export function decodeReport(json: string): Report {
  return readJson(json, report, "the report", malformed);
}

const question = object<Question>({
  id,
  isRunning: optional(flag),
  confirm: optional(flag),
  root: optional(object<NonNullable<Question["root"]>>({ clusterId: id, password: text })),
  check: optional(id),
  piece: optional(object<Piece>({ clusterId: id, transfer: id, offset: count, totalBytes: count })),
  writesAfter: optional(count),
  forkTerm: optional(count),
});

const running = object<Running>({
  kind: () => "running",
  clusterId: id,
  memberId: id,
  leader: id,
  term: count,
  storedIndex: count,
  members: list(
    object<Member>({
      id,
      name: text,
      peerUrls: list(text),
      clientUrls: list(text),
      isLearner: flag,
    }),
  ),
  clusterVersion: text,
  needsRoot: flag,
  hasQuorum: flag,
  space: optional(
    object<SpaceReport>({
      quotaBytes: optional(count),
      diskLimitBytes: optional(count),
      hasRetention: flag,
      claimsTurn: flag,
      isDefragmenting: flag,
      watchedRevision: optional(count),
    }),
  ),
  asker: object<Running["asker"]>({ isRemoved: flag, storedIndex: count, isPasswordWrong: flag }),
});

/** An unknown kind, as from a later release, counts as `starting`, on which no member acts. */
const standing: Reader<ProcessState> = (value, where) => {
  const { kind } = object<{ kind: string }>({ kind: text })(value, where);
  if (kind === "running") return running(value, where);
  if (kind === "empty") {
    return { kind, ...object<{ agreed: bigint }>({ agreed: id })(value, where) };
  }
  return { kind: "starting" };
};

export const givenUp = object<GivenUp>({
  clusterId: text,
  memberId: text,
  forkCount: optional(count),
});

const report = object<Report>({
  process: id,
  name: text,
  parts: list(text),
  leaderPriority: count,
  list: text,
  standing,
  history: optional(
    object<MemberHistory>({
      clusterId: text,
      memberId: text,
      index: count,
      last: object<LogPoint>({ index: count, term: count }),
      revision: count,
      raises: optional(revisionBumpList),
      forks: optional(list(fork)),
      replaced: optional(list(text)),
      historyName: optional(idText),
      conflict: optional(text),
      takesOver: optional(list(text)),
    }),
  ),
  listedUrls: optional(list(text)),
  backup: optional(
    object<BackupReport>({
      url: text,
      keyIds: list(text),
      end: optional(text),
      at: optional(count),
    }),
  ),
  givenUp: optional(givenUp),
  writes: optional(object<NonNullable<Report["writes"]>>({ count: optional(count) })),
  decision: optional(object<Decision>({ kept: text, lost: text })),
  repair: optional(
    object<RepairReport>({
      files: optional(text),
      wanted: optional(
        object<Wanted>({ memberId: id, from: id, transfer: id, receivedBytes: count }),
      ),
    }),
  ),
});
