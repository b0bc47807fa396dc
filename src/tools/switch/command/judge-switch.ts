/**
 * Decides whether a member is ready for the switch to Walnut (docs/start/migrating.md). It runs all
 * checks, and has the checks of the settings and of the memory. Nothing here does I/O.
 */
import { mebibytes } from "../../../base/units.ts";
import { parseAuthToken } from "../../../server/credentials/auth-token.ts";
import { isKnown } from "../../../readers/cluster/facts.ts";
import type { Outcome, Problem } from "../../doctor/cluster/finding.ts";
import { type ClusterReport, reportOf } from "../../doctor/cluster/judge-cluster.ts";
import {
  checkClients,
  checkCluster,
  checkData,
  checkReplay,
  checkVersions,
  dataGaps,
  maybeStarted,
  problem,
} from "../member-checks.ts";
import type { Warning } from "../../../config/server/given-flags.ts";
import { flagDescription, isFlagName } from "../../../config/server/flags.ts";
import { fitsInLimit, LIMIT_BYTES_MIN, suggestedLimit } from "../../../host/memory/sizes.ts";
import type { MemberReading, SwitchFacts } from "./facts.ts";
import { checkService } from "./service-check.ts";

/**
 * The resident memory of a member that has just started is estimated from these two figures
 * (docs/reference/settings.md#memory).
 */
const EMPTY_MEMBER_BYTES = mebibytes(100);
const BYTES_PER_KEY = 150;

/** Runs all checks, in the order in which the report lists them. */
export function judgeSwitch(facts: SwitchFacts): ClusterReport<string> {
  const { member } = facts;
  const ifAccepted = (check: (reading: MemberReading) => Outcome): Outcome =>
    isKnown(member) ? check(member) : { seen: "", gaps: ["the settings must be corrected first"] };
  return reportOf([
    ["settings", checkSettings(member)],
    ["service", checkService(facts)],
    ["memory", ifAccepted(checkMemory)],
    ["cluster", ifAccepted(checkCluster)],
    ["versions", ifAccepted(checkVersions)],
    ["clients", ifAccepted((reading) => checkClients(reading, hasSimpleTokens(reading)))],
    ["data", ifAccepted(checkData)],
    ["replay", ifAccepted(checkReplay)],
  ]);
}

function checkSettings(member: SwitchFacts["member"]): Outcome {
  if (!isKnown(member)) {
    const summary = `Walnut would not start with etcd's settings. ${member.unknown}.`;
    const advice = "Correct the setting, restart etcd, and check again";
    const finding = problem("critical", "setting-rejected", summary, advice);
    return { seen: "rejected", findings: [finding] };
  }

  const { warnings, server } = member.settings;
  const findings = warnings.filter(({ kind }) => kind !== "deprecated").map(settingProblem);
  if (server.member.forceNewCluster && member.cluster.facts.members.length > 1) {
    const summary =
      "--force-new-cluster is still set, so any restart would split this member from its cluster.";
    const advice = "Remove the setting, restart etcd, and check again";
    findings.push(problem("critical", "forces-new-cluster", summary, advice));
  }
  return { seen: "accepted", findings };
}

/** Turns a warning that Walnut would log at its start into a finding. */
function settingProblem({ kind, message, fields }: Warning): Problem {
  if (kind !== "ignored") {
    const summary = `Walnut will log "${message}": ${Object.values(fields).join("; ")}.`;
    return problem("note", "setting-doubtful", summary);
  }

  // An ignored setting deserves a warning only if it does something for a running etcd. The use of
  // the v2 API has a check of its own.
  const { name = "", reason = "" } = fields;
  const isIgnoredByEtcd = isFlagName(name) && flagDescription(name).kind === "ignored";
  const isHarmless = /^(enable-v2|discovery|proxy)/.test(name) || isIgnoredByEtcd;
  const summary = `Walnut ignores the setting ${name}: ${reason}.`;
  return problem(isHarmless ? "note" : "warning", "setting-ignored", summary);
}

function hasSimpleTokens({ settings }: MemberReading): boolean {
  const authToken = settings.server.auth?.authToken ?? flagDescription("auth-token").default;
  return parseAuthToken(authToken).kind === "simple";
}

/** Checks that the available memory is enough for Walnut with the member's number of keys. */
function checkMemory(member: MemberReading): Outcome {
  const { bytes: availableBytes, source } = member.settings.memory;
  const keyCount = maybeStarted(member)?.keyCount ?? 0;
  const startBytes = EMPTY_MEMBER_BYTES + BYTES_PER_KEY * keyCount;
  const outcome = { seen: `${mebibytesText(availableBytes)} available`, gaps: dataGaps(member) };

  const fits = fitsInLimit(availableBytes, startBytes);
  if (fits && availableBytes >= LIMIT_BYTES_MIN) return outcome;

  const summary = `The member has only ${mebibytesText(availableBytes)} of memory (${source}), so Walnut may be killed.`;
  const advice = `Give it ${mebibytesText(suggestedLimit(startBytes))} or more`;
  const finding = problem(fits ? "warning" : "critical", "memory-too-small", summary, advice);
  return { ...outcome, findings: [finding] };
}

function mebibytesText(bytes: number): string {
  return `${Math.round(bytes / mebibytes(1))} MiB`;
}
