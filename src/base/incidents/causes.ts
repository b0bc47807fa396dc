/** The causes of stalls and elections, and their words. */
import { type MemberEvent, STALL_CAUSES, type StallCause } from "./events.js";

export type Cause = StallCause | "network" | "dns" | "crash" | "stop" | "transfer";

/** Why something happened. */
export interface Reason {
  readonly cause: Cause;
  /** The name of the member at which the cause lies; null if that is not known. */
  readonly member: string | null;
  /** Whole sentences, with what to do. */
  readonly text: string;
}

/** Whether somebody meant the leader to change. */
export const isOrderly = (cause: Cause | null): boolean => cause === "stop" || cause === "transfer";

/** What follows the member's name and precedes the duration, and what to do. */
const STALLS: Readonly<Record<StallCause, readonly [predicate: string, advice: string]>> = {
  disk: ["waited for its disk", "Use a faster disk, or one that no other program writes to."],
  "cpu-limit": ["was throttled by its CPU limit", "Raise the limit."],
  "cpu-busy": ["waited for a processor that other programs used", "Reserve CPU time for the member."],
  collection: ["collected garbage", "Give it more memory."],
  swap: ["waited for memory that had been paged out", "Give it more memory, or turn swap off."],
  pause: ["was paused", "Look for a stopped process, a frozen container or a suspended virtual machine."],
  client: ["was busy with the calls of one client", "Make those calls smaller or fewer."],
  unknown: ["stood still", "The cause is unknown."],
};

/** For example `m3 was throttled by its CPU limit for 1.4 s. Raise the limit.` */
export function reasonOfStall(member: string, { cause: recorded, ms, client }: MemberEvent<"stall">): Reason {
  const cause = STALL_CAUSES.includes(recorded) ? recorded : "unknown";
  const [predicate, advice] = STALLS[cause];
  const whose = client === undefined ? "" : `: ${client}`;
  return { cause, member, text: `${member} ${predicate} for ${secondsText(ms)}${whose}. ${advice}` };
}

/** Both sides ran, and neither heard the other. @param isDns whether a name had no address */
export function reasonOfPartition(member: string, others: readonly string[], ms: number, isDns: boolean): Reason {
  const lost = `${member} had no contact with ${others.join(" and ")} for ${secondsText(ms)}`;
  return isDns
    ? { cause: "dns", member, text: `${lost}, because DNS gave no address for a peer URL. Check the name server.` }
    : { cause: "network", member, text: `${lost}, while both sides were running. Check the network between them.` };
}

/** For example `1.4 s` or `95 s`. */
export function secondsText(ms: number): string {
  return `${(ms / 1000).toFixed(ms < 9_950 ? 1 : 0)} s`;
}
