/** Waits for the members, and for clients in this process, to finish what they have begun. */
import { nextIteration, setTimeout } from "../../base/platform/node/real-time.ts";
import type { Member } from "../../server/member/member.ts";

/** Members count as idle when this many event loop iterations in a row have seen the same state. */
const IDLE_ITERATIONS = 4;
/** After this many rounds of messages, the leader and its followers have heard from each other. */
const HEARTBEAT_ROUNDS = 3;

/** Resolves after `ms` of real time, during which the event loop has read its sockets. */
export function pause(ms: number): Promise<void> {
  return new Promise((resolve) => void setTimeout(resolve, ms));
}

/**
 * Resolves when the members have stopped making progress, which means that they have applied what
 * they have proposed. With no members, it only lets a few event loop iterations pass.
 */
export async function untilIdle(members: readonly Member[]): Promise<void> {
  let previousProgress = "";
  let iterationsWithSameProgress = 0;
  while (iterationsWithSameProgress < IDLE_ITERATIONS) {
    await nextIteration();
    const progress = members.map(progressOf).join(" ");
    if (progress === previousProgress) iterationsWithSameProgress++;
    else iterationsWithSameProgress = 1;
    previousProgress = progress;
  }
}

/**
 * Resolves when the followers have heard from their leader. They must do so before more time
 * passes, or they would start an election. Each linearizable read makes the leader send
 * heartbeats.
 */
export async function exchangeHeartbeats(majority: readonly Member[]): Promise<void> {
  if (majority.length === 1) return;
  for (let round = 0; round < HEARTBEAT_ROUNDS; round++) {
    await leaderOf(majority)?.reads.linearizable();
  }
}

/** Resolves when each member has applied all entries that are committed by now. */
export async function untilCaughtUp(majority: readonly Member[]): Promise<void> {
  if (majority.length > 1) await Promise.all(majority.map(({ reads }) => reads.linearizable()));
}

export function leaderOf(members: readonly Member[]): Member | undefined {
  return members.find(({ leadership }) => leadership.isLeader);
}

/** Returns a text that changes whenever the member writes, applies or compacts something. */
function progressOf(member: Member): string {
  const { appliedIndex, durableIndex, compactRevision } = member.observe();
  return `${appliedIndex}/${durableIndex}/${compactRevision}`;
}
