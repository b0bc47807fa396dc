/** Decides whether a member is ready for the switch (docs/start/migrating.md). No I/O. */
import { counted } from "../../base/display/counted.ts";
import { mebibytes } from "../../base/units.ts";
import { maybeTooOld } from "../../base/versions/mixed-cluster.ts";
import { SWITCH_WARNINGS } from "../../base/versions/switch-warnings.ts";
import { applyProblems, clientProblems } from "../../tools/doctor/cluster/checks/beside-etcd.ts";
import {
  type RespondingMember,
  type ClusterView,
  nameOf,
  namesOf,
} from "../../tools/doctor/cluster/cluster-view.ts";
import { isKnown, type Unknown } from "../../tools/doctor/cluster/facts.ts";
import {
  type Outcome,
  type Problem,
  type Severity,
  step,
} from "../../tools/doctor/cluster/finding.ts";
import { type ClusterReport, reportOf } from "../../tools/doctor/cluster/judge-cluster.ts";
import type { Warning } from "../server/arguments.ts";
import { flagDescription, isFlagName } from "../server/flags.ts";
import { hasRoom, LIMIT_BYTES_MIN, suggestedLimit } from "../server/memory/sizes.ts";
import { POOL_THREADS } from "../start/role.ts";
import { poolThreads, threadAdvice } from "../process/thread-limit.ts";
import type { Conditions } from "./conditions.ts";
import type { EtcdProcess } from "./etcd-process.ts";
import type { AcceptedSettings } from "./read-settings.ts";
import type { Comparison, DryRun } from "./dry-run.ts";
import type { Service } from "./service.ts";

/** What can be read once the settings are accepted. */
export interface MemberReading {
  readonly settings: AcceptedSettings;
  readonly cluster: ClusterView;
  /** What `doctor` says of the cluster. */
  readonly health: ClusterReport;
  /** The member of this process; undefined if it does not answer. */
  readonly own: RespondingMember | undefined;
  readonly dryRun: DryRun | Unknown;
}

/** All that was read. */
export interface SwitchFacts {
  readonly etcd: EtcdProcess;
  readonly service: Service;
  /** The words that start Walnut. */
  readonly program: readonly string[];
  readonly conditions: Conditions;
  /** Unknown, with the error of the start, if the settings are rejected. */
  readonly member: MemberReading | Unknown;
}

/** The resident memory of a member that has just started (docs/operate/memory-limit.md). */
const EMPTY_MEMBER_BYTES = mebibytes(100);
const BYTES_PER_KEY = 150;
const DATA_BYTES_MIN = mebibytes(1024);

/** Runs all checks. */
export function judgeSwitch(facts: SwitchFacts): ClusterReport<string> {
  const { member } = facts;
  const ofMember = (check: (reading: MemberReading) => Outcome): Outcome =>
    isKnown(member) ? check(member) : { seen: "", gaps: ["the settings must be corrected first"] };
  return reportOf([
    ["settings", checkSettings(member)],
    ["service", checkService(facts)],
    ["memory", ofMember(checkMemory)],
    ["cluster", ofMember(checkCluster)],
    ["versions", ofMember(checkVersions)],
    ["clients", ofMember(checkClients)],
    ["data", ofMember(checkData)],
    ["replay", ofMember(checkReplay)],
  ]);
}

function problem(severity: Severity, code: string, summary: string, ...advice: string[]): Problem {
  return { code, severity, members: [], summary, steps: advice.map((title) => step(title)) };
}

function checkSettings(member: SwitchFacts["member"]): Outcome {
  if (!isKnown(member)) {
    const summary = `Walnut would not start with etcd's settings. ${member.unknown}.`;
    return {
      seen: "rejected",
      findings: [
        problem(
          "critical",
          "setting-rejected",
          summary,
          "Correct the setting, restart etcd, and check again",
        ),
      ],
    };
  }
  const { warnings, server } = member.settings;
  const findings = warnings.filter(({ kind }) => kind !== "deprecated").map(settingProblem);
  if (server.member.forceNewCluster && member.cluster.facts.members.length > 1) {
    const summary =
      "--force-new-cluster is still set, so any restart would split this member from its cluster.";
    findings.push(
      problem(
        "critical",
        "forces-new-cluster",
        summary,
        "Remove the setting, restart etcd, and check again",
      ),
    );
  }
  return { seen: "accepted", findings };
}

/**
 * Only a setting that does something for a running etcd is worth a warning. The use of the v2 API
 * has its own check.
 */
