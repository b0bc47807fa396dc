/** Counts the statements of a tool that are right, wrong or left open. */
import assert from "node:assert/strict";

const LISTED_MAX = 12;

type Fact = string | number | boolean;

export class Tally {
  readonly #counts = new Map<string, { right: number; wrong: number; open: number }>();
  readonly #wrong: string[] = [];
  readonly #open: string[] = [];

  /**
   * Compares one statement with the truth.
   *
   * @param told undefined if the tool leaves it open
   * @param isKnowable false if even a record of outcomes need not settle it
   */
  judge(
    statement: string,
    place: string,
    told: Fact | undefined,
    truth: Fact,
    isKnowable = true,
  ): void {
    const counts = this.#counts.getOrInsert(statement, { right: 0, wrong: 0, open: 0 });
    if (told === truth) {
      counts.right++;
    } else if (told === undefined) {
      counts.open++;
      if (isKnowable) this.#open.push(`${place}: ${statement} is open, and is ${truth}`);
    } else {
      counts.wrong++;
      this.#wrong.push(`${place}: ${statement} is told as ${told}, but is ${truth}`);
    }
  }

  /** Counts the statements that depend on outcomes, and those of them that are right. */
  get outcomeCounts(): { readonly right: number; readonly total: number } {
    const sums = { right: 0, total: 0 };
    for (const [statement, { right, wrong, open }] of this.#counts) {
      if (statement === "the user" || statement === "the version") continue;
      sums.right += right;
      sums.total += right + wrong + open;
    }
    return sums;
  }

  assertNothingWrong(): void {
    assert.ok(this.#counts.size > 0, "no statement was compared");
    assertNone(this.#wrong);
  }

  assertAllKnown(): void {
    this.assertNothingWrong();
    assertNone(this.#open);
  }

  /** Says for each kind of statement how many were right, such as `the branch 30/38`. */
  toString(): string {
    return [...this.#counts]
      .map(([statement, { right, wrong, open }]) => `${statement} ${right}/${right + wrong + open}`)
      .join(", ");
  }
}

function assertNone(findings: readonly string[]): void {
  if (findings.length === 0) return;
  assert.fail([`${findings.length} statements:`, ...findings.slice(0, LISTED_MAX)].join("\n"));
}
