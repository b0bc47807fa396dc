/**
 * The part of `walnut doctor`'s check `disks` that reports running members which have found their
 * own `db` damaged. A member finds that in a read, in a defragmentation, in autopilot's check of
 * its files, or after another member has rejected its snapshot.
 *
 * Unlike etcd, Walnut has checksums for the pages of `db`. It also stores their sum, which is
 * called the page checksum. A wrong sum shows that the disk has lost a write
 * (docs/recover/damaged-disk.md#a-disk-has-lost-a-write).
 */
import { type RespondingMember, type ClusterView, nameOf } from "../cluster-view.ts";
import { hostPageOf } from "../../../../readers/cluster/facts.ts";
import { type Problem, type Step, step } from "../finding.ts";

/** Whether the member has found a wrong page checksum or a malformed page in its `db`. */
export function isDamaged(member: RespondingMember): boolean {
  return hasWrongPageChecksum(member) || hostPageOf(member)?.hasDamagedPage === true;
}

/** Returns a finding for each member whose `db` is damaged. */
export function findLostWrites(cluster: ClusterView): Problem[] {
  return cluster.responding.filter(isDamaged).map((member) => damageProblem(cluster, member));
}

function hasWrongPageChecksum(member: RespondingMember): boolean {
  return hostPageOf(member)?.hasWrongSum === true;
}

function damageProblem(cluster: ClusterView, member: RespondingMember): Problem {
  const name = nameOf(member);
  const steps: Step[] = [];

  const successor = cluster.serving.find((other) => !other.isLearner && !isDamaged(other));
  if (member === cluster.leader && successor !== undefined) {
    const command = cluster.command(["move-leader", successor.id], [member]);
    steps.push(step(`Move the leadership to ${nameOf(successor)}`, command));
  }
  steps.push({
    ...step(`Stop ${name}, and check its data directory. That prints the ways to repair it`),
    template: [
      `# On the machine of ${name}. Replace DATA_DIR with its data directory.`,
      "walnut doctor DATA_DIR",
    ],
  });

  if (hasWrongPageChecksum(member)) {
    const summary =
      `The disk of ${name} has lost a write to db (BOLT_PAGE_SUM), so any key, lease, user or role on it may be missing or out of date. ` +
      `Other members reject its snapshots, and ${name} does not start again without a repair.`;
    return { code: "lost-write", severity: "critical", members: [member.id], summary, steps };
  }
  const summary = `The db of ${name} has a damaged page, so reads of its keys can fail, and other members and restores reject its snapshots. Its log names the page.`;
  return { code: "db-damaged", severity: "critical", members: [member.id], summary, steps };
}
