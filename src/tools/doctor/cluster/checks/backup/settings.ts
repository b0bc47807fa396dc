/**
 * The part of `walnut doctor`'s check `backup` that judges the members' settings for the continuous
 * backup. Normally the leader uploads. Any member may become the leader, so all of them need the
 * same URL and the same encryption keys.
 */
import { isCopyId } from "../../../../../storage/data-directory/copy-id.ts";
import {
  type ClusterView,
  idsOf,
  nameOf,
  namesOf,
  type RespondingMember,
} from "../../cluster-view.ts";
import { type Problem, type Step, step } from "../../finding.ts";
import { type MemberBackup, membersOf, moveLeaderSteps } from "./member-backup.ts";

/** Reports the members that have no `--backup-url`. */
export function missingUrlProblems(
  cluster: ClusterView,
  backups: readonly MemberBackup[],
): Problem[] {
  const lacking = cluster.responding.filter(({ state }) => state.backup === null);
  if (lacking.length === 0) return [];
  const members = idsOf(lacking);

  if (backups.length === 0) {
    // A cluster without any backup is reported only if `snapshot restore --copy` has made it. For
    // any other such cluster, the check runs only because a member's report on its backup cannot be
    // read, and the caller lists that as not checked.
    if (!isCopyId(cluster.facts.clusterId ?? "")) return [];
    const summary =
      "This cluster is a copy, and nothing is backed up: a copy ignores the backup URL of its source.";
    const advice =
      "A drill needs no backup. To keep this cluster, restart it with a --backup-url of its own";
    return [
      { code: "backup-not-on-copy", severity: "warning", members, summary, steps: [step(advice)] },
    ];
  }

  const steps = backupSteps(cluster, lacking);
  const leader = lacking.find((member) => member === cluster.leader);
  if (leader === undefined) {
    const summary = `There is no backup on ${namesOf(lacking)}: nothing is backed up while such a member leads.`;
    return [{ code: "backup-not-on-member", severity: "warning", members, summary, steps }];
  }

  const cause = cluster.runsEtcd(leader) ? "runs etcd" : "has no --backup-url";
  return [
    {
      code: "backup-not-on-leader",
      severity: "critical",
      members,
      summary: `Nothing is backed up: the leader, ${nameOf(leader)}, ${cause}.`,
      steps: [...moveLeaderSteps(cluster, backups, "which has a --backup-url"), ...steps],
    },
  ];
}

/** Says how members without a backup get one. etcd does not start with Walnut's flags for it. */
function backupSteps(cluster: ClusterView, lacking: readonly RespondingMember[]): Step[] {
  const etcdMembers = lacking.filter((member) => cluster.runsEtcd(member));
  const walnutMembers = lacking.filter((member) => !cluster.runsEtcd(member));
  const steps: Step[] = [];
  if (walnutMembers.length > 0) {
    steps.push(
      step(
        `Restart ${namesOf(walnutMembers)} with the --backup-* flags of the others, one at a time`,
      ),
    );
  }
  if (etcdMembers.length > 0) {
    steps.push(
      step(
        `etcd has no continuous backup. For as long as it runs on ${namesOf(etcdMembers)}, back the cluster up with \`walnut archive\` or regular snapshots (docs/operate/backup.md#back-up-an-etcd)`,
      ),
    );
  }
  return steps;
}

export function differentUrlProblems(backups: readonly MemberBackup[]): Problem[] {
  const urls = [...new Set(backups.flatMap(({ page }) => page.url ?? []))];
  if (urls.length < 2) return [];

  const uses = urls.map((url) => {
    const members = membersOf(backups.filter(({ page }) => page.url === url));
    return `${url} on ${namesOf(members)}`;
  });
  return [
    {
      code: "backup-urls-differ",
      severity: "warning",
      members: idsOf(membersOf(backups)),
      summary: `The members have different backup URLs (${uses.join("; ")}). Each gets writes only while its member leads.`,
      steps: [step("Give all members the same --backup-url, and restart them one at a time")],
    },
  ];
}

/**
 * Reports a backup storage that has no conditional writes. `isConditional` is null, and nothing is
 * reported, until a member has found that out.
 */
export function unconditionalProblems(backups: readonly MemberBackup[]): Problem[] {
  const members = membersOf(backups.filter(({ page }) => page.isConditional === false));
  if (members.length === 0) return [];
  return [
    {
      code: "backup-unconditional",
      severity: "warning",
      members: idsOf(members),
      summary:
        "The backup storage has no conditional writes: a second cluster or a deposed leader can overwrite objects.",
      steps: [step("Upgrade the backup storage, or use one that supports If-None-Match")],
    },
  ];
}

export function unencryptedProblems(backups: readonly MemberBackup[]): Problem[] {
  const members = membersOf(backups.filter(({ page }) => page.isEncrypted === false));
  if (members.length === 0) return [];
  return [
    {
      code: "backup-not-encrypted",
      severity: "warning",
      members: idsOf(members),
      summary: `The backup is not encrypted on ${namesOf(members)}: whoever can read the backup storage can read all keys and values.`,
      steps: [
        step(
          "Make a key with `age-keygen -o FILE`, unless other members have one, and keep a copy of it off these machines",
        ),
        step(
          `Restart ${namesOf(members)} with --backup-identity-file FILE and without --backup-recipient=none, one at a time`,
        ),
      ],
    },
  ];
}

/** Reports that the members encrypt the backup for different keys, which age calls recipients. */
export function differentRecipientProblems(backups: readonly MemberBackup[]): Problem[] {
  // `recipientsId` is a fingerprint of a member's recipients. It is null without encryption.
  const recipientsIds = [...new Set(backups.flatMap(({ page }) => page.recipientsId ?? []))];
  if (recipientsIds.length < 2) return [];

  const groups = recipientsIds.map((id) =>
    membersOf(backups.filter(({ page }) => page.recipientsId === id)),
  );
  return [
    {
      code: "backup-recipients-differ",
      severity: "warning",
      members: idsOf(groups.flat()),
      summary:
        `The members encrypt the backup for different recipients (${groups.map(namesOf).join("; ")}), ` +
        "so the identity of one member may not open what another has uploaded.",
      steps: [
        step(
          "Give all members the same --backup-recipient and --backup-identity-file, and restart them one at a time",
        ),
      ],
    },
  ];
}
