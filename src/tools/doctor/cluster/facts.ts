/**
 * What was seen of a running cluster: the input of `judgeCluster`, as plain values that survive
 * JSON. IDs are hexadecimal, as etcd prints them.
 *
 * Invariant: what could not be read is an `Unknown` with the reason, never a default value that
 * would look healthy.
 */
import type { Rejection } from "../../../base/reports/backup-rejection.ts";
import type { HostPage } from "../../../base/reports/host-page.ts";
import type { EventRecord } from "../../../base/incidents/events.ts";
import type { QuotaPage } from "../../../base/reports/quota-page.ts";
import type { ClusterDirFile, SecurityPage } from "../../../base/reports/security-page.ts";
import type { WaitBrief } from "../../../base/wait-brief.ts";

/** Takes the place of a fact that could not be read. */
export interface Unknown {
  /** Why, for example `etcdserver: permission denied`. */
  readonly unknown: string;
  /**
   * Why no connection was made, if that shows whether a process runs: the port is closed, TLS
   * fails, or it has another protocol.
   */
  readonly connection?: "refused" | "tls" | "other-protocol" | undefined;
  /**
   * Set for a member that was not asked, because no URL is known to lead to it. Its silence proves
   * nothing.
   */
  readonly isUnasked?: boolean | undefined;
}

/** Whether the fact could be read. */
export function isKnown<Fact extends object>(fact: Fact | Unknown): fact is Fact {
  return !("unknown" in fact);
}

/** The checks, in the order of a report. */
export const CHECK_NAMES = [
  "quorum",
  "members",
  "leader",
  "incidents",
  "lag",
  "learners",
  "alarms",
  "size",
  "reclaimable",
  "quotas",
  "hashes",
  "versions",
  "certificates",
  "peer-certificates",
  "authorities",
  "folder",
  "permissions",
  "disks",
  "load",
  "timeouts",
  "autopilot",
  "backup",
] as const;

export type CheckName = (typeof CHECK_NAMES)[number];

/** A cluster at one moment. */
export interface ClusterFacts {
  /** When the facts were gathered, in ISO 8601. */
  readonly time: string;
  /** The endpoints that the user has named. */
  readonly endpoints: readonly string[];
  readonly skipped: readonly CheckName[];
  readonly clusterId: string | null;
  /**
   * Why the user could not log in, which needs a quorum. The facts were then gathered without the
   * user.
   */
  readonly loginProblem: string | null;
  /**
   * Why the member list could not be read. `members` then has only those that answer at
   * `endpoints`.
   */
  readonly listProblem: string | null;
  readonly members: readonly MemberFacts[];
  /** Those of `endpoints` that belong to none of `members`. */
  readonly strayEndpoints: readonly StrayEndpoint[];
  /**
   * The highest commit index before the states of `members` were read, so that writes in between do
   * not look like lag.
   */
  readonly committedBefore: number;
  readonly certificates: readonly CertificateFacts[];
  /** One for each process with autopilot that has answered, whether its member serves or not. */
  readonly autopilot: readonly PilotFacts[];
  /** The user's own cluster directory. */
  readonly folder?: OwnFolder | undefined;
}

/** The cluster directory of the user who runs the check. */
export interface OwnFolder {
  /** Absolute. */
  readonly path: string;
  readonly files: readonly ClusterDirFile[];
  /** The serial numbers in its revocation list. */
  readonly revoked?: readonly string[] | undefined;
  /** The lines of its file `members`; empty if that file is invalid. */
  readonly members: readonly Pick<MemberFacts, "name" | "peerUrls">[];
}

/** An action of autopilot, or a wait. */
export interface JournalRow {
  /** When it began, in ISO 8601. */
  readonly at: string;
  readonly part: string;
  /** The action, or the cause of the wait. */
  readonly name: string;
  /** Null for a client that may not read the member list. */
  readonly reason: string | null;
  /**
   * The `reason` of a wait without its choices. Releases before 0.3 send neither this nor
   * `unreached`.
   */
  readonly situation?: string;
  /** The members that do not answer, and what `reason` says after their names. */
  readonly unreached?: { readonly names: string; readonly rest: string };
}

/** What autopilot tells about itself. */
export interface Journal {
  /** The member's name; null for a client that may not read the member list. */
  readonly name: string | null;
  readonly parts: readonly string[];
  readonly isServing: boolean;
  /** The newest last. */
  readonly actions: readonly JournalRow[];
  readonly waits: readonly (JournalRow & {
    readonly needsPerson: boolean;
    readonly choices?: readonly PilotChoice[];
    /**
     * The parts of `situation`. Releases before 0.7 send neither this nor `when` and `loses` of a
     * choice.
     */
    readonly brief?: WaitBrief;
  })[];
}

/** A journal, and where it was read. */
export interface PilotFacts extends Journal {
  readonly endpoint: string;
  /** The member that answers there, or else the one that has advertised this URL; null without one. */
  readonly memberId: string | null;
}

