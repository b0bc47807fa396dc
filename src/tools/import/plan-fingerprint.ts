/**
 * Computes the fingerprint of the writes that `walnut import` has planned. `--dry-run` prints this
 * short hash, and a later run with `--fingerprint` uses it to prove that it writes what a person
 * has reviewed (`fingerprint.ts`).
 */
import { Fingerprint } from "./fingerprint.ts";
import type { ImportPlan } from "./plan.ts";

/**
 * Returns a fingerprint of each write: its key, the old and the new value in full length, and the
 * mod revision that it replaces.
 *
 * @param maskValue returns a value without its credentials. It must mask even with
 *   `--show-secrets`, because the fingerprint may be logged where the plan itself is not shown, and
 *   a reader of that log could test guesses of a secret against it.
 */
export function planFingerprint(
  plan: ImportPlan,
  maskValue: (key: Uint8Array, value: Uint8Array) => Uint8Array,
): string {
  // A plan that had no key to read has no `start`, and so does not know the cluster's ID.
  const fingerprint = new Fingerprint("import", plan.start?.clusterId ?? 0n);
  for (const { kind, key, before, after, modRevision } of plan.changes()) {
    // The owner of a leased key may write it at any time, and the import leaves it alone.
    if (kind === "leased") {
      fingerprint.add(kind, key);
      continue;
    }
    const values = [before, after].map((value) =>
      value === undefined ? "" : maskValue(key, value),
    );
    fingerprint.add(`${kind} ${modRevision}`, key, ...values);
  }
  return fingerprint.text();
}
