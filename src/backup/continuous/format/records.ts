/**
 * The JSON records of a backup, and their decoders (docs/internals/formats/backup.md). The header
 * of `../backup.ts` explains timelines, frames and the backup's owner.
 *
 * Records are not encrypted, so no record may contain a key, a value or a name from the database.
 * Each record is validated when it is read. Unknown fields are ignored, so that a later release can
 * add fields. Times are in milliseconds since 1970, and IDs are hexadecimal.
 */
import {
  count,
  fieldsOf,
  fits,
  flag,
  id,
  list,
  maybeJson,
  object,
  only,
  optional,
  text,
  type Reader,
} from "../../../base/input/json.ts";
import { textFromUtf8, utf8FromText } from "../../../base/binary/text.ts";
import { mebibytes } from "../../../base/units.ts";
import type { AutomaticRestore, Rehearsal } from "../../service/contract.ts";
import { BackupError } from "../../service/errors.ts";
import type { AgeMark } from "./age-marks.ts";

/** The version of the format that this release writes and reads. */
export const FORMAT = 1;
export const RECORD_BYTES_MAX = mebibytes(1);
/** The latest valid time is the end of the year 9999, so that each time can be printed. */
export const TIME_MAX = 253_402_300_799_999;
/** The `clusterId` of a timeline whose record and manifests are all lost. */
export const UNKNOWN_CLUSTER = "unknown";

/**
 * An entry that has a request, with the ID of that request. It identifies a history: two clusters
 * with the same flags have the same cluster ID, but not the same request IDs.
 */
export interface RequestMark {
  readonly index: number;
  readonly request: string;
}

/** A position in a timeline, with what the writer knew about the cluster there. */
export interface Position {
  /** The last entry up to this position. */
  readonly index: number;
  /** The time by which that entry had been applied. */
  readonly at: number;
  /** The last entry that has a request, if it is known. See `proof.ts`. */
  readonly mark?: RequestMark | undefined;
  /**
   * A checksum of the entries from the last request on. See `proof.ts`. Releases before 0.4.0 omit
   * it, and their timelines may lack entries.
   */
  readonly tailCrc?: number | undefined;
  /** The peer URLs of each voter. */
  readonly voters: readonly (readonly string[])[];
  /** The IDs of all members, at the entry `index` or shortly after it, if the writer knew them. */
  readonly memberIds?: readonly string[] | undefined;
  /** The revision at the entry `index` or shortly after it, if the writer knew it. */
  readonly revision?: number | undefined;
  /** The peer URLs that the writer advertised, if its cluster had stored other URLs for it. */
  readonly movedTo?: readonly string[] | undefined;
  /** The size of all unpacked payloads since the timeline began. */
  readonly logBytes: number;
  /**
   * The last entry of the last frame in which the clock was set back. Readers do not rely on the
   * order of the times up to that entry.
   */
  readonly clockSetBackIndex?: number | undefined;
  /** Says that all entries after `sinceIndex` were packed by a codec whose `recipientsId` is `id`. */
  readonly recipients?:
    | { readonly id?: string | undefined; readonly sinceIndex: number }
    | undefined;
}

/**
 * The reasons for which a timeline begins:
 *
 * - `first`: the bucket had no backup.
 * - `restore`: a new cluster was restored from the backup.
 * - `hand-over`: the backup was given to another history, or the original cluster has taken it back
 *   from a clone.
 * - `gap`: the owner's log could not prove or continue the end of the previous timeline.
 * - `damage`: the newest frame of the previous timeline could not be read.
 */
export const CAUSES = ["first", "restore", "hand-over", "gap", "damage"] as const;

/** Describes a timeline, which is one history of one cluster without gaps. */
export interface TimelineRecord {
  readonly format: number;
  /** Timelines are numbered from 1. The timeline with the highest number is the current one. */
  readonly number: number;
  /**
   * 32 random hexadecimal digits. Each frame repeats them, so that no frame of another backup is
   * accepted.
   */
  readonly id: string;
  /** The cluster that writes the timeline. */
  readonly clusterId: string;
  readonly cause: (typeof CAUSES)[number];
  /** The cluster IDs of earlier timelines. Retention may have removed those timelines. */
  readonly ancestors?: readonly string[] | undefined;
  /**
   * The ID of the tenure, which consists of all timelines that one owner has written in a row. By
   * default it is this timeline's `id`.
   */
  readonly tenure?: string | undefined;
  /** The position of the timeline's first snapshot. */
  readonly start: Position;
  /** Set if autopilot has restored this cluster from the backup. */
  readonly restore?: AutomaticRestore | undefined;
  /**
   * The number of client writes that the first snapshot includes and that no frame shows. It is set
   * in two cases, if the log still had these writes:
   *
   * - After a restore by a command, it counts from the restore.
   * - With the cause `gap`, if a revision bump has ended the previous timeline, it counts from the
   *   end of that timeline.
   */
  readonly earlyWrites?: number | undefined;
}

