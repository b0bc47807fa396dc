/**
 * The JSON that the server sends to the page of `walnut open`. Each response that the page can
 * request by name is called a view. Both sides import these types. `timeline/views.ts` and
 * `live/views.ts` have the types of the other views.
 *
 * The server does all decoding, masking and wording, so most texts are ready to be shown.
 */

/** A key or a prefix. */
export interface Name {
  /**
   * The bytes in URL-safe base64. Requests name the key by this ID. It is empty for the empty
   * prefix, and for a key of which only the beginning is known.
   */
  readonly id: string;
  /** The form for people. It is escaped, and truncated if the key is long. */
  readonly text: string;
}

/**
 * The view `source`: what the user has opened. Only a data directory has a verdict and a view of
 * its files. A data directory and an archive have a log, which says who made each version.
 */
export interface SourceView {
  /** The path, the URL of the backup, or the endpoints. */
  readonly name: string;
  /** An `archive` is a backup with a log. A `file` is a snapshot or a copy of `db`. */
  readonly kind: "directory" | "archive" | "file" | "server";
}

/** Shell commands that the user can copy. */
export interface CommandsView {
  /** What the commands do. */
  readonly title: string;
  /** What is lost by running them; null if nothing is lost. */
  readonly loses: string | null;
  readonly commands: readonly string[];
}

/** The view `verdict`: the report of `walnut doctor` on a data directory. */
export interface VerdictView {
  /** The conclusion in one word. `VerdictKind` in `recovery/verdict/verdict.ts` explains each. */
  readonly kind:
    | "healthy"
    | "repairable"
    | "doubtful"
    | "blocked"
    | "diverged"
    | "rebuildable"
    | "lossy";
  /** The verdict in a few words. */
  readonly title: string;
  /** The member and the cluster to which the directory belongs. */
  readonly owner: string;
  /** Lines on the log, the snapshots and `db`. A line without a name continues the line before. */
  readonly facts: readonly { readonly name: string; readonly text: string }[];
  /** The verdict in sentences. */
  readonly summary: readonly string[];
  /** The ways to repair or replace the directory. */
  readonly waysOut: readonly CommandsView[];
}

/** A request in the log, without its values. */
export interface RequestView {
  /** The index of its log entry. */
  readonly index: number;
  /** Its time or the bounds of its time, with the zone. */
  readonly time: string;
  /** The member that received the request; `-` if that is not known. */
  readonly member: string;
  /** The user who sent the request; empty if the log does not say. */
  readonly user: string;
  /** What was requested, such as `put a/b, 12 bytes`. */
  readonly text: string;
}

/** Whether a request took effect. The first three fields are those of `walnut log --json`. */
export interface OutcomeView {
  readonly outcome: "applied" | "rejected" | "unknown";
  /** The code of the error, for a rejected request. */
  readonly error?: string;
  /** Whether the conditions of a transaction were met; missing if that is not known. */
  readonly succeeded?: boolean;
  /** The outcome in words. It is empty for a request that did what its text says. */
  readonly outcomeText: string;
}

/** The space that a set of keys takes in the database file. */
export interface AmountView {
  /** The number of keys that are not deleted. */
  readonly keys: number;
  /** The number of stored versions, including those of deleted keys. */
  readonly versions: number;
  /** The size of the current versions. */
  readonly liveBytes: number;
  /** The size of the older versions and the deletions, which a compaction would remove. */
  readonly historyBytes: number;
}

/** One of the parts into which the keys below a prefix are divided. */
export interface PartView extends AmountView {
  readonly prefix: Name;
  /**
   * Which keys with `prefix` the part has:
   *
   * - `all`: every key;
   * - `directly`: the keys that have no further `/`;
   * - `others`: the keys below the longer prefixes that are too small for parts of their own.
   */
  readonly kind: "all" | "directly" | "others";
  /** The number of prefixes that a part of the kind `others` combines. */
  readonly prefixes: number;
}

/** A value in one short line, without credentials. */
export interface PreviewView {
  /** The size of the whole value; null if there is no value, or if it could not be read. */
  readonly bytes: number | null;
  /**
   * What `text` is: the `beginning` of the value, the `state` of a Kubernetes object, or a `note`
   * that says why neither is shown.
   */
  readonly form: "beginning" | "state" | "note";
  readonly text: string;
  /** The kind of a Kubernetes object, such as `Pod`. */
  readonly kind?: string;
}

/** The fields that the page needs to show a whole value. */
export type ShownVersion = Pick<
  VersionView,
  "revision" | "value" | "stored" | "valueBytes" | "syntax" | "isMasked" | "isCut"
>;

/** The view `value`: a key with its newest value. */
export interface ValueView {
  readonly key: Name;
  /** Null if the key does not exist. */
  readonly newest: ShownVersion | null;
}

/** A row in the list of the largest keys. The amounts are defined as in `AmountView`. */
export interface KeySizeView {
  readonly preview: PreviewView;
  /** The ID of the key's lease. It is null without a lease, and missing if the value was not read. */
  readonly lease?: string | null;
  readonly key: Name;
  readonly versions: number;
  readonly isDeleted: boolean;
  readonly liveBytes: number;
  readonly historyBytes: number;
}

