/**
 * The two interfaces between a member and its continuous backup (docs/operate/backup.md).
 *
 * The member gives the backup a `BackupSource`, through which the backup follows its log. The
 * member and autopilot call the `BackupService`, which `backup/continuous` implements on a thread
 * of its own. So all arguments and results except `BackupSource` are plain data, which can pass
 * between threads.
 *
 * A backup consists of _timelines_. A timeline is one history of one cluster: snapshots, and the
 * log after them in numbered _frames_. `ownership.ts` explains who may write a backup.
 */
import type { Entry } from "../../base/proto/raft.ts";
import type { Rejection } from "../../server/reports/backup-rejection.ts";
import type { LogPoint } from "../../storage/membership/forks.ts";
import type { Relation, WriteCounts } from "./histories.ts";

/**
 * A member's part in the backup. Committed entries are the same on all members, so any member can
 * upload them.
 *
 * - `leader`: The member uploads the log, and does all other work.
 * - `stand-in`: The member has not heard from a leader recently, and uploads the entries that the
 *   leader may have missed.
 * - `none`: The member follows a leader, and leaves the uploads to it.
 */
export type UploadRole = "leader" | "stand-in" | "none";

/**
 * Where the WAL ended at some time. Every entry after `lastIndex` lies after the byte `offset` of
 * the segment with the number `sequence`.
 */
export interface LogEnd {
  readonly sequence: number;
  readonly offset: number;
  readonly lastIndex: number;
}

/** The current state of the server that is backed up. */
export interface SourceStatus {
  /** The ID in hexadecimal. */
  readonly clusterId: string;
  readonly role: UploadRole;
  readonly appliedIndex: number;
  /**
   * The term of the applied entry, or a later term that the member has seen. A source must not read
   * it before it reads `appliedIndex`.
   */
  readonly term: number;
  /**
   * Recent ends of the log, oldest first. With them, a member that takes over the uploads need not
   * search a whole segment for its first entry.
   */
  readonly logEnds?: readonly LogEnd[];
  /** The peer URLs of each voter. */
  readonly voters: readonly (readonly string[])[];
  /** The IDs of all members, in hexadecimal. */
  readonly memberIds?: readonly string[] | undefined;
  /** The revision of the keys. */
  readonly revision?: number | undefined;
  /** This member's peer URLs, as its cluster has stored them. */
  readonly peerUrls?: readonly string[] | undefined;
  /** The client URLs that this member advertises. */
  readonly clientUrls?: readonly string[] | undefined;
  /** The peer URLs that this member advertises. Set only if none of them is in `peerUrls`. */
  readonly movedTo?: readonly string[] | undefined;
  /**
   * The peer URLs at which this member and the voters connected to it run now. They can differ from
   * `voters`, because a clone still has the member list of its original.
   */
  readonly presentUrls?: readonly string[] | undefined;
  /**
   * Set if the member went on alone after this entry, and could not compare its log with the
   * backup, because the backup storage did not respond. Later entries in the backup are then not
   * the member's own.
   */
  readonly uncheckedAfter?: number | undefined;
  /**
   * The states of the backup (`BackupComparison.state`) in which a person has ordered this cluster
   * to take it over.
   */
  readonly takesOver?: readonly string[] | undefined;
  /** Size of `db`. */
  readonly databaseBytes: number;
  /**
   * Set if the call of `status` has waited for news (see `HandledStatus`). It is the last time at
   * which there was no news yet, in milliseconds since 1970.
   */
  readonly quietAt?: number;
}

/** The status that the writer has already dealt with. Another role or a later entry is _news_. */
export type HandledStatus = Pick<SourceStatus, "role" | "appliedIndex">;

/** The response to HashKV for the newest revision. */
export interface KeysHash {
  readonly hash: number;
  readonly revision: number;
  /** The revision of the last compaction, or -1 if there was none. */
  readonly compactRevision: number;
}

/**
 * The running etcd or Walnut that is backed up. Its entries are read from the files of its WAL, so
 * a slow backup storage costs the server no memory.
 */
