/**
 * The checks of `walnut check switch` that concern the cluster and the member's data
 * (docs/start/migrating.md). A "switch" replaces etcd with Walnut on the same data directory. The
 * checks judge what was read from the running members, and the result of a dry run on a copy of
 * that directory (`dry-run.ts`). They do no I/O.
 *
 * Each check returns an `Outcome`, like a check of `walnut doctor` (`doctor/cluster/finding.ts`).
 * In it, `seen` has a few words on what was observed, and `findings` has the problems. `gaps` lists
 * what could not be checked this time, and `limits` lists what no run can check.
 *
 * The checks of the settings, the service and the memory need the server's flags and limits, so
 * they are in `tools/switch/command/`.
 */
import { counted } from "../../base/display/counted.ts";
import { maybeTooOld } from "../../base/versions/mixed-cluster.ts";
import { SWITCH_WARNINGS } from "../../base/versions/switch-warnings.ts";
import { applyProblems, clientProblems } from "../doctor/cluster/checks/beside-etcd.ts";
import {
  type RespondingMember,
  type ClusterView,
  nameOf,
  namesOf,
} from "../doctor/cluster/cluster-view.ts";
import { isKnown, type Unknown } from "../../readers/cluster/facts.ts";
import { type Outcome, type Problem, type Severity, step } from "../doctor/cluster/finding.ts";
import type { ClusterReport } from "../doctor/cluster/judge-cluster.ts";
import type { Comparison, DryRun, StartedDryRun } from "./dry-run.ts";

/** What is known about the member that is to be switched, and about its cluster. */
export interface SwitchedMember {
  readonly dataDir: string;
  readonly cluster: ClusterView;
  /** The report of `doctor` on the cluster. */
  readonly health: ClusterReport;
  /** The member that is to be switched, or undefined if it does not respond. */
  readonly own: RespondingMember | undefined;
  readonly dryRun: DryRun | Unknown;
}

/** Creates a finding. Each piece of advice becomes a step without commands. */
export function problem(
  severity: Severity,
  code: string,
  summary: string,
  ...advice: string[]
): Problem {
  return { code, severity, members: [], summary, steps: advice.map((title) => step(title)) };
}

/** Returns the dry run if it was made and has shown that Walnut would start. */
export function maybeStarted({ dryRun }: SwitchedMember): StartedDryRun | undefined {
  return isKnown(dryRun) && dryRun.kind === "starts" ? dryRun : undefined;
}

/**
 * Whether authentication is enabled and the hashes could not be compared. etcd gives its hash only
 * to root then, so the user is probably not root.
 */
export function needsRoot(member: SwitchedMember): boolean {
  const dryRun = maybeStarted(member);
  return dryRun?.hasAuth === true && !isKnown(dryRun.fromDatabase);
}

/** Returns the reason why the checks that need the member's data are incomplete, if they are. */
export function dataGaps({ dryRun }: SwitchedMember): string[] {
  if (!isKnown(dryRun)) return [dryRun.unknown];
  return dryRun.kind === "rejected" ? ["the data directory must be repaired first"] : [];
}

/** Checks that the cluster is healthy, and keeps its quorum while the member restarts. */
export function checkCluster({ cluster, health, own }: SwitchedMember): Outcome {
  const findings: Problem[] = health.findings
    .filter(({ severity }) => severity !== "note")
    .map(({ check: _check, ...finding }) => finding);
  const gaps = health.checks.flatMap(({ notChecked }) => notChecked);
  const limits = health.checks.flatMap(({ notCovered }) => notCovered);

  // A doubtful voter has not responded to this check, but may still be running.
  const { majority, doubtfulVoters } = cluster;
  const otherVoterCount = cluster.respondingVoters.filter((voter) => voter !== own).length;
  const lacksQuorum = otherVoterCount < majority;
  const mayHaveQuorum = otherVoterCount + doubtfulVoters.length >= majority;
  if (own === undefined) {
    const summary = "The member of this process does not respond.";
    const advice =
      "Name its client URL with --endpoints, and give --cacert, --cert and --key if it needs them";
    findings.push(problem("critical", "member-not-reached", summary, advice));
  } else if (lacksQuorum && mayHaveQuorum) {
    gaps.push(
      `whether the cluster keeps its quorum without ${nameOf(own)}, which depends on ${namesOf(doubtfulVoters)}`,
    );
  } else if (lacksQuorum && cluster.facts.listProblem === null) {
    // With one or two voters, every restart interrupts the service.
    const severity = cluster.voters.length > 2 ? "critical" : "note";
    const summary = `The cluster has no quorum without ${nameOf(own)}, so it serves no client during the restart.`;
    findings.push(problem(severity, "restart-interrupts", summary));
  }

  const seen = `${cluster.responding.length} of ${counted(cluster.facts.members.length, "member")} responding`;
  return { seen, findings, gaps, limits };
}

/** Checks that no etcd is too old, and that the other etcd members apply entries as Walnut does. */
export function checkVersions(member: SwitchedMember): Outcome {
  const { cluster, own } = member;
  const versions = [...new Set(cluster.responding.map(({ state }) => state.version))];
  const outcome = { seen: versions.join(", "), gaps: cluster.gaps() };

  const tooOld = maybeTooOld(versions, cluster.facts.members.length);
  if (tooOld !== undefined) {
    const { severity, code, summary, advice } = tooOld;
    return { ...outcome, findings: [problem(severity, code, summary, advice)] };
  }
  const remainingEtcd = cluster.etcdMembers.filter((other) => other !== own);
  return { ...outcome, findings: applyProblems(remainingEtcd, cluster, hasAuth(member)) };
}

