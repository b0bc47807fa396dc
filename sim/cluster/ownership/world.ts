/**
 * Two clusters and one store, reduced to what decides who owns the backup. A cluster is its log,
 * its notes and its leading process. The proof, the view, `step` and `decideReturn` are the
 * product's. The store, the counting of writes and the catch-up are models.
 */
import { decideReturn } from "../../../src/autopilot/members/decide-return.ts";
import { matchOf, proofAfter } from "../../../src/backup/continuous/format/proof.ts";
import type {
  Position,
  BackupNote,
  TimelineRecord,
} from "../../../src/backup/continuous/format/records.ts";
import type { Head } from "../../../src/backup/continuous/reading/timeline.ts";
import { hasMoved, isAtSameUrls } from "../../../src/backup/continuous/writing/attach/addresses.ts";
import {
  positionOf,
  type AttachFacts,
} from "../../../src/backup/continuous/writing/attach/finding.ts";
import type { WriteCounts } from "../../../src/backup/service/histories.ts";
import { AT_START, type Ownership, step } from "../../../src/backup/service/ownership.ts";
import { entryOf } from "./entries.ts";

/** The rules under test. */
export const RULES_OF_PRODUCT = { matchOf, step, decideReturn };
export type Rules = typeof RULES_OF_PRODUCT;

export interface Cluster {
  readonly name: "A" | "B";
  readonly clusterId: string;
  /** See `entryOf`. `w` is a client's write, and `p` is what a member publishes at its start. */
  log: readonly string[];
  voters: readonly (readonly string[])[];
  mode: "down" | "held" | "serving";
  isCut?: boolean | undefined;
  process: Ownership;
  /** The end of the backup as the writer has left it. */
  chain?: string | undefined;
  /** The length of the log when the members began to serve. */
  startIndex?: number | undefined;
  restoreNote?: BackupNote | undefined;
  rejectionNote?: BackupNote | undefined;
  conflict?: string | undefined;
  takesOver?: readonly string[];
  uncheckedAfter?: number | undefined;
  /**
   * For the laws alone: `World.handOvers` when the cluster was last rejected while it served, and
   * when a person let it continue.
   */
  rejectedAt?: number | undefined;
  orderedAt?: number | undefined;
  /** The entries of the backup that the person saw. */
  orderedBeside?: readonly string[] | undefined;
}

export interface Backup {
  readonly timeline: { readonly record: TimelineRecord };
  readonly head: Head;
  /**
   * What a restore would give: the entries of the snapshot and of the frames. Each has the voters
   * of the position that has brought it.
   */
  readonly log: readonly string[];
  readonly votersAt: readonly Cluster["voters"][];
  readonly writer: Cluster["name"];
  /**
   * The cluster to which a person has handed the backup over. The seal has only a cluster ID, which
   * both clusters may share.
   */
  readonly sealedFor?: Cluster["name"];
}

export interface World {
  clusters: Cluster[];
  backup: Backup;
  /** The timeline before a restore. */
  former?: Backup | undefined;
  /** How often a person or a cluster has ended an owner's timeline. */
  handOvers: number;
}

/**
 * Sets each optional field to undefined, which fixes the order of the fields: equal states must
 * have the same JSON.
 */
export const NO_NOTES: Partial<Cluster> = Object.fromEntries(
  "isCut chain startIndex restoreNote rejectionNote conflict takesOver uncheckedAfter rejectedAt orderedAt orderedBeside"
    .split(" ")
    .map((name) => [name, undefined]),
);

export const HERE = [["a"], ["b"], ["c"]];
export const ELSEWHERE = [["x"], ["y"], ["z"]];

const ENTRIES: Record<string, ReturnType<typeof entryOf>>[] = [];

