/**
 * The facts that `walnut doctor --endpoints` knows about a running cluster. `gather/` reads these
 * facts, and `judgeCluster` judges them. They are plain values that survive JSON. IDs are
 * hexadecimal, as etcd prints them.
 *
 * A fact that could not be read is an `Unknown` with the reason. It is never a default value that
 * would look healthy.
 *
 * Besides etcd's API and `/metrics`, Walnut serves "pages": JSON documents under `/walnut/` on its
 * client port. etcd has none of them, and an earlier release of Walnut may lack some.
 *
 * Autopilot is the mode in which members free space, replace wiped members and repair damage by
 * themselves. A cluster directory has a cluster's addresses, settings and private keys, and is
 * written by `walnut init`. docs/reference/glossary.md has the terms of the backup.
 */
import type { Rejection } from "../../server/reports/backup-rejection.ts";
import type { HostPage } from "../../server/reports/host-page.ts";
import type { EventRecord } from "../../server/reports/incidents/events.ts";
import type { QuotaPage } from "../../server/reports/quota-page.ts";
import type { ClusterDirFile, SecurityPage } from "../../server/reports/security-page.ts";
import type { WaitBrief } from "../../server/reports/wait-brief.ts";

/** Takes the place of a fact that could not be read. */
export interface Unknown {
  /** The reason, for example `etcdserver: permission denied`. */
  readonly unknown: string;
  /**
   * How the connection has failed, if that shows whether a process runs: the port is closed, TLS
   * fails, or the port speaks another protocol.
   */
  readonly connection?: "refused" | "tls" | "other-protocol" | undefined;
  /**
   * Set for a member that was not asked, because no URL is known to lead to it. The silence of such
   * a member proves nothing.
   */
  readonly isUnasked?: boolean | undefined;
}

/** Whether the fact could be read. */
export function isKnown<Fact extends object>(fact: Fact | Unknown): fact is Fact {
  return !("unknown" in fact);
}

/** The cluster directory of the user who runs the check. */
export interface OwnClusterDir {
  /** The absolute path of the directory. */
  readonly path: string;
  readonly files: readonly ClusterDirFile[];
  /** The serial numbers in the directory's revocation list. */
  readonly revoked?: readonly string[] | undefined;
  /** The lines of the directory's file `members`. The list is empty if that file is invalid. */
  readonly members: readonly Pick<MemberFacts, "name" | "peerUrls">[];
}

/** An action that autopilot has taken, or a wait: something that keeps it from acting. */
export interface JournalRow {
  /** When the action or the wait began, in ISO 8601. */
  readonly at: string;
  /** The part of autopilot that acts or waits. */
  readonly part: string;
  /** The code of the action, or of the cause of the wait. */
  readonly name: string;
  /** The explanation in words. It is null for a client that may not read the member list. */
  readonly reason: string | null;
  /**
   * The `reason` of a wait without the text of its choices, the commands that it offers. Releases
   * before 0.3 send neither this field nor `unreached`.
   */
  readonly situation?: string;
  /** The names of the members that do not respond, and what `reason` says after those names. */
  readonly unreached?: { readonly names: string; readonly rest: string };
}

/** A wait of autopilot, with what a person can do about it. */
export interface JournalWait extends JournalRow {
  /** Whether the wait lasts until a person acts. */
  readonly needsPerson: boolean;
  readonly choices?: readonly AutopilotChoice[];
  /**
   * The text of `situation`, divided into fields. Releases before 0.7 send neither this field, nor
   * `when` and `loses` of a choice.
   */
  readonly brief?: WaitBrief;
}

/** What autopilot reports about itself on the page `/walnut/autopilot`. */
export interface Journal {
  /** The member's name. It is null for a client that may not read the member list. */
  readonly name: string | null;
  /** The parts of autopilot that are enabled. */
  readonly parts: readonly string[];
  readonly isServing: boolean;
  /** The recent actions, with the newest last. */
  readonly actions: readonly JournalRow[];
  readonly waits: readonly JournalWait[];
}

/** The journal of one process that runs autopilot, and where it was read. */
export interface AutopilotFacts extends Journal {
  readonly endpoint: string;
  /**
   * The member that responds at the endpoint, or else the silent member that the endpoint stands
   * for. It is null if there is no such member.
   */
  readonly memberId: string | null;
}

