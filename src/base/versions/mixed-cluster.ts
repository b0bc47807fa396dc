/**
 * Judges whether Walnut can safely share a cluster with given releases of etcd. If two members
 * apply an entry differently, their data diverges, and no error shows it.
 *
 * `walnut doctor` and `walnut check switch` report the differences. A member also checks them at
 * its first start.
 */
import { isOlderVersion } from "./compare.ts";
import {
  chargesNestedPutsDifferently,
  maybeUpgradeForAuth,
  skipsPermissionsDuringAlarms,
  updatesLearnersDifferently,
} from "./patches.ts";

/** The state of the cluster, which decides how much a difference between releases matters. */
export interface MixedCluster {
  readonly hasAuth: boolean;
  /** Whether the alarm NOSPACE is raised. */
  readonly hasNoSpace: boolean;
  readonly hasCorruptAlarm: boolean;
  readonly hasLearner: boolean;
  /** The cluster version, or undefined if it is not known. */
  readonly clusterVersion: string | undefined;
}

/** A way in which a release of etcd differs from Walnut, as it is reported to the operator. */
export interface Difference {
  readonly code: string;
  /** A `critical` difference prevents the first start of a member. */
  readonly severity: "critical" | "warning" | "note";
  readonly summary: string;
  readonly advice: string;
}

/**
 * Returns a difference if a member runs a release that is too old for Walnut.
 *
 * @param releases The releases of all members whose release is known.
 */
export function maybeTooOld(
  releases: readonly string[],
  memberCount: number,
): Difference | undefined {
  const oldest = memberCount > 1 ? "3.5" : "3.4";
  if (!releases.some((release) => isOlderVersion(release, oldest))) return undefined;
  return {
    code: "etcd-too-old",
    severity: "critical",
    summary:
      "Walnut shares a cluster only with etcd 3.5 or newer, and takes a single member over from 3.4 or newer.",
    advice: "Upgrade all members to the newest etcd 3.5, one minor version at a time",
  };
}

/**
 * Returns the ways in which these etcd members would apply entries differently from Walnut. Each
 * difference lists the members that it concerns.
 *
 * @param describe Names some of the members with their releases, as in `etcd 3.5.16 on m1`.
 */
export function applyDifferences<Member extends { readonly release: string }>(
  members: readonly Member[],
  { hasAuth, hasNoSpace, hasCorruptAlarm, hasLearner, clusterVersion }: MixedCluster,
  describe: (some: readonly Member[]) => string,
): (Difference & { readonly members: readonly Member[] })[] {
  const differences: (Difference & { readonly members: readonly Member[] })[] = [];

  const withLaxTxnChecks = members.filter(
    ({ release }) => maybeUpgradeForAuth(release) !== undefined,
  );
  if (withLaxTxnChecks.length > 0) {
    const upgrade = `Upgrade etcd to ${maybeUpgradeForAuth(withLaxTxnChecks[0]!.release)} or a later patch`;
    differences.push({
      code: "etcd-applies-differently",
      severity: hasAuth ? "critical" : "note",
      members: withLaxTxnChecks,
      summary: `With authentication, ${describe(withLaxTxnChecks)} accepts transactions that Walnut rejects, such as a put on another user's lease. The members then have different data, and no error shows it.`,
      advice: hasAuth
        ? `${upgrade}. If you cannot, stop all clients that lack the role root until every member runs Walnut`
        : "Leave authentication disabled until every member runs Walnut",
    });
  }

  const skippingPermissions = members.filter(({ release }) =>
    skipsPermissionsDuringAlarms(release),
  );
  if (hasAuth && skippingPermissions.length > 0) {
    differences.push({
      code: "alarm-skips-permissions",
      severity: hasNoSpace || hasCorruptAlarm ? "critical" : "warning",
      members: skippingPermissions,
      summary: `During an alarm, ${describe(skippingPermissions)} checks no permissions. If etcd then receives a deletion or a change of users that Walnut denies, the members have different data, and no error shows it.`,
      advice:
        "Upgrade etcd to 3.5.36 or a later patch. If you cannot, disarm all alarms, and keep the database below its quota until every member runs Walnut",
    });
  }

  const updatingDifferently = members.filter(({ release }) => updatesLearnersDifferently(release));
  if (hasLearner && updatingDifferently.length > 0) {
    differences.push({
      code: "learner-update-differs",
      severity: "note",
      members: updatingDifferently,
      summary: `Walnut and ${describe(updatingDifferently)} disagree on whether a learner is still a learner after \`member update\`.`,
      advice: "Do not change the peer URLs of a learner until every member runs Walnut",
    });
  }

  const chargingDifferently = members.filter(({ release }) =>
    chargesNestedPutsDifferently(release, clusterVersion),
  );
  if (chargingDifferently.length > 0) {
    differences.push({
      code: "nested-puts-differ",
      severity: hasNoSpace ? "critical" : "warning",
      members: chargingDifferently,
      summary: `Walnut and ${describe(chargingDifferently)} disagree on whether a put in a nested transaction counts for the quota. If etcd receives one during the alarm NOSPACE, the members then have different data, and no error shows it.`,
      advice:
        "Keep the database below its quota until every member runs Walnut, or stop the clients that nest transactions",
    });
  }
  return differences;
}