/** A command that a waiting member offers. Its texts are null for a client that may not read them. */
export interface PilotChoice {
  /** `continue` or `set-aside`. */
  readonly kind: string;
  readonly command: string | null;
  readonly effect: string | null;
  /** When it is right, and what it loses. */
  readonly when?: string;
  readonly loses?: string;
  /** Set if the member vouches that it loses no client's write. */
  readonly losesNothing?: true;
}

/** A member, whether it answers or not. */
export interface MemberFacts {
  readonly id: string;
  /** Empty if it was added and has not started yet, or if the member list is unknown. */
  readonly name: string;
  readonly peerUrls: readonly string[];
  /** Empty until it has started. */
  readonly clientUrls: readonly string[];
  readonly isLearner: boolean;
  readonly state: MemberState | Unknown;
}

/** What a member says about itself. */
export interface MemberState {
  /** Where it has answered. */
  readonly endpoint: string;
  readonly version: string;
  /** Null for etcd, and for a member whose metrics cannot be read. */
  readonly walnutVersion: string | null;
  readonly hasLeader: boolean;
  readonly isLeader: boolean;
  readonly commitIndex: number;
  readonly appliedIndex: number;
  readonly revision: number;
  /**
   * Whether it had applied everything, and was at the same index and revision, both times that it
   * was asked.
   */
  readonly isSteady: boolean;
  /** A linearizable read, which succeeds only if a quorum confirms the leader. */
  readonly read: { readonly failure: string | null } | Unknown;
  readonly dbBytes: number;
  readonly dbBytesInUse: number;
  /** `bytes` is 0 if there is no quota. */
  readonly quota: { readonly bytes: number } | Unknown;
  readonly compactRevision: number | null;
  readonly alarms: readonly Alarm[] | Unknown;
  /** Whether Walnut reports that a write to its disk hangs. */
  readonly isStalled: boolean;
  /**
   * How long its entries have not reached the others, and when it last stepped down for that, in
   * seconds since 1970. 0 for neither, and for etcd.
   */
  readonly replication: { readonly stuckSeconds: number; readonly steppedDownAt: number };
  /**
   * Why its metrics could not be read, or null. Its other pages are then missing too, and it may be
   * etcd or Walnut.
   */
  readonly pagesProblem: string | null;
  /** The members to which it has a connection; empty without metrics. */
  readonly connectedPeers: readonly string[];
  /** The durations of the last 15 minutes if `isRecent`, or else those since its start. */
  readonly disk:
    | { readonly logSyncs: Histogram; readonly commits: Histogram; readonly isRecent?: boolean }
    | Unknown;
  readonly load: Load | Unknown;
  /** Null for etcd, for an earlier release, and without metrics. */
  readonly timeouts: { readonly electionMs: number; readonly heartbeatMs: number } | null;
  /** The certificates in its metrics, which include some that no handshake shows. */
  readonly certificates: readonly OwnCertificate[];
  /** The prefix quotas in its metrics, which any user may read, by their line in the file. */
  readonly quotaLines: readonly {
    readonly line: number;
    readonly usedBytes: number;
    readonly limitBytes: number;
  }[];
  readonly hash: KeysHash | Unknown;
  /** Null without `--backup-url`. */
  readonly backup: BackupPage | null | Unknown;
  /** Null for etcd, for an earlier release, and for a user other than root. */
  readonly security: SecurityPage | null;
  /** Null for etcd, and for an earlier release. */
  readonly host: HostPage | null | Unknown;
  /** Null without a file of quotas, and for a user other than root. */
  readonly quotas: QuotaPage | null;
  /**
   * Its recent events, by the clock of `ClusterFacts.time`, and how far its own clock is ahead.
   * Null for etcd, and for an earlier release.
   */
  readonly events: (EventRecord & { readonly aheadMs?: number }) | null | Unknown;
  /**
   * From the metrics: when its process started, in milliseconds since 1970, and how many leaders it
   * has seen since.
   */
  readonly run: { readonly startedAt: number; readonly leaders: number } | null;
  /** Whether it has served a read without a certificate and without a user. */
  readonly servesAnybody: boolean;
  /** Requests for keys of the v2 API since etcd was started; 0 without metrics. */
  readonly v2Requests: number;
  /** The codes of `SWITCH_WARNINGS` that Walnut has logged since its start. */
  readonly switchWarnings: readonly string[];
}

/** Signs of overload in the metrics of a member. */
export interface Load {
  /** Proposals that have timed out since its start. */
  readonly failedWrites: number;
  /**
   * In how many of the last 15 minutes a proposal failed, and the event loop lagged. Null for etcd,
   * which does not remember that.
   */
  readonly recent: { readonly failingMinutes: number; readonly laggingMinutes: number } | null;
  /** File descriptors; null for a member without the metrics of its process. */
  readonly files: { readonly open: number; readonly max: number } | null;
}

/** A certificate that a member uses. Times are in ISO 8601. */
export interface OwnCertificate {
  /** `client` or `peer`. */
  readonly port: string;
  /** `server`, `client` or `authority`. */
  readonly use: string;
  readonly notBefore: string;
  readonly notAfter: string;
}

