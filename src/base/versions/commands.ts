/**
 * How the output of `etcdctl` and `etcdutl` differs between versions. Walnut always has the
 * commands and flags of all versions.
 */
import type { EtcdVersion } from "./server.ts";

/**
 * The version that the commands act as without `--emulate`. It does not follow the server's
 * version, because scripts parse the output.
 */
export const DEFAULT_COMMAND_VERSION: EtcdVersion = "3.5";

export interface CommandBehaviour {
  /** Global flags that `--debug` does not print, because this version of etcdctl does not have them. */
  readonly flagsOmittedFromDebug: readonly string[];
  /** Whether `--insecure-skip-tls-verify` alone selects TLS for endpoints without a scheme. */
  readonly skipVerifySelectsTls: boolean;
  /** Whether `completion` without a known shell is an error. Otherwise it shows the help. */
  readonly completionNeedsShell: boolean;

  /**
   * How tables are drawn. `ascii` uses `+--+`, and wraps long cells. `box` uses `┌──┐`, and never
   * wraps a cell.
   */
  readonly tableStyle: "ascii" | "box";
  /** Whether `--hex` applies to the IDs of clusters, members and leases in the format `fields`. */
  readonly fieldsShowHexIds: boolean;
  /** Whether the format `fields` prints the revision of a header even if it is 0. */
  readonly fieldsShowZeroRevision: boolean;
  /**
   * Which `member` commands print hexadecimal IDs in JSON with `--hex`. With `all`, empty fields
   * are also omitted, and learners are marked.
   */
  readonly hexMemberJson: "list" | "all";
  /** The name of the client URLs in the JSON of `member list --hex`. */
  readonly hexClientUrlsName: "clientURLS" | "clientURLs";
  /** Whether the JSON of `watch` has the field `CancelReason`. */
  readonly watchJsonHasCancelReason: boolean;
  /**
   * Whether the JSON of `endpoint status`, `hashkv` and `health` is `null` if no endpoint has
   * responded. Otherwise it is `[]`.
   */
  readonly noEndpointsAreNull: boolean;
  /** Whether a line of `alarm list` ends with a space. */
  readonly alarmEndsWithSpace: boolean;

  /**
   * How long `del KEY END` without `--range` waits, so that the user can interrupt it. If this is
   * 0, the command only announces that 3.6 will wait.
   */
  readonly rangeDeleteDelayMs: number;
  /**
   * Whether `endpoint status` shows the storage version, the size in use, the quota and the state
   * of a downgrade.
   */
  readonly statusShowsStorage: boolean;
  /** Whether `endpoint hashkv` shows the revision of the hash. */
  readonly hashShowsRevision: boolean;
  /** Whether `defrag` shows how long it took. */
  readonly defragShowsTime: boolean;
  /** Whether `member add --learner` prints `added as learner`. */
  readonly memberAddNamesLearner: boolean;
  /**
   * Whether `role get root` shows that the role has all keys. If so, `role get` also does not call
   * a range from the empty key on a prefix.
   */
  readonly roleShowsAllKeys: boolean;
  /** The highest `--rev` with which `make-mirror` copies all keys first. */
  readonly mirrorCopiesUpToRevision: number;

  /** The error of `snapshot save` without a file name. */
  readonly snapshotSaveUsage: string;
  /** Whether `snapshot save` and `snapshot status` show the version of the snapshot. */
  readonly snapshotShowsVersion: boolean;
  /**
   * What `snapshot status` counts as keys: the rows of all buckets, or the keys that a client would
   * get.
   */
  readonly snapshotCounts: "rows" | "keys";
  /**
   * The default of `--timeout` for `defrag --data-dir`, which waits that long for a member to close
   * the file. 0 means no limit.
   */
  readonly defragLockTimeoutMs: number;
  /** The newest storage version that `migrate` converts from and to without `--force`. */
  readonly newestStorageVersion: string;
  /**
   * Whether `elect --listen` prints `more` and `count` as the server has sent them. They come from
   * the read of all candidates, and appear when the leader changes its proposal. Otherwise both
   * fields are cleared.
   */
  readonly observerCountsCandidates: boolean;
}

const V3_5: CommandBehaviour = {
  flagsOmittedFromDebug: ["max-request-bytes", "max-recv-bytes", "auth-jwt-token"],
  skipVerifySelectsTls: false,
  completionNeedsShell: false,
  tableStyle: "ascii",
  fieldsShowHexIds: false,
  fieldsShowZeroRevision: true,
  hexMemberJson: "list",
  hexClientUrlsName: "clientURLS",
  watchJsonHasCancelReason: false,
  noEndpointsAreNull: false,
  alarmEndsWithSpace: true,
  rangeDeleteDelayMs: 0,
  statusShowsStorage: false,
  hashShowsRevision: false,
  defragShowsTime: false,
  memberAddNamesLearner: false,
  roleShowsAllKeys: false,
  mirrorCopiesUpToRevision: 0,
  snapshotSaveUsage: "snapshot save expects one argument",
  snapshotShowsVersion: false,
  snapshotCounts: "rows",
  defragLockTimeoutMs: 0,
  // etcdutl 3.5 has no `migrate` that would set a limit.
  newestStorageVersion: "3.7.0",
  observerCountsCandidates: true,
};

const V3_6: CommandBehaviour = {
  ...V3_5,
  flagsOmittedFromDebug: ["auth-jwt-token"],
  skipVerifySelectsTls: true,
  completionNeedsShell: true,
  fieldsShowHexIds: true,
  fieldsShowZeroRevision: false,
  hexClientUrlsName: "clientURLs",
  noEndpointsAreNull: true,
  rangeDeleteDelayMs: 2_000,
  statusShowsStorage: true,
  hashShowsRevision: true,
  defragShowsTime: true,
  memberAddNamesLearner: true,
  roleShowsAllKeys: true,
  mirrorCopiesUpToRevision: 1,
  snapshotSaveUsage: "snapshot save expects one argument <filename>",
  snapshotShowsVersion: true,
  snapshotCounts: "keys",
  newestStorageVersion: "3.6.0",
};

const V3_7: CommandBehaviour = {
  ...V3_6,
  flagsOmittedFromDebug: [],
  tableStyle: "box",
  hexMemberJson: "all",
  watchJsonHasCancelReason: true,
  alarmEndsWithSpace: false,
  defragLockTimeoutMs: 10_000,
  observerCountsCandidates: false,
  newestStorageVersion: "3.7.0",
};

/** The behaviour of the commands of each version. */
export const COMMANDS: Readonly<Record<EtcdVersion, CommandBehaviour>> = {
  "3.5": V3_5,
  "3.6": V3_6,
  "3.7": V3_7,
};