/** A command that a waiting member offers. Its texts are null for a client that may not read them. */
export interface AutopilotChoice {
  /** The subcommand of `walnut autopilot`: `continue` or `set-aside`. */
  readonly kind: string;
  readonly command: string | null;
  /** What the command does, as the rest of a sentence that begins with "It". */
  readonly effect: string | null;
  /** When this choice is the right choice. */
  readonly when?: string;
  /** What this choice loses. */
  readonly loses?: string;
  /** Set if the member guarantees that the choice loses no write of a client. */
  readonly losesNothing?: true;
}

/** A member, whether it responds or not. */
export interface MemberFacts {
  readonly id: string;
  /** The name is empty if the member was added and has not started, or without a member list. */
  readonly name: string;
  readonly peerUrls: readonly string[];
  /** The list is empty until the member's first start. */
  readonly clientUrls: readonly string[];
  readonly isLearner: boolean;
  readonly state: MemberState | Unknown;
}

/** What a member reports about itself. */
export interface MemberState {
  /** The URL at which the member has responded. */
  readonly endpoint: string;
  /** The version of etcd that the member runs, or acts as. */
  readonly version: string;
  /** Null for etcd, and for a member whose metrics cannot be read. */
  readonly walnutVersion: string | null;
  readonly hasLeader: boolean;
  readonly isLeader: boolean;
  readonly commitIndex: number;
  readonly appliedIndex: number;
  readonly revision: number;
  /**
   * Whether the member was idle: it had applied all committed entries, and its index and revision
   * were the same both times that it was asked. The revision then belongs to that exact index.
   */
  readonly isSteady: boolean;
  /**
   * The result of a linearizable read, which succeeds only if a quorum confirms the leader.
   * `failure` is null after a success.
   */
  readonly read: { readonly failure: string | null } | Unknown;
  readonly dbBytes: number;
  readonly dbBytesInUse: number;
  /** The quota of `db`. `bytes` is 0 if there is no quota. */
  readonly quota: { readonly bytes: number } | Unknown;
  /** Null if the metrics do not show the revision of the last compaction. */
  readonly compactRevision: number | null;
  readonly alarms: readonly Alarm[] | Unknown;
  /** Whether Walnut reports that a write to its disk hangs. */
  readonly isStalled: boolean;
  /**
   * For how long the member, as the leader, has failed to replicate its entries, and when it last
   * stepped down for that reason, in seconds since 1970. Each is 0 if that has not happened, and
   * for etcd.
   */
  readonly replication: { readonly stuckSeconds: number; readonly steppedDownAt: number };
  /**
   * Why the member's metrics could not be read, or null. Its pages are then missing too, and it may
   * be either etcd or Walnut.
   */
  readonly pagesProblem: string | null;
  /** The IDs of the members to which this member is connected. The list is empty without metrics. */
  readonly connectedPeers: readonly string[];
  /**
   * The durations of the log's syncs and of the commits of `db`. They cover the last 15 minutes if
   * `isRecent` is set, and otherwise the time since the member's start.
   */
  readonly disk:
    | { readonly logSyncs: Histogram; readonly commits: Histogram; readonly isRecent?: boolean }
    | Unknown;
  readonly load: Load | Unknown;
  /** Raft's timeouts. They are null for etcd, for an earlier release, and without metrics. */
  readonly timeouts: { readonly electionMs: number; readonly heartbeatMs: number } | null;
  /**
   * The certificates in the member's metrics. They include certificates that no TLS handshake
   * shows.
   */
  readonly certificates: readonly OwnCertificate[];
  /**
   * The prefix quotas in the member's metrics. Any user may read the metrics, so they name each
   * quota only by its line in the quota file.
   */
  readonly quotaLines: readonly {
    readonly line: number;
    readonly usedBytes: number;
    readonly limitBytes: number;
  }[];
  readonly hash: KeysHash | Unknown;
  /** The page on the backup. It is null for a member without `--backup-url`. */
  readonly backup: BackupPage | null | Unknown;
  /** The security page. It is null for etcd, for an earlier release, and unless the user is root. */
  readonly security: SecurityPage | null;
  /** The page on the member's machine. It is null for etcd, and for an earlier release. */
  readonly host: HostPage | null | Unknown;
  /** The page on prefix quotas. It is null without a quota file, and unless the user is root. */
  readonly quotas: QuotaPage | null;
  /**
   * The member's recent events, converted to the clock of `ClusterFacts.time`. `aheadMs` says how
   * far the member's own clock is ahead. It is null for etcd, and for an earlier release.
   */
  readonly events: (EventRecord & { readonly aheadMs?: number }) | null | Unknown;
  /**
   * When the member's process started, in milliseconds since 1970, and how many leaders it has seen
   * since then. It is null if the metrics do not show both.
   */
  readonly run: { readonly startedAt: number; readonly leaders: number } | null;
  /** Whether the member has served a read without a certificate and without a user. */
  readonly servesAnybody: boolean;
  /** The number of requests for keys of the v2 API since etcd's start. It is 0 without metrics. */
  readonly v2Requests: number;
  /**
   * The codes of the warnings about a switch from etcd that Walnut has logged since its start
   * (`base/versions/switch-warnings.ts`).
   */
  readonly switchWarnings: readonly string[];
}

