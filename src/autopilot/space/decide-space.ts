/**
 * Decides what autopilot does about the size of this member's `db`, in each of its periodic checks
 * (rounds). Members defragment one at a time, so a member first _claims the turn_: it announces its
 * intention to the others. Urgent compactions are in `quota-compactor.ts`. The first row that
 * applies decides:
 *
 * ```text
 * situation                                                  decision
 * its NOSPACE alarm is active, and its file is small again   clear the alarm
 * an alarm names an ID that is not a member                  clear the alarm (*)
 * its file needs a defragmentation                           claim the turn, and then defragment
 * a NOSPACE alarm remains                                    wait, and report why
 * nobody has compacted for an hour, and no retention is set  compact (*)
 *
 * (*) Only the member with the lowest ID that can do it.
 * ```
 *
 * During a CORRUPT alarm, the member waits instead of any of these.
 */
import { humanBytes } from "../../base/display/human-bytes.ts";
import { memberIdText } from "../../storage/membership/member.ts";
import { waitForPerson, waitFor, type Wait } from "../journal.ts";
import type { Timing } from "../settings.ts";
import { namesOf } from "../survey.ts";
import { CLEAR_SHARE, COPY_FACTOR } from "./levels.ts";
import type { SpacePeer } from "./space-peers.ts";

/**
 * A file is defragmented when at least this share of it and `FREE_BYTES_MIN` are free, but at most
 * once in `DEFRAGMENT_PERIOD_MS`.
 */
const FREE_SHARE_MIN = 0.45;
const FREE_BYTES_MIN = 100_000_000;
const DEFRAGMENT_PERIOD_MS = 600_000;
/**
 * If live data takes `TIGHT_SHARE` of the quota, or the file exceeds the quota, a smaller gain
 * justifies a defragmentation: `TIGHT_GAIN_SHARE` of the quota.
 */
const TIGHT_SHARE = 0.85;
const TIGHT_GAIN_SHARE = 0.1;
/**
 * The limit for two kinds of unsuccessful defragmentations within an hour. When
 * `SpaceFacts.fruitlessCount` reaches it, autopilot waits for a person. When
 * `SpaceFacts.misjudgedCount` reaches it, autopilot no longer trusts its estimate of the empty
 * space within pages.
 */
const FRUITLESS_MAX = 3;

export interface SpaceFacts {
  readonly timing: Timing;
  readonly selfId: bigint;
  /** Whether this member has a leader, and has applied an entry of that leader's term. */
  readonly isCurrent: boolean;
  readonly peers: readonly SpacePeer[];
  /** The members that NOSPACE alarms name. */
  readonly alarms: readonly bigint[];
  readonly isCorrupt: boolean;
  /** This member's quota; Infinity if it has none. */
  readonly quotaBytes: number;
  readonly fileBytes: number;
  /** Size of the pages in use, and of the writes that are not committed yet. */
  readonly usedBytes: number;
  /**
   * The size that the file would have after a defragmentation. It is `usedBytes` less the empty
   * space within pages, which is an estimate.
   */
  readonly packedBytes: number;
  /** The bytes that no compaction can free, as far as they are known. */
  readonly floorBytes: number;
  /** Whether the `QuotaCompactor` is compacting, or is about to. */
  readonly isFreeingSpace: boolean;
  /** Free bytes on the disk beyond what the log needs; Infinity if that is unknown. */
  readonly diskBytes: number;
  readonly isDefragmenting: boolean;
  /** Whether this member claimed its turn to defragment before the peers were asked. */
  readonly hasClaimed: boolean;
  readonly sinceDefragmentationMs: number;
  /** Defragmentations within the last hour that have failed, or have left most of the free pages. */
  readonly fruitlessCount: number;
  /** Defragmentations within the last hour that have freed little because `packedBytes` was wrong. */
  readonly misjudgedCount: number;
  /** Whether this member has `--auto-compaction-retention`. */
  readonly hasRetention: boolean;
  /** The revision of an hour ago, if nobody has compacted since. */
  readonly hourOldRevision: number | undefined;
}

export type SpaceDecision =
  | { readonly kind: "clear-alarm"; readonly id: bigint; readonly reason: string }
  | { readonly kind: "defragment"; readonly reason: string }
  | { readonly kind: "compact"; readonly revision: number }
  /** The member tells the others that it wants to defragment. */
  | { readonly kind: "claim" }
  /** A compaction or a defragmentation is under way. */
  | { readonly kind: "busy" }
  | Wait;