function settingProblem({ kind, message, fields }: Warning): Problem {
  const { name = "", reason = "" } = fields;
  if (kind !== "ignored") {
    return problem(
      "note",
      "setting-doubtful",
      `Walnut will log "${message}": ${Object.values(fields).join("; ")}.`,
    );
  }
  const isIgnoredByEtcd = isFlagName(name) && flagDescription(name).kind === "ignored";
  const isHarmless = /^(enable-v2|discovery|proxy)/.test(name) || isIgnoredByEtcd;
  return problem(
    isHarmless ? "note" : "warning",
    "setting-ignored",
    `Walnut ignores the setting ${name}: ${reason}.`,
  );
}

function threadProblems({ threads }: Conditions): Problem[] {
  const pool = poolThreads(POOL_THREADS, threads?.availableThreads ?? Infinity);
  if (threads === undefined || pool === POOL_THREADS) return [];
  const effect =
    pool === 0
      ? "Walnut would not start"
      : `Walnut would have only ${pool} of its ${POOL_THREADS} threads for files, so slow work may delay other work`;
  const advice = `Before you switch, ${threadAdvice(threads, POOL_THREADS)}`;
  return [
    problem(
      pool === 0 ? "critical" : "warning",
      "thread-limit",
      `etcd runs under ${threads.setting}. ${effect}.`,
      advice,
    ),
  ];
}

/** What keeps this program from starting in the place of etcd. An image brings its own. */
function programProblems({ outOfReach, uselessFolders, nodeOptions }: Conditions): Problem[] {
  const findings = outOfReach.map((path) =>
    problem(
      "critical",
      "program-out-of-reach",
      `The user or the unit of etcd cannot run ${path}.`,
      "Install Walnut's executable in /usr/local/bin, and check again with that one. If the unit has ExecPaths, add the path there",
    ),
  );
  if (uselessFolders !== undefined) {
    const summary = `The executable needs a folder for its native library, but for etcd each of these is mounted with noexec or not writable: ${uselessFolders.join(", ")}.`;
    const advice =
      "Set TMPDIR for etcd to a writable folder without noexec, restart etcd, and check again. The Debian package needs no such folder";
    findings.push(problem("critical", "no-folder-for-library", summary, advice));
  }
  if (nodeOptions !== "") {
    const summary =
      "etcd's environment has NODE_OPTIONS. Node obeys it before Walnut runs, so it may prevent the start or open a debugger.";
    findings.push(
      problem(
        "critical",
        "node-options",
        summary,
        "Remove the variable and restart etcd, or use Walnut's executable, which ignores it",
      ),
    );
  }
  return findings;
}

function checkService({ etcd, service, conditions, member }: SwitchFacts): Outcome {
  const findings = threadProblems(conditions);
  if (conditions.dataBytesMax < DATA_BYTES_MIN) {
    const summary = `etcd may map only ${conditions.dataBytesMax} bytes of private memory. Node reserves more, and would crash at its start.`;
    const advice =
      "Raise LimitDATA (ulimit -d) to 1 GiB or more. Then restart etcd, and check again";
    findings.push(problem("critical", "data-limit", summary, advice));
  }
  if (isKnown(member) && member.settings.isFileChanged) {
    const summary =
      "The configuration file was changed after etcd started, so Walnut may start with other settings.";
    findings.push(
      problem("warning", "configuration-changed", summary, "Restart etcd, and check again"),
    );
  }
  if (service.kind === "static-pod") {
    return { seen: `the static pod of ${service.manifest}`, findings };
  }
  if (service.kind === "container") {
    return { seen: "a container", findings, gaps: ["it is not known what starts the container"] };
  }
  findings.push(...programProblems(conditions));
  if (service.kind !== "systemd") return { seen: "a process without a unit of its own", findings };
  const { name, environment } = service;
  if (service.deniesWriteExecute) {
    const summary = `${name} has MemoryDenyWriteExecute=yes. Walnut compiles code while it runs, and would crash at its start.`;
    findings.push(
      problem(
        "warning",
        "memory-deny-write-execute",
        summary,
        "Set MemoryDenyWriteExecute=no. The commands for the switch do that",
      ),
    );
  }
  if (service.fatalCalls.length > 0) {
    const summary = `The SystemCallFilter of ${name} would kill Walnut for these calls: ${service.fatalCalls.join(", ")}.`;
    const advice =
      "Set SystemCallErrorNumber=EPERM, so that they only fail. Then restart etcd, and check again";
    findings.push(problem("critical", "system-call-filter", summary, advice));
  }
  const changed = Object.keys({ ...etcd.environment, ...environment }).filter(
    (each) => etcd.environment[each] !== environment[each],
  );
  if (changed.length > 0) {
    const summary = `These variables were edited after etcd was started, and the switch puts them into effect: ${changed.join(", ")}.`;
    findings.push(problem("note", "variables-changed", summary));
  }
  if (service.edits.length > 0) {
    const summary = `${name} was changed after etcd was started (${service.edits.join(", ")}), so a restart may use other settings or another data directory than those that were checked.`;
    const advice = `Compare \`systemctl cat ${name}\` with the running process, and undo each change that you do not want. Then reload systemd, restart etcd, and check again`;
    findings.push(problem("critical", "unit-changed", summary, advice));
  }
  const dataDir = isKnown(member) ? member.settings.layout.dataDir : "";
  const unknown = [
    ...(service.isDirect
      ? []
      : ["may take settings from a shell, a script or files that were not read"]),
    ...(dataDir.startsWith("/proc/") ? ["has its data on a mount of its own"] : []),
  ];
  const gaps = unknown.map(
    (why) => `${name} ${why}. Before you switch, restart etcd and see that it still has its keys`,
  );
  return { seen: name, findings, gaps };
}

