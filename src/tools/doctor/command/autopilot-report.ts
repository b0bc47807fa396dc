/**
 * What the report on a running cluster says about autopilot. Nothing here does I/O.
 *
 * Each member reports the actions that its autopilot has taken, and its waits, which are the
 * reasons why it holds back. Most waits end by themselves, and are only listed. A wait that needs a
 * person is a finding. Such a wait may offer choices, each of which is one command.
 */
import { counted } from "../../../base/display/counted.ts";
import { REPORTED_MS } from "../../../server/reports/incidents/incidents.ts";
import { groupsOf } from "../../../base/majority.ts";
import type { ClusterFacts } from "../cluster/cluster-facts.ts";
import { autopilotName } from "../cluster/cluster-view.ts";
import type { AutopilotFacts } from "../../../readers/cluster/facts.ts";
import type { Problem } from "../cluster/finding.ts";
import type { Decision } from "../cluster/fold.ts";
import type { JudgedCluster } from "../cluster/judge-cluster.ts";
import {
  actionSentence,
  type JournalSentence,
  waitsNeedingNoPerson,
  waitSentence,
} from "../cluster/journal-sentences.ts";
import { choiceLines, factParts } from "../../autopilot/wait-text.ts";
import { paragraph } from "../../../cli/print/wrapped-text.ts";
import { joinParts, SEVERITY_LABELS, stepLines, timeOfDay } from "./report-parts.ts";

/** The full text report shows at most this many actions of all members. `--json` has more. */
const ACTIONS_SHOWN_MAX = 10;

/** A clause for each finding that is a typical consequence of a wait, by the finding's code. */
const SYMPTOM_CLAUSES: Readonly<Record<string, string>> = {
  "no-answer": "no member serves",
  "no-election": "there is no leader",
};

/** An action of autopilot, as a sentence. */
interface RecentAction extends JournalSentence {
  /** The code of the action. */
  readonly name: string;
  /** Its time, in milliseconds since 1970. */
  readonly at: number;
}

/**
 * Returns the whole report for a cluster in which a member waits for a person's choice. It names
 * the cause, sums up the consequences, shows the facts, and ends with the choices.
 */
export function decisionText(
  { wait, alike, symptoms, others }: Decision,
  facts: ClusterFacts,
  report: JudgedCluster,
  width: number,
): string[] {
  const sentences = [
    `Not healthy. ${wait.brief!.finding}.`,
    `${consequencesText(symptoms, report)}Add --all to see everything.`,
  ];
  if (alike.length > 0) {
    const names = alike.flatMap(
      ({ steps }) => steps.find(({ choice }) => choice)?.choice?.member ?? [],
    );
    sentences.push(
      `The same wait is on ${names.join(", ") || "other members"}; --all has the commands for each.`,
    );
  }
  for (const { severity, summary } of others) sentences.push(`Also (${severity}): ${summary}`);

  // If autopilot has dropped a person's earlier choice, nothing else explains why it still waits.
  const droppedOrder = recentActions(facts).findLast(({ name }) => name === "drop-order");
  if (droppedOrder !== undefined) {
    const { at, lead, rest } = droppedOrder;
    sentences.push(`At ${timeOfDay(at)} UTC, ${lead}${rest}`);
  }

  return joinParts([
    sentences.flatMap((text) => paragraph("", text, width)),
    ...waitParts(wait, width, { showsEffects: false }),
  ]);
}

/** Returns one sentence and a space for all that follows from a wait, or an empty string. */
function consequencesText(symptoms: readonly Problem[], { checks }: JudgedCluster): string {
  const clauses = [
    ...new Set(symptoms.map(({ code }) => SYMPTOM_CLAUSES[code] ?? "there are more findings")),
  ];
  const incompleteCount = checks.filter(({ notChecked }) => notChecked.length > 0).length;
  if (incompleteCount > 0) clauses.push(`${counted(incompleteCount, "check")} could not be made`);
  return clauses.length === 0 ? "" : `As a result, ${clauses.join(", and ")}. `;
}

/**
 * Returns the finding for a wait that may offer choices, as the full report shows it. Only such a
 * finding has the field `brief`.
 */
export function fullWaitLines(wait: Problem, width: number): string[] {
  return joinParts([
    paragraph("", `${SEVERITY_LABELS[wait.severity]}: ${wait.brief!.finding}.`, width),
    ...waitParts(wait, width, { showsEffects: true }),
  ]);
}

