/** What autopilot does between two starts of the member. */
import type { Suspicion } from "./repair/suspicion.js";
import type { AsideCause } from "./set-aside.js";

/** Why the files of the last run are of no use. */
export interface Unusable {
  readonly kind: "set-aside";
  readonly cause: AsideCause;
  /** As a clause. */
  readonly finding: string;
  /** Undefined if the files do not tell. */
  readonly clusterId?: bigint | undefined;
}

export type NextStart =
  | { readonly kind: "start" }
  /** The member removes all others. The last run has checked that it may. */
  | { readonly kind: "force" }
  /** The same for files that start only by force, once no other member has a leader. */
  | { readonly kind: "force-unread"; readonly refusal: unknown }
  | { readonly kind: "repair"; readonly suspicion: Suspicion }
  | Unusable;

/** How a run has ended. */
export type RunEnd =
  | { readonly kind: "again"; readonly next: NextStart }
  /** `error` rejects a start that is still awaited. */
  | { readonly kind: "stopped" | "failed"; readonly error: unknown };

/** After `walnut autopilot set-aside`. */
export const GIVEN_UP: Unusable = {
  kind: "set-aside",
  cause: "kept",
  finding: "an operator has chosen to set this member's data aside",
};