/** Returns undefined if there is nothing to do, and nothing to wait for. */
export function decideSpace(given: SpaceFacts): SpaceDecision | undefined {
  // If the empty space within pages was overestimated several times, count only wholly free pages
  // as a gain. Defragmentations do not stop altogether: a wrong estimate is no sign of a faulty
  // disk, and freeing those pages may still end an alarm.
  const facts =
    given.misjudgedCount < FRUITLESS_MAX ? given : { ...given, packedBytes: given.usedBytes };
  const decision =
    decideClearing(facts) ??
    decideDefragmentation(facts) ??
    explainAlarm(facts) ??
    decideHourly(facts);
  if (decision === undefined || !facts.isCorrupt) return decision;
  return waitFor(
    "corrupt-alarm",
    "the database is not compacted or defragmented while the CORRUPT alarm is active",
  );
}

/**
 * Returns the empty space within pages that a defragmentation is going to free. That is 0 if there
 * is too little of it for a defragmentation, or if too many have failed.
 */
export function packableBytes(
  slackBytes: number,
  facts: Pick<SpaceFacts, "quotaBytes" | "fruitlessCount" | "misjudgedCount">,
): number {
  const isGivenUp = Math.max(facts.fruitlessCount, facts.misjudgedCount) >= FRUITLESS_MAX;
  return isGivenUp || slackBytes < TIGHT_GAIN_SHARE * facts.quotaBytes ? 0 : slackBytes;
}

/**
 * Whether this member does the work that is for the whole cluster. That is left to the member with
 * the lowest ID among the members that have the part `space` and a leader.
 */
function isInCharge({ selfId, isCurrent, peers }: SpaceFacts): boolean {
  return (
    isCurrent &&
    !peers.some(({ id, space, hasLeader }) => id < selfId && space !== undefined && hasLeader)
  );
}

/** Clears this member's own alarm once its file is small enough, or the alarm of a removed member. */
function decideClearing(facts: SpaceFacts): SpaceDecision | undefined {
  const { selfId, alarms, peers, fileBytes, quotaBytes } = facts;
  if (!facts.isCurrent) return undefined;
  if (alarms.includes(selfId) && fileBytes <= CLEAR_SHARE * quotaBytes) {
    const quota = quotaBytes === Infinity ? "no quota" : `a quota of ${humanBytes(quotaBytes)}`;
    return {
      kind: "clear-alarm",
      id: selfId,
      reason: `the database takes only ${humanBytes(fileBytes)}, and has ${quota}`,
    };
  }
  const removedId = alarms.find((id) => id !== selfId && !peers.some((peer) => peer.id === id));
  if (removedId === undefined || !isInCharge(facts)) return undefined;
  return {
    kind: "clear-alarm",
    id: removedId,
    reason: `the alarm was raised by ${memberIdText(removedId)}, which is not a member`,
  };
}

function wantsDefragmentation(facts: SpaceFacts): boolean {
  const { fileBytes, packedBytes, quotaBytes, sinceDefragmentationMs: sinceMs } = facts;
  const gainBytes = fileBytes - packedBytes;
  const hasPaused = sinceMs >= facts.timing.givenUpMs;

  // During an alarm, defragment after the compaction, if that lets the alarm be cleared.
  if (facts.alarms.length > 0) {
    if (facts.isFreeingSpace) return false;
    const clearBytes = CLEAR_SHARE * quotaBytes;
    const endsAlarm = fileBytes > clearBytes && packedBytes <= clearBytes;
    if (endsAlarm) return facts.fruitlessCount === 0 || hasPaused;
  }

  // Near the quota, a small gain is enough.
  if (harmfulWasteBytes(facts) >= TIGHT_GAIN_SHARE * quotaBytes) return hasPaused;

  const isLargeGain = gainBytes >= Math.max(FREE_BYTES_MIN, FREE_SHARE_MIN * fileBytes);
  return isLargeGain && sinceMs >= DEFRAGMENT_PERIOD_MS;
}

/**
 * Returns the unused bytes in the file that make a NOSPACE alarm more likely. While the file is
 * within the quota, free pages do no harm, because writes reuse them. Empty space within pages is
 * never reused, but it matters only if live data takes most of the quota.
 */
function harmfulWasteBytes(facts: SpaceFacts): number {
  const { fileBytes, usedBytes, packedBytes, floorBytes, quotaBytes } = facts;
  if (fileBytes >= quotaBytes) return fileBytes - packedBytes;
  if (floorBytes >= TIGHT_SHARE * quotaBytes) return usedBytes - packedBytes;
  return 0;
}