/** Whether no URL is known to lead to the member, so that it was not asked. */
export function isUnasked({ state }: MemberFacts): boolean {
  return !isKnown(state) && state.isUnasked === true;
}

/** Undefined if the member has not sent this page. */
export function hostOf({ state }: MemberFacts): HostPage | undefined {
  return isKnown(state) && state.host !== null && isKnown(state.host) ? state.host : undefined;
}

/** The member's security page; undefined if the member has not sent it. */
export function securityOf({ state }: MemberFacts): SecurityPage | undefined {
  return (isKnown(state) && state.security) || undefined;
}

/**
 * What a member tells about its backup. Ages are null if it knows of no such event, as on a
 * follower.
 */
export interface BackupPage {
  /** Null for a client that may not read the member list, as is a `reason`. */
  readonly url: string | null;
  /** `leader`, `stand-in` or `none`. */
  readonly duty: string;
  /** Null until the store has answered. */
  readonly isConditional: boolean | null;
  /**
   * Null for a member of an earlier release. The fingerprint of the recipients is also null without
   * encryption.
   */
  readonly isEncrypted: boolean | null;
  readonly recipientsId: string | null;
  /**
   * An automatic restore of the last day: its time, and the time and the last entry of its state.
   * Milliseconds since 1970.
   */
  readonly restore: {
    readonly at: number;
    readonly stateAt: number;
    readonly index: number;
  } | null;
  readonly timeline: number;
  readonly lastIndex: number;
  readonly lagSeconds: number;
  readonly uploadAgeSeconds: number | null;
  readonly snapshotAgeSeconds: number | null;
  readonly rehearsalAgeSeconds: number | null;
  /** `restored`, `checked` or `failed`. */
  readonly rehearsalOutcome: string | null;
  readonly rehearsalOverdueSeconds: number;
  /** Since this process last found that entries were deleted before their upload. */
  readonly gapAgeSeconds?: number | null;
  /** The backup's end when the member last looked it up in the store. */
  readonly seen?: Readonly<{
    timeline: number;
    timelineId: string;
    index: number;
    ageSeconds: number;
  }> | null;
  /**
   * Whether a leader has just found its newest state in the store: `yes`, `no` or `unknown`. Null
   * for a member of an earlier release.
   */
  readonly stored?: string | null;
  readonly problems: readonly BackupProblem[];
}

export interface BackupProblem {
  readonly task: string;
  readonly code: string;
  readonly reason: string | null;
  /** For `BACKUP_OTHER_CLUSTER`. */
  readonly rejection?: Rejection<string>;
}

/** Undefined if the member has no backup, or that is unknown. */
export function backupOf({ state }: MemberFacts): BackupPage | undefined {
  return isKnown(state) && state.backup !== null && isKnown(state.backup)
    ? state.backup
    : undefined;
}

/** An alarm of the cluster. */
export interface Alarm {
  /** `NOSPACE` or `CORRUPT`. */
  readonly type: string;
  /** The member for which it was raised; null if that is not known. */
  readonly member: string | null;
}

/** Durations, counted by their length. */
export interface Histogram {
  readonly count: number;
  /** In ascending order; each counts the durations up to its bound. */
  readonly buckets: readonly { readonly upToMs: number; readonly count: number }[];
}

/**
 * The hash of all versions of keys from `compactRevision` to `revision`. Only hashes with the same
 * two revisions can be compared.
 */
export interface KeysHash {
  readonly value: number;
  readonly revision: number;
  readonly compactRevision: number;
}

/** An endpoint that does not answer, or answers as a member that is not in the member list. */
export interface StrayEndpoint {
  readonly endpoint: string;
  readonly answer: { readonly id: string; readonly clusterId: string | null } | Unknown;
  /** Its name, if it has no leader, and has the peer URL of a member in the list. */
  readonly leftOverName?: string | undefined;
}

/** A certificate that a port has sent, or that is in a file of the client's flags. */
export interface CertificateFacts {
  /**
   * `server` is that of a client URL, `peer` that of a peer URL, `outgoing` that with which a
   * member connects to peers, `client` that of `--cert`, `authority` one of `--cacert` or of a
   * member, `seen` that of a client which a member has seen.
   */
  readonly use: "server" | "peer" | "outgoing" | "client" | "authority" | "seen";
  /** The URL, or the flag. */
  readonly place: string;
  /** Set for the certificate of a member or client that is an authority itself. */
  readonly canSign?: boolean;
  /** The authority that has signed it; set for the first certificate of a chain. */
  readonly issuer?: string;
  /** Times are in ISO 8601. */
  readonly validity:
    | { readonly subject: string; readonly notBefore: string; readonly notAfter: string }
    | Unknown;
}

/** The version of etcd that a member is or acts as, and that of Walnut. */
export function versionText({
  version,
  walnutVersion,
}: Pick<MemberState, "version" | "walnutVersion">): string {
  return walnutVersion === null ? version : `${version} (Walnut ${walnutVersion})`;
}
