/**
 * The part of `walnut doctor`'s check `certificates` that compares the lists of revoked client
 * certificates.
 *
 * Each member reads its own copy of the list, and accepts a certificate that its copy lacks. So
 * every member, and the user's own copy of the cluster directory (`cluster-dir.ts`), must have all
 * revocations that any of them knows.
 */
import { counted } from "../../../../base/display/counted.ts";
import { REVOKED_CLIENTS_FILE } from "../../../../server/reports/security-page.ts";
import { type ClusterView, idsOf, namesOf } from "../cluster-view.ts";
import { type MemberFacts, securityPageOf } from "../../../../readers/cluster/facts.ts";
import { type Problem, step } from "../finding.ts";

export function revocationProblems(cluster: ClusterView): Problem[] {
  const members = cluster.facts.members.filter((member) => securityPageOf(member) !== undefined);
  // `folder` is the user's own cluster directory. It is undefined without `--cluster-dir`.
  const ownSerials = cluster.facts.folder?.revoked;

  // A member also remembers the revocations that its file has lost.
  const rememberedSerials = members.flatMap(
    (member) => securityPageOf(member)!.client.revokedEarlier ?? [],
  );
  const allSerials = new Set([
    ...(ownSerials ?? []),
    ...rememberedSerials,
    ...members.flatMap(revokedSerialsOf),
  ]);

  const problems: Problem[] = [];
  if (ownSerials !== undefined && ownSerials.length !== allSerials.size) {
    const knownSerials = new Set(ownSerials);
    const missingSerials = [...allSerials].filter((serial) => !knownSerials.has(serial));
    problems.push(outdatedOwnListProblem(cluster, missingSerials));
  }
  const lacking = members.filter((member) => revokedSerialsOf(member).length < allSerials.size);
  if (lacking.length > 0) problems.push(outdatedMemberListProblem(cluster, lacking));
  return problems;
}

/** Returns the serial numbers in the member's revocation list. */
function revokedSerialsOf(member: MemberFacts): readonly string[] {
  return securityPageOf(member)?.client.revoked ?? [];
}

function outdatedOwnListProblem(cluster: ClusterView, missingSerials: readonly string[]): Problem {
  const revoke = cluster.command(["authority", "revoke", ...missingSerials], [], {
    flags: { force: "" },
  });
  return {
    code: "revocations-outdated",
    severity: "warning",
    members: [],
    summary: `Your cluster directory lacks ${counted(missingSerials.length, "revocation")} that a member has seen. With your list, a revoked certificate works on each member that has not seen its revocation, such as a new one.`,
    steps: [step("Add what is missing to your list, and then copy it to all machines", revoke)],
  };
}

function outdatedMemberListProblem(cluster: ClusterView, lacking: readonly MemberFacts[]): Problem {
  const names = namesOf(lacking);
  return {
    code: "revocations-missing",
    severity: "warning",
    members: idsOf(lacking),
    summary: `The newest revocation list is missing on ${names}, where a revoked certificate may work now, or after a loss of the data directory.`,
    steps: [
      cluster.checkAgain(
        `Copy the newest ${REVOKED_CLIENTS_FILE} into the cluster directory of ${names}. Then check again`,
      ),
    ],
  };
}
