/**
 * The check `autopilot` of `walnut doctor` reports the waits that only a person can end.
 *
 * Autopilot is the mode in which members free space, replace wiped members and repair damage by
 * themselves (docs/operate/autopilot.md). When it cannot act, it reports a "wait", whose `name` is
 * a code for the cause. `server/reports/autopilot-codes.ts` explains all codes. These matter most
 * here:
 *
 * - `forked`: The member's history conflicts with that of another member or of the backup.
 * - `replaced`: A restore or a forced start has replaced the member's cluster.
 * - `two-clusters`: The members on autopilot's list belong to different clusters.
 * - `behind-backup`: The backup has later entries than the member.
 * - `backup-unread`: The member must check the backup before it goes on, but cannot.
 *
 * A waiting member offers commands as choices: `continue` goes on from the member's own data, and
 * `set-aside` moves its files away so that it starts empty. But the member judges only from what it
 * can see itself. `doctor` also sees the other members. So it withholds a choice that would split a
 * cluster which has a leader, and puts a step that loses nothing before the choices that lose
 * writes.
 */
import { counted } from "../../../../base/display/counted.ts";
import { groupsOf } from "../../../../base/majority.ts";
import { type ClusterView, autopilotName } from "../cluster-view.ts";
import type {
  JournalWait,
  AutopilotChoice,
  AutopilotFacts,
} from "../../../../readers/cluster/facts.ts";
import { asAlternative, type Outcome, type Problem, type Step, step } from "../finding.ts";
import { waitSentence } from "../journal-sentences.ts";

/** A wait, with the process that has reported it. */
interface ReportedWait extends JournalWait {
  readonly autopilot: AutopilotFacts;
}

/** The step that refers to the member's log, if `doctor` does not know the reason for a wait. */
export const READ_WAIT_REASON_STEP: Step = step(
  'The reason and any way out are in the log there, at "autopilot waits"',
);

/** The step that settles a conflict of two histories in favour of the members that wait. */
const KEEP_WAITING_SIDE: Step = {
  title:
    "If the members that wait have the right data, stop the members that serve, run this on each of their machines, and start them again",
  loses: "writes that only the serving members have; their files are kept",
  template: ["# Replace DIR with that member's --data-dir.", "walnut autopilot set-aside DIR"],
  commands: [],
};

const DO_NOT_CONTINUE = "Do not continue: the cluster has a leader";
const DROP_FORCE_FLAG = step(
  `${DO_NOT_CONTINUE}, and would be split. Restart the waiting member without --force-new-cluster, which drops the order, and repair its network`,
);
const REPAIR_NETWORK = step(
  `${DO_NOT_CONTINUE}. Repair the network of the waiting member, which then catches up by itself`,
);
const REPAIR_BACKUP = step("Read the backup's error in the member's log, and repair that");

/** The waits in which a member reports that the cluster has no leader. */
const LEADERLESS_WAITS = ["no-quorum", "no-election"];

/** Reports the waits that need a person. Members that wait for the same reason share a finding. */
export function checkAutopilot(cluster: ClusterView): Outcome {
  const autopilots = cluster.facts.autopilot;
  const waits = autopilots.flatMap((autopilot) =>
    autopilot.waits.map((wait) => ({ autopilot, ...wait })),
  );

  const reportedWaits = waits.filter((wait) => needsFinding(cluster, wait));
  const findings = groupsOf(reportedWaits, ({ reason, name }) => reason ?? name).map((group) =>
    waitProblem(cluster, group),
  );
  // The findings that have steps come first.
  findings.sort((a, b) => Number(a.steps.length === 0) - Number(b.steps.length === 0));

  const activity = waits.length === 0 ? "nothing to do" : counted(waits.length, "wait");
  return { seen: `on ${counted(autopilots.length, "member")}, ${activity}`, findings };
}

function needsFinding(cluster: ClusterView, wait: ReportedWait): boolean {
  if (!wait.needsPerson) return false;

  // The choice between two histories also decides which of them gets the backup.
  if (wait.name === "backup-rejected" && cluster.hasHistoryChoice) return false;

  // If the member responds, the check `leader` reports whether it is still cut off.
  const isResponding = cluster.responding.some(({ id }) => id === wait.autopilot.memberId);
  return !(isResponding && missesExistingLeader(cluster, wait));
}

/**
 * Whether a member waits for a leader although other members serve. It cannot tell its own
 * isolation from a cluster without a leader.
 */
function missesExistingLeader(cluster: ClusterView, { name }: JournalWait): boolean {
  return cluster.serving.length > 0 && LEADERLESS_WAITS.includes(name);
}

