/** What `walnut import` prints: the plan, and what it has written. */
import { counted } from "../../base/display/counted.js";
import type { Change, ImportPlan } from "../../tools/import/index.js";
import { isOutputLost } from "../output.js";
import { LineWriter } from "../print/line-writer.js";
import { base64, note, print, shownKey } from "../print/print.js";
import { changeTexts, keyForMasks, linesWith, valueText } from "../print/value-text.js";
import type { Written } from "./written.js";

interface PlanFlags {
  readonly prefix?: string;
  readonly destPrefix?: string;
  readonly dryRun: boolean;
  readonly json: boolean;
  readonly showSecrets: boolean;
}

export async function printPlan(plan: ImportPlan, flags: PlanFlags): Promise<void> {
  const { prefix = "", destPrefix = prefix, dryRun, json, showSecrets } = flags;
  const [from, to] = [Buffer.from(prefix), Buffer.from(destPrefix)];
  const lines = new LineWriter();
  for (const change of plan.changes()) {
    const { kind, key, modRevision } = change;
    const texts = textsOf({ ...change, key: keyForMasks(key, from, to) }, showSecrets);
    if (json) lines.add([JSON.stringify({ type: "key", key: base64(key), change: kind, modRevision, shown: texts })]);
    else lines.add(linesWith(`${kind}  ${shownKey(key)}`, texts));
    if (lines.isFull) await lines.flush();
    if (isOutputLost()) return;
  }
  let transactions = 0;
  for (const _ of plan.transactions()) transactions++;
  if (json) lines.add([JSON.stringify({ type: "plan", ...plan.counts, transactions })]);
  else lines.add(summaryLines(plan, transactions, dryRun));
  await lines.flush();
}

function textsOf({ kind, key, before, after }: Change, showSecrets: boolean): string[] {
  if (kind === "leased") return ["has a lease in the cluster, so it stays as it is"];
  if (before !== undefined && after !== undefined) return changeTexts(key, before, after, showSecrets);
  return [valueText(key, (before ?? after)!, showSecrets)];
}

function summaryLines({ counts, writes }: ImportPlan, transactions: number, isDryRun: boolean): string[] {
  const { create, change, equal, leased } = counts;
  const others = `${equal} unchanged${leased === 0 ? "" : `, ${leased} with a lease left out`}`;
  if (writes === 0) return [`Nothing to write: ${others}.`];
  const steps =
    transactions === 1
      ? "It takes one transaction."
      : `It takes ${transactions} transactions, so clients can see the states between them. If it is interrupted, the same command finishes it.`;
  return [
    "",
    `Plan: ${counted(create, "key")} to create, ${change} to change, ${counts.delete} to delete; ${others}.`,
    steps,
    ...(isDryRun ? ["Nothing was written, because of --dry-run."] : []),
  ];
}

/** @param undo the commands that take the writes back */
export function printResult({ writes }: ImportPlan, written: Written, undo: readonly string[], json: boolean): void {
  const { keys, revisions } = written;
  if (json) return print(JSON.stringify({ type: "result", written: keys, complete: keys === writes, revisions, undo }));
  if (keys === 0) return;
  const list = revisions.map(({ from, to }) => (from === to ? from : `${from} to ${to}`)).join(", ");
  const amount = keys === writes ? counted(keys, "key") : `only ${keys} of ${writes} keys`;
  const lines = [
    `Wrote ${amount} in ${/\D/.test(list) ? "revisions" : "revision"} ${list}. To take that back:`,
    ...undo.map((command) => `  ${command}`),
  ];
  // Ctrl-C also ends the reader of a pipe, such as `tee`.
  if (keys === writes) print(...lines);
  else note(lines.join("\n"));
}
