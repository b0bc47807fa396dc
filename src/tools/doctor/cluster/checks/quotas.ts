/**
 * The check `quotas` of `walnut doctor`: how full the prefixes with a quota are, and whether all
 * members enforce the same quotas (docs/operate/prefix-quotas.md). A prefix quota limits the bytes
 * under one key prefix. Each member reads its quotas from its own file, and reports them to root in
 * a JSON document, its "page".
 */
import { quotaBytesText } from "../../../../base/display/human-bytes.ts";
import { groupsOf } from "../../../../base/majority.ts";
import {
  type PrefixQuota,
  QUOTA_WARNING_SHARE,
  quotaShare,
} from "../../../../server/reports/quota-page.ts";
import { utcText } from "../../../../base/display/utc-time.ts";
import type { ClusterFacts } from "../cluster-facts.ts";
import {
  type RespondingMember,
  type ClusterView,
  idsOf,
  nameOf,
  namesOf,
} from "../cluster-view.ts";
import { isKnown, type MemberFacts } from "../../../../readers/cluster/facts.ts";
import { type Outcome, type Problem, step } from "../finding.ts";

/** A summary names at most this many prefixes, and counts the rest. */
const PREFIXES_NAMED_MAX = 5;

/** Whether a member has a quota, or an invalid quota file. The check applies if any member has. */
export function showsQuotas({ state }: MemberFacts): boolean {
  if (!isKnown(state)) return false;
  const page = state.quotas;
  // Without the page, the quotas show only in the metrics, as `quotaLines`. A page's `fault` says
  // why the file, or one of its lines, is not in effect.
  if (page === null) return state.quotaLines.length > 0;
  return page.quotas.length > 0 || page.fault !== null;
}

/** Returns the quota of each prefix from the member on which it is fullest. The fullest come first. */
export function quotasOf({ members }: ClusterFacts): PrefixQuota[] {
  const emptiestFirst = members
    .flatMap(({ state }) => (isKnown(state) ? (state.quotas?.quotas ?? []) : []))
    .sort((a, b) => quotaShare(a) - quotaShare(b));
  // The map keeps the last quota of each prefix.
  const fullestByPrefix = new Map(emptiestFirst.map((quota) => [quota.prefix, quota]));
  return [...fullestByPrefix.values()].sort((a, b) => quotaShare(b) - quotaShare(a));
}

export function checkQuotas(cluster: ClusterView): Outcome {
  const quotas = quotasOf(cluster.facts);
  return {
    seen: quotas[0] === undefined ? "" : describeQuota(quotas[0]),
    findings: [
      ...nearlyFullProblems(cluster, quotas),
      ...nearlyFullLineProblems(cluster),
      ...invalidFileProblems(cluster),
      ...differentRulesProblems(cluster),
      ...rejectedWriteNotes(cluster),
      ...unusedQuotaNotes(cluster, quotas),
    ],
    gaps: cluster.gaps(({ quotas: page }) =>
      page?.isCounting === true ? { unknown: "still counts its keys" } : {},
    ),
  };
}

function describeQuota(quota: PrefixQuota): string {
  const percent = Math.floor(quotaShare(quota) * 100);
  return `${quota.prefix} has ${usageText(quota)} (${percent} %)`;
}

function usageText({
  usedBytes,
  limitBytes,
}: Pick<PrefixQuota, "usedBytes" | "limitBytes">): string {
  return `${quotaBytesText(limitBytes, usedBytes)} of ${quotaBytesText(limitBytes)}`;
}

function nearlyFullProblems(cluster: ClusterView, quotas: readonly PrefixQuota[]): Problem[] {
  const nearlyFull = quotas.filter((quota) => quotaShare(quota) >= QUOTA_WARNING_SHARE);
  if (nearlyFull[0] === undefined) return [];

  const members = membersWithPage(cluster).filter(showsQuotas);
  const title = `See what fills the prefix. Delete keys, or raise its quota in ${members[0]!.state.quotas!.file} on all members, which needs no restart`;
  const command = cluster.command(["sizes"], members.slice(0, 1), {
    flags: { prefix: nearlyFull[0].prefix },
  });
  const sizes = shortList(nearlyFull.map(describeQuota), "; ");
  return [
    {
      code: "prefix-near-quota",
      severity: "warning",
      members: idsOf(members),
      summary: `Writes that would grow a prefix beyond its quota are rejected: ${sizes}.`,
      steps: [step(title, command)],
    },
  ];
}

/**
 * Reports nearly full quotas to a user other than root, who sees only the metrics. These name a
 * quota by its line number in the quota file, and not by its prefix.
 */
