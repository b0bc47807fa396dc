/**
 * The plan of a seed with a backup: the cluster, the backup's times, the store's habits, and the
 * rounds of faults.
 */
import { SeededRandom } from "../../../src/base/test-support/seeded-random.ts";
import type { BackupTiming } from "../../../src/backup/continuous/writing/options.ts";
import type { PilotFault, PilotPlan } from "../autopilot/plan.ts";
import { drawDisks, drawLinks } from "../swarm.ts";

const CLUSTER_FAULTS: readonly PilotFault[] = [
  "crash",
  "crash-all",
  "freeze",
  "isolate",
  "cut-link",
  "wipe",
];

export const STORE_FAULTS = [
  "outage",
  "outage-of-one",
  "flaky",
  "slow",
  "skew",
  "move-leader",
] as const;
export type StoreFault = (typeof STORE_FAULTS)[number];

/**
 * - `chaos` faults of the cluster and of the store; with `chaos-loss`, all disks are lost in the
 *   middle of them
 * - `calm-loss` all disks are lost while the store is healthy, possibly just after the leader
 * - `dark-loss` all disks are lost while the store cannot be reached
 * - `comeback` all disks are lost, and some come back during the restore
 * - `long-outage` the store hangs until the leader has deleted entries that it has not uploaded
 */
export const ROUNDS = [
  "chaos",
  "chaos-loss",
  "calm-loss",
  "dark-loss",
  "comeback",
  "long-outage",
] as const;
export type Round = (typeof ROUNDS)[number];

/**
 * A second cluster on the same prefix: at other peer URLs, with or without autopilot, with the same
 * ID, or a clone with autopilot and the same peer URLs.
 */
export const RIVALS = ["autopilot", "flags", "twin", "clone"] as const;
export type Rival = (typeof RIVALS)[number];

export interface BackupPlan {
  readonly cluster: PilotPlan;
  readonly timing: BackupTiming;
  readonly rounds: readonly Round[];
  readonly storeFaults: readonly StoreFault[];
  /** One of so many steps is interrupted; 0 for none. Frequent steps are interrupted less often. */
  readonly interruptsOneIn: number;
  readonly pageKeys: number;
  readonly rival: Rival | undefined;
}

export function backupPlanOf(seed: number): BackupPlan {
  const random = new SeededRandom(seed).stream("plan");
  const rival = random.oneIn(4) ? random.pick(RIVALS) : undefined;
  const members = random.pick([1, 3, 3]);
  const some = <Item>(items: readonly Item[]): Item[] => [
    ...new Set(Array.from({ length: 1 + random.below(3) }, () => random.pick(items))),
  ];
  const drawRound = (): Round =>
    random.weighted<Round>([
      [4, "chaos"],
      [4, "chaos-loss"],
      [4, "calm-loss"],
      [1, "dark-loss"],
      [members > 1 ? 1 : 0, "comeback"],
      [1, "long-outage"],
    ]);
  const rounds: Round[] =
    rival === "twin" ? ["chaos"] : Array.from({ length: random.oneIn(5) ? 2 : 1 }, drawRound);
  const disks = drawDisks(random);
  const cluster: PilotPlan = {
    members,
    origin: rival === "twin" ? "flags" : "autopilot",
    parts: ["members"],
    options: {
      // The 2 seconds rely on the default, which costs most of a run.
      heartbeatMs: rounds.includes("calm-loss") ? 100 : 200,
      // Only a stand-in keeps the 2 seconds then.
      electionMs: rounds.includes("calm-loss") ? random.pick([1_000, 2_500]) : 1_000,
      segmentBytes: 4096,
      snapshotCount: random.pick([10, 30]),
      catchUpEntries: random.pick([2, 20]),
      // Twins are told apart only by logs that reach back (docs/internals/ownership.md#limits).
      ...(rival === "twin" ? { snapshotCount: 100_000 } : { segmentsKept: random.pick([1, 2]) }),
    },
    hasSeparateLog: random.oneIn(3),
    hasAuth: false,
    hasPriorities: false,
    links: drawLinks(random),
    disks: { ...disks, stallMsMax: Math.min(disks.stallMsMax, 2_000) },
    faults: some(CLUSTER_FAULTS).filter(
      (fault) => fault !== "wipe" || (rival !== "twin" && members > 1),
    ),
    disturbsFounding: rival === undefined && random.oneIn(5),
    crashInActionOneIn: random.pick([0, 0, 3]),
    faultPauseMsMax: random.pick([3_000, 6_000]),
    chaosMs: random.pick([6_000, 10_000]),
    endsInDisaster: false,
  };
  return {
    cluster,
    timing: drawTiming(random),
    rounds,
    storeFaults: some(STORE_FAULTS),
    interruptsOneIn: random.pick([0, 3, 3, 8]),
    pageKeys: random.pick([3, 1_000]),
    rival,
  };
}

/** Uploads keep their real interval, so that the 2 seconds of the manual are checked as they are. */
function drawTiming(random: SeededRandom): BackupTiming {
  return {
    uploadMs: 1_000,
    frameBytesMax: random.pick([1_500, 1_000_000]),
    confirmedMsMax: 1_300,
    upkeepMs: 3_900,
    mergedFramesMin: random.pick([2, 3]),
    mergedBytesMax: random.pick([5_000, 1_000_000]),
    snapshotLogBytesMin: 1_000,
    snapshotMsMin: 3_000,
    snapshotMsMax: random.pick([5_000, 9_000]),
    rehearsalMs: 8_000,
    keepMs: random.pick([10_000, 10_000, 16_000, undefined]),
    bytesPerSecondMax: random.pick([200_000, 50e6]),
  };
}