/**
 * Dates some entries of a frame. The entries after the previous range, up to `last`, were applied
 * by the time `at`, and at most `withinMs` earlier.
 */
export type ArrivalRange = readonly [last: number, at: number, withinMs: number];

/**
 * The header of a frame. A frame with a `successor` is a seal: it has no entries, and ends its
 * timeline.
 */
export interface FrameHeader {
  readonly timelineId: string;
  /** The frame's number. The frames of a timeline are numbered from 1, without gaps. */
  readonly sequence: number;
  /** The index of the first entry. In a frame without entries, it is `position.index + 1`. */
  readonly first: number;
  /** The position after the frame's last entry. */
  readonly position: Position;
  readonly arrivals: readonly ArrivalRange[];
  readonly isEncrypted: boolean;
  /** The size of the payload when it is unpacked. */
  readonly plainBytes: number;
  /** In a seal, the ID of the cluster that may begin the next timeline. */
  readonly successor?: string | undefined;
  /** In a seal, the reason for which the next timeline begins. */
  readonly cause?: TimelineRecord["cause"] | undefined;
  /**
   * Set in a seal whose successor is a twin: another history with this timeline's cluster ID. The
   * ID cannot tell the two apart, so such a seal admits no member whose log continues the
   * timeline.
   */
  readonly isForTwin?: boolean | undefined;
}

/** Describes a snapshot. It is written after the snapshot's data, and makes the snapshot count. */
export interface Manifest {
  /** A copy of the timeline's record, which is used if the record is lost. */
  readonly timeline: TimelineRecord;
  /** The last entry that the snapshot includes. */
  readonly index: number;
  readonly isEncrypted: boolean;
  /** The `Codec.recipientsId` with which the snapshot was packed. Earlier releases omit it. */
  readonly recipientsId?: string | undefined;
  /** The size and the SHA-256 of the object as it is stored. */
  readonly bytes: number;
  readonly sha256: string;
  /** The size of the snapshot when it is unpacked. */
  readonly plainBytes: number;
  /** An estimate of `Position.logBytes` at the snapshot's entry. */
  readonly logBytes: number;
}

// The validators of fields that several records have.
const time = only(count, (ms) => ms <= TIME_MAX);
const matching = (pattern: RegExp): Reader<string> => only(text, (found) => pattern.test(found));
const oneOf = (values: readonly string[]): Reader<string> =>
  only(text, (found) => values.includes(found));

const randomId = matching(/^[0-9a-f]{32}$/);
const position = object({
  index: count,
  at: time,
  mark: optional(object({ index: count, request: id })),
  tailCrc: optional(count),
  voters: list(list(matching(/^\P{Cc}{0,2000}$/u))),
  memberIds: optional(list(id)),
  revision: optional(count),
  movedTo: optional(list(text)),
  logBytes: count,
  clockSetBackIndex: optional(count),
  recipients: optional(object({ id: optional(text), sinceIndex: count })),
});

/**
 * Parses and validates one kind of record.
 *
 * @throws BackupError `BACKUP_DAMAGED`, with a clause as its detail, or `BACKUP_SETTING_INVALID` if
 *   the record has a newer format
 */
export type Decoder<Record> = (bytes: Uint8Array) => Record;

/** Makes a decoder from a validator for each field. `kind` names the record in an error. */
function decoder<Record>(
  kind: string,
  fields: Readonly<{ [Name in keyof Record]-?: Reader<unknown> }>,
): Decoder<Record> {
  const read = object<object>(fields);
  return (bytes) => {
    const value = maybeJson(textFromUtf8(bytes));
    const { format } = fieldsOf(value);
    if (typeof format === "number" && format > FORMAT) {
      throw new BackupError(
        "BACKUP_SETTING_INVALID",
        `the backup has the format ${format}: use a newer Walnut`,
      );
    }
    if (!fits(read, value)) throw new BackupError("BACKUP_DAMAGED", `it is not ${kind}`);
    return value as Record;
  };
}

