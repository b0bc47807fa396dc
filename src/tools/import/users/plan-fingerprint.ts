/**
 * Computes the fingerprint of the changes that `walnut auth import` has planned. `--dry-run` prints
 * this short hash, and a later run with `--fingerprint` uses it to prove that it applies what a
 * person has reviewed (`../fingerprint.ts`).
 */
import { Fingerprint } from "../fingerprint.ts";
import type { Step } from "./plan-steps.ts";
import type { ClusterAccess } from "./read-cluster.ts";
import { stepText } from "./step-text.ts";

/** Returns a fingerprint of the cluster's ID, and of the steps as the plan prints them. */
export function planFingerprint({ clusterId }: ClusterAccess, steps: readonly Step[]): string {
  const fingerprint = new Fingerprint("auth import", clusterId);
  for (const step of steps) fingerprint.add(stepText(step));
  return fingerprint.text();
}