const started = ({ dryRun }: MemberReading): Extract<DryRun, { kind: "starts" }> | undefined =>
  isKnown(dryRun) && dryRun.kind === "starts" ? dryRun : undefined;

/** Whether etcd has withheld its hash from a user who is not root. */
export function needsRoot(member: MemberReading): boolean {
  const dryRun = started(member);
  return dryRun?.hasAuth === true && !isKnown(dryRun.fromDatabase);
}

function dataGaps({ dryRun }: MemberReading): string[] {
  if (!isKnown(dryRun)) return [dryRun.unknown];
  return dryRun.kind === "refused" ? ["the data directory must be repaired first"] : [];
}

function checkMemory(member: MemberReading): Outcome {
  const { bytes, source } = member.settings.memory;
  const size = (count: number): string => `${Math.round(count / mebibytes(1))} MiB`;
  const startedBytes = EMPTY_MEMBER_BYTES + BYTES_PER_KEY * (started(member)?.keyCount ?? 0);
  const outcome = { seen: `${size(bytes)} available`, gaps: dataGaps(member) };
  if (bytes >= LIMIT_BYTES_MIN && hasRoom(bytes, startedBytes)) return outcome;
  const summary = `The member has only ${size(bytes)} of memory (${source}), so Walnut may be killed.`;
  const advice = `Give it ${size(suggestedLimit(startedBytes))} or more`;
  return {
    ...outcome,
    findings: [
      problem(
        hasRoom(bytes, startedBytes) ? "warning" : "critical",
        "memory-too-small",
        summary,
        advice,
      ),
    ],
  };
}

function checkCluster({ cluster, health, own }: MemberReading): Outcome {
  const findings: Problem[] = health.findings
    .filter(({ severity }) => severity !== "note")
    .map(({ check: _check, ...found }) => found);
  const othersUp = cluster.respondingVoters.filter((member) => member !== own).length;
  const { doubtfulVoters: doubtful } = cluster;
  const gaps = health.checks.flatMap(({ notChecked }) => notChecked);
  if (own === undefined) {
    const advice =
      "Name its client URL with --endpoints, and give --cacert, --cert and --key if it needs them";
    findings.push(
      problem(
        "critical",
        "member-not-reached",
        "The member of this process does not answer.",
        advice,
      ),
    );
  } else if (othersUp < cluster.majority && othersUp + doubtful.length >= cluster.majority) {
    gaps.push(
      `whether the cluster keeps its quorum without ${nameOf(own)}, which depends on ${namesOf(doubtful)}`,
    );
  } else if (othersUp < cluster.majority && cluster.facts.listProblem === null) {
    const summary = `The cluster has no quorum without ${nameOf(own)}, so it serves no client during the restart.`;
    findings.push(
      problem(cluster.voters.length > 2 ? "critical" : "note", "restart-interrupts", summary),
    );
  }
  const seen = `${cluster.responding.length} of ${counted(cluster.facts.members.length, "member")} answering`;
  return { seen, findings, gaps, limits: health.checks.flatMap(({ notCovered }) => notCovered) };
}

/**
 * If the data could not be read, authentication counts as enabled unless a request has shown
 * otherwise.
 */
const hasAuth = (member: MemberReading): boolean =>
  started(member)?.hasAuth ?? member.cluster.mayHaveAuth;

