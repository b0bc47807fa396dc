/**
 * `walnut diff` of files and of unrelated clusters. Their histories and revisions have nothing in
 * common, so only the values are compared. `differenceForDiff` decides how each key differs.
 */
import { counted } from "../../../../base/display/counted.ts";
import type { KeySource } from "../../key-source.ts";
import { differenceForDiff, type Match, matchSorted, unlessLeased } from "../../matches.ts";
import { isOutputLost } from "../../../../cli/io/output.ts";
import { LineWriter } from "../../../../cli/print/line-writer.ts";
import { base64, note, shownKey } from "../../../../cli/print/print.ts";
import { changeTexts, keyForMasks, linesWith, valueText } from "../../../history/value-text.ts";
import { DIFFERENCE_LABELS, EXIT_DIFFERENT, EXIT_FAILED, totalLines } from "./outcome.ts";

export interface ValueFlags {
  readonly prefix?: string;
  readonly destPrefix?: string;
  readonly json: boolean;
  readonly showSecrets: boolean;
}

/** The number of keys with each kind of difference. */
type DifferenceCounts = Record<"only-a" | "only-b" | "value", number>;

/**
 * Prints the keys whose values differ, and returns the exit code. The keys of `a` must already have
 * been moved from `--prefix` to `--dest-prefix`.
 */
export async function diffValues(a: KeySource, b: KeySource, flags: ValueFlags): Promise<number> {
  const { prefix = "", destPrefix = prefix, json } = flags;
  const from = Buffer.from(prefix);
  const to = Buffer.from(destPrefix);
  const lines = new LineWriter();
  lines.add(headingLines(a, b, json));

  const counts: DifferenceCounts = { "only-a": 0, "only-b": 0, value: 0 };
  let leasedCount = 0;
  let isEmpty = true;
  for await (const matches of matchSorted(a.batches, b.batches)) {
    isEmpty = false;
    for (const match of matches) {
      const kind = differenceForDiff(match, a, b);
      if (kind === "leased") {
        leasedCount++;
      } else if (kind !== "equal" && kind !== "left-out") {
        counts[kind]++;
        lines.add(differenceLines(match, kind, keyForMasks(match.key, from, to), flags));
      }
    }
    if (lines.isFull) await lines.flush();
    if (isOutputLost()) return EXIT_FAILED;
  }

  if (isEmpty && destPrefix !== "") {
    note(
      `nothing was compared: neither source has a key that begins with ${shownKey(to)}. Check the prefix`,
    );
    return EXIT_FAILED;
  }

  const differences = counts["only-a"] + counts["only-b"] + counts.value;
  if (json) {
    lines.add([JSON.stringify({ type: "total", differences, ...counts, leased: leasedCount })]);
  } else {
    lines.add(totalLines(counts));
    if (leasedCount > 0) lines.add([`Not compared: ${counted(leasedCount, "key")} with a lease.`]);
  }
  await lines.flush();
  return differences > 0 ? EXIT_DIFFERENT : 0;
}

function headingLines(a: KeySource, b: KeySource, json: boolean): string[] {
  if (!json) return [`a  ${a.name}`, `b  ${b.name}`, ""];
  const summary = {
    type: "summary",
    history: "not-compared",
    a: { name: a.name },
    b: { name: b.name },
  };
  return [JSON.stringify(summary)];
}

/**
 * Returns the lines for a key that differs. A side that has the key with a lease is shown as if it
 * lacked the key.
 *
 * @param maskKey the key that decides whether the values are masked
 */
function differenceLines(
  match: Match,
  kind: keyof DifferenceCounts,
  maskKey: Uint8Array,
  { json, showSecrets }: ValueFlags,
): string[] {
  const a = unlessLeased(match.a);
  const b = unlessLeased(match.b);
  const shown =
    a !== undefined && b !== undefined
      ? changeTexts(maskKey, a.value, b.value, showSecrets)
      : [valueText(maskKey, (a ?? b)!.value, showSecrets)];
  const hasLeasedSide = a !== match.a || b !== match.b;
  if (hasLeasedSide) shown.push("the other side has this key only with a lease");

  if (!json) {
    return linesWith(`${DIFFERENCE_LABELS[kind].padEnd(9)}  ${shownKey(match.key)}`, shown);
  }
  const [sideA, sideB] = [a, b].map(
    (keyValue) => keyValue && { valueBytes: keyValue.value.length },
  );
  const key = base64(match.key);
  return [JSON.stringify({ type: "key", key, difference: kind, a: sideA, b: sideB, shown })];
}