/** Returns a record as one line of JSON. */
export const encodeRecord = (record: object): Uint8Array =>
  utf8FromText(`${JSON.stringify(record)}\n`);

const TIMELINE_FIELDS = {
  format: only(count, (format) => format === FORMAT),
  number: count,
  id: randomId,
  clusterId: id,
  cause: oneOf(CAUSES),
  ancestors: optional(list(id)),
  tenure: optional(randomId),
  start: position,
  restore: optional(object({ at: time, stateAt: time, index: count })),
  earlyWrites: optional(count),
};

export const decodeTimelineRecord = decoder<TimelineRecord>(
  "the record of a timeline",
  TIMELINE_FIELDS,
);

export const decodeFrameHeader = decoder<FrameHeader>("the header of a frame", {
  timelineId: randomId,
  sequence: count,
  first: count,
  position,
  arrivals: list(only(list(count), (range) => range.length === 3 && range[1]! <= TIME_MAX)),
  isEncrypted: flag,
  plainBytes: count,
  successor: optional(id),
  cause: optional(oneOf(CAUSES)),
  isForTwin: optional(flag),
});

export const decodeManifest = decoder<Manifest>("the manifest of a snapshot", {
  timeline: object(TIMELINE_FIELDS),
  index: count,
  isEncrypted: flag,
  recipientsId: optional(text),
  bytes: count,
  sha256: matching(/^[0-9a-f]{64}$/),
  plainBytes: count,
  logBytes: count,
});

/**
 * Counts the rehearsals in a row that have begun and never ended. `at` is when the last of them
 * began.
 */
export interface UnfinishedRehearsals {
  readonly count: number;
  readonly at: number;
}

/**
 * Records a timeline's rehearsals (trial restores), so that the next leader knows of them. The
 * fields of the last outcome are missing until a rehearsal has ended.
 */
export interface RehearsalRecord extends Partial<Rehearsal> {
  readonly unfinished?: UnfinishedRehearsals | undefined;
}

export const decodeRehearsal = decoder<RehearsalRecord>("the record of a rehearsal", {
  at: optional(time),
  outcome: optional(oneOf(["restored", "checked", "failed"])),
  index: optional(count),
  unfinished: optional(object<UnfinishedRehearsals>({ count, at: time })),
});

/** Says that a timeline had a complete snapshot with the entry `index` at least `ageMs` ago. */
export interface RetentionMark extends AgeMark {
  readonly timeline: number;
  readonly timelineId: string;
}

export const decodeRetention = decoder<{ readonly marks: readonly RetentionMark[] }>(
  "a retention record",
  {
    marks: list(object({ timeline: count, timelineId: randomId, index: count, ageMs: count })),
  },
);

/** Asks whether a cluster still runs. The answer is a copy of the question. */
export interface OwnerQuestion {
  /** 32 random hexadecimal digits. */
  readonly id: string;
  /** The cluster that is asked. `UNKNOWN_CLUSTER` asks any cluster that uses the backup. */
  readonly clusterId: string;
  /** Whether only a leader is to answer; see `Addressee`. Earlier releases ignore this field. */
  readonly needsLeader?: boolean | undefined;
  /** In an answer, says whether a leader has given it. Earlier releases omit this field. */
  readonly by?: "leader" | "member" | undefined;
}

export const decodeOwnerQuestion = decoder<OwnerQuestion>("a question to the backup's owner", {
  id: randomId,
  clusterId: only(text, (found) => found === UNKNOWN_CLUSTER || fits(id, found)),
  needsLeader: optional(flag),
  by: optional(oneOf(["leader", "member"])),
});

/**
 * A note about the backup that a member keeps in its own directory `member`. It names a cluster,
 * and the frame with which the backup ended at the time. Its meaning depends on the file:
 * `RESTORE_NOTE_FILE` or `REJECTION_NOTE_FILE`.
 */
export interface BackupNote {
  readonly timelineId: string;
  readonly sequence: number;
  readonly clusterId: string;
}

/**
 * The note that a restore leaves. It lets the restored cluster, `clusterId`, take over the backup
 * if no frame has been added since.
 */
export const RESTORE_NOTE_FILE = "restored-from.json";

/**
 * The note that the backup's owner, `clusterId`, has answered this member's question. It keeps the
 * member rejected while the owner is down. Its `timelineId` is the ID of the owner's tenure.
 */
export const REJECTION_NOTE_FILE = "backup-in-use.json";

export const decodeBackupNote = decoder<BackupNote>("the note of a restore", {
  timelineId: randomId,
  sequence: count,
  clusterId: id,
});
