/**
 * A downgrade of the cluster: the version with which the members are about to be started, set through the log by the Maintenance service and
 * stored in `db`. While it lasts, the cluster version does not rise above it.
 *
 *     bucket cluster, key downgrade    {"target-version":"3.4.0","enabled":true}
 */
import type { BucketTable } from "../base/bucket-table.js";
import { textFromUtf8, utf8FromText } from "../base/text.js";
import { CLUSTER_BUCKET } from "./buckets.js";

export interface Downgrade {
  readonly enabled: boolean;
  /** As `3.4.0`; empty without a downgrade. */
  readonly targetVersion: string;
}

export const NO_DOWNGRADE: Downgrade = { enabled: false, targetVersion: "" };

const DOWNGRADE_KEY = utf8FromText("downgrade");

/** The downgrade stored in `db`; `NO_DOWNGRADE` when there is none, as in a `db` of a version before 3.5. */
export function readDowngrade(table: Pick<BucketTable, "get">): Downgrade {
  const stored = table.get(CLUSTER_BUCKET, DOWNGRADE_KEY);
  if (stored === undefined) return NO_DOWNGRADE;
  const { enabled, "target-version": targetVersion } = JSON.parse(textFromUtf8(stored)) as Record<string, unknown>;
  return { enabled: enabled === true, targetVersion: typeof targetVersion === "string" ? targetVersion : "" };
}

export function writeDowngrade(table: Pick<BucketTable, "put">, { enabled, targetVersion }: Downgrade): void {
  table.put(CLUSTER_BUCKET, DOWNGRADE_KEY, utf8FromText(JSON.stringify({ "target-version": targetVersion, enabled })));
}

/** The cluster version for a version text: `3.4.0` for `3.4`, `3.4.7` or `3.4.0-rc.1`; undefined for an invalid one. */
export function clusterVersionOf(text: string): string | undefined {
  const match = /^(\d+)\.(\d+)(?:\.\d+(?:-[0-9A-Za-z.-]*)?(?:\+[0-9A-Za-z.-]*)?)?$/.exec(text);
  return match === null ? undefined : `${Number(match[1])}.${Number(match[2])}.0`;
}
