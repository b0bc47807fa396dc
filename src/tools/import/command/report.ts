/** Prints the plan of `walnut import`, and afterwards what it has written and how to undo that. */
import { fstatSync } from "node:fs";
import { counted } from "../../../base/display/counted.ts";
import { fingerprintLine } from "../fingerprint.ts";
import type { Change, ImportPlan } from "../plan.ts";
import type { WrittenRevisions } from "../written-revisions.ts";
import { isOutputLost } from "../../../cli/io/output.ts";
import { LineWriter } from "../../../cli/print/line-writer.ts";
import { base64, note, print, shownKey } from "../../../cli/print/print.ts";
import { changeTexts, keyForMasks, linesWith, valueText } from "../../history/value-text.ts";
import { clusterPrefixOf, type PrefixFlags } from "./source-list.ts";

interface PlanFlags extends PrefixFlags {
  readonly dryRun: boolean;
  /** The fingerprint of the plan that was reviewed. */
  readonly fingerprint?: string;
  readonly json: boolean;
  readonly showSecrets: boolean;
}

/** What identifies a plan for its reviewer. */
interface PlanIdentity {
  /** The endpoints of the cluster. */
  readonly urls: readonly string[];
  /** The plan's fingerprint. It is computed only with `--dry-run` or `--fingerprint`. */
  readonly fingerprint: string | undefined;
}

/** Prints each change, and then the totals. It stops early if standard output is lost. */
export async function printPlan(
  plan: ImportPlan,
  { urls, fingerprint }: PlanIdentity,
  flags: PlanFlags,
): Promise<void> {
  const { dryRun, json, showSecrets } = flags;
  const from = Buffer.from(flags.prefix ?? "");
  const to = Buffer.from(clusterPrefixOf(flags));
  const clusterId = plan.start?.clusterId.toString(16);
  const lines = new LineWriter();
  if (!json) {
    const cluster = clusterId === undefined ? "Cluster" : `Cluster ${clusterId}`;
    lines.add([`${cluster} at ${urls.join(",")}`, ""]);
  }

  for (const change of plan.changes()) {
    const { kind, key, modRevision } = change;
    const texts = textsOfChange(change, keyForMasks(key, from, to), showSecrets);
    if (json) {
      lines.add([
        JSON.stringify({ type: "key", key: base64(key), change: kind, modRevision, shown: texts }),
      ]);
    } else {
      lines.add(linesWith(`${kind}  ${shownKey(key)}`, texts));
    }
    if (lines.isFull) await lines.flush();
    if (isOutputLost()) return;
  }

  const transactions = plan.transactions().reduce((count) => count + 1, 0);
  if (json) {
    const { ignored, ...counts } = plan.counts;
    const totals = { ...counts, leased: counts.leased + ignored, transactions };
    lines.add([
      JSON.stringify({ type: "plan", clusterId, endpoints: urls, fingerprint, ...totals }),
    ]);
  } else {
    lines.add(summaryLines(plan, transactions));
    if (dryRun && plan.writeCount > 0) lines.add(["Nothing was written, because of --dry-run."]);
    const needsReview = dryRun || fingerprint !== flags.fingerprint;
    if (needsReview) lines.add([fingerprintLine(fingerprint!)]);
  }
  await lines.flush();
}

/**
 * Describes the values of a change.
 *
 * @param maskKey the key that decides whether the values are masked
 */
function textsOfChange(
  { kind, before, after }: Change,
  maskKey: Uint8Array,
  showSecrets: boolean,
): string[] {
  if (kind === "leased") {
    return ["has a lease in the cluster, so it stays as it is, and the import fails"];
  }
  if (before !== undefined && after !== undefined) {
    return changeTexts(maskKey, before, after, showSecrets);
  }
  return [valueText(maskKey, (before ?? after)!, showSecrets)];
}

function summaryLines({ counts, writeCount }: ImportPlan, transactions: number): string[] {
  const { create, change, equal } = counts;
  const leased = counts.leased + counts.ignored;
  const others = `${equal} unchanged${leased === 0 ? "" : `, ${leased} with a lease left out`}`;
  if (writeCount === 0) return [`Nothing to write: ${others}.`];

  const transactionNote =
    transactions === 1
      ? "It takes one transaction."
      : `It takes ${transactions} transactions, so clients can see the states between them. If it is interrupted, another import writes the rest.`;
  return [
    "",
    `Plan: ${counted(create, "key")} to create, ${change} to change, ${counts.delete} to delete; ${others}.`,
    transactionNote,
  ];
}

interface ImportResult {
  readonly written: WrittenRevisions;
  /** The commands that undo the writes. */
  readonly undo: readonly string[];
  /** Whether the cluster was equal to the source after the last write. */
  readonly isComplete: boolean;
}

/**
 * Prints what was written, and the commands that undo it.
 *
 * Standard output may never be seen: a reader such as `head` drops the rest without an error, and
 * Ctrl-C also ends `tee`. So standard error gets the commands, too. It gets them first, because a
 * write to a closed pipe ends the process.
 */
export function printResult(plan: ImportPlan, result: ImportResult, json: boolean): void {
  const { written, undo, isComplete } = result;
  const { keyCount } = written;
  const lines = resultLines(plan, result);

  const usesStandardOutput = json || isComplete;
  const wouldRepeat = usesStandardOutput && areOutputsOneFile();
  if (keyCount > 0 && !wouldRepeat) note(lines.join("\n"));

  if (json) {
    const revisions = written.ranges.map(({ from, to }) => ({ from, to }));
    print(
      JSON.stringify({ type: "result", written: keyCount, complete: isComplete, revisions, undo }),
    );
  } else if (keyCount > 0 && usesStandardOutput) {
    print(...lines);
  }
}

function resultLines({ writeCount }: ImportPlan, { written, undo }: ImportResult): string[] {
  const { keyCount, ranges } = written;
  const list = ranges.map(({ from, to }) => (from === to ? from : `${from} to ${to}`)).join(", ");
  const amount =
    keyCount === writeCount ? counted(keyCount, "key") : `only ${keyCount} of ${writeCount} keys`;
  const noun = /\D/.test(list) ? "revisions" : "revision";
  return [
    `Wrote ${amount} in ${noun} ${list}. To take that back:`,
    ...undo.map((command) => `  ${command}`),
  ];
}

/** Whether standard output and standard error are one terminal, pipe or file, as after `2>&1`. */
function areOutputsOneFile(): boolean {
  const output = fstatSync(process.stdout.fd);
  const errors = fstatSync(process.stderr.fd);
  return output.dev === errors.dev && output.ino === errors.ino;
}
