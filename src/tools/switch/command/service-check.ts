/**
 * The check `service` of `check switch`. It asks two questions about whatever starts etcd, and does
 * no I/O:
 *
 * - Could it start Walnut, too? Limits and sandboxes that suit a Go program may not suit Node.
 * - Would a restart use the settings that were checked? Files may have been edited since etcd
 *   started, and the switch would put those edits into effect.
 */
import { mebibytes } from "../../../base/units.ts";
import { isKnown } from "../../../readers/cluster/facts.ts";
import type { Outcome, Problem } from "../../doctor/cluster/finding.ts";
import { problem } from "../member-checks.ts";
import { POOL_THREADS } from "../../../cli/process/role.ts";
import { poolThreads, threadAdvice } from "../../../cli/process/thread-limit.ts";
import type { Conditions } from "./conditions.ts";
import type { EtcdProcess } from "./etcd-process.ts";
import type { SwitchFacts } from "./facts.ts";
import type { Unit } from "./service.ts";

/** The lowest limit of private mappings (`ulimit -d`) that the check accepts. */
const DATA_BYTES_MIN = mebibytes(1024);

export function checkService({ etcd, service, conditions, member }: SwitchFacts): Outcome {
  const findings = [...threadProblems(conditions), ...dataLimitProblems(conditions)];
  if (isKnown(member) && member.settings.isFileChanged) {
    const summary =
      "The configuration file was changed after etcd started, so Walnut may start with other settings.";
    const advice = "Restart etcd, and check again";
    findings.push(problem("warning", "configuration-changed", summary, advice));
  }

  // A container gets Walnut from an image, so the program that runs this check does not matter.
  switch (service.kind) {
    case "static-pod":
      return { seen: `the static pod of ${service.manifest}`, findings };
    case "container":
      return { seen: "a container", findings, gaps: ["it is not known what starts the container"] };
    case "process":
      findings.push(...programProblems(conditions));
      return { seen: "a process without a unit of its own", findings };
    case "systemd":
      findings.push(
        ...programProblems(conditions),
        ...sandboxProblems(service),
        ...editProblems(service, etcd),
      );
      return { seen: service.name, findings, gaps: unitGaps(service, member) };
  }
}

function threadProblems({ threads }: Conditions): Problem[] {
  if (threads === undefined) return [];
  const poolSize = poolThreads(POOL_THREADS, threads.availableThreads);
  if (poolSize === POOL_THREADS) return [];

  const canStart = poolSize > 0;
  const effect = canStart
    ? `Walnut would have only ${poolSize} of its ${POOL_THREADS} threads for files, so slow work may delay other work`
    : "Walnut would not start";
  const summary = `etcd runs under ${threads.setting}. ${effect}.`;
  const advice = `Before you switch, ${threadAdvice(threads, POOL_THREADS)}`;
  return [problem(canStart ? "warning" : "critical", "thread-limit", summary, advice)];
}

function dataLimitProblems({ dataBytesMax }: Conditions): Problem[] {
  if (dataBytesMax >= DATA_BYTES_MIN) return [];
  const summary = `etcd may map only ${dataBytesMax} bytes of private memory. Node reserves more, and would crash at its start.`;
  const advice = "Raise LimitDATA (ulimit -d) to 1 GiB or more. Then restart etcd, and check again";
  return [problem("critical", "data-limit", summary, advice)];
}

/** Returns what keeps the program that runs this check from starting in place of etcd. */
function programProblems({
  unrunnablePaths,
  unusableLibraryDirectories: directories,
  nodeOptions,
}: Conditions): Problem[] {
  const findings: Problem[] = [];
  for (const path of unrunnablePaths) {
    const summary = `The user or the unit of etcd cannot run ${path}.`;
    const advice =
      "Install Walnut's executable in /usr/local/bin, and check again with that one. If the unit has ExecPaths, add the path there";
    findings.push(problem("critical", "program-out-of-reach", summary, advice));
  }
  if (directories !== undefined) {
    const summary = `The executable needs a directory for its native library, but for etcd each of these is mounted with noexec or not writable: ${directories.join(", ")}.`;
    const advice =
      "Set TMPDIR for etcd to a writable directory without noexec, restart etcd, and check again. The Debian package needs no such directory";
    findings.push(problem("critical", "no-folder-for-library", summary, advice));
  }
  if (nodeOptions !== "") {
    const summary =
      "etcd's environment has NODE_OPTIONS. Node obeys it before Walnut runs, so it may prevent the start or open a debugger.";
    const advice =
      "Remove the variable and restart etcd, or use Walnut's executable, which ignores it";
    findings.push(problem("critical", "node-options", summary, advice));
  }
  return findings;
}

/** Returns the restrictions of a unit that would kill Node. */
function sandboxProblems({ name, deniesWriteExecute, fatalCalls }: Unit): Problem[] {
  const findings: Problem[] = [];
  if (deniesWriteExecute) {
    const summary = `${name} has MemoryDenyWriteExecute=yes. Walnut compiles code while it runs, and would crash at its start.`;
    const advice = "Set MemoryDenyWriteExecute=no. The commands for the switch do that";
    findings.push(problem("warning", "memory-deny-write-execute", summary, advice));
  }
  if (fatalCalls.length > 0) {
    const summary = `The SystemCallFilter of ${name} would kill Walnut for these calls: ${fatalCalls.join(", ")}.`;
    const advice =
      "Set SystemCallErrorNumber=EPERM, so that they only fail. Then restart etcd, and check again";
    findings.push(problem("critical", "system-call-filter", summary, advice));
  }
  return findings;
}

/** Returns the ways in which the unit's next start differs from the running process. */
function editProblems({ name, environment, edits }: Unit, etcd: EtcdProcess): Problem[] {
  const findings: Problem[] = [];

  // Changed variables are only a note, because the settings were checked with their new values.
  const changedVariables = Object.keys({ ...etcd.environment, ...environment }).filter(
    (variable) => etcd.environment[variable] !== environment[variable],
  );
  if (changedVariables.length > 0) {
    const summary = `These variables were edited after etcd was started, and the switch puts them into effect: ${changedVariables.join(", ")}.`;
    findings.push(problem("note", "variables-changed", summary));
  }
  if (edits.length > 0) {
    const summary = `${name} was changed after etcd was started (${edits.join(", ")}), so a restart may use other settings or another data directory than those that were checked.`;
    const advice = `Compare \`systemctl cat ${name}\` with the running process, and undo each change that you do not want. Then reload systemd, restart etcd, and check again`;
    findings.push(problem("critical", "unit-changed", summary, advice));
  }
  return findings;
}

/** Returns the reasons why the unit's next start cannot be predicted. */
function unitGaps({ name, isDirect }: Unit, member: SwitchFacts["member"]): string[] {
  const reasons: string[] = [];
  if (!isDirect) {
    reasons.push("may take settings from a shell, a script or files that were not read");
  }
  // `pathOutside` goes through `/proc` if only etcd sees the data directory at its path.
  const hasPrivateMount = isKnown(member) && member.dataDir.startsWith("/proc/");
  if (hasPrivateMount) reasons.push("has its data on a mount of its own");

  return reasons.map(
    (reason) =>
      `${name} ${reason}. Before you switch, restart etcd and see that it still has its keys`,
  );
}
