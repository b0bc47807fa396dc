/**
 * What the API sees of a member: the parts that serve clients, with the methods that it calls. The
 * types are picked from the classes of the parts, so that "go to definition" leads to the code.
 *
 * The `api` module has decoded and checked each request before it arrives here. Each response has a
 * complete header. Any call may reject with a `CodedError`, such as this module's `RequestError` or
 * the store's `MvccError`, which the API maps to etcd's status and text.
 */
import type { ClusterRequests } from "./cluster/cluster-requests.ts";
import type { Leadership } from "./cluster/leadership.ts";
import type { OwnVersion } from "./cluster/own-version.ts";
import type { AccessChecks, AuthCalls } from "./contract.ts";
import type { KeyReads } from "./keys/key-reads.ts";
import type { KeyWrites } from "./keys/key-writes.ts";
import type { LeaseRequests } from "./leases/lease-requests.ts";
import type { LoggedRequests } from "./log/logged-requests.ts";
import type { MaintenanceRequests } from "./maintenance/maintenance-requests.ts";
import type { StoredFiles } from "./maintenance/stored-files.ts";
import type { PrefixQuotas } from "./quotas/prefix-quotas.ts";
import type { OpenStreams } from "./watches/open-streams.ts";
import type { WatchStreams } from "./watches/watch-streams.ts";
import type { WorkMemory } from "../../base/platform/work-memory.ts";

export interface MemberServices {
  readonly memberId: bigint;
  readonly clusterId: bigint;
  readonly name: string;
  /** The limits against which the API checks each request. */
  readonly limits: { readonly requestBytesMax: number; readonly txnOperationsMax: number };
  /** Undefined without a memory limit. */
  readonly memory?: WorkMemory | undefined;

  readonly reads: Pick<
    KeyReads,
    | "range"
    | "readRange"
    | "rangeStream"
    | "readRangeStream"
    | "sendingBytes"
    | "getWithCallback"
    | "rangeWithCallback"
    | "readTxn"
    | "probe"
  >;
  readonly writes: Pick<
    KeyWrites,
    "put" | "putWithCallback" | "deleteRange" | "txn" | "txnWithCallback" | "compact"
  >;
  /** Undefined without a file of quotas. */
  readonly quotas?: Pick<PrefixQuotas, "report"> | undefined;
  readonly leases: Pick<
    LeaseRequests,
    "leaseGrant" | "leaseRevoke" | "leaseKeepAliveWithCallback" | "leaseTimeToLive" | "leaseLeases"
  >;
  readonly watches: Pick<WatchStreams, "open">;
  readonly streams: Pick<OpenStreams, "add">;
  readonly cluster: Pick<
    ClusterRequests,
    | "memberList"
    | "memberAdd"
    | "memberRemove"
    | "memberUpdate"
    | "memberPromote"
    | "moveLeader"
    | "downgrade"
    | "clusterVersion"
    | "isLearner"
  >;
  readonly maintenance: Pick<
    MaintenanceRequests,
    | "alarm"
    | "alarms"
    | "status"
    | "hash"
    | "hashKv"
    | "hasSeenWrongSum"
    | "hasSeenDamagedPage"
    | "defragment"
    | "snapshot"
  >;
  /** What the service Log needs to serve the files of the log. */
  readonly files: Pick<StoredFiles, "disk" | "layout" | "outcomes" | "appliedIndex" | "logEnd">;
  readonly auth: AuthCalls;
  /** Checks the permissions for calls that have no log entry. */
  readonly access: AccessChecks;

  // The API reads the member's state from these parts, for example for the header of a response.
  readonly requests: Pick<LoggedRequests, "header">;
  readonly leadership: Pick<Leadership, "leader">;
  readonly ownVersion: Pick<OwnVersion, "version" | "report">;
}
