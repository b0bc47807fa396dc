/**
 * Knows which finding of `walnut doctor --endpoints` explains which other finding. A finding is one
 * problem in the report, with a code and the steps that fix it (`finding.ts`).
 *
 * One fault usually shows in several checks. For example, an expired certificate also stops the
 * elections. An operator takes the first step of a report, so a cause must stand above its
 * symptoms.
 */
import type { Problem } from "./finding.ts";

/**
 * Matches the waits of autopilot that explain a missing leader, although no member need be lost. A
 * wait is a reason why autopilot cannot act (`checks/autopilot.ts`). The finding for a wait has the
 * wait's code with the prefix `autopilot-`.
 */
export const BLOCKING_WAITS: string =
  "peer-tls|no-election|unreached|two-clusters|duplicate|other-name|forked|replaced|behind-backup|backup-unread";

/** Matches the findings that say only that the cluster, or a member, does not serve. */
const NO_SERVICE = "no-answer|no-election|no-leader|member-waits";

/** Says that some findings explain others. Both patterns must match a whole code. */
interface Explanation {
  readonly causes: string;
  readonly symptoms: string;
  /** Limits the rule to symptoms on the members of the cause, or to a cause that is critical. */
  readonly only?: "same-members" | "critical";
}

const EXPLANATIONS: readonly Explanation[] = [
  {
    causes: "certificate-(expired|not-yet-valid)",
    symptoms: "no-answer|no-election|autopilot-peer-tls",
    only: "critical",
  },
  {
    causes: "endpoint-foreign",
    symptoms: "quorum-lost|member-(down|not-started)|autopilot-two-clusters|backup-other-cluster",
  },
  {
    causes: "autopilot-(forked|replaced)",
    symptoms: "several-leaders|members-differ|endpoint-foreign|backup-(lags|other-cluster)",
  },
  {
    causes: `autopilot-(${BLOCKING_WAITS}|backup-unusable|other-cluster|would-lose|state-existing|files-.*)`,
    symptoms: NO_SERVICE,
  },
  { causes: "autopilot-(two-clusters|forked|replaced)", symptoms: "member-not-started" },
  {
    causes: "autopilot-(two-clusters|forked|replaced)|several-leaders|members-differ",
    symptoms: "peers-rejected",
  },
  {
    causes: "quorum-(lost|unknown)|no-election",
    symptoms: "no-leader|autopilot-no-quorum|writes-fail",
  },
  {
    causes: "member-cut-off",
    symptoms: "member-lags|writes-fail|autopilot-unreached",
    only: "same-members",
  },
  {
    causes: "disk-stalled",
    symptoms: "member-lags|stalls|writes-fail|disk-slow",
    only: "same-members",
  },
  {
    causes: "lost-write|db-damaged",
    symptoms: "member-(down|unreachable|lags|not-started|waits)|members-differ",
  },
  { causes: "members-differ", symptoms: "alarm-corrupt" },
  { causes: "alarm-corrupt|autopilot-disk-full|disk-full", symptoms: "alarm-nospace" },
  { causes: "alarm-nospace", symptoms: "near-quota" },
  {
    causes: "backup-(other-cluster|unreachable|denied|full|.*-failed)",
    symptoms: "autopilot-backup-rejected|backup-(lags|.*-overdue)",
  },
];

/** Whether a regular expression matches the whole code. */
export function matchesCode(pattern: string, code: string): boolean {
  return new RegExp(`^(${pattern})$`).test(code);
}

/** Whether `symptom` is a known effect of `cause`. */
export function explains(cause: Problem, symptom: Problem): boolean {
  return EXPLANATIONS.some(({ causes, symptoms, only }) => {
    if (!matchesCode(causes, cause.code) || !matchesCode(symptoms, symptom.code)) return false;
    if (only === "same-members") return symptom.members.every((id) => cause.members.includes(id));
    if (only === "critical") return cause.severity === "critical";
    return true;
  });
}

/** Sorts findings with the most severe first, and then moves each cause above its symptoms. */
export function causesFirst<Found extends Problem & { readonly check: string }>(
  findings: readonly Found[],
): Found[] {
  const bySeverity = findings.toSorted((a, b) => rankOf(a) - rankOf(b));
  const withCauses = (finding: Found): Found[] => [
    ...bySeverity.filter((cause) => explains(cause, finding)).flatMap(withCauses),
    finding,
  ];
  // The set keeps the first position of each finding.
  return [...new Set(bySeverity.flatMap(withCauses))];
}

/** A lower rank comes first. Warnings about past incidents follow the warnings about the present. */
function rankOf({ check, severity }: Problem & { readonly check: string }): number {
  switch (severity) {
    case "critical":
      return 0;
    case "warning":
      return check === "incidents" ? 2 : 1;
    case "note":
      return 3;
  }
}