/** The view `keys`: what takes the space below a prefix. */
export interface KeysView {
  readonly prefix: Name;
  /** The shorter prefixes that contain `prefix`, the shortest first. */
  readonly above: readonly Name[];
  readonly total: AmountView;
  /** Each key is in exactly one of these parts. The largest part is first. */
  readonly parts: readonly PartView[];
  /** The largest keys, in descending order of their sizes. */
  readonly keys: readonly KeySizeView[];
}

/** The view `file`: the size of the whole database file, and how to reduce it. */
export interface FileView {
  readonly bytes: number;
  /** The revisions that the file has, such as `revision 12, never compacted`. */
  readonly history: string;
  /** What the bytes of the file are used for. */
  readonly parts: readonly { readonly name: string; readonly bytes: number }[];
  readonly advice: readonly CommandsView[];
}

/** One version of a key: a put or a deletion. */
export interface VersionView {
  /** Null if the revision is not known. */
  readonly revision: number | null;
  /** What happened to the key, such as `deleted` or `changed, version 3`. */
  readonly what: string;
  /** False if it is not known whether the request that would have made this version took effect. */
  readonly isCertain: boolean;
  /** The request that made the version; null if it is not known. */
  readonly request: RequestView | null;
  /** The differences from the previous version, one in each line. */
  readonly changes: readonly string[];
  /** The formatted value without credentials. It is null for a deletion, or if it is not known. */
  readonly value: string | null;
  /** The size of the stored value. */
  readonly valueBytes: number;
  /**
   * The exact JSON from which `value` was formatted. It is null if the value is not JSON, is
   * masked, is large, or was not changed by the formatting.
   */
  readonly stored: string | null;
  /** How `value` is highlighted. */
  readonly syntax: "json" | "yaml" | "text";
  /** Whether credentials in `value` are masked. */
  readonly isMasked: boolean;
  /** Whether `value` is only the beginning of the formatted value. */
  readonly isCut: boolean;
  /** A line for each client that has set fields of a Kubernetes object, the latest first. */
  readonly managers: readonly string[];
  /** The commands that undo the version; null if neither its revision nor its request is known. */
  readonly undo: CommandsView | null;
}

/** The view `versions`: some consecutive versions of a key. */
export interface VersionsView {
  readonly key: Name;
  /** The prefixes that contain the key, the shortest first. */
  readonly above: readonly Name[];
  /** The newest version is first. */
  readonly versions: readonly VersionView[];
  /** The number of newer versions that this view leaves out. */
  readonly skipped: number;
  /** The number of all versions that were found. */
  readonly total: number;
  /** Sentences on what is missing or uncertain. */
  readonly notes: readonly string[];
  /** Whether a replay of the log could tell more. The page requests it with `replay=1`. */
  readonly canReplay: boolean;
}

/** The view `search`: one step of a search for keys. */
export interface SearchView {
  /** The matching keys that this step has found. */
  readonly keys: readonly { readonly key: Name; readonly isDeleted: boolean }[];
  /** The number of keys that this step has tested. */
  readonly searched: number;
  /** The number of keys that are left for later steps; null if it is not known. */
  readonly unsearched: number | null;
  /** The ID of the key at which the next step begins; null if the search is complete. */
  readonly next: string | null;
  /** When a running server was read, in milliseconds since 1970; null for a file. */
  readonly time: number | null;
}

/** The point in time that a view shows. Every view has it, except for the live views. */
export interface AsOf {
  /**
   * What happened at `time`:
   *
   * - `copy`: the database of a running server or member was copied;
   * - `read`: the files were read;
   * - `written`: the snapshot file was written;
   * - `fetched`: the backup was fetched.
   */
  readonly how: "copy" | "read" | "written" | "fetched";
  /** Milliseconds since 1970. */
  readonly time: number;
  /** The revision of the database. It is null until that has been read, and if damage hides it. */
  readonly revision: number | null;
}

/** A warning that `walnut open` has printed, for example that a file is damaged. */
export interface WarningView {
  /** Milliseconds since 1970. */
  readonly time: number;
  readonly text: string;
}

/** The warnings that apply at present. */
export interface WarningsView {
  /** This number grows with each change of the list. It is 0 before the first warning. */
  readonly version: number;
  readonly list: readonly WarningView[];
}

/** One line of the response to `api/VIEW`. The last line is the result or an error. */
export type ResponseLine<View> =
  /** Any number of these lines come first. */
  | {
      readonly kind: "progress";
      readonly step: string;
      readonly done: number;
      readonly total: number;
    }
  /** This line precedes the last line, if there has ever been a warning. */
  | { readonly kind: "warnings"; readonly warnings: WarningsView }
  /** `now` is the time of `walnut open`, which may run on another machine than the browser. */
  | { readonly kind: "result"; readonly result: View; readonly now: number; readonly asOf?: AsOf }
  | { readonly kind: "error"; readonly message: string };
