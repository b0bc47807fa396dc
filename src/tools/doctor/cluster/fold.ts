/**
 * Shortens the report of `walnut doctor --endpoints` for the terminal and for the web page of
 * `walnut open`. Each fault is shown once, and what repeats is "folded" into one sentence. The JSON
 * output and the output to a pipe have the complete report.
 */
import type { Incident } from "../../../server/reports/incidents/incidents.ts";
import { groupsOf } from "../../../base/majority.ts";
import { explains, matchesCode } from "./causes.ts";
import type { ClusterFacts } from "./cluster-facts.ts";
import { namesOf } from "./cluster-view.ts";
import type { Finding } from "./finding.ts";

/**
 * Matches the symptoms that add nothing to their cause. Any other symptom stays in the report,
 * because it may have a fact that changes the next step.
 */
const REDUNDANT_SYMPTOMS =
  "no-leader|writes-fail|member-(lags|waits)|stalls|disk-slow|autopilot-(unreached|backup-rejected)";

/**
 * The findings that are merged across members. On similar machines they often occur together, and
 * they have the same remedy.
 */
const MERGED_CODES = ["too-little-cpu", "disk-slow", "writes-fail", "many-open-files"];

/** Leaves out redundant symptoms of other findings, and reports a shared problem only once. */
export function foldFindings(facts: ClusterFacts, findings: readonly Finding[]): Finding[] {
  const isRedundant = (finding: Finding): boolean =>
    matchesCode(REDUNDANT_SYMPTOMS, finding.code) &&
    findings.some((cause) => explains(cause, finding));
  const kept = findings.filter((finding) => !isRedundant(finding));

  return kept.flatMap((finding) => {
    if (!MERGED_CODES.includes(finding.code)) return [finding];
    const group = kept.filter(({ code }) => code === finding.code);
    return group[0] === finding ? [mergeFindings(facts, group)] : [];
  });
}

/** Returns the first finding of a group, with a sentence that names the members of the rest. */
function mergeFindings(facts: ClusterFacts, group: readonly Finding[]): Finding {
  const first = group[0]!;
  const otherIds = group
    .flatMap(({ members }) => members)
    .filter((id) => !first.members.includes(id));
  const otherNames = namesOf(facts.members.filter(({ id }) => otherIds.includes(id)));
  if (otherNames === "") return first;
  return { ...first, summary: `${first.summary} The problem is also on ${otherNames}.` };
}

/**
 * The finding that a member's autopilot waits for a person's choice (`checks/autopilot.ts`), and
 * how the other findings relate to it.
 */
export interface Decision {
  readonly wait: Finding;
  /** The same wait on other members. */
  readonly alike: readonly Finding[];
  /** The findings that the wait explains. */
  readonly symptoms: readonly Finding[];
  /** All remaining findings. */
  readonly others: readonly Finding[];
}

/**
 * Returns the decision to which a report can be reduced. There is none unless a person's choice is
 * the first thing to do, and all members with that wait offer the same choices.
 */
export function maybeDecision(findings: readonly Finding[]): Decision | undefined {
  const wait = findings.find(
    // Only a wait of autopilot has a `brief`: its description, divided into fields.
    ({ brief, steps }) => brief !== undefined && steps.some(({ choice }) => choice),
  );
  if (wait === undefined) return undefined;

  const alike = findings.filter((finding) => finding !== wait && finding.code === wait.code);
  if (alike.some((finding) => choicesKey(finding) !== choicesKey(wait))) return undefined;

  const symptoms = findings.filter(
    (finding) => explains(wait, finding) || matchesCode("no-answer|no-election", finding.code),
  );
  const others = findings.filter(
    (finding) => finding !== wait && !alike.includes(finding) && !symptoms.includes(finding),
  );
  const isWaitFirst = others.every((finding) => findings.indexOf(finding) > findings.indexOf(wait));
  return isWaitFirst ? { wait, alike, symptoms, others } : undefined;
}

/**
 * Returns a text that is equal for findings with the same choices. It has what each choice loses,
 * and the first three words of its command, which leaves out the member's data directory.
 */
function choicesKey({ steps }: Finding): string {
  return steps
    .flatMap(({ choice }) => (choice ? [...choice.command.split(" ", 3), choice.loses] : []))
    .join("\n");
}

/**
 * Merges the incidents that have the same kind, cause and member, and alarms that have the same
 * text. It leaves out orderly starts and the actions of autopilot.
 */
export function foldIncidents(incidents: readonly Incident[]): Incident[] {
  const notable = incidents.filter(({ kind, cause }) => {
    // A start has a cause only if it follows a crash.
    const isOrderlyStart = kind === "start" && cause === null;
    return kind !== "autopilot" && !isOrderlyStart;
  });
  const groups = groupsOf(notable, ({ kind, member, cause, sentence }) =>
    kind === "alarm" ? sentence : `${kind} ${cause} ${member}`,
  );
  return groups.map(mergeIncidents).sort((a, b) => a.time - b.time);
}

/** Returns one incident that counts a group. It has the time of the group's last incident. */
function mergeIncidents(group: readonly Incident[]): Incident {
  const last = group.at(-1)!;
  if (group.length === 1) return last;

  const showsLongest = last.kind !== "election" && last.ms !== undefined;
  if (!showsLongest) {
    return { ...last, sentence: `${group.length} times, the last: ${last.sentence}` };
  }
  const longest = group.toSorted((a, b) => b.ms! - a.ms!)[0]!;
  return { ...last, sentence: `${group.length} times, the longest: ${longest.sentence}` };
}
