/**
 * The JSON that the web page of `walnut open` polls to show a running cluster. Each response is
 * called a view. The page and its HTTP server both import these types. All times are milliseconds
 * since 1970.
 */
import type { Incident } from "../../../server/reports/incidents/incidents.ts";
import type { PrefixQuota } from "../../../server/reports/quota-page.ts";
import type { CommandsView, Name, PreviewView, VersionsView } from "../views.ts";

/** A member of the cluster, whether it responds or not. */
export interface MemberView {
  readonly id: string;
  readonly name: string;
  /** The client URL at which the member is polled; empty if there is none. */
  readonly url: string;
  /**
   * The member's role in raft, or why that is not known:
   *
   * - `no leader`: it responds, but knows no leader.
   * - `down`: it does not respond.
   * - `not asked`: no URL is known to lead to it, so it may be up or down.
   * - `unknown`: the first poll has neither succeeded nor failed yet.
   */
  readonly role: "leader" | "follower" | "learner" | "no leader" | "down" | "not asked" | "unknown";
  /** The reason for the roles `down` and `not asked`. */
  readonly problem: string | null;
  /** When the member last responded; null if it has not yet. */
  readonly answeredAt: number | null;
  /** Whether it is polled without credentials, because its URL is not trusted with the token. */
  readonly isAnonymous: boolean;
  /** Null unless the member responds. */
  readonly state: MemberStateView | null;
}

/** What a member reports about itself. */
export interface MemberStateView {
  readonly version: string;
  /** The number of committed entries that it has not applied. */
  readonly lagEntries: number;
  /** The size of its database file, and of the part that is not free pages. */
  readonly dbBytes: number;
  readonly dbBytesInUse: number;
  /** The quota of its database. It is 0 if there is no quota, and null if that is not known. */
  readonly quotaBytes: number | null;
  /** The 99th percentile of the time that a sync of its WAL takes; null if it is not known. */
  readonly sync: {
    readonly ms: number;
    /** Whether the percentile is above `ms`, which is then the limit of the metric's histogram. */
    readonly isAbove: boolean;
    /** Whether it covers about the last minute. Otherwise it covers all since the member's start. */
    readonly isRecent: boolean;
  } | null;
  /** The alarms of this member; null if they are not known. */
  readonly alarms: readonly string[] | null;
}

/** A finding of `walnut doctor --endpoints`. */
export interface FindingView {
  readonly severity: "note" | "warning" | "critical";
  readonly summary: string;
  /** What the user should do about it. */
  readonly steps: readonly CommandsView[];
}

/** The state of the continuous backup, as reported by the member that uploads it. */
export interface BackupView {
  readonly url: string | null;
  /** The backup lacks the writes of this many seconds. */
  readonly lagSeconds: number;
  /** When the log was last uploaded. */
  readonly uploadedAt: number | null;
  /** The time of the newest snapshot in the backup. */
  readonly snapshotAt: number | null;
  /**
   * Whether the report is the leader's. Without a leader, another member uploads the log, but only
   * the leader knows about snapshots and rehearsals.
   */
  readonly isFromLeader: boolean;
  /** The time and the outcome of the last rehearsal, which is a trial restore of the backup. */
  readonly rehearsedAt: number | null;
  readonly rehearsalOutcome: string | null;
}

/** Something that a member with `--autopilot` has done on its own, or is waiting for. */
export interface AutopilotRowView {
  /** When the action or the wait began; 0 if the member's report has no valid time. */
  readonly time: number;
  readonly member: string;
  /** The code of the action or the wait, and its reason in words, if the user may read that. */
  readonly name: string;
  readonly reason: string | null;
  /** `lead` says what the member did or waits for. Followed by `rest`, it forms whole sentences. */
  readonly lead: string;
  readonly rest: string;
  readonly isWait: boolean;
}

/** The result of the last run of the checks of `walnut doctor --endpoints`. */
export interface CheckupView {
  readonly time: number;
  readonly verdict: "healthy" | "incomplete" | "warning" | "critical";
  readonly findings: readonly FindingView[];
  readonly checks: readonly {
    readonly name: string;
    /** For example `healthy`, `warning`, `critical`, or `skipped` for a check that was not run. */
    readonly result: string;
    /** What the check has observed, in words. */
    readonly seen: string;
  }[];
  /** A sentence on which members the checks cover; null if they cover all members, or none. */
  readonly scope: string | null;
  /** What could not be checked, with the reasons. */
  readonly gaps: readonly string[];
  /** The command that runs all checks, including those that are too expensive to repeat. */
  readonly command: string;
  /** `none`: no backup is configured. `idle`: there is a backup, but no member uploads to it. */
  readonly backup: BackupView | "none" | "idle" | "unknown";
  /** The waits and then the actions, each the newest first; null if no member runs autopilot. */
  readonly autopilot: readonly AutopilotRowView[] | null;
  /**
   * The incidents of the last hour, the newest first. An incident is a sentence on something that
   * has happened to the cluster, such as a change of the leader
   * (`server/reports/incidents/incidents.ts`).
   */
  readonly incidents: readonly Pick<Incident, "time" | "kind" | "sentence">[];
  /** The quotas on prefixes, the fullest first. */
  readonly quotas: readonly PrefixQuota[];
}

/** The view `cluster`: the present state of the cluster. */
export interface ClusterView {
  readonly members: readonly MemberView[];
  /** The highest revision of the members that respond; null if none responds. */
  readonly revision: number | null;
  /** New revisions per second. There is about one figure for each second, the newest last. */
  readonly writes: readonly number[];
  /** Null until the first run of the checks has ended. */
  readonly checkup: CheckupView | null;
  /** Null while no member responds. */
  readonly clients: ClientsView | null;
}

