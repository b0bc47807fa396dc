/**
 * The advice of `walnut sizes` and `walnut open`. From the measured sizes of a database, it derives
 * the commands that shrink the database, or let the cluster accept writes again.
 */
import { shellWord } from "../../base/display/shell-word.ts";
import { gibibytes, mebibytes } from "../../base/units.ts";
import type { SizesReport } from "./sizes.ts";

/** One step that the user should take. */
export interface Advice {
  readonly reason: "compact" | "defragment" | "quota" | "alarm";
  /** The bytes that the command frees. For `quota` it is the default quota, and for `alarm` 0. */
  readonly bytes: number;
  /** The exact command line. For `quota` it is the flag for the server. */
  readonly command: string;
}

/** How the advised commands reach the database. */
export interface AdviceTarget {
  /** A flag such as `--endpoints=http://10.0.0.1:2379`, or empty for the default endpoint. */
  readonly endpointFlag: string;
  /** The data directory of a stopped server. Undefined for a running server, and for a copy. */
  readonly stoppedPath: string | undefined;
}

/** etcd's default for `--quota-backend-bytes`, and the largest value that it recommends. */
const QUOTA_DEFAULT = gibibytes(2);
const QUOTA_MAX = gibibytes(8);
/** A larger quota is advised once the database fills this share of the default quota. */
const NEAR_QUOTA_SHARE = 0.8;

/** A command is worth running only if it frees both this share of the file and this many bytes. */
const GAIN_SHARE_MIN = 0.1;
const GAIN_BYTES_MIN = mebibytes(1);

/** Returns the steps in the order in which the user should take them. */
export function adviseOnSizes(
  { bytes, file, revision, hasSpaceAlarm }: SizesReport,
  { endpointFlag, stoppedPath }: AdviceTarget,
): readonly Advice[] {
  const isWorthwhile = (gain: number): boolean =>
    gain >= GAIN_BYTES_MIN && gain >= bytes * GAIN_SHARE_MIN;
  const serverCommand = (command: string): string =>
    endpointFlag === "" ? `walnut ${command}` : `walnut ${command} ${endpointFlag}`;
  const advice: Advice[] = [];

  // 1. A compaction turns the old versions into free pages.
  const shouldCompact = isWorthwhile(file.history);
  if (shouldCompact) {
    const command = serverCommand(`compaction --physical ${revision}`);
    advice.push({ reason: "compact", bytes: file.history, command });
  }

  // 2. A defragmentation removes the free pages. A compaction needs a running server, so the
  //    offline `defrag` is advised only if no compaction is advised.
  const reclaimableBytes = file.free + (shouldCompact ? file.history : 0);
  if (isWorthwhile(reclaimableBytes)) {
    const command =
      stoppedPath !== undefined && !shouldCompact
        ? `walnut defrag --data-dir=${shellWord(stoppedPath)}`
        : serverCommand("defrag");
    advice.push({ reason: "defragment", bytes: reclaimableBytes, command });
  }

  // 3. The file does not record the server's quota, so assume the default.
  const isNearQuota = bytes - file.reserved >= QUOTA_DEFAULT * NEAR_QUOTA_SHARE;
  if (isNearQuota || hasSpaceAlarm) {
    const command = `--quota-backend-bytes=${QUOTA_MAX}`;
    advice.push({ reason: "quota", bytes: QUOTA_DEFAULT, command });
  }

  // 4. The cluster rejects writes until the alarm is disarmed.
  if (hasSpaceAlarm) {
    advice.push({ reason: "alarm", bytes: 0, command: serverCommand("alarm disarm") });
  }
  return advice;
}
