/** Describes how a run ends, and what autopilot does before the next run. */
import type { Suspicion } from "./repair/suspicion.ts";
import type { AsideCause } from "./set-aside.ts";

/** The plan to move the member's files aside, with the reason why they are unusable. */
export interface SetAsidePlan {
  readonly kind: "set-aside";
  readonly cause: AsideCause;
  /** What is wrong with the files, as a clause. */
  readonly finding: string;
  /** Undefined if the files do not show the cluster ID. */
  readonly clusterId?: bigint | undefined;
}

/** The plan for the next run. */
export type NextStart =
  /** An ordinary start. */
  | { readonly kind: "start" }
  /** A forced start, which removes all other members. The last run has checked that this is allowed. */
  | { readonly kind: "force" }
  /**
   * A forced start of files that an ordinary start has rejected with the error `rejection`. It is
   * tried only if no other member turns out to have data.
   */
  | { readonly kind: "force-unread"; readonly rejection: unknown }
  /** The files may be damaged, so they are examined and repaired first. */
  | { readonly kind: "repair"; readonly suspicion: Suspicion }
  | SetAsidePlan;

/** How a run has ended. */
export type RunEnd =
  /** Autopilot has ended the run in order to start the member again. */
  | { readonly kind: "again"; readonly next: NextStart }
  /** The member was stopped, or has failed. A start that is still awaited rejects with `error`. */
  | { readonly kind: "stopped" | "failed"; readonly error: unknown };

/** The plan after a person has run `walnut autopilot set-aside`. */
export const GIVEN_UP: SetAsidePlan = {
  kind: "set-aside",
  cause: "kept",
  finding: "an operator has chosen to set this member's data aside",
};
