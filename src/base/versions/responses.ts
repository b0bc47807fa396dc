/** How the responses to clients depend on the server version. Nothing here changes the WAL or `db`. */
import type { EtcdVersion } from "./server.ts";

export interface ResponseBehaviour {
  // ---- permissions and tokens
  /** Who may call Status while authentication is enabled. */
  readonly statusCaller: "root" | "any user";
  /** Who may call AuthStatus while authentication is enabled. */
  readonly authStatusCaller: "root" | "anyone";
  /** Whether `Bearer ` before a token is ignored. Websockets always send it. */
  readonly acceptsBearerPrefix: boolean;
  /** Whether a JWT is rejected before the time in its claim `iat`. */
  readonly checksTokenIssueTime: boolean;
  /**
   * Whether RoleGet for `root` returns the permission for all keys. Otherwise it returns the
   * permissions that were granted.
   */
  readonly showsRootPermission: boolean;

  // ---- errors
  /**
   * Whether Hash, HashKV, Defragment and Snapshot reject an unauthorized caller with the usual gRPC
   * status. Otherwise the status is UNKNOWN.
   */
  readonly maintenanceHasAuthStatus: boolean;
  /**
   * The codes of the errors whose status is FAILED_PRECONDITION, where 3.5 has UNAVAILABLE. Clients
   * do not retry such calls.
   */
  readonly failedPreconditions: readonly string[];
  /** Whether a range with an unknown sort order is rejected. Otherwise it is not sorted. */
  readonly rejectsUnknownSortOrder: boolean;
  /** Whether a call is rejected if its metadata `client-api-version` is not UTF-8. */
  readonly checksClientVersion: boolean;
  /**
   * The reason that is given for every request that cannot be decoded. If it is undefined, each
   * kind of fault has its own reason.
   */
  readonly malformedReason: string | undefined;
  /**
   * Whether errors of the JSON gateway also have the fields of grpc-gateway 1: `error`,
   * `grpc_code`, `http_code`.
   */
  readonly hasOldGatewayFields: boolean;
  /**
   * The HTTP status of the redirect from a path such as `/v3//kv/put`. After 307, a client repeats
   * its POST.
   */
  readonly redirectStatus: 301 | 307;

  // ---- keys
  /**
   * Whether key-values include their lease when `keys_only` is set. They always include it when
   * they are sorted by value.
   */
  readonly keysOnlyHasLease: boolean;
  /**
   * Whether all puts of a transaction are checked before its ranges. This decides which of several
   * errors is returned.
   */
  readonly checksPutsFirst: boolean;
  /**
   * Whether a put in a transaction has its lease checked before the existence of the key whose
   * value it keeps.
   */
  readonly checksLeaseFirst: boolean;

  // ---- maintenance
  /** Whether each message of a snapshot has the storage version. */
  readonly snapshotHasVersion: boolean;
  /** Whether the text of an alarm in Status ends with a space. */
  readonly alarmEndsWithSpace: boolean;

  // ---- metrics
  /** The metrics that other versions have, but this version lacks. */
  readonly absentMetrics: readonly string[];
  /** Whether requests are timed for `etcd_server_request_duration_seconds`. */
  readonly timesRequests: boolean;
  /** Whether the metrics have the series for RangeStream before its first call. */
  readonly listsRangeStream: boolean;
  /** Whether a unary call that fails counts in `grpc_server_msg_sent_total`. */
  readonly countsErrorsAsSent: boolean;
}

const METRICS_SINCE_3_6 = [
  "etcd_debugging_server_alarms",
  "etcd_network_known_peers",
  "etcd_server_range_duration_seconds",
];
const METRICS_SINCE_3_7 = [
  "etcd_server_request_duration_seconds",
  "etcd_debugging_server_watch_send_loop_watch_stream_duration_seconds",
  "etcd_debugging_server_watch_send_loop_watch_stream_duration_per_event_seconds",
  "etcd_debugging_server_watch_send_loop_control_stream_duration_seconds",
  "etcd_debugging_server_watch_send_loop_progress_duration_seconds",
];
const METRICS_UNTIL_3_5 = ["etcd_debugging_mvcc_range_total"];

const V3_5: ResponseBehaviour = {
  statusCaller: "root",
  authStatusCaller: "root",
  acceptsBearerPrefix: false,
  checksTokenIssueTime: true,
  showsRootPermission: false,
  maintenanceHasAuthStatus: false,
  failedPreconditions: [],
  rejectsUnknownSortOrder: false,
  checksClientVersion: false,
  malformedReason: undefined,
  hasOldGatewayFields: true,
  redirectStatus: 301,
  keysOnlyHasLease: true,
  checksPutsFirst: true,
  checksLeaseFirst: false,
  snapshotHasVersion: false,
  alarmEndsWithSpace: true,
  absentMetrics: [...METRICS_SINCE_3_6, ...METRICS_SINCE_3_7],
  timesRequests: false,
  listsRangeStream: false,
  countsErrorsAsSent: false,
};

const V3_6: ResponseBehaviour = {
  ...V3_5,
  statusCaller: "any user",
  acceptsBearerPrefix: true,
  checksTokenIssueTime: false,
  showsRootPermission: true,
  maintenanceHasAuthStatus: true,
  failedPreconditions: ["API_NOT_FOR_LEARNER", "SERVER_NO_CLUSTER_VERSION"],
  rejectsUnknownSortOrder: true,
  checksClientVersion: true,
  hasOldGatewayFields: false,
  redirectStatus: 307,
  checksPutsFirst: false,
  snapshotHasVersion: true,
  absentMetrics: [...METRICS_UNTIL_3_5, ...METRICS_SINCE_3_7],
  countsErrorsAsSent: true,
};

const V3_7: ResponseBehaviour = {
  ...V3_6,
  authStatusCaller: "anyone",
  malformedReason: "proto: cannot parse invalid wire-format data",
  keysOnlyHasLease: false,
  checksLeaseFirst: true,
  alarmEndsWithSpace: false,
  absentMetrics: METRICS_UNTIL_3_5,
  timesRequests: true,
  listsRangeStream: true,
};

/** The behaviour of each server version. */
export const RESPONSE_BEHAVIOURS: Readonly<Record<EtcdVersion, ResponseBehaviour>> = {
  "3.5": V3_5,
  "3.6": V3_6,
  "3.7": V3_7,
};
