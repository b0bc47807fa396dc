/** The plan of a seed with autopilot: the cluster, its limits and speeds, and a few kinds of faults. */
import { SeededRandom } from "../../../src/base/testing/seeded-random.js";
import { AUTOPILOT_PARTS, type AutopilotPart } from "../../../src/autopilot/index.js";
import type { MemberOptions } from "../../../src/server/member/index.js";
import type { DiskHabits } from "../machine.js";
import type { LinkHabits } from "../peer-network.js";
import { drawDisks, drawLinks } from "../swarm.js";
import { withSpace, type SpacePlan } from "./space-plan.js";

export const PILOT_FAULTS = [
  "crash",
  "crash-all",
  "freeze",
  "isolate",
  "cut-link",
  "wipe",
  "wipe-in-partition",
  "old-copy",
  "duplicate",
  "usurper",
  "change-list",
  "meddle",
  "wrong-password",
  "rot-stopped",
  "rot-running",
  "diverge",
  "diverge-again",
] as const;
export type PilotFault = (typeof PILOT_FAULTS)[number];

/** How the cluster begins: founded by autopilot; by its flags, with autopilot from each member's next start; or with one member that never gets it. */
export type Origin = "autopilot" | "flags" | "mixed";

export interface PilotPlan {
  readonly members: number;
  readonly origin: Origin;
  readonly parts: readonly AutopilotPart[];
  readonly options: Partial<MemberOptions> & Pick<MemberOptions, "electionMs">;
  readonly hasSeparateLog: boolean;
  readonly hasAuth: boolean;
  readonly hasPriorities: boolean;
  readonly links: LinkHabits;
  readonly disks: DiskHabits;
  readonly faults: readonly PilotFault[];
  /** Whether faults begin before the cluster is founded. */
  readonly disturbsFounding: boolean;
  /** One of so many actions of autopilot is interrupted by a crash; 0 for none. */
  readonly crashInActionOneIn: number;
  readonly faultPauseMsMax: number;
  readonly chaosMs: number;
  /** Whether a majority is wiped or damaged at the end, or CORRUPT is raised. */
  readonly endsInDisaster: boolean;
  /** Set if the quota is small. */
  readonly space?: SpacePlan;
}

export function planOfSeed(seed: number): PilotPlan {
  const random = new SeededRandom(seed);
  return withSpace(drawPilotPlan(random.stream("plan")), random.stream("space plan"));
}

/** One without a small quota. */
export function drawPilotPlan(random: SeededRandom): PilotPlan {
  const plan = drawAnyFaults(random);
  // Only a fault that comes again and again reaches the limit of repeats.
  const repeats = random.stream("repeats");
  const fault = repeats.oneIn(25) ? "meddle" : repeats.oneIn(30) ? "diverge-again" : undefined;
  if (fault === undefined || plan.members === 1) return plan;
  return { ...plan, faults: [fault], faultPauseMsMax: 1_500, chaosMs: 40_000 };
}

function drawAnyFaults(random: SeededRandom): PilotPlan {
  const origin = random.pick<Origin>(["autopilot", "autopilot", "autopilot", "autopilot", "flags", "mixed"]);
  const members = origin === "mixed" ? 3 : random.pick([1, 3, 3, 3, 5]);
  const faults = new Set<PilotFault>(members === 1 ? ["change-list"] : []);
  for (let count = 2 + random.below(4); count > 0; count--) faults.add(random.pick(PILOT_FAULTS));
  if (origin === "mixed") faults.delete("change-list"); // a member without autopilot has no list to confirm
  const disks = drawDisks(random);
  return {
    members,
    origin,
    parts: AUTOPILOT_PARTS,
    options: {
      heartbeatMs: 100,
      electionMs: 500,
      segmentBytes: random.pick([4096, 16_384]),
      snapshotCount: random.pick([10, 50, 1_000]),
      catchUpEntries: random.pick([2, 20]),
      batchIntervalMs: random.pick([100, 1_000]),
    },
    hasSeparateLog: random.oneIn(4),
    hasAuth: faults.has("wrong-password") || random.oneIn(8),
    hasPriorities: random.oneIn(4),
    links: drawLinks(random),
    disks: { ...disks, stallMsMax: Math.min(disks.stallMsMax, 2_000) },
    faults: [...faults],
    disturbsFounding: origin === "autopilot" && random.oneIn(3),
    crashInActionOneIn: random.pick([0, 0, 2, 5]),
    faultPauseMsMax: random.pick([1_500, 4_000, 8_000]),
    chaosMs: random.pick([15_000, 25_000, 40_000]),
    endsInDisaster: origin !== "mixed" && random.oneIn(6),
  };
}
