/**
 * The check `permissions` of `walnut doctor` lists the calls that the members have denied in the
 * last hour, with the commands that would allow them. These findings have only the severity `note`,
 * because a denial may be right, and because a client must not be able to fail the check.
 */
import { counted } from "../../../../base/display/counted.ts";
import {
  type DeniedCall,
  type Grant,
  grantCommands,
} from "../../../../server/reports/denied-call.ts";
import { groupsOf } from "../../../../base/majority.ts";
import { utcText } from "../../../../base/display/utc-time.ts";
import { type ClusterView, idsOf } from "../cluster-view.ts";
import { type MemberFacts, securityPageOf } from "../../../../readers/cluster/facts.ts";
import { type Outcome, type Problem, type Step, step } from "../finding.ts";

/** Returns the calls that a member has denied. The check applies if any member has denied a call. */
export function deniedCallsOf(member: MemberFacts): readonly DeniedCall[] {
  return securityPageOf(member)?.denied ?? [];
}

export function checkPermissions(cluster: ClusterView): Outcome {
  const calls = cluster.facts.members.flatMap(deniedCallsOf).toSorted((a, b) => a.at - b.at);
  const findings = groupsOf(calls, ({ user }) => user).map((group) => denialNote(cluster, group));
  return {
    seen: `calls of ${counted(findings.length, "user")} were denied in the last hour`,
    findings,
  };
}

/** Returns the note for the denied calls of one user, which are sorted by time. */
function denialNote(cluster: ClusterView, calls: readonly DeniedCall[]): Problem {
  const { user, at: lastDeniedAt } = calls.at(-1)!;
  const actions = [...new Set(calls.map(describeAction))].join("; ");
  const members = cluster.facts.members.filter((member) =>
    deniedCallsOf(member).some((call) => call.user === user),
  );
  return {
    code: "permission-denied",
    severity: "note",
    members: idsOf(members),
    summary: `The user ${JSON.stringify(user)} was denied permission, last at ${utcText(Math.floor(lastDeniedAt / 1000))}Z, to ${actions}.`,
    steps: [
      ...grantSteps(cluster, user, calls),
      step(
        "If you did not expect these calls, `walnut log --user` shows each write and each change of users that was tried",
      ),
    ],
  };
}

/** `holder` names another user who may write some of the keys of the denied call. */
function describeAction({ action, holder }: DeniedCall): string {
  if (holder === undefined) return action;
  return `${action}, where the user ${JSON.stringify(holder)} may write`;
}

/** Returns the step that grants the missing permissions, if any of them is plausible. */
function grantSteps(cluster: ClusterView, user: string, calls: readonly DeniedCall[]): Step[] {
  // If a call has a `holder`, its keys probably belong to another application. A write to such keys
  // is more likely a mistake or an attack than a missing permission.
  const plausibleCalls = calls.filter(
    ({ holder, grant }) => holder === undefined || grant?.type === "read",
  );
  const commandFor = (words: readonly string[]): string =>
    cluster.command(words, cluster.contacts());
  const commands = new Set(
    mergedGrantsOf(plausibleCalls).flatMap((grant) => grantCommands(user, grant, commandFor)),
  );
  if (commands.size === 0) return [];
  return [step("Grant only those permissions that this user should have", ...commands)];
}

/**
 * Returns one grant for each role and range. One member may have denied a read of a range, and
 * another member a write. A second grant would replace the first, so both become `readwrite`.
 */
function mergedGrantsOf(calls: readonly DeniedCall[]): Grant[] {
  const grants = calls.flatMap(({ grant }) => grant ?? []);
  return groupsOf(grants, (grant) => JSON.stringify({ ...grant, type: "" })).map((group) => {
    const first = group[0]!;
    const hasOneType = group.every(({ type }) => type === first.type);
    return hasOneType ? first : { ...first, type: "readwrite" };
  });
}