export const timelineId = (number: number): string => String(number).padEnd(32, "f");
const entriesOf = (log: readonly string[], from = 0): ReturnType<typeof entryOf>[] =>
  log.slice(from).map((word, at) => {
    const position = from + at;
    ENTRIES[position] ??= {};
    ENTRIES[position][word] ??= entryOf(word, position + 1);
    return ENTRIES[position][word];
  });
export const writesIn = (log: readonly string[]): number =>
  log.filter((word) => word.includes("w")).length;
export const isPrefix = (part: readonly string[], all: readonly string[]): boolean =>
  commonLength(part, all) === part.length;

export function commonLength(a: readonly string[], b: readonly string[]): number {
  const at = a.findIndex((word, index) => word !== b[index]);
  return at < 0 ? a.length : at;
}

export function positionAfter(before: Partial<Position>, { log, voters }: Cluster): Position {
  return {
    index: log.length,
    at: 0,
    ...proofAfter(before, entriesOf(log, before.index)),
    voters,
    logBytes: 0,
  };
}

export function timelineOf(c: Cluster, record: TimelineRecord): Backup {
  const head = { sequence: 0, position: record.start, successor: undefined };
  return {
    timeline: { record },
    head,
    log: c.log,
    votersAt: c.log.map(() => c.voters),
    writer: c.name,
  };
}

/**
 * Cluster A has made the backup. @param isOld whether it has done so with a release that wrote no
 * proof, and has been stopped for an upgrade
 */
export function firstWorld(isOld: boolean): World {
  const id = timelineId(1);
  const process: Ownership = isOld ? AT_START : { ...AT_START, held: id };
  const a: Cluster = {
    ...NO_NOTES,
    name: "A",
    clusterId: "a",
    log: ["1w1"],
    voters: HERE,
    mode: isOld ? "down" : "serving",
    process,
  };
  const start = { ...positionAfter({}, a), ...(isOld && { tailCrc: undefined }) };
  const backup = timelineOf(a, { format: 1, number: 1, id, clusterId: "a", cause: "first", start });
  return { clusters: [a], backup, handOvers: 0 };
}

export function factsOf(rules: Rules, { backup }: World, c: Cluster): AttachFacts {
  const [{ record }, position] = [backup.timeline, positionOf(backup)];
  const { clusterId, voters, uncheckedAfter, takesOver } = c;
  const own = entriesOf(c.log.slice(0, position.index), position.mark!.index - 1);
  return {
    status: {
      clusterId,
      voters,
      uncheckedAfter,
      takesOver,
      role: "leader",
      appliedIndex: c.log.length,
    },
    newest: {
      timeline: backup.timeline,
      head: backup.head,
      end: { timelineId: record.id, sequence: backup.head.sequence },
    },
    comparison: record.clusterId === c.clusterId ? rules.matchOf(position, own) : undefined,
    restoreNote: c.restoreNote,
    rejectionNote: c.rejectionNote,
    startIndex: c.startIndex ?? 0,
    isLongBehind: true,
  };
}

/** Models count-writes.ts, as far as a take-back depends on it. */
export function countsOf({ backup, former }: World, c: Cluster): WriteCounts | undefined {
  const { record } = backup.timeline;
  if (backup.head.successor !== undefined) return undefined;
  if (record.clusterId !== c.clusterId) {
    if (former?.timeline.record.clusterId !== c.clusterId || !isPrefix(former.log, c.log)) {
      return undefined;
    }
    const holder = isAtSameUrls(positionOf(former), record.start) ? "restored-here" : "elsewhere";
    return { own: writesIn(c.log.slice(former.log.length)), backup: writesIn(backup.log), holder };
  }
  const fork = commonLength(backup.log, c.log);
  const before = { voters: backup.votersAt[fork - 1]! };
  if (fork < record.start.index || hasMoved(c, before)) return undefined;
  const holder = hasMoved(positionOf(backup), before) ? "elsewhere" : "copied-here";
  return { own: writesIn(c.log.slice(fork)), backup: writesIn(backup.log.slice(fork)), holder };
}