/** The client connections that have caused the most load in the last `seconds`. */
export interface ClientsView {
  readonly seconds: number;
  /** The heaviest connection is first. */
  readonly rows: readonly {
    readonly address: string;
    /** Empty if the connection has no user. */
    readonly user: string;
    /** The share of the time of a member's thread, from 0 to 1. */
    readonly load: number;
    readonly callsPerSecond: number;
    readonly sentBytesPerSecond: number;
    /** The method and the prefix that cause most of this load. */
    readonly mostly: string;
  }[];
  /** Sentences on the members whose clients are missing from the list. */
  readonly gaps: readonly string[];
}

/** Says whether a view of keys or leases is current. */
export interface FollowingView {
  /**
   * - `reading`: the first read has not ended yet.
   * - `live`: the view follows the changes.
   * - `busy`: there are too many changes to watch, so the keys are read periodically instead.
   * - `lost`: the view may be outdated, for the reason in `problem`.
   */
  readonly state: "reading" | "live" | "busy" | "lost";
  readonly problem: string | null;
  /** When the view was last known to be current; null before the first read. */
  readonly asOf: number | null;
}

/** A lease, as far as it has been read. */
export interface LeaseView {
  readonly id: string;
  /** When it expires unless it is renewed. It is null if that is not known, and 0 if it has ended. */
  readonly endsAt: number | null;
  /** The TTL with which it was granted; null until that is known. */
  readonly grantedSeconds: number | null;
}

/**
 * A row of a listing: one key, or all keys below a longer prefix that ends with `/`. `changedAt` is
 * the time at which the watch last delivered a change of the row, or null if it has delivered
 * none.
 */
export type RowView =
  | {
      readonly kind: "prefix";
      readonly name: Name;
      /** The number of keys with the prefix. */
      readonly keys: number;
      readonly changedAt: number | null;
    }
  | {
      readonly kind: "key";
      readonly name: Name;
      readonly version: number;
      /** The revision of the key's last change. */
      readonly revision: number;
      readonly lease: LeaseView | null;
      /** Null until the value has been read. */
      readonly preview: PreviewView | null;
      readonly changedAt: number | null;
    };

/** A change that the watch has delivered. */
export interface ChangeView {
  readonly what: "created" | "changed" | "deleted";
  readonly key: Name;
  readonly revision: number;
  /** When the event arrived. */
  readonly time: number;
  /** The number of further keys that the same request changed in the same way. */
  readonly others: number;
}

/** The view `browse`: one page of what is directly below a prefix, in the order of the keys. */
export interface BrowseView {
  readonly following: FollowingView;
  readonly prefix: Name;
  /** The shorter prefixes that contain `prefix`, the shortest first. */
  readonly above: readonly Name[];
  /** The number of all keys with the prefix; null before the first response. */
  readonly total: number | null;
  readonly rows: readonly RowView[];
  /** The ID of the row with which the next page begins; null on the last page. */
  readonly next: string | null;
  /** The latest changes below the prefix, the newest first. */
  readonly changes: readonly ChangeView[];
}

/** The view `key`: a key with the versions that the server still has. */
export interface LiveKeyView {
  readonly following: FollowingView;
  /** Changes whenever `key` changes. The page sends it back, so that it gets each value only once. */
  readonly stamp: string;
  /** Null before the first read, and if the request had the current `stamp`. */
  readonly key: VersionsView | null;
  /** If there are older versions, the revision of the oldest shown version. Request it as `before`. */
  readonly olderThan: number | null;
  /** The lease of the current version. */
  readonly lease: LeaseView | null;
}

/** The view `leases`: one page of all leases, in the order of their IDs. */
export interface LeasesView {
  readonly following: FollowingView;
  /** The number of all leases, and of the leases before this page. */
  readonly total: number;
  readonly skipped: number;
  readonly leases: readonly (LeaseView & {
    /** The first few keys that are attached to the lease. */
    readonly keys: readonly Name[];
    /** The number of all attached keys; null until they have been read. */
    readonly keyCount: number | null;
  })[];
}

/** A permission of a role. */
export interface PermissionView {
  readonly access: "read" | "write" | "read and write";
  readonly kind: "key" | "prefix" | "range";
  /** The key, the prefix, or the first key of the range. The empty prefix stands for all keys. */
  readonly key: Name;
  /** The first key after the range. It is null for a range without an end, and for the other kinds. */
  readonly end: Name | null;
}

/** The view `viewer`: the user of `walnut open`, if that user lacks the role root. */
export interface ViewerView {
  readonly name: string;
  /** False if the name is the common name of a certificate, but the cluster has no such user. */
  readonly exists: boolean;
  readonly permissions: readonly PermissionView[];
  /** The IDs of the prefixes that the user may read, in sorted order. None contains another. */
  readonly prefixes: readonly string[];
}

/** A certificate as `walnut authority list` shows it. A time is null if it was not recorded. */
export interface CertificateView {
  readonly serial: string;
  readonly state: "valid" | "expired" | "revoked" | "untrusted";
  readonly issuedAt: number | null;
  readonly expiresAt: number | null;
}

export interface UsersView {
  /** When the users were read. */
  readonly time: number;
  readonly isAuthEnabled: boolean;
  /** Whether `--cluster-dir` was given. Only that directory has a record of the issued certificates. */
  readonly hasRecord: boolean;
  /** The users of the cluster, followed by the names that only certificates have. */
  readonly users: readonly {
    readonly name: string;
    /** Whether the cluster has a user of this name. */
    readonly exists: boolean;
    readonly roles: readonly string[];
    readonly permissions: readonly PermissionView[];
    /** The newest certificate is first. */
    readonly certificates: readonly CertificateView[];
  }[];
}