function checkVersions(member: MemberReading): Outcome {
  const { cluster, own } = member;
  const versions = [...new Set(cluster.responding.map(({ state }) => state.version))];
  const outcome = { seen: versions.join(", "), gaps: cluster.gaps() };
  const tooOld = maybeTooOld(versions, cluster.facts.members.length);
  if (tooOld !== undefined) {
    return {
      ...outcome,
      findings: [problem(tooOld.severity, tooOld.code, tooOld.summary, tooOld.advice)],
    };
  }
  const staying = cluster.etcdMembers.filter((each) => each !== own);
  return { ...outcome, findings: applyProblems(staying, cluster, hasAuth(member)) };
}

function checkClients(member: MemberReading): Outcome {
  const { cluster } = member;
  return {
    seen:
      started(member) === undefined
        ? ""
        : `authentication is ${hasAuth(member) ? "enabled" : "disabled"}`,
    findings: clientProblems(cluster.etcdMembers, hasAuth(member)),
    // It is known exactly if the metrics are, which count the v2 requests.
    gaps: cluster.gaps(({ disk }) => disk),
  };
}

function checkData(member: MemberReading): Outcome {
  const { dryRun, settings } = member;
  if (!isKnown(dryRun)) return { seen: "", gaps: dataGaps(member) };
  if (dryRun.kind === "refused") {
    const summary = `Walnut would not start on this data directory. ${dryRun.reason}.`;
    const advice =
      "Save a snapshot while etcd still runs. Then stop etcd, and run `walnut doctor` on the directory";
    return {
      seen: "rejected",
      findings: [problem("critical", "directory-rejected", summary, advice)],
    };
  }
  const summary =
    "The member has keys of the v2 API. Walnut keeps them for a return to etcd, but no client can read them meanwhile.";
  return {
    seen: `${counted(dryRun.keyCount, "key")} in ${settings.layout.dataDir}`,
    findings: dryRun.hasV2Keys
      ? [problem("warning", "v2-keys", summary, SWITCH_WARNINGS["v2-keys"].advice)]
      : [],
  };
}

function checkReplay(member: MemberReading): Outcome {
  const dryRun = started(member);
  if (dryRun === undefined) return { seen: "", gaps: dataGaps(member) };
  const { fromDatabase, fromHistory = fromDatabase } = dryRun;
  if (!isKnown(fromDatabase)) {
    return {
      seen: "",
      gaps: [fromDatabase.unknown + (needsRoot(member) ? "; check again with --user root" : "")],
    };
  }
  if (fromDatabase.ownHash !== fromDatabase.etcdHash) {
    const summary = `Walnut would serve other data than etcd does. ${describeDifference(fromDatabase)}`;
    return {
      seen: "differs",
      findings: [
        problem("critical", "hash-differs", summary, "Do not switch until you know the cause"),
      ],
    };
  }
  if (!isKnown(fromHistory)) return { seen: "db has etcd's hash", gaps: [fromHistory.unknown] };
  if (fromHistory.ownHash !== fromHistory.etcdHash) {
    const summary = `Walnut reads etcd's db correctly, but gets other data from the earlier entries of the log. Either db is damaged, or the two servers apply a request of your clients differently. ${describeDifference(fromHistory)}`;
    const advice =
      "Find the cause before Walnut shares a cluster with etcd. `walnut log` shows the entries";
    const severity = member.cluster.facts.members.length > 1 ? "critical" : "warning";
    return { seen: "differs", findings: [problem(severity, "replay-differs", summary, advice)] };
  }
  const summary =
    "The log cannot be replayed from the cluster's first write, so only the entries that db did not have yet were replayed.";
  return {
    seen: `etcd's hash at revision ${fromHistory.revision}, after ${counted(fromHistory.entries, "entry", "entries")}`,
    findings:
      dryRun.fromHistory === undefined
        ? [
            problem(
              "note",
              "replay-short",
              summary,
              "To replay more, give an earlier snapshot with --base",
            ),
          ]
        : [],
  };
}

function describeDifference({ revision, etcdHash, ownHash, deniedIndex }: Comparison): string {
  const own =
    ownHash === undefined ? "the replay does not reach that state" : `the replay has ${ownHash}`;
  const denied =
    deniedIndex === undefined
      ? ""
      : ` Entry ${deniedIndex} is the first that Walnut rejects for a missing permission.`;
  return `At revision ${revision}, etcd has the hash ${etcdHash}, and ${own}.${denied}`;
}
