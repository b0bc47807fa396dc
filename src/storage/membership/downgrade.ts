/**
 * The state of a cluster's downgrade, which is etcd's `DowngradeInfo`.
 *
 * Before the members are restarted with an older version, the Maintenance service announces that
 * version through the log. While the downgrade is enabled, the cluster version does not rise above
 * its target. The state is stored in `db`:
 *
 *     bucket cluster, key downgrade    {"target-version":"3.4.0","enabled":true}
 *
 * Walnut adds one field. A member that is not fixed to one etcd version by `--emulate` lowers its
 * own version with the cluster version. After a cancellation, it would then keep the cluster
 * version from rising again. So the entry of a cancellation carries the version to return to. It is
 * stored, as `"returns-to":"3.6.0"`, until the cluster version changes again. etcd ignores both the
 * version in that entry and the stored field.
 */
import type { BucketTable } from "../../base/collections/bucket-table.ts";
import { textFromUtf8, utf8FromText } from "../../base/binary/text.ts";
import { isOlderVersion } from "../../base/versions/compare.ts";
import { CLUSTER_BUCKET, DOWNGRADE_KEY } from "./buckets.ts";

export interface Downgrade {
  /** Whether a downgrade is in progress. */
  readonly enabled: boolean;
  /** The version to which the cluster goes down, such as `3.4.0`. Empty without a downgrade. */
  readonly targetVersion: string;
  /**
   * The cluster version from before a cancelled downgrade. It is set only while the cluster has yet
   * to return to that version.
   */
  readonly returnsTo?: string;
}

export const NO_DOWNGRADE: Downgrade = { enabled: false, targetVersion: "" };

/** Reads the downgrade from `db`. Returns `NO_DOWNGRADE` if none is stored, as before etcd 3.5. */
export function readDowngrade(table: Pick<BucketTable, "get">): Downgrade {
  const stored = table.get(CLUSTER_BUCKET, DOWNGRADE_KEY);
  if (stored === undefined) return NO_DOWNGRADE;

  const fields = JSON.parse(textFromUtf8(stored)) as Record<string, unknown>;
  const { enabled, "target-version": targetVersion, "returns-to": returnsTo } = fields;
  return {
    enabled: enabled === true,
    targetVersion: typeof targetVersion === "string" ? targetVersion : "",
    ...(typeof returnsTo === "string" ? { returnsTo } : {}),
  };
}

export function writeDowngrade(
  table: Pick<BucketTable, "put">,
  { enabled, targetVersion, returnsTo }: Downgrade,
): void {
  const fields = { "target-version": targetVersion, enabled, "returns-to": returnsTo };
  table.put(CLUSTER_BUCKET, DOWNGRADE_KEY, utf8FromText(JSON.stringify(fields)));
}

/**
 * Returns the state after an entry that completes or cancels a downgrade.
 *
 * @param returnVersion the version in the entry. A cancellation has the version to return to, and a
 *   completion has an empty string.
 */
export function endedDowngrade(
  current: Downgrade,
  returnVersion: string,
  clusterVersion: string | undefined,
): Downgrade {
  const isCompletion = returnVersion === "";
  if (isCompletion) {
    // A cancellation may have been applied before this completion. The cancellation's `returnsTo`
    // must then be kept.
    return current.enabled ? NO_DOWNGRADE : current;
  }

  const hasVersionFallen =
    clusterVersion !== undefined && isOlderVersion(clusterVersion, returnVersion);
  return hasVersionFallen ? { ...NO_DOWNGRADE, returnsTo: returnVersion } : NO_DOWNGRADE;
}

/**
 * Converts a version to the form of a cluster version, whose patch number is 0. So `3.4`, `3.4.7`
 * and `3.4.0-rc.1` all become `3.4.0`. Returns undefined if the text is not a version.
 */
export function clusterVersionOf(text: string): string | undefined {
  const match = /^(\d+)\.(\d+)(?:\.\d+(?:-[0-9A-Za-z.-]*)?(?:\+[0-9A-Za-z.-]*)?)?$/.exec(text);
  if (match === null) return undefined;
  const [, major, minor] = match;
  return `${Number(major)}.${Number(minor)}.0`;
}