function nearlyFullLineProblems(cluster: ClusterView): Problem[] {
  const nearlyFull = cluster.responding
    .filter(({ state }) => state.quotas === null)
    .flatMap((member) => member.state.quotaLines.map((quota) => ({ member, ...quota })))
    .filter(({ usedBytes, limitBytes }) => usedBytes >= limitBytes * QUOTA_WARNING_SHARE);
  if (nearlyFull.length === 0) return [];

  const sizes = nearlyFull.map(
    (quota) =>
      `line ${quota.line} of the quota file of ${nameOf(quota.member)} has ${usageText(quota)}`,
  );
  return [
    {
      code: "prefix-near-quota",
      severity: "warning",
      members: [...new Set(nearlyFull.map(({ member }) => member.id))],
      summary: `Writes that would grow a prefix beyond its quota are rejected: ${shortList(sizes, "; ")}.`,
      steps: [
        step(
          "Delete keys, or raise the quota. A user with the role root sees the prefix in this report",
        ),
      ],
    },
  ];
}

function invalidFileProblems(cluster: ClusterView): Problem[] {
  const members = membersWithPage(cluster).filter(({ state }) => state.quotas!.fault !== null);
  if (members[0] === undefined) return [];

  const summary = `The file of the quotas is not in effect on ${namesOf(members)}: ${members[0].state.quotas!.fault}.`;
  const steps = [cluster.checkAgain("Correct the file, and check again")];
  return [
    { code: "quota-file-invalid", severity: "warning", members: idsOf(members), summary, steps },
  ];
}

/**
 * Reports that the members enforce different quotas. Nothing shows which members are right, so the
 * finding lists the rules in which each group differs.
 */
function differentRulesProblems(cluster: ClusterView): Problem[] {
  const members = membersWithPage(cluster);
  const rulesOf = ({ state }: RespondingMember): string[] =>
    state.quotas!.rules.map(({ pattern, limitBytes }) => `${pattern}=${limitBytes}`).sort();
  const groups = groupsOf(members, (member) => JSON.stringify(rulesOf(member)));
  if (groups.length < 2) return [];

  const ruleSets = groups.map((group) => new Set(rulesOf(group[0]!)));
  const isCommon = (rule: string): boolean => ruleSets.every((rules) => rules.has(rule));
  const differences = groups.map((group, i) => {
    const ownRules = [...ruleSets[i]!].filter((rule) => !isCommon(rule));
    return `${shortList(ownRules) || "no such quota"} on ${namesOf(group)}`;
  });

  const summary = `The members enforce different quotas, here in bytes: ${differences.join("; ")}. Each member applies its own to the writes that it receives.`;
  const steps = [
    cluster.checkAgain(
      "Give all members the same valid file with the quotas that you want, and check again",
    ),
  ];
  return [{ code: "quotas-differ", severity: "warning", members: idsOf(members), summary, steps }];
}

/**
 * Reports writes that a quota has rejected. A large write is rejected long before its prefix is
 * nearly full. This is only a note, because a client must not be able to fail the check with one
 * write.
 */
function rejectedWriteNotes(cluster: ClusterView): Problem[] {
  const members = membersWithPage(cluster).filter(
    ({ state }) => state.quotas!.rejections.length > 0,
  );
  const newestFirst = members
    .flatMap(({ state }) => state.quotas!.rejections)
    .sort((a, b) => b.at - a.at);
  if (newestFirst[0] === undefined) return [];

  const prefixes = shortList([...new Set(newestFirst.map(({ prefix }) => prefix))]);
  const summary = `Writes to ${prefixes} were rejected because they would exceed a quota, last at ${utcText(Math.floor(newestFirst[0].at / 1000))}Z.`;
  const steps = [
    step(
      "If these writes should succeed, delete keys or raise the quota. The member's log names the user",
    ),
  ];
  return [
    { code: "prefix-quota-exceeded", severity: "note", members: idsOf(members), summary, steps },
  ];
}

/** Reports quotas whose prefixes have no key, because such a prefix may be misspelled. */
function unusedQuotaNotes(cluster: ClusterView, quotas: readonly PrefixQuota[]): Problem[] {
  const emptyPrefixes = quotas
    .filter(({ usedBytes }) => usedBytes === 0)
    .map(({ prefix }) => prefix);
  const isStillCounting = membersWithPage(cluster).some(({ state }) => state.quotas!.isCounting);
  if (emptyPrefixes.length === 0 || isStillCounting) return [];

  const summary = `No key counts for the quota of ${shortList(emptyPrefixes)}.`;
  const steps = [
    step("If there should be keys, check the spelling of the prefix, and its first slash"),
  ];
  return [{ code: "quota-unused", severity: "note", members: [], summary, steps }];
}

/** Returns the members that have sent their page on quotas, so that `state.quotas` is not null. */
function membersWithPage(cluster: ClusterView): RespondingMember[] {
  return cluster.responding.filter(({ state }) => state.quotas !== null);
}

/** Joins the first few texts, and says how many more there are. */
function shortList(texts: readonly string[], separator = ", "): string {
  const items = texts.slice(0, PREFIXES_NAMED_MAX);
  if (texts.length > items.length) items.push(`and ${texts.length - items.length} more`);
  return items.join(separator);
}
