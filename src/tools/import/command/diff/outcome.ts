/** The exit codes and the closing lines that both comparisons of `walnut diff` share. */
import { counted } from "../../../../base/display/counted.ts";
import type { KeyDifference } from "../../diff/compare-keys.ts";

/** These exit codes are those of Unix `diff`. */
export const EXIT_DIFFERENT = 1;
export const EXIT_FAILED = 2;

/** The words for each kind of difference, in a key's line and in the totals. */
export const DIFFERENCE_LABELS: Readonly<Record<KeyDifference["kind"], string>> = {
  "only-a": "only in a",
  "only-b": "only in b",
  value: "value",
  metadata: "metadata",
};

/** Returns the closing lines, such as `3 keys differ: 1 only in a, 2 values`. */
export function totalLines(
  counts: Readonly<Partial<Record<KeyDifference["kind"], number>>>,
): string[] {
  const parts = Object.entries(counts).filter(([, count]) => count > 0);
  const total = parts.reduce((sum, [, count]) => sum + count, 0);
  if (total === 0) return ["No key differs."];

  const list = parts
    .map(([kind, count]) =>
      kind === "value"
        ? counted(count, "value")
        : `${count} ${DIFFERENCE_LABELS[kind as KeyDifference["kind"]]}`,
    )
    .join(", ");
  return ["", `${total} ${total === 1 ? "key differs" : "keys differ"}: ${list}`];
}
