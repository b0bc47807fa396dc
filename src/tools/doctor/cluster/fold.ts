/** Shortens a report for the terminal and the page: each fault once, and what repeats in one sentence. Pipes and JSON have everything. */
import type { Incident } from "../../../base/incidents/incidents.js";
import { groupsOf } from "../../../base/majority.js";
import { namesOf } from "./cluster-view.js";
import type { ClusterFacts } from "./facts.js";
import type { Finding } from "./finding.js";

const OF_NO_QUORUM = ["no-leader", "autopilot-no-quorum", "writes-fail"];

/** By the code of a finding: the findings that it causes. A finding of the quorum explains them on all members, any other only on its own. */
const EFFECTS: Readonly<Record<string, readonly string[]>> = {
  "quorum-lost": OF_NO_QUORUM,
  "no-election": OF_NO_QUORUM,
  "member-cut-off": ["member-lags", "writes-fail", "autopilot-unreached"],
  "disk-stalled": ["member-lags", "stalls", "writes-fail", "disk-slow"],
  "backup-other-cluster": ["autopilot-backup-rejected", "backup-lags"],
  "alarm-nospace": ["near-quota"],
};

/** Findings that are merged across members: on similar machines they often occur together, and have the same remedy. */
const SHARED = ["too-little-cpu", "disk-slow", "writes-fail", "many-open-files"];

/** Leaves out the effects of other findings, and reports a shared problem once. */
export function foldFindings(facts: ClusterFacts, findings: readonly Finding[]): Finding[] {
  const explains = (cause: Finding, { code, members }: Finding): boolean =>
    EFFECTS[cause.code]?.includes(code) === true &&
    (cause.check === "quorum" || members.every((id) => cause.members.includes(id)));
  const causes = findings.filter((each) => !findings.some((cause) => explains(cause, each)));
  // Warnings about the past, and about a lag that another finding may explain, follow the other warnings.
  const rankOf = ({ check, code, severity }: Finding): number =>
    severity === "note" ? 3 : severity === "critical" ? 0 : check === "incidents" ? 2 : Number(code === "backup-lags");
  causes.sort((a, b) => rankOf(a) - rankOf(b));
  return causes.flatMap((finding) => {
    const alike = SHARED.includes(finding.code) ? causes.filter(({ code }) => code === finding.code) : [finding];
    if (alike[0] !== finding) return [];
    const ids = alike.flatMap(({ members }) => members).filter((id) => !finding.members.includes(id));
    const others = namesOf(facts.members.filter(({ id }) => ids.includes(id)));
    return others === "" ? finding : { ...finding, summary: `${finding.summary} The problem is also on ${others}.` };
  });
}

/** Merges incidents of the same kind, member and cause, dated by the last. Orderly starts and autopilot's actions are left out. */
export function foldIncidents(incidents: readonly Incident[]): Incident[] {
  const notable = incidents.filter(({ kind, cause }) => kind !== "autopilot" && (kind !== "start" || cause !== null));
  return groupsOf(notable, ({ kind, member, cause, sentence }) =>
    kind === "alarm" ? sentence : `${kind} ${cause} ${member}`,
  )
    .map((alike) => {
      const last = alike.at(-1)!;
      if (alike.length === 1) return last;
      const isTimed = last.kind !== "election" && last.ms !== undefined;
      const { sentence } = isTimed ? alike.toSorted((a, b) => b.ms! - a.ms!)[0]! : last;
      return { ...last, sentence: `${alike.length} times, the ${isTimed ? "longest" : "last"}: ${sentence}` };
    })
    .sort((a, b) => a.time - b.time);
}
