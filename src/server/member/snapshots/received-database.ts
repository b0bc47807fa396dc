/**
 * Checks the database that arrives with a leader's snapshot, before the member accepts it.
 *
 * etcd's peer protocol has no checksum for that database. Installing it deletes the member's own
 * `db`, so damage that went unnoticed here would replace a good copy with a bad copy.
 */
import { bytesFromLatin1 } from "../../../base/binary/text.ts";
import { SNAPSHOT_PAUSES_MS_MAX } from "../../../base/limits.ts";
import { PausingClock } from "../../../base/platform/pausing-clock.ts";
import type { Platform } from "../../../base/platform/platform.ts";
import { checkBolt } from "../../../storage/bolt/check/offline.ts";
import { openBolt } from "../../../storage/bolt/open.ts";
import { loadProgress, type Progress } from "../../../storage/data-directory/progress.ts";
import { MemberError } from "../errors.ts";

/** An error lists at most this many problems, because there may be thousands. */
const PROBLEMS_LISTED_MAX = 3;

const RETRY_ADVICE =
  "The leader sends another one. If this happens again, check the leader's disk and the network between the members";

/**
 * The advice for `BOLT_PAGE_SUM`: the checksums of the pages do not add up to the sum in the meta
 * page, which shows a lost write (`storage/bolt/format/tree-sum.ts`). Later commits do not correct
 * that sum, so every further snapshot of that leader has the same error.
 */
const LOST_WRITE_ADVICE =
  "The leader's disk has lost a write, and accepting its snapshots would spread that loss. " +
  "Run `walnut move-leader` to another member, then stop the old leader, and run `walnut doctor` on its data directory";

/**
 * Checks every page of a received database, and that it has all entries of its snapshot. The check
 * pauses between time slices, because the rest of the cluster serves clients meanwhile.
 *
 * @param index the index of the snapshot to which the database belongs
 * @throws MemberError `SNAPSHOT_DAMAGED`; DiskError
 */
export async function checkReceivedDatabase(
  platform: Platform,
  path: string,
  index: number,
): Promise<void> {
  const clock = new PausingClock(platform.clock, SNAPSHOT_PAUSES_MS_MAX);
  const problems = await checkBolt({ ...platform, clock }, path);
  if (problems.length > 0) {
    const details = problems.slice(0, PROBLEMS_LISTED_MAX).map(({ detail }) => detail);
    const hasWrongChecksum = problems.some(({ code }) => code === "BOLT_PAGE_SUM");
    const advice = hasWrongChecksum ? LOST_WRITE_ADVICE : RETRY_ADVICE;
    throw damagedError(index, `${problems.length} problems, first ${details.join("; ")}`, advice);
  }

  const { consistentIndex } = await readProgress(platform, path);
  if (consistentIndex < index) {
    throw damagedError(index, `it has entries up to ${consistentIndex}`, RETRY_ADVICE);
  }
}

/** Reads how far the database at `path` has applied the log. */
async function readProgress(platform: Platform, path: string): Promise<Progress> {
  const database = await openBolt(platform, path, { readOnly: true, loadFreeList: false });
  try {
    const read = database.beginRead();
    try {
      return loadProgress({ get: (bucket, key) => read.bucket(bytesFromLatin1(bucket))?.get(key) });
    } finally {
      read.end();
    }
  } finally {
    await database.close();
  }
}

function damagedError(index: number, reason: string, advice: string): MemberError {
  return new MemberError(
    "SNAPSHOT_DAMAGED",
    `the database received with snapshot ${index} is damaged and was rejected: ${reason}. ${advice}`,
  );
}
