/** Turns some plans into ones with a small quota. Their time of faults is shorter, so that they cost what the others do. */
import type { SeededRandom } from "../../../src/base/testing/seeded-random.js";
import type { PilotFault, PilotPlan } from "./plan.js";

export interface SpacePlan {
  /** By the position of the host; the hosts after these have the last one. */
  readonly quotas: readonly number[];
  readonly valueBytes: number;
  /** How the cause of an alarm ends: the keys are deleted, the quota is raised, or it has named no member. */
  readonly remedy: "delete" | "raise" | "no-member";
}

const ONE_IN = 5;
/** The faults that a cluster survives without the part `members`. */
const HARMLESS: readonly PilotFault[] = ["crash", "crash-all", "freeze", "isolate", "cut-link"];

export function withSpace(plan: PilotPlan, random: SeededRandom): PilotPlan {
  if (!random.oneIn(ONE_IN)) return plan;
  const space: SpacePlan = {
    quotas: random.pick([[400_000], [400_000], [400_000, 500_000], [1_000_000, 400_000, 800_000]]),
    valueBytes: random.pick([4_000, 7_000]),
    remedy: random.pick(["delete", "delete", "raise", "no-member"]),
  };
  const faults = plan.faults.filter((fault) => fault !== "wrong-password");
  const small: PilotPlan = {
    ...plan,
    space,
    members: Math.min(plan.members, 3),
    options: { ...plan.options, segmentBytes: 131_072 },
    hasAuth: false,
    faults: faults.length > 0 ? faults : ["crash"],
    faultPauseMsMax: Math.min(plan.faultPauseMsMax, 3_000),
    chaosMs: 8_000,
    endsInDisaster: false,
  };
  if (!random.oneIn(3)) return small;
  return {
    ...small,
    parts: ["space"],
    origin: plan.origin === "mixed" ? "mixed" : "flags",
    faults: [random.pick(HARMLESS), random.pick(HARMLESS)],
    hasPriorities: false,
    disturbsFounding: false,
  };
}
