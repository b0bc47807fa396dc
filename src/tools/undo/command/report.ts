/**
 * Prints the output of `walnut undo` while the command works: the plan, the keys that were not
 * restored, the counts, and notes on what is missing or uncertain. The plan lists each key that the
 * requests to undo have changed, with its old value.
 *
 * The command calls `listPlan` if it shows the plan, `onKey` for each key if it writes, and then
 * `end`. `listPlan` counts the changes of the plan. If it was not called, `onKey` counts them.
 */
import { counted } from "../../../base/display/counted.ts";
import { shellWord } from "../../../base/display/shell-word.ts";
import { isMeantToExpire, type UndoPlan } from "../plan.ts";
import type { PutBackOutcome } from "../put-back.ts";
import type { HistoryPosition, KeyChange } from "../key-history.ts";
import { note, print, shownKey, writeSlowly } from "../../../cli/print/print.ts";
import { DOUBT_TEXTS, jsonLine, maybeSkipReason, planLine } from "./key-lines.ts";
import { PlanCounts } from "./plan-counts.ts";
import { gapNotes, warningNote } from "./plan-notes.ts";
import { commandOf, type UndoRequest } from "./request.ts";

/** The list of the plan is written in batches of this many lines. */
const BATCH_LINES = 256;

const EXPIRED_LEASES_NOTE =
  "a key whose lease is gone is left out. --skip-expired=false restores it, but it then never expires, which is wrong for a lock";

export class UndoReport {
  readonly #plan: UndoPlan;
  readonly #request: UndoRequest;
  /** Whether the command writes to a cluster. Otherwise it only lists the plan. */
  readonly #isWriting: boolean;

