/**
 * Turns the rows of autopilot's journal into sentences, for the report of `walnut doctor`.
 * Autopilot is the mode in which a member does an operator's work by itself. Its journal lists its
 * recent actions, and its "waits", which are the reasons why it cannot act.
 *
 * Each row has a code. It also has a reason in words, but only for clients that may read the member
 * list.
 */
import { AUTOPILOT_ACTIONS, AUTOPILOT_WAITS } from "../../../server/reports/autopilot-codes.ts";
import { isKnown, type JournalRow, type AutopilotFacts } from "../../../readers/cluster/facts.ts";
import type { ClusterFacts } from "./cluster-facts.ts";

/** One or more whole sentences, in two parts that can be shown differently. */
export interface JournalSentence {
  /** The opening words, which say what a member did, or what it waits for. */
  readonly lead: string;
  /** The text that follows `lead` directly, up to the last full stop. */
  readonly rest: string;
}

type Row = Pick<JournalRow, "name" | "reason" | "unreached">;

/** Describes an action, for example as `m2 promoted a learner to a voter: m3 keeps up …`. */
export function actionSentence(member: string, row: Row): JournalSentence {
  return sentenceOf(member, row, AUTOPILOT_ACTIONS, `took the action "${row.name}"`);
}

/** Describes a wait, for example as `m3 cannot reach m1.` */
export function waitSentence(member: string, row: Row): JournalSentence {
  // A wait for members that do not respond has their `names`, and the `rest` of its reason, which
  // may give advice.
  if (row.unreached) {
    return {
      lead: `${member} cannot reach ${row.unreached.names}`,
      rest: `${row.unreached.rest}.`,
    };
  }
  return sentenceOf(member, row, AUTOPILOT_WAITS, `waits because of "${row.name}"`);
}

/**
 * Builds the sentence for a row from the words for its code.
 *
 * @param predicates the words that follow the member's name, by code
 * @param fallback the words for an unknown code, which a member of another release may send
 */
function sentenceOf(
  member: string,
  { name, reason }: Row,
  predicates: Readonly<Record<string, string>>,
  fallback: string,
): JournalSentence {
  const predicate = Object.hasOwn(predicates, name) ? predicates[name] : fallback;
  return {
    lead: `${member} ${predicate}`,
    rest: reason === null ? "." : `: ${reason.replace(/\.$/, "")}.`,
  };
}

/**
 * Returns the waits of one process that need no person, and so are not findings. If all members
 * respond, the advice about a stopped peer is removed from them.
 */
export function waitsNeedingNoPerson(
  { members }: ClusterFacts,
  { waits, isServing }: AutopilotFacts,
): JournalRow[] {
  const areAllRunning = isServing && members.every(({ state }) => isKnown(state));
  return waits
    .filter(({ needsPerson }) => !needsPerson)
    .map((wait) => {
      if (!areAllRunning || !wait.unreached) return wait;
      return { ...wait, unreached: { ...wait.unreached, rest: "" } };
    });
}