export interface BackupSource {
  /** The absolute path of the WAL's directory. */
  readonly walDir: string;
  /**
   * The absolute path of the directory `member`. A restore leaves a note there, which lets the
   * cluster continue the backup that it came from.
   */
  readonly memberDir: string;
  /**
   * Returns the current status. It is called several times a second. With `handled`, it may wait up
   * to a second for news.
   */
  status(handled?: HandledStatus): Promise<SourceStatus>;
  /** Whether the role has changed since `handled`, or a later entry was applied. */
  hasNews?(handled: HandledStatus): boolean;
  /**
   * Reads a copy of `db` in parts. A part is valid until the next part is requested. The SHA-256 of
   * the copy may follow as a part of its own.
   */
  snapshot(): AsyncIterable<Uint8Array>;
  /**
   * Hashes the keys, so that a rehearsal (a test restore) can compare them with the keys that it
   * has restored.
   */
  hash(): Promise<KeysHash>;
}

/**
 * The jobs of a backup, for which problems and failures are reported separately.
 *
 * - `store`: Check that the backup storage and the keys can be used.
 * - `log`, `snapshot`: Upload entries, or a copy of `db`.
 * - `upkeep`: Merge small frames into larger objects, and remove what retention no longer keeps.
 * - `rehearsal`: Restore the backup as a test.
 */
export type BackupTask = "store" | "log" | "snapshot" | "upkeep" | "rehearsal";

/** The result of a rehearsal, in which the leader restores the backup to see that it works. */
export interface Rehearsal {
  /** The time of the rehearsal, in milliseconds since 1970. */
  readonly at: number;
  /**
   * `checked` means that the member had no private key, so only the objects' checksums were
   * compared.
   */
  readonly outcome: "restored" | "checked" | "failed";
  /** The entry that the rehearsal has reached, or 0 if it has failed. */
  readonly index: number;
}

/** A restore by autopilot. Times are in milliseconds since 1970. */
export interface AutomaticRestore {
  readonly at: number;
  /** The last entry that was restored. */
  readonly index: number;
  /** When the old cluster had applied that entry. */
  readonly stateAt: number;
}

/**
 * The state of one member's backup, for the metrics and `walnut doctor`. Times are in milliseconds
 * since 1970, and 0 means never or unknown.
 */
export interface BackupState {
  readonly role: UploadRole;
  /**
   * Whether the storage has conditional writes, so that it rejects the second of two writes of one
   * name. Undefined until that was tested.
   */
  readonly isConditional: boolean | undefined;
  /** Whether this member encrypts what it uploads. Undefined until the backup is first used. */
  readonly isEncrypted?: boolean | undefined;
  /** A fingerprint of the recipients for which this member encrypts. */
  readonly recipientsId?: string | undefined;
  /**
   * The backup's end when this member last read it. The timeline is 0 if there was no backup.
   * `doctor` compares this field between the members, which must all see the same storage.
   */
  readonly seen?:
    | Readonly<{ timeline: number; timelineId: string; index: number; at: number }>
    | undefined;

  // The fields from `timeline` to `conflict` are known only while the role is not `none`.

  /** The number of the timeline that is written. */
  readonly timeline: number;
  /** The last entry in the backup. */
  readonly durableIndex: number;
  /** When that entry was uploaded. */
  readonly uploadedAt: number;
  /** The backup has all that the member had applied at this time. The lag is the time since then. */
  readonly completeAt: number;
  /** The time of the newest snapshot. */
  readonly snapshotAt: number;
  /** The result of the last rehearsal. */
  readonly rehearsal: Rehearsal | undefined;
  /** When the next rehearsal is due, or 0 if none is planned. */
  readonly rehearsalDueAt: number;
  /** Set if autopilot has restored this cluster from the backup. */
  readonly restore?: AutomaticRestore | undefined;
  /**
   * Set if this cluster is not backed up, because the backup has another owner. It is the ID of
   * that owner's tenure. See `Ownership.conflict`.
   */
  readonly conflict?: string | undefined;
  /**
   * The tasks that failed at their last attempt. If the backup needs a new snapshot before it can
   * be restored, the reason for that is listed, too.
   */
  readonly problems: readonly {
    readonly task: BackupTask;
    readonly code: string;
    readonly reason: string;
    readonly rejection?: Rejection;
  }[];
  /** The bytes that were uploaded since the start of the process. */
  readonly uploadedBytes: Readonly<Record<"log" | "snapshot", number>>;
  /** The failed attempts of each task since the start of the process. */
  readonly failures: Readonly<Record<BackupTask, number>>;
  /** How often entries could not be uploaded in time, or objects were found lost or damaged. */
  readonly gaps: number;
  /** When the last gap was counted. */
  readonly gapAt?: number | undefined;
}