  readonly #counts: PlanCounts;
  /** How many keys have had each outcome so far. */
  readonly #outcomes: Record<PutBackOutcome, number> = {
    restored: 0,
    removed: 0,
    present: 0,
    newer: 0,
    created: 0,
    expired: 0,
    lock: 0,
    taken: 0,
    "too-large": 0,
    uncertain: 0,
    unknown: 0,
  };
  /** The number of keys that were skipped, and that the user therefore still lacks. */
  #skippedCount = 0;
  /** Whether `listPlan` has printed and counted the whole plan. */
  #isListed = false;
  #pendingLines: string[] = [];

  constructor(plan: UndoPlan, request: UndoRequest, isWriting: boolean) {
    this.#plan = plan;
    this.#request = request;
    this.#isWriting = isWriting;
    this.#counts = new PlanCounts(request.deleteCreated);
  }

  /** The number of changes that were counted so far. After `listPlan`, that is all of them. */
  get plannedCount(): number {
    return this.#counts.total;
  }

  /** The number of keys that have an outcome. */
  get handledCount(): number {
    return Object.values(this.#outcomes).reduce((total, count) => total + count);
  }

  get restoredCount(): number {
    return this.#outcomes.restored;
  }

  /** False if a key was skipped, if an old value is unknown, or if the plan may lack keys. */
  get isComplete(): boolean {
    const { onlyKey, onlyKeyHex } = this.#request;
    const hasFoundOnlyKey = (onlyKey ?? onlyKeyHex) !== undefined && this.plannedCount > 0;
    const mayLackKeys = this.#plan.isIncomplete && !hasFoundOnlyKey;
    return this.#skippedCount === 0 && this.#counts.unknown === 0 && !mayLackKeys;
  }

  /** Prints a line for each change of the plan. The text form ends with a summary. */
  async listPlan(): Promise<void> {
    const { json, showValues } = this.#request;
    const stages = showValues ? this.#plan.stages() : [this.#plan.outlines()];
    for (const stage of stages) {
      for (const change of stage) {
        this.#counts.add(change);
        this.#pendingLines.push(json ? jsonLine(change, showValues) : planLine(change));
        if (this.#pendingLines.length >= BATCH_LINES) await this.flush();
      }
    }
    await this.flush();
    this.#isListed = true;

    if (json) return;
    if (!this.#hasNothingToUndo) print("");
    print(this.#planSummary());
  }

  /**
   * Records the outcome of writing a key. In JSON, every key gets a line. In text, a key gets a
   * line if it was skipped. If the plan was not listed, a key that was restored with an uncertain
   * value gets a line, too.
   */
  onKey(change: KeyChange, outcome: PutBackOutcome): void {
    if (!this.#isListed) this.#counts.add(change);
    this.#outcomes[outcome]++;

    const doubt = typeof change.before === "string" ? undefined : change.before.doubt;
    const skipReason = maybeSkipReason(outcome, doubt);
    // A Kubernetes Event that has expired would be gone without the mistake, too.
    const isNoLoss = outcome === "expired" && isMeantToExpire(change.key);
    if (skipReason !== undefined && !isNoLoss) this.#skippedCount++;

    if (this.#request.json) {
      this.#pendingLines.push(jsonLine(change, this.#request.showValues, outcome));
    } else if (skipReason !== undefined) {
      this.#pendingLines.push(`skipped      ${shownKey(change.key)}  ${skipReason}`);
    } else if (outcome === "restored" && doubt !== undefined && !this.#isListed) {
      this.#pendingLines.push(`restored     ${shownKey(change.key)}  ${DOUBT_TEXTS[doubt]}`);
    }
  }

  /** Writes the pending lines, and waits if the reader of the output is slow. */
  async flush(): Promise<void> {
    if (this.#pendingLines.length === 0) return;
    const text = `${this.#pendingLines.join("\n")}\n`;
    this.#pendingLines = [];
    await writeSlowly(text);
  }

  /** Ends the report after an error, and says how far the writes have come. */
  async endAfterError(): Promise<void> {
    await this.flush();
    note(
      `${counted(this.#outcomes.restored, "key")} restored before the error; the same command continues with the others`,
    );
  }

  /**
   * Prints the result and the notes.
   *
   * @param writtenTransactions the number of transactions that have changed keys, if the command
   *   has written
   */
  async end(writtenTransactions: number | undefined): Promise<void> {
    await this.flush();
    const transactions = writtenTransactions ?? this.#counts.transactions;
    if (this.#request.json) {
      print(JSON.stringify({ ...this.#summaryJson(), transactions }));
    } else if (this.#isWriting) {
      if (!this.#isListed) print(this.#planSummary());
      if (!this.#hasNothingToUndo) print(this.#outcomeSummary());
    } else if (this.#counts.writes > 0) {
      print(...this.#howToWrite());
    }
    for (const text of this.#notes(transactions)) note(text);
  }

  /**
   * Whether the plan is empty, so that the report says that the requests have changed no keys. A
   * single request that has made a revision is reported with its counts instead, even if all are 0.
   */
  get #hasNothingToUndo(): boolean {
    const isSingleWrite = this.#request.isSingle && this.#plan.from.revision !== undefined;
    return this.plannedCount === 0 && !isSingleWrite;
  }

  /** Says in one line what the requests have changed. */
  #planSummary(): string {
    const { from, to, rejection, isIncomplete } = this.#plan;
    const { isSingle, prefix, onlyKey, onlyKeyHex, onlyUser, onlyDeletes, except, namespace } =
      this.#request;
    const name = isSingle ? positionText(from) : `${positionText(from)} to ${positionText(to)}`;
    if (this.#hasNothingToUndo) {
      if (isSingle && rejection !== undefined) return `${name} was rejected: ${rejection.detail}`;
      if (isIncomplete) return `${name} changed no keys that are still known`;
      const isNarrowed =
        onlyDeletes === true ||
        (prefix ?? onlyKey ?? onlyKeyHex ?? onlyUser ?? except ?? namespace) !== undefined;
      return `${name} changed no keys${isNarrowed ? " that match" : ""}`;
    }

    // Without a list, the summary of the outcomes follows at once, and counts the later changes.
    const { byKind, changedLater } = this.#counts;
    const later =
      this.#isListed && changedLater > 0 ? `, ${changedLater} of them changed again later` : "";
    return `${name}: ${counted(byKind.deleted, "key")} deleted, ${byKind.overwritten} overwritten, ${byKind.created} created${later}`;
  }

  /** Says in one line how many keys have had each outcome. */
  #outcomeSummary(): string {
    const { isSingle, deleteCreated } = this.#request;
    const { restored, newer } = this.#outcomes;
    const parts = [
      `${counted(restored, "key")} restored, ${newer} skipped because ${newer === 1 ? "it was" : "they were"} changed later`,
    ];
    const add = (outcome: PutBackOutcome, singular: string, plural: string): void => {
      const count = this.#outcomes[outcome];
      if (count > 0) parts.push(`${count} ${count === 1 ? singular : plural}`);
    };

    const creator = isSingle ? "it" : "the requests";
    add("removed", `that ${creator} created was deleted`, `that ${creator} created were deleted`);
    if (deleteCreated) add("present", "was already as before", "were already as before");
    else add("present", "already had its old value", "already had their old values");

    add("expired", "left out because its lease is gone", "left out because their leases are gone");
    add("lock", "left out because it is a lock", "left out because they are locks");
    add(
      "taken",
      "left out because its address is taken",
      "left out because their addresses are taken",
    );
    add("too-large", "left out because it is too large", "left out because they are too large");
    add(
      "uncertain",
      "left out because its old value is uncertain",
      "left out because their old values are uncertain",
    );
    add("unknown", "without a known old value", "without known old values");

    if (deleteCreated) {
      add("created", "stays because it has a lease", "stay because they have leases");
    } else {
      add("created", `that ${creator} created stays`, `that ${creator} created stay`);
    }
    return parts.join("; ");
  }

  #summaryJson(): object {
    const { from, to, rejection, isIncomplete } = this.#plan;
    const { restored, removed, present, expired, uncertain, newer } = this.#outcomes;
    const requests = this.#request.isSingle
      ? { ...from, refusal: rejection?.detail }
      : { from, to };
    const results = this.#isWriting
      ? { newer, restored, removed, present, expired, uncertain, skipped: this.#skippedCount }
      : { newer: this.#counts.changedLater };
    return {
      ...requests,
      ...this.#counts.byKind,
      ...results,
      unknown: this.#counts.unknown,
      incomplete: isIncomplete,
      unlisted: isIncomplete ? this.#plan.gap?.unlistedCount : undefined,
    };
  }

  /** Returns the lines that offer the command which carries the listed plan out. */
  #howToWrite(): string[] {
    const { force, deleteCreated, suggestedEndpoints = "URL" } = this.#request;
    const action = deleteCreated ? "Take the changes back" : "Put the old values back";
    return [
      `Nothing was written. ${action}, ${force ? "also" : "except"} for keys that were changed later:`,
      `  ${commandOf(this.#request)} --endpoints ${shellWord(suggestedEndpoints)}`,
    ];
  }

  #notes(transactions: number): string[] {
    const request = this.#request;
    const notes: string[] = [];
    if (transactions > 1) {
      const effect = this.#isWriting
        ? `took ${transactions} transactions, so clients may have seen`
        : `takes about ${transactions} transactions, so clients may see`;
      notes.push(`the undo ${effect} some of the old values beside some of the new ones`);
    }
    if (this.#counts.byKind.created > 0 && !request.deleteCreated) {
      notes.push("keys that the requests created stay, unless you add --delete-created");
    }

    // Only a write finds out which leases are gone. A list must assume that any lease may be gone.
    const maybeExpiredCount = this.#isWriting ? this.#outcomes.expired : this.#counts.leased;
    if (maybeExpiredCount > 0 && !request.notSkipExpired) notes.push(EXPIRED_LEASES_NOTE);

    return [
      ...notes,
      ...gapNotes(this.#plan, this.#counts, request),
      ...this.#plan.warnings.map((warning) => warningNote(warning, request)),
    ];
  }
}

function positionText({ index, revision }: HistoryPosition): string {
  if (index === undefined) {
    return revision === undefined ? "the start of the log" : `revision ${revision}`;
  }
  return revision === undefined ? `entry ${index}` : `entry ${index} (revision ${revision})`;
}