/** Returns the finding for a group of waits that have the same reason. */
function waitProblem(cluster: ClusterView, group: readonly ReportedWait[]): Problem {
  const wait = group[0]!;
  const waiting = group.map(({ autopilot }) => autopilot);
  const opening = `Autopilot on ${waiting.map(autopilotName).join(", ")} waits for a person`;
  const problem = {
    code: `autopilot-${wait.name}`,
    severity: "warning",
    members: waiting.flatMap(({ memberId }) => memberId ?? []),
  } as const;

  if (missesExistingLeader(cluster, wait)) {
    const summary = `${opening}: it finds no leader, although other members have one.`;
    return { ...problem, summary, steps: [REPAIR_NETWORK] };
  }

  // `situation` leaves out the commands, which become steps. For a rejection by the backup, the
  // check `backup` reports the reason, and chooses the steps.
  const reason = wait.name === "backup-rejected" ? null : (wait.situation ?? wait.reason);
  const subject = waiting.length === 1 ? "the member" : "each member";
  const steps = waitSteps(cluster, wait);
  const { brief } = wait;
  return {
    ...problem,
    summary: `${opening}: ${reason ?? waitSentence(subject, wait).lead}.`,
    ...(brief && { brief: { ...brief, finding: `${opening}: ${brief.finding}` } }),
    // The reason is null if the user may not read it.
    steps: wait.reason === null ? [READ_WAIT_REASON_STEP, ...steps] : steps,
  };
}

/** Returns the ways out of a wait. Each step after the first is an alternative. */
function waitSteps(cluster: ClusterView, wait: ReportedWait): Step[] {
  const { autopilot, name, brief, choices = [] } = wait;
  const hasLeader = cluster.leader !== undefined || cluster.serving.length > 0;

  // 1. The cases in which `doctor` knows better than the waiting member.
  if (name === "peer-tls") return [cluster.checkAgain(`${tlsRemedy(cluster)}. Then check again`)];
  if (hasLeader && name === "backup-unread") return [DROP_FORCE_FLAG];
  if (hasLeader && name === "behind-backup") {
    const safeChoices = choices.filter(({ kind }) => kind !== "continue");
    return [
      REPAIR_NETWORK,
      ...safeChoices.map((choice) => asAlternative(choiceStep(autopilot, choice))),
    ];
  }
  // After a lost quorum, only the check `quorum` sees enough to advise a command.
  if (name === "no-quorum" && cluster.responding.length > 0) return [];

  // 2. The remedies that lose nothing. A `cure` is a command that ends the wait without a choice. A
  //    member that is down may have the writes that a choice would give up.
  const ways: Step[] = [];
  if (brief?.cure !== undefined) ways.push({ ...step(brief.advice ?? ""), template: [brief.cure] });
  const mayGiveUpWrites = choices.length > 0 || name === "two-clusters";
  if (name === "backup-unread" || name === "backup-unusable") {
    ways.push(REPAIR_BACKUP);
  } else if (mayGiveUpWrites && !hasLeader && cluster.absentNames.length > 0) {
    ways.push(cluster.startStep());
  }

  // 3. The member's choices. If it offers only one side of a conflict, add the opposite side.
  const offersOneSide = choices.length === 1;
  if (offersOneSide && name === "forked") ways.push(KEEP_WAITING_SIDE);
  ways.push(...choices.map((choice) => choiceStep(autopilot, choice)));
  if (offersOneSide && (name === "two-clusters" || name === "replaced")) {
    ways.push(KEEP_WAITING_SIDE);
  }

  return ways.map((way, i) => (i === 0 ? way : asAlternative(way)));
}

/** Says what to do about a rejected peer certificate, as far as the facts show the cause. */
function tlsRemedy({ wrongClock, hasClusterDir, silent }: ClusterView): string {
  // `wrongClock` names whose clock is far off. It is null if the clocks agree, and undefined if
  // that is unknown. The clock of this machine does not matter between two members.
  if (wrongClock && wrongClock !== "this machine") return `Correct the clock of ${wrongClock}`;

  const lacksFacts = wrongClock === undefined || silent.length > 0 || hasClusterDir === undefined;
  if (lacksFacts) return 'Read the logs of both sides, at "rejected connection"';

  if (hasClusterDir) return "Give all machines a current copy of the same cluster directory";
  return "Renew or correct the files of --peer-cert-file, --peer-key-file and --peer-trusted-ca-file on both sides";
}

/**
 * Returns the step for a command that a waiting member offers. If the user may not read the
 * choice's texts, general words and a placeholder take their place.
 */
export function choiceStep(
  autopilot: AutopilotFacts,
  { kind, command, effect, when, loses, losesNothing }: AutopilotChoice,
): Step {
  const member = autopilotName(autopilot);
  const isContinue = kind === "continue";
  const aim = isContinue ? "To continue from the data of" : "To go on without the data of";
  const generalLoss = isContinue
    ? "writes that this member lacks and cannot take from a backup"
    : "writes that only this member has; its files are kept";

  const template = ["# In Kubernetes, put `kubectl exec -it POD --` before it."];
  if (command === null) {
    template.push("# Replace DIR with the member's --data-dir.");
    template.push(`walnut autopilot ${isContinue ? "continue" : "set-aside"} DIR`);
  } else {
    template.push(command);
  }

  const plainStep = {
    title: `${aim} ${member}, run this once on its machine. It shows what would be lost, and asks${effect === null ? "" : `. It ${effect}`}`,
    loses: losesNothing ? null : (loses ?? generalLoss),
    template,
    commands: [],
  };
  if (!when || !loses || !effect || !command) return plainStep;
  return { ...plainStep, choice: { member, when, effect, loses, command } };
}
