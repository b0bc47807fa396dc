/** The causes of stalls and elections, and the sentences that explain them to an operator. */
import { secondsText } from "../../../base/display/durations.ts";
import { type MemberEvent, STALL_CAUSES, type StallCause } from "./events.ts";

/** The code of a cause. docs/operate/diagnosis.md#why-did-the-leader-change describes each code. */
export type Cause = StallCause | "network" | "dns" | "crash" | "stop" | "transfer";

/** The explanation of an election, a stall or the end of a member's run. */
export interface Reason {
  readonly cause: Cause;
  /** The name of the member at which the cause lies, or null if that is not known. */
  readonly member: string | null;
  /** Whole sentences that say what has happened, and what to do. */
  readonly text: string;
  /** The length of the stall or the partition, if that is the cause. */
  readonly ms?: number;
  /** The stall that `text` describes in full, and that therefore needs no incident of its own. */
  readonly stall?: MemberEvent<"stall"> | undefined;
}

/** Whether a cause means that somebody wanted the leader to change. */
export function isOrderly(cause: Cause | null): boolean {
  return cause === "stop" || cause === "transfer";
}

/** The words for a stall. The predicate stands between the member's name and the duration. */
type StallWords = readonly [predicate: string, advice: string];

const STALL_WORDS: Readonly<Record<StallCause, StallWords>> = {
  disk: ["waited for its disk", "Use a faster disk, or one that no other program writes to."],
  "cpu-limit": ["was throttled by its CPU limit", "Raise the limit."],
  "cpu-busy": [
    "waited for a processor that other programs used",
    "Reserve CPU time for the member.",
  ],
  collection: ["collected garbage", "Give it more memory."],
  swap: ["waited for memory that had been paged out", "Give it more memory, or turn swap off."],
  pause: ["was paused", "Look for a stopped process or a frozen container."],
  client: ["was busy with the calls of one client", "Make those calls smaller or fewer."],
  unknown: ["stood still", "The cause is unknown."],
};

/** The words for a stall with `lackedCpu`, whose cause is `unknown`. */
const LACKED_CPU_WORDS: StallWords = [
  "waited for a processor",
  "Its container hides why: check the CPU limit of the pod or parent group, and the load of the machine.",
];

/** For each error code of the disk, the words that follow "exited because". */
const DISK_EXIT_WORDS = new Map([
  ["DISK_FULL", "its disk was full. Free some space, or enlarge the disk."],
  ["DISK_READ_ONLY", "its file system had become read-only. Check the disk with dmesg."],
  ["DISK_IO", "its disk reported an error. Check the disk with dmesg."],
]);

/** Explains the end of a member's run. If `end` is undefined, the member has crashed or was killed. */
export function reasonOfEnd(member: string, end?: MemberEvent<"stop" | "exit">): Reason {
  if (end === undefined) {
    const text = `${member} crashed or was killed. Read its log from before the restart, and look for an out-of-memory kill.`;
    return { cause: "crash", member, text };
  }
  if (end.kind === "stop") return { cause: "stop", member, text: `${member} was stopped.` };

  const diskWords = DISK_EXIT_WORDS.get(end.code);
  if (diskWords !== undefined) {
    return { cause: "disk", member, text: `${member} exited because ${diskWords}` };
  }
  const text = `${member} exited with the error ${end.code}. Read its log from before the restart.`;
  return { cause: "crash", member, text };
}

/**
 * Explains a stall, for example with "m3 was throttled by its CPU limit for 1.4 s. Raise the
 * limit."
 */
export function reasonOfStall(member: string, stall: MemberEvent<"stall">): Reason {
  const { ms, client, lackedCpu } = stall;
  // The event was read from JSON, and may have a cause that this release does not know.
  const cause = STALL_CAUSES.includes(stall.cause) ? stall.cause : "unknown";
  const [predicate, advice] =
    cause === "unknown" && lackedCpu ? LACKED_CPU_WORDS : STALL_WORDS[cause];
  const clientText = client === undefined ? "" : `: ${client}`;
  const text = `${member} ${predicate} for ${secondsText(ms)}${clientText}. ${advice}`;
  return { cause, member, ms, text };
}

/**
 * Explains a partition, in which a member and some peers were running but did not hear each other.
 *
 * @param hasDnsFailure Whether the name in a peer URL had no address.
 */
export function reasonOfPartition(
  member: string,
  peerNames: readonly string[],
  ms: number,
  hasDnsFailure: boolean,
): Reason {
  const finding = `${member} had no contact with ${peerNames.join(" and ")} for ${secondsText(ms)}`;
  if (hasDnsFailure) {
    const text = `${finding}, because DNS gave no address for a peer URL. Check the name server.`;
    return { cause: "dns", member, ms, text };
  }
  const text = `${finding}, while both sides were running. Check the network between them.`;
  return { cause: "network", member, ms, text };
}
