/** The use of the prefixes that have a quota, and whether all members enforce the same ones. */
import { humanBytes } from "../../../../base/human-bytes.js";
import { type PrefixQuota, QUOTA_WARNING_SHARE, quotaShare } from "../../../../base/quota-page.js";
import { type ClusterView, idsOf, nameOf, namesOf } from "../cluster-view.js";
import { type ClusterFacts, isKnown, type MemberFacts } from "../facts.js";
import { type Outcome, type Problem, step } from "../finding.js";

const PREFIXES_NAMED_MAX = 5;

/** Whether a member has a quota, or a mistake in their file. */
export function showsQuotas({ state }: MemberFacts): boolean {
  const page = isKnown(state) ? state.quotas : null;
  return page !== null && (page.quotas.length > 0 || page.fault !== null);
}

/** Each prefix once, as the member shows it on which it is fullest. The fullest come first. */
export function quotasOf({ members }: ClusterFacts): PrefixQuota[] {
  const all = members.flatMap(({ state }) => (isKnown(state) ? (state.quotas?.quotas ?? []) : []));
  const byPrefix = new Map(all.sort((a, b) => quotaShare(a) - quotaShare(b)).map((quota) => [quota.prefix, quota]));
  return [...byPrefix.values()].sort((a, b) => quotaShare(b) - quotaShare(a));
}

export function checkQuotas(cluster: ClusterView): Outcome {
  const quotas = quotasOf(cluster.facts);
  return {
    seen: quotas[0] === undefined ? "" : describe(quotas[0]),
    findings: [...nearlyFull(cluster, quotas), ...notInEffect(cluster)],
    gaps: cluster.gaps(({ quotas: page }) => (page?.isCounting === true ? { unknown: "still counts its keys" } : {})),
  };
}

function describe(quota: PrefixQuota): string {
  const { prefix, usedBytes, limitBytes } = quota;
  return `${prefix} has ${humanBytes(usedBytes)} of ${humanBytes(limitBytes)} (${Math.floor(quotaShare(quota) * 100)} %)`;
}

function nearlyFull(cluster: ClusterView, quotas: readonly PrefixQuota[]): Problem[] {
  const full = quotas.filter((quota) => quotaShare(quota) >= QUOTA_WARNING_SHARE);
  if (full[0] === undefined) return [];
  const more = full.length > PREFIXES_NAMED_MAX ? [`${full.length - PREFIXES_NAMED_MAX} more are nearly full`] : [];
  const sizes = [...full.slice(0, PREFIXES_NAMED_MAX).map(describe), ...more].join("; ");
  const members = cluster.answering.filter(showsQuotas);
  const title = `See what fills the prefix. Delete keys, or raise its quota in ${members[0]!.state.quotas!.file} on all members, which needs no restart`;
  const command = cluster.command(["sizes"], members.slice(0, 1), { flags: { prefix: full[0].prefix } });
  const summary = `Writes that would grow a prefix beyond its quota are rejected: ${sizes}.`;
  return [
    { code: "prefix-near-quota", severity: "warning", members: idsOf(members), summary, steps: [step(title, command)] },
  ];
}

function notInEffect(cluster: ClusterView): Problem[] {
  const members = cluster.answering.filter(({ state }) => state.quotas !== null);
  const faulty = members.filter(({ state }) => state.quotas!.fault !== null);
  if (faulty[0] !== undefined) {
    const summary = `The file of the quotas is not in effect on ${namesOf(faulty)}: ${faulty[0].state.quotas!.fault}.`;
    const steps = [cluster.checkAgain("Correct the file, and check again")];
    return [{ code: "quota-file-invalid", severity: "warning", members: idsOf(faulty), summary, steps }];
  }
  const limits = members.map(({ state }) => {
    const byLine = new Map(state.quotas!.quotas.map(({ line, limitBytes }) => [line, limitBytes]));
    return [...byLine.values()].sort((a, b) => a - b).join();
  });
  const others = members.filter((_, at) => limits[at] !== limits[0]);
  if (others.length === 0) return [];
  const summary = `The quotas of ${namesOf(others)} differ from those of ${nameOf(members[0]!)}. Each member applies its own to the writes that it receives.`;
  const steps = [cluster.checkAgain(`Give all members the same ${members[0]!.state.quotas!.file}, and check again`)];
  return [{ code: "quotas-differ", severity: "warning", members: idsOf(others), summary, steps }];
}