/**
 * Checks whether clients use etcd in a way that Walnut does not support, or lose their login.
 *
 * @param hasSimpleTokens whether `--auth-token` selects simple tokens
 */
export function checkClients(member: SwitchedMember, hasSimpleTokens: boolean): Outcome {
  const { cluster } = member;
  const findings = clientProblems(cluster.etcdMembers, hasAuth(member));
  if (hasAuth(member) && hasSimpleTokens) findings.push(tokensEndProblem());

  const authState = hasAuth(member) ? "enabled" : "disabled";
  return {
    seen: maybeStarted(member) === undefined ? "" : `authentication is ${authState}`,
    findings,
    // The metrics count the v2 requests, and `disk` is known exactly if the metrics were read.
    gaps: cluster.gaps(({ disk }) => disk),
  };
}

/**
 * etcd keeps simple tokens only in memory, and does not share them with a member that has
 * restarted. So they end with a switch in either direction.
 *
 * Patroni needs the restart as well as the pause. It may hold a token that only one member still
 * knows, and would then fail at that member's next stop.
 */
function tokensEndProblem(): Problem {
  return problem(
    "warning",
    "tokens-end",
    "The tokens of clients that have logged in with a password end with the switch, and with the way back. Most clients log in again, but Patroni before 4.1 can stop PostgreSQL's primary.",
    "If Patroni logs in with a password, run `patronictl pause --wait` before you switch the first member",
    "After the last member, restart Patroni on each node, unless it is the main process of a container. During the pause, that leaves PostgreSQL running. Then run `patronictl resume --wait`",
  );
}

/**
 * Whether authentication is enabled. If the data could not be read, it counts as enabled unless a
 * request has shown otherwise.
 */
function hasAuth(member: SwitchedMember): boolean {
  return maybeStarted(member)?.hasAuth ?? member.cluster.mayHaveAuth;
}

/** Checks that Walnut would start on the data directory, and that it has no keys of the v2 API. */
export function checkData(member: SwitchedMember): Outcome {
  const { dryRun, dataDir } = member;
  if (!isKnown(dryRun)) return { seen: "", gaps: dataGaps(member) };
  if (dryRun.kind === "rejected") {
    const summary = `Walnut would not start on this data directory. ${dryRun.reason}.`;
    const advice =
      "Save a snapshot while etcd still runs. Then stop etcd, and run `walnut doctor` on the directory";
    const finding = problem("critical", "directory-rejected", summary, advice);
    return { seen: "rejected", findings: [finding] };
  }

  const findings: Problem[] = [];
  if (dryRun.hasV2Keys) {
    const summary =
      "The member has keys of the v2 API. Walnut keeps them for a return to etcd, but no client can read them meanwhile.";
    findings.push(problem("warning", "v2-keys", summary, SWITCH_WARNINGS["v2-keys"].advice));
  }
  return { seen: `${counted(dryRun.keyCount, "key")} in ${dataDir}`, findings };
}

/** Checks that both replays of the dry run have arrived at etcd's hash. */
export function checkReplay(member: SwitchedMember): Outcome {
  const dryRun = maybeStarted(member);
  if (dryRun === undefined) return { seen: "", gaps: dataGaps(member) };

  // 1. The replay from `db`.
  const { fromDatabase, fromHistory } = dryRun;
  if (!isKnown(fromDatabase)) {
    const advice = needsRoot(member) ? "; check again with --user root" : "";
    return { seen: "", gaps: [fromDatabase.unknown + advice] };
  }
  if (fromDatabase.ownHash !== fromDatabase.etcdHash) {
    const summary = `Walnut would serve other data than etcd does. ${describeDifference(fromDatabase)}`;
    const advice = "Do not switch until you know the cause";
    return { seen: "differs", findings: [problem("critical", "hash-differs", summary, advice)] };
  }

  // 2. The replay of the earlier entries.
  if (fromHistory === undefined) {
    const summary =
      "The log cannot be replayed from the cluster's first write, so only the entries that db did not have yet were replayed.";
    const advice = "To replay more, give an earlier snapshot with --base";
    const finding = problem("note", "replay-short", summary, advice);
    return { seen: describeMatch(fromDatabase), findings: [finding] };
  }
  if (!isKnown(fromHistory)) return { seen: "db has etcd's hash", gaps: [fromHistory.unknown] };
  if (fromHistory.ownHash !== fromHistory.etcdHash) {
    const summary = `Walnut reads etcd's db correctly, but gets other data from the earlier entries of the log. Either db is damaged, or the two servers apply a request of your clients differently. ${describeDifference(fromHistory)}`;
    const advice =
      "Find the cause before Walnut shares a cluster with etcd. `walnut log` shows the entries";
    const severity = member.cluster.facts.members.length > 1 ? "critical" : "warning";
    return { seen: "differs", findings: [problem(severity, "replay-differs", summary, advice)] };
  }
  return { seen: describeMatch(fromHistory), findings: [] };
}

function describeMatch({ revision, entryCount }: Comparison): string {
  return `etcd's hash at revision ${revision}, after ${counted(entryCount, "entry", "entries")}`;
}

function describeDifference({ revision, etcdHash, ownHash, deniedIndex }: Comparison): string {
  const ownResult =
    ownHash === undefined ? "the replay does not reach that state" : `the replay has ${ownHash}`;
  const denial =
    deniedIndex === undefined
      ? ""
      : ` Entry ${deniedIndex} is the first that Walnut rejects for a missing permission.`;
  return `At revision ${revision}, etcd has the hash ${etcdHash}, and ${ownResult}.${denial}`;
}