/** The metrics that show whether a member is overloaded. */
export interface Load {
  /** The number of proposals that have timed out since the member's start. */
  readonly failedWrites: number;
  /**
   * In how many of the last 15 minutes a proposal failed, and in how many the event loop lagged. It
   * is null for etcd, which does not record that.
   */
  readonly recent: { readonly failingMinutes: number; readonly laggingMinutes: number } | null;
  /** The file descriptors. It is null if the member does not report the metrics of its process. */
  readonly files: { readonly open: number; readonly max: number } | null;
}

/** A certificate that a member uses, according to its metrics. Times are in ISO 8601. */
export interface OwnCertificate {
  /** The port that uses the certificate: `client` or `peer`. */
  readonly port: string;
  /** The certificate's role at that port: `server`, `client` or `authority`. */
  readonly use: string;
  readonly notBefore: string;
  readonly notAfter: string;
}

/** Whether the member was not asked, because no URL is known to lead to it. */
export function isUnasked({ state }: MemberFacts): boolean {
  return !isKnown(state) && state.isUnasked === true;
}

/** Returns the member's page on its machine, or undefined if it has not sent that page. */
export function hostPageOf({ state }: MemberFacts): HostPage | undefined {
  if (!isKnown(state) || state.host === null) return undefined;
  return isKnown(state.host) ? state.host : undefined;
}

/** Returns the member's security page, or undefined if it has not sent that page. */
export function securityPageOf({ state }: MemberFacts): SecurityPage | undefined {
  if (!isKnown(state)) return undefined;
  return state.security ?? undefined;
}

/**
 * What a member reports about its continuous backup. The age of an event is null if the member
 * knows of no such event, as on a follower.
 */
export interface BackupPage {
  /** The backup's URL. It is null for a client that may not read the member list. */
  readonly url: string | null;
  /**
   * Why the member uploads: as the `leader`, or as a `stand-in` while it has no leader. It is
   * `none` if the member does not upload.
   */
  readonly duty: string;
  /** Whether the backup storage supports conditional writes. It is null until that is known. */
  readonly isConditional: boolean | null;
  /** Null for a member of an earlier release. */
  readonly isEncrypted: boolean | null;
  /**
   * A fingerprint of the keys for which the backup is encrypted. It is null without encryption, and
   * for a member of an earlier release.
   */
  readonly recipientsId: string | null;
  /**
   * An automatic restore within the last day: when it took place, and the time and the last entry
   * of the restored state. Times are in milliseconds since 1970.
   */
  readonly restore: {
    readonly at: number;
    readonly stateAt: number;
    readonly index: number;
  } | null;
  /**
   * The number of the backup's current timeline, and the last entry that the backup has. A timeline
   * is one unbroken history in the backup. Its number is 0 if the member does not know it.
   */
  readonly timeline: number;
  readonly lastIndex: number;
  /** For how long the backup has lacked writes of the cluster. */
  readonly lagSeconds: number;
  readonly uploadAgeSeconds: number | null;
  readonly snapshotAgeSeconds: number | null;
  /** The age of the last rehearsal, in which the leader tries whether the backup can be restored. */
  readonly rehearsalAgeSeconds: number | null;
  /** How the last rehearsal has ended: `restored`, `checked` or `failed`. */
  readonly rehearsalOutcome: string | null;
  /** For how long the next rehearsal has been due, or 0 if none is due. */
  readonly rehearsalOverdueSeconds: number;
  /**
   * The time since this process last found a gap: points in time that cannot be restored, because
   * entries or objects of the backup are lost.
   */
  readonly gapAgeSeconds?: number | null;
  /**
   * The end of the backup, as the member has last read it from the backup storage. `timeline` is 0
   * if the storage had no backup.
   */
  readonly seen?: Readonly<{
    timeline: number;
    timelineId: string;
    index: number;
    ageSeconds: number;
  }> | null;
  /**
   * Whether a leader has just found its newest upload in the backup storage: `yes`, `no` or
   * `unknown`. It is null for a member of an earlier release.
   */
  readonly stored?: string | null;
  readonly problems: readonly BackupProblem[];
}