/**
 * Decides whether this member defragments now. Members defragment one at a time, without a lock: a
 * member first claims the turn in its report, then asks the others, and begins if no other member
 * has claimed or begun. Of two members that claim at the same time, at least one sees the other's
 * claim, and the member with the higher ID withdraws.
 */
function decideDefragmentation(facts: SpaceFacts): SpaceDecision | undefined {
  const { selfId, peers, fileBytes, packedBytes, timing } = facts;
  if (facts.isDefragmenting) return { kind: "busy" };
  if (!wantsDefragmentation(facts)) return undefined;
  if (facts.fruitlessCount >= FRUITLESS_MAX) {
    const reason = `${FRUITLESS_MAX} defragmentations within an hour have failed, or freed little. The log has the errors; check the disk`;
    return waitForPerson("repeats", reason);
  }
  if (facts.diskBytes < COPY_FACTOR * packedBytes) {
    return waitForPerson(
      "disk-full",
      "the database should be defragmented, but the disk has no space for the copy. Free or add disk space",
    );
  }

  // A member that has been silent for long does not hold up the others.
  const presentPeers = peers.filter(({ silentMs }) => silentMs < timing.givenUpMs);
  const precedingPeers = presentPeers.filter(
    ({ id, space }) =>
      space?.isDefragmenting === true || (space?.claimsTurn === true && id < selfId),
  );
  if (precedingPeers.length > 0) {
    return waitFor(
      "turn",
      `members defragment one at a time, and this member waits for ${namesOf(precedingPeers)}`,
    );
  }

  // Keep the claim until all those peers have responded in this round, and none of them claims too.
  const mayObject = presentPeers.some(
    ({ silentMs, space }) => silentMs > 0 || space?.claimsTurn === true,
  );
  if (!facts.hasClaimed || mayObject) return { kind: "claim" };
  return {
    kind: "defragment",
    reason: `${humanBytes(fileBytes - packedBytes)} of the ${humanBytes(fileBytes)} in the database file are free`,
  };
}

/** Says what the end of a NOSPACE alarm waits for. Returns undefined if there is no alarm. */
function explainAlarm(facts: SpaceFacts): SpaceDecision | undefined {
  const { selfId, alarms, peers, quotaBytes } = facts;
  if (alarms.length === 0) return undefined;
  if (!facts.isCurrent) {
    return waitFor("election", "the NOSPACE alarm cannot be cleared without a leader");
  }
  if (alarms.includes(selfId)) {
    if (facts.isFreeingSpace || facts.packedBytes <= CLEAR_SHARE * quotaBytes) {
      return { kind: "busy" };
    }
    return waitForPerson(
      "full",
      `live data fills the quota of ${humanBytes(quotaBytes)}. Delete keys until it is below ${humanBytes(CLEAR_SHARE * quotaBytes)}, ` +
        "or raise --quota-backend-bytes; autopilot then clears the alarm. This member's log names the largest prefixes",
    );
  }

  // The alarm is another member's. Only that member knows its size and quota, so it must clear it.
  const alarmedPeers = peers.filter(({ id }) => alarms.includes(id));
  const unablePeers = alarmedPeers.filter(({ space, silentMs }) =>
    silentMs === 0 ? space === undefined : silentMs >= facts.timing.givenUpMs,
  );
  if (unablePeers.length > 0) {
    return waitForPerson(
      "foreign-alarm",
      `the NOSPACE alarm was raised by ${namesOf(unablePeers)}, which is down or runs without --autopilot=space. Start it with --autopilot, or remove it; ` +
        "or defragment it and run `walnut alarm disarm`",
    );
  }
  if (alarmedPeers.length === 0) return { kind: "busy" };
  return waitFor(
    "foreign-alarm",
    `autopilot on ${namesOf(alarmedPeers)} clears its NOSPACE alarm once there is free space`,
  );
}

/**
 * Compacts the history that is older than an hour, unless any member has
 * `--auto-compaction-retention`.
 */
function decideHourly(facts: SpaceFacts): SpaceDecision | undefined {
  const { hourOldRevision: revision, peers } = facts;
  const hasRetention =
    facts.hasRetention || peers.some(({ space }) => space?.hasRetention === true);
  if (revision === undefined || hasRetention || !isInCharge(facts)) return undefined;
  return { kind: "compact", revision };
}
