/** All that `doctor` has gathered about a running cluster. `readers/cluster/facts.ts` has the parts. */
import type {
  OwnClusterDir,
  AutopilotFacts,
  MemberFacts,
  StrayEndpoint,
  CertificateFacts,
} from "../../../readers/cluster/facts.ts";
import type { CheckName } from "./check-names.ts";

/** The state of a cluster at one point in time. */
export interface ClusterFacts {
  /** When the facts were gathered, in ISO 8601. */
  readonly time: string;
  /** The endpoints that the user has named. */
  readonly endpoints: readonly string[];
  /** The checks that the user has turned off with `--skip`. */
  readonly skipped: readonly CheckName[];
  /** Null if no member has reported the ID. */
  readonly clusterId: string | null;
  /**
   * Why the user could not log in, or null. A login needs a quorum. If it fails, the facts are
   * gathered without the user.
   */
  readonly loginProblem: string | null;
  /**
   * Why the member list could not be read, or null. Without the list, `members` has only the
   * members that respond at `endpoints`.
   */
  readonly listProblem: string | null;
  readonly members: readonly MemberFacts[];
  /** The items of `endpoints` that belong to none of `members`. */
  readonly strayEndpoints: readonly StrayEndpoint[];
  /**
   * The highest commit index that any member had before the states of `members` were read. Lag is
   * measured against it, so that writes during the check do not look like lag.
   */
  readonly committedBefore: number;
  readonly certificates: readonly CertificateFacts[];
  /** The report of each process that runs autopilot, whether its member serves or not. */
  readonly autopilot: readonly AutopilotFacts[];
  /** The user's own cluster directory, if the check runs with `--cluster-dir`. */
  readonly folder?: OwnClusterDir | undefined;
}
