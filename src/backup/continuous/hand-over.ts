/**
 * Gives a backup to another cluster at a person's command, such as `walnut archive hand-over`.
 * Nothing is removed: the former owner's timeline can be restored until its retention ends.
 */
import { BackupError } from "../service/errors.ts";
import type { BackupDependencies } from "./dependencies.ts";
import { mustHaveTimeline } from "./reading/timeline.ts";
import { seal } from "./writing/attach/begin-timeline.ts";
import { tenureOf } from "./writing/attach/finding.ts";
import { maybeNewestTimeline } from "./writing/attach/newest-timeline.ts";
import { CheckedStore } from "./writing/checked-store.ts";

/** A running cluster adds a frame each second, so the seal may lose the race several times. */
const ATTEMPTS_MAX = 20;

/**
 * Seals the newest timeline: appends a last frame, which names the successor. The cluster that has
 * written it can then no longer append, and the leader of the successor begins the next timeline.
 *
 * @param clusterId the successor's ID, in hexadecimal without leading zeros
 * @param isForOtherHistory see `FrameHeader.isForTwin`
 * @param tenure identifies one owner's run of timelines. If it is given, a timeline of any other
 *   tenure is left as it is.
 * @returns the number of the newest timeline, and the cluster that has written it
 * @throws BackupError
 */
export async function handOver(
  givenDependencies: BackupDependencies,
  clusterId: string,
  isForOtherHistory = false,
  tenure?: string,
): Promise<{ readonly timeline: number; readonly clusterId: string }> {
  const dependencies = { ...givenDependencies, store: new CheckedStore(givenDependencies) };
  await mustHaveTimeline(dependencies);

  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
    const newest = await maybeNewestTimeline(dependencies);
    if (newest === undefined) continue;
    const { number, record } = newest.timeline;
    const ended = { timeline: number, clusterId: record.clusterId };

    const hasTenureEnded = tenure !== undefined && tenure !== tenureOf(newest);
    if (hasTenureEnded) return ended;

    const successor = { clusterId, cause: "hand-over" } as const;
    const isSealed = await seal(dependencies, newest, successor, isForOtherHistory);
    if (isSealed) return ended;
  }
  throw new BackupError(
    "BACKUP_OTHER_CLUSTER",
    `a cluster keeps writing to ${dependencies.store.url}: stop it, and try again`,
  );
}