/** The state of a backup that has done nothing yet. */
export const NOT_UPLOADING: BackupState = {
  role: "none",
  isConditional: undefined,
  timeline: 0,
  durableIndex: 0,
  uploadedAt: 0,
  completeAt: 0,
  snapshotAt: 0,
  rehearsal: undefined,
  rehearsalDueAt: 0,
  problems: [],
  uploadedBytes: { log: 0, snapshot: 0 },
  failures: { store: 0, log: 0, snapshot: 0, upkeep: 0, rehearsal: 0 },
  gaps: 0,
};

/** The end of a backup: a timeline, and the number of its last frame. It moves with each upload. */
export interface BackupEnd {
  readonly timelineId: string;
  readonly sequence: number;
}

/** What the storage has at the backup's URL. */
export type BackupFinding =
  | { readonly kind: "empty" }
  | {
      readonly kind: "backup";
      readonly end: BackupEnd;
      /** The cluster that owns the backup, in hexadecimal. */
      readonly clusterId: string;
      /** The last entry in the backup. */
      readonly index: number;
      /** When the uploading member had applied that entry, in milliseconds since 1970. */
      readonly at: number;
      /** The peer URLs of each voter at that time. */
      readonly voters: readonly (readonly string[])[];
    };

/**
 * How often uploading members check for a question to the backup's owner. Askers rely on this
 * interval, so it is not a setting.
 */
export const OWNER_POLL_MS = 2000;

/**
 * An owner that is silent for this long counts as gone. That is enough for three polls, and for the
 * requests of the last poll.
 */
export const OWNER_SILENT_MS = 4 * OWNER_POLL_MS;

/** The cluster to which a question is addressed. */
export interface Addressee {
  /** The ID in hexadecimal. */
  readonly clusterId: string;
  /**
   * Whether only the answer of a leader with a quorum counts. An asker with the same cluster ID
   * must set it, or another member of the asker's own cluster would answer.
   */
  readonly needsLeader: boolean;
}

/** What has become of a question to the backup's owner so far. */
export interface OwnerReply {
  /**
   * Who has answered, or undefined if nobody has. `member` is a process that does not lead, or that
   * is not sure to be the owner (`answersAs`).
   */
  readonly answeredBy: "leader" | "member" | undefined;
  /** For how long the storage has shown the question without an answer. */
  readonly silentMs: number;
}

/** The files of a member that does not run yet. */
export interface StoredMember
  extends
    Pick<BackupSource, "walDir" | "memberDir">,
    Pick<SourceStatus, "clusterId" | "uncheckedAfter"> {
  /** The member's log is compared with the backup up to this entry. */
  readonly last: LogPoint;
}

/** How the files of a member relate to the backup. */
export interface BackupComparison {
  readonly relation: Relation;
  /** The backup's last entry, and its time in milliseconds since 1970. Undefined without a backup. */
  readonly end:
    | (Pick<SourceStatus, "clusterId" | "voters" | "memberIds" | "revision"> & {
        readonly index: number;
        readonly at: number;
        /** The cluster to which the backup was handed over, until it begins the next timeline. */
        readonly successor?: string | undefined;
      })
    | undefined;
  /**
   * Identifies the state of the backup for which a person's order is valid. It changes whenever the
   * owner uploads an entry with a request.
   */
  readonly state?: string;
  /** Whether the member's log has the backup's last request, and has diverged only after it. */
  readonly hasDiverged?: boolean;
  /** The ID of the owner's tenure, which is the timelines that it has written in a row. */
  readonly tenure?: string;
  /** Whether the member's log continues the newest timeline, or may do so after some elections. */
  readonly mayContinue?: boolean;
  /** The clusters that had the backup before the member's own cluster. */
  readonly replaced: readonly string[];
}

/** Asks for the files of a new cluster's only voter, made from the state of the backup at `end`. */
export interface RestoreOrder {
  readonly end: BackupEnd;
  /** The name of the new member. */
  readonly name: string;
  readonly peerUrls: readonly string[];
  /** A data directory that does not exist yet. The restore may use temporary files beside it. */
  readonly dataDir: string;
  /** A separate directory for the WAL, if there is one. The same holds for it. */
  readonly walDir: string | undefined;
  readonly segmentBytes: number;
  /** The version of `--emulate`. */
  readonly emulate: "3.5" | "3.6" | "3.7" | undefined;
}