/**
 * Returns the facts of a wait, its advice, and a part for each step or choice. With `showsEffects`,
 * each choice also says all that it does.
 */
function waitParts(
  { brief, steps }: Problem,
  width: number,
  { showsEffects }: { readonly showsEffects: boolean },
): string[][] {
  const [sides, advice, question] = factParts(brief!, width);
  // The first step of a wait with a cure is that cure, which the advice already has.
  const listedSteps = brief!.cure === undefined ? steps : steps.slice(1);
  const firstChoice = listedSteps.find(({ choice }) => choice);

  const parts = [sides, advice];
  for (const step of listedSteps) {
    if (step.choice === undefined) {
      // The step is printed without its usual indentation of two spaces.
      parts.push(stepLines([step], width + 2).map((line) => line.slice(2)));
      continue;
    }

    const { member, when, loses, command, effect } = step.choice;
    if (step === firstChoice) {
      const howToChoose = `To choose, run one command on ${member}'s machine. It asks first. In Kubernetes, use \`kubectl exec -it\`.`;
      parts.push([...question, ...paragraph("", howToChoose, width)]);
    }
    const effectLines = showsEffects ? paragraph("  ", `It ${effect}.`, width) : [];
    parts.push([...choiceLines(when, loses, command, width), ...effectLines]);
  }
  return parts;
}

/**
 * Returns the sentences of the brief report: the last action of the last hour, and the first wait
 * of each kind. A serving member's wait for an unreachable peer is left out.
 */
export function briefAutopilotSentences(facts: ClusterFacts): string[] {
  const sentences: string[] = [];
  const lastAction = recentActions(facts).at(-1);
  if (lastAction !== undefined) {
    sentences.push(
      `Autopilot's last action, at ${timeOfDay(lastAction.at)} UTC: ${lastAction.lead}.`,
    );
  }

  const waits = facts.autopilot.flatMap((autopilot) =>
    autopilot.waits
      .filter(({ needsPerson, unreached }) => !needsPerson && !(autopilot.isServing && unreached))
      .map((row) => ({ ...waitSentence(autopilotName(autopilot), row), name: row.name })),
  );
  for (const [first] of groupsOf(waits, ({ name }) => name)) {
    sentences.push(`Autopilot waits: ${first!.lead}${first!.rest}`);
  }
  return sentences;
}

/**
 * Returns the two sections of the full report, on actions and on waits. A section without rows has
 * no lines. Waits that need a person are reported as findings instead.
 */
export function autopilotSections(facts: ClusterFacts, width: number): string[][] {
  const section = (title: string, rows: readonly string[]): string[] =>
    rows.length === 0 ? [] : [title, ...rows.flatMap((row) => paragraph("  - ", row, width))];

  const actions = datedSentences(facts, actionSentence, (autopilot) => autopilot.actions);
  const waits = datedSentences(facts, waitSentence, (autopilot) =>
    waitsNeedingNoPerson(facts, autopilot),
  );
  return [
    section("Autopilot did lately:", actions.slice(-ACTIONS_SHOWN_MAX)),
    section("Autopilot waits:", waits),
  ];
}

/** Returns the selected rows of all members, oldest first, each as its time and a sentence. */
function datedSentences(
  facts: ClusterFacts,
  sentenceOf: typeof actionSentence,
  selectRows: (autopilot: AutopilotFacts) => AutopilotFacts["actions"],
): string[] {
  return facts.autopilot
    .flatMap((autopilot) => selectRows(autopilot).map((row) => ({ autopilot, row })))
    .sort((a, b) => Date.parse(a.row.at) - Date.parse(b.row.at))
    .map(({ autopilot, row }) => {
      const { lead, rest } = sentenceOf(autopilotName(autopilot), row);
      const timeInSeconds = row.at.replace(/\.\d+Z$/, "Z");
      return `${timeInSeconds} ${lead}${rest}`;
    });
}

/** Returns the actions of all members in the last hour, oldest first. */
function recentActions(facts: ClusterFacts): RecentAction[] {
  const since = Date.parse(facts.time) - REPORTED_MS;
  return facts.autopilot
    .flatMap((autopilot) =>
      autopilot.actions.map((row) => ({
        ...actionSentence(autopilotName(autopilot), row),
        name: row.name,
        at: Date.parse(row.at),
      })),
    )
    .filter(({ at }) => at >= since)
    .sort((a, b) => a.at - b.at);
}
