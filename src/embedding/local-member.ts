/**
 * Starts an embedded member in the current thread, which is either the program's thread or a worker
 * thread.
 *
 * An embedded member logs nothing by default. So this file turns three problems that would go
 * unnoticed into warnings for the program: a start that keeps waiting, a failing backup, and a
 * member that stays alone although its options list a cluster.
 */
import type { Log } from "../base/platform/log.ts";
import { forwardedLog } from "../base/platform/node/logging/forwarded-log.ts";
import { MemberServer } from "../host/member-server.ts";
import type { ServerOptions } from "../host/options.ts";
import type { ClusterView } from "../server/member/cluster/reconfiguration.ts";
import type { Member } from "../server/member/member.ts";
import type { Leader, ProgramHooks, RunningMember } from "./running-member.ts";

interface LocalMember extends RunningMember {
  /** Renews a lease without a check of permissions. Resolves with its TTL in seconds. */
  renewLease(id: bigint): Promise<number>;
}

/** @throws the errors of `MemberServer.start` */
export async function startLocalMember(
  options: ServerOptions,
  program: ProgramHooks,
): Promise<LocalMember> {
  // Each reason for a wait is reported once. The reason can change, because other members come up,
  // and because a slow disk delays applying the list of members.
  const reportedWarnings = new Set<string>();
  const warnOnce = (text: string): void => {
    if (!reportedWarnings.has(text)) program.warn(text);
    reportedWarnings.add(text);
  };

  const name = options.member?.name ?? "default";
  const isLogSilent = (options.log ?? "silent") === "silent";
  const server = await MemberServer.start(options, {
    signal: program.signal,
    awaitsPromotion: true,
    onWaiting: (view) => warnOnce(describeWait(name, view)),
    onAutopilotWait: (reason) => warnOnce(`the member ${JSON.stringify(name)} waits: ${reason}`),
    onMember: leaderReporter(program),
    // Writes never wait for the backup, so only a warning shows a program that it has no backup.
    backupLog: isLogSilent ? logThatWarnsProgram(program) : undefined,
  });

  const { member, clientUrls, clientHttpUrls, metricsUrls } = server;
  warnIfInitialClusterIsIgnored(options, member, program);
  return {
    info: { memberId: member.memberId, name: member.name, clientUrls, clientHttpUrls, metricsUrls },
    renewLease: (id) => server.member.leases.renewUnchecked(id),
    stop: () => server.stop(),
  };
}

/** Returns a log that passes warnings and errors to the program, and drops all other lines. */
function logThatWarnsProgram(program: ProgramHooks): Log {
  return forwardedLog(({ level, message, fields }) => {
    if (level !== "warn" && level !== "error") return;
    const details = Object.entries(fields).map(([name, value]) => `; ${name}: ${String(value)}`);
    program.warn(message + details.join(""));
  });
}

/**
 * Returns an `onMember` hook that reports the serving member's ID and leader to the program. While
 * autopilot restarts the member, the program has no leader.
 */
function leaderReporter(program: ProgramHooks): (member: Member | undefined) => void {
  let servingMember: Member | undefined;
  return (member) => {
    servingMember = member;
    if (member === undefined) {
      program.onLeader(undefined);
      return;
    }
    program.onMemberId(member.memberId);
    member.leadership.onChange(() => {
      if (servingMember === member) program.onLeader(leaderKnownTo(member));
    });
    program.onLeader(leaderKnownTo(member));
  };
}

function leaderKnownTo(member: Member): Leader | undefined {
  const { hasLeader, leader: leaderId } = member.leadership;
  if (!hasLeader) return undefined;
  const listedLeader = member.clusterView().members.find(({ id }) => id === leaderId);
  return { id: leaderId, name: listedLeader?.name ?? "" };
}

/** Returns the warning for a start that waits for its cluster. */
function describeWait(name: string, view: ClusterView): string {
  const unreachablePeers = view.members
    .filter(({ id }) => id !== view.localId && view.activeSince(id) === undefined)
    .map((member) => `${JSON.stringify(member.name)} at ${member.peerUrls.join(",")}`)
    .sort();
  const reason =
    unreachablePeers.length === 0
      ? 'it has not caught up with a leader yet; the option log: "info" shows why'
      : `it needs a majority of the members, and has no connection to ${unreachablePeers.join(", ")}`;
  return `the member ${JSON.stringify(name)} still waits for its cluster: ${reason}. The option "signal" limits the wait`;
}

/**
 * Warns if `initialCluster` lists several members, but the data directory already holds a cluster
 * of this member alone. This member and the others would look healthy, but have separate keys.
 */
function warnIfInitialClusterIsIgnored(
  { dataDir, member: memberOptions, autopilot }: ServerOptions,
  member: Member,
  program: ProgramHooks,
): void {
  const autopilotAddsMembers =
    autopilot !== undefined && (autopilot.parts?.includes("members") ?? true);
  if (autopilotAddsMembers) return;

  const listedCount = memberOptions?.initialCluster?.size ?? 1;
  const isMeantToBeAlone = listedCount === 1 || memberOptions?.forceNewCluster === true;
  if (isMeantToBeAlone || member.clusterView().members.length > 1) return;

  program.warn(
    `"initialCluster" lists ${listedCount} members, but ${JSON.stringify(dataDir)} already holds a cluster of this member alone, so the member stays alone. ` +
      "The option applies only to an empty data directory; add members with `walnut member add`",
  );
}