/** A task of the backup that currently fails. */
export interface BackupProblem {
  readonly task: string;
  /** The code of the error, such as `BACKUP_UNREACHABLE`. */
  readonly code: string;
  /** The error in words. It is null for a client that may not read the member list. */
  readonly reason: string | null;
  /** Why the backup rejects this cluster, if the code is `BACKUP_OTHER_CLUSTER`. */
  readonly rejection?: Rejection<string>;
}

/** Returns the member's page on its backup, or undefined if it has none, or that is unknown. */
export function backupPageOf({ state }: MemberFacts): BackupPage | undefined {
  if (!isKnown(state) || state.backup === null) return undefined;
  return isKnown(state.backup) ? state.backup : undefined;
}

/** An alarm of the cluster. */
export interface Alarm {
  /** The type is `NOSPACE` or `CORRUPT`. */
  readonly type: string;
  /** The ID of the member for which the alarm was raised, or null if that is unknown. */
  readonly member: string | null;
}

/** A histogram of durations. */
export interface Histogram {
  /** The number of all durations. */
  readonly count: number;
  /** The buckets in ascending order. As in Prometheus, each counts all durations up to its bound. */
  readonly buckets: readonly { readonly upToMs: number; readonly count: number }[];
}

/**
 * The result of etcd's `HashKV`: a hash of all versions of keys from `compactRevision` to
 * `revision`. Only hashes with the same two revisions can be compared.
 */
export interface KeysHash {
  readonly value: number;
  readonly revision: number;
  readonly compactRevision: number;
}

/** An endpoint that stands for no listed member. It is silent, or responds as another member. */
export interface StrayEndpoint {
  readonly endpoint: string;
  /** The member that has responded at the endpoint. */
  readonly answer: { readonly id: string; readonly clusterId: string | null } | Unknown;
  /**
   * The name of that member, if it is left over from a former cluster: it has no leader, and has
   * the peer URL of a listed member.
   */
  readonly leftOverName?: string | undefined;
  /** The endpoint at which another server has responded with the same IDs as this server. */
  readonly sameIdsAt?: string | undefined;
}

/** What a certificate is used for. */
export type CertificateUse =
  /** A member presents it at a client URL. */
  | "server"
  /** A member presents it at a peer URL. */
  | "peer"
  /** A member connects to its peers with it. */
  | "outgoing"
  /** It is in the user's `--cert`. */
  | "client"
  /** It is an authority in the user's `--cacert`, or an authority of a member. */
  | "authority"
  /** A member has seen a client use it. */
  | "seen";

/** A certificate that a port has sent, that a member reports, or that the user's flags name. */
export interface CertificateFacts {
  readonly use: CertificateUse;
  /** Where the certificate was found: a URL, a flag, or a description in words. */
  readonly place: string;
  /** Set for the certificate of a member or a client that could sign other certificates. */
  readonly canSign?: boolean;
  /** The authority that has signed the certificate. It is set for the first of a chain. */
  readonly issuer?: string;
  /** The subject and the period of validity, with times in ISO 8601. */
  readonly validity:
    | { readonly subject: string; readonly notBefore: string; readonly notAfter: string }
    | Unknown;
}

/** Describes the version of etcd that a member runs or acts as, and its release of Walnut. */
export function versionText({
  version,
  walnutVersion,
}: Pick<MemberState, "version" | "walnutVersion">): string {
  return walnutVersion === null ? version : `${version} (Walnut ${walnutVersion})`;
}