/** The backup at one URL. All methods that return a promise reject with BackupError or DiskError. */
export interface BackupService {
  /** The backup's URL. It has no credentials, so it may be logged. */
  readonly url: string;
  /**
   * A fingerprint of each key that this member encrypts for or decrypts with, sorted. Empty without
   * encryption.
   */
  readonly keyIds: readonly string[];
  readonly state: BackupState;
  /**
   * Answers questions whether this cluster still runs, until `follow` or `unfollow` is called. It
   * is for a member that has data, and may have to wait for a quorum.
   */
  answerFor(clusterId: string): void;
  /** Backs up this member until `unfollow`. It never fails: problems appear in `state.problems`. */
  follow(source: BackupSource): void;
  /**
   * Ends the backup of the member, which must have stopped. It first uploads the last entries, if
   * the member had an upload role and the storage responds within a few seconds.
   */
  unfollow(): Promise<void>;
  /** Reads from the storage whether there is a backup, and where it ends. */
  find(): Promise<BackupFinding>;
  /**
   * Reads from the storage whether it still has the newest state that this leader has uploaded.
   * Returns undefined unless the member writes as the leader.
   */
  isStillStored(): Promise<boolean | undefined>;
  /**
   * Asks through the storage whether a cluster still runs. It does not wait for the answer: call it
   * again until there is an answer, or the cluster has been silent for `OWNER_SILENT_MS`.
   *
   * @param isNew whether an answer to the last question no longer counts
   */
  askOwner(to: Addressee, isNew: boolean): Promise<OwnerReply>;
  /** Compares the log of a member that does not run yet with the backup. */
  compare(member: StoredMember): Promise<BackupComparison>;
  /** Counts the writes of the member and of the backup since their fork. It may read many megabytes. */
  countWrites(member: StoredMember): Promise<WriteCounts>;
  /**
   * Returns some megabytes of entries from this cluster's newest timeline. They begin after
   * `index`, or where the timeline begins if that is later. At the timeline's end, the list is
   * empty.
   */
  entriesAfter(clusterId: string, index: number): Promise<Entry[]>;
  /**
   * Gives the backup to a cluster, as `walnut archive hand-over` does.
   *
   * `seen` is an earlier result of `compare`. With it, the hand-over ends only the tenure that this
   * comparison has found, and admits the history that was compared. Without `seen`, it admits any
   * history other than the backup's.
   */
  handOver(clusterId: string, seen?: BackupComparison): Promise<void>;
  /**
   * Makes the files of a restored member, and uploads their `db`. The backup still belongs to the
   * old cluster until `completeRestore`.
   */
  prepareRestore(
    order: RestoreOrder,
  ): Promise<{ readonly index: number; readonly revision: number }>;
  /**
   * Gives the backup to the cluster of `prepareRestore`. Returns false, without effect, if the
   * backup's end has moved since.
   */
  completeRestore(): Promise<boolean>;
  /** Cancels all work. */
  close(): Promise<void>;
}

/** Where a member is backed up to, and how (docs/operate/backup.md). */
export interface BackupOptions {
  /** `s3://bucket/prefix` or `file:///path`: the same on all members, and one for each cluster. */
  readonly url: string;
  /**
   * Public keys of age, `age1…`. Without one, those of the identity file are used. A backup needs a
   * key, unless this is `["none"]`.
   */
  readonly recipients?: readonly string[] | undefined;
  /** Path of a file with the private keys. Only rehearsals and restores need it. */
  readonly identityFile?: string | undefined;
  /**
   * How far back each point in time can be restored, in milliseconds, or `Infinity`; 7 days by
   * default.
   */
  readonly retentionMs?: number | undefined;
  /** Milliseconds between two rehearsals, or 0 for none; 24 hours by default. */
  readonly rehearsalIntervalMs?: number | undefined;
  /**
   * A directory with free space for one copy of `db`; the data directory by default. The backup
   * uses only a subdirectory of it.
   */
  readonly scratchDir?: string | undefined;
}

/** The options of a backup, and the member that they are for. The member's paths are absolute. */
export interface BackupSetup extends BackupOptions {
  readonly member: {
    readonly name: string;
    readonly dataDir: string;
    readonly walDir: string | undefined;
  };
  /**
   * Whether the system chooses the peer port at each start, so that the member's address says
   * nothing about who it is.
   */
  readonly hasRandomPort?: boolean | undefined;
}
