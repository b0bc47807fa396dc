/**
 * `walnut import` and `walnut auth import` first make a plan, which lists their writes. With
 * `--dry-run`, they print the plan and its fingerprint, a short hash. A later run with
 * `--fingerprint` writes only if its own plan has the same hash, so it writes what a person has
 * reviewed.
 *
 * The fingerprint ends up in logs. Both runs compute it without a shared secret, so whoever reads a
 * log can compute it, too, and could test guesses of anything that went into it. So callers add
 * values only in their masked form. They also add nothing that differs between two runs against one
 * cluster, such as endpoints, the user or the cluster's current revision.
 */
import { createHash, type Hash } from "node:crypto";

const FINGERPRINT_DIGITS = 16;
const FINGERPRINT_FORM = new RegExp(`^[0-9a-f]{${FINGERPRINT_DIGITS}}$`);

export class Fingerprint {
  readonly #hash: Hash = createHash("sha256");

  /** A plan for another command or another cluster gets another fingerprint. */
  constructor(command: string, clusterId: bigint) {
    this.add(command, clusterId.toString(16));
  }

  /** Adds one step of the plan. The lengths are hashed, too, so that no two steps look alike. */
  add(...fields: readonly (string | Uint8Array)[]): void {
    const lengths = fields.map((field) => Buffer.byteLength(field));
    this.#hash.update(`${lengths.join(",")}:`);
    for (const field of fields) this.#hash.update(field);
  }

  /** Returns the fingerprint of the steps so far. */
  text(): string {
    return this.#hash.copy().digest("hex").slice(0, FINGERPRINT_DIGITS);
  }
}

/**
 * Returns what is wrong with the value of `--fingerprint`, if it is given. An empty value comes
 * from a variable that is not set, and must not turn the check off.
 */
export function fingerprintFlagFault(given: string | undefined): string | undefined {
  if (given === undefined || FINGERPRINT_FORM.test(given)) return undefined;
  return `--fingerprint needs the ${FINGERPRINT_DIGITS} characters that --dry-run prints at its end, not ${JSON.stringify(given)}`;
}

/** The last line of a plan that is shown for review. */
export function fingerprintLine(fingerprint: string): string {
  return `To write exactly this plan, use --fingerprint=${fingerprint}`;
}

/** The error for a plan that is not the one with the `reviewed` fingerprint. */
export function changedPlanFault(reviewed: string): { finding: string; advice: string } {
  return {
    finding: `the plan is not the one with the fingerprint ${reviewed}, so nothing was written`,
    advice: "review the new plan, and give its fingerprint",
  };
}
