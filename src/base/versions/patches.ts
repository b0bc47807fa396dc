/**
 * The differences between etcd's patch releases that matter in a cluster with Walnut
 * (docs/start/migrating.md#which-versions). A release is a full version, such as `3.5.16`.
 */
import { clusterBehaviour } from "./cluster.ts";
import { isOlderVersion, minorVersion } from "./compare.ts";

/**
 * For each minor version, the first patch that has a change. A minor version that is not listed
 * counts as having the change in all its patches.
 */
type FirstPatches = Readonly<Record<string, number>>;

const CHECKS_ALL_OF_A_TRANSACTION: FirstPatches = { "3.5": 30, "3.6": 11 };
const MEMBER_LIST_NEEDS_LOGIN: FirstPatches = { "3.4": 42, "3.5": 28, "3.6": 9 };
const REJECTS_EMPTY_PERMISSIONS: FirstPatches = { "3.5": 8 };
const UPDATE_KEEPS_LEARNER: FirstPatches = { "3.5": 31, "3.6": 12 };
const CHARGES_NESTED_TXNS: FirstPatches = { "3.5": 33, "3.6": 14, "3.7": 1 };
const CHECKS_PERMISSIONS_DURING_ALARMS: FirstPatches = { "3.5": 36 };

/**
 * Checks whether a release applies transactions that Walnut rejects for a missing permission. If
 * so, returns the first release of the same minor version that rejects them, too.
 */
export function maybeUpgradeForAuth(release: string): string | undefined {
  return maybeUpgradeFor(CHECKS_ALL_OF_A_TRANSACTION, release);
}

/**
 * Whether a release applies the writes of a transaction that another member has received, without
 * checking its reads.
 */
export function skipsReadsOfTxns(release: string): boolean {
  return isOlderVersion(release, "3.7");
}

/** Whether a release applies entries without checking any permission once an alarm is raised. */
export function skipsPermissionsDuringAlarms(release: string): boolean {
  return maybeUpgradeFor(CHECKS_PERMISSIONS_DURING_ALARMS, release) !== undefined;
}

/** Whether a release grants a permission for a range without keys, which Walnut rejects. */
export function grantsEmptyRanges(release: string): boolean {
  return maybeUpgradeFor(REJECTS_EMPTY_PERMISSIONS, release) !== undefined;
}

/**
 * Whether a release lists the members for a client without a login, although authentication is
 * enabled.
 */
export function listsMembersForAnybody(release: string): boolean {
  return maybeUpgradeFor(MEMBER_LIST_NEEDS_LOGIN, release) !== undefined;
}

/** Whether a release and Walnut disagree on whether `member update` makes a learner a voter. */
export function updatesLearnersDifferently(release: string): boolean {
  const keepsLearner = maybeUpgradeFor(UPDATE_KEEPS_LEARNER, release) === undefined;
  return keepsLearner !== clusterBehaviour(`${minorVersion(release)}.0`).updateKeepsLearner;
}

/**
 * Whether a release and Walnut disagree on whether a put in a nested transaction is applied during
 * the alarm NOSPACE.
 *
 * @param clusterVersion The version by which Walnut decides. The default is the minor version of
 *   the release.
 */
export function chargesNestedPutsDifferently(
  release: string,
  clusterVersion = `${minorVersion(release)}.0`,
): boolean {
  if (CHARGES_NESTED_TXNS[minorVersion(release)] === undefined) return false;
  const charges = maybeUpgradeFor(CHARGES_NESTED_TXNS, release) === undefined;
  return charges !== clusterBehaviour(clusterVersion).chargesNestedTxns;
}

/**
 * Returns the release to which a release must be upgraded to get a change, or undefined if it
 * already has the change.
 */
function maybeUpgradeFor(change: FirstPatches, release: string): string | undefined {
  const minor = minorVersion(release);
  const patch = Number.parseInt(release.slice(minor.length + 1), 10);
  const firstPatch = change[minor] ?? 0;
  return patch < firstPatch ? `${minor}.${firstPatch}` : undefined;
}
