/**
 * Finds mass deletions that consist of many small requests, such as a script that deletes one key
 * at a time. The Timeline of `walnut open` offers to undo them (`mass-deletion-finder.ts`).
 *
 * Each key belongs to a group: its Kubernetes namespace, or else its top-level prefix. A burst is
 * the deletions of one sender in one group. In a namespace, all senders share one burst, because
 * several controllers empty a namespace together, through several API servers.
 *
 * A burst has a score. Each deleted key raises it, and each key that anybody creates in the group
 * lowers it by more. So locks and rollouts, which create as many keys as they delete, never score.
 * A burst ends after a long pause, or when its score falls below 0. The part of it up to its
 * highest score is a mass deletion if that score is at least `MASS_DELETION_KEYS_MIN`.
 */
import { latin1FromBytes } from "../../../../../base/binary/text.ts";
import { nextSlash, SLASH } from "../../../name.ts";
import type { Change } from "../change.ts";
import {
  CREATED_KEY_PENALTY,
  DeletionBuilder,
  MASS_DELETION_KEYS_MIN,
  type MassDeletion,
} from "./deletion.ts";
import { kubernetesObjectOf } from "./kubernetes-keys.ts";

/** If more groups have open bursts, the bursts of the oldest group are ended. */
const GROUPS_MAX = 10_000;
/** A longer pause ends a burst. This is twice the time that a Pod gets to terminate by default. */
const PAUSE_MS_MAX = 60_000;
/** Without usable times, a burst ends after this many changes that do not belong to it. */
const PAUSE_CHANGES_MAX = 1_000;

/** Matches the key of a Namespace object, such as `/registry/namespaces/shop`. */
const NAMESPACE_KEY = /^\/[^/]+\/namespaces\//;
const LETTER_N = 0x6e;

interface Burst {
  readonly builder: DeletionBuilder;
  /** The number of deleted keys, minus the penalty for the keys created in the group since. */
  score: number;
  /** The highest score so far, and the deletion up to the request that reached it. */
  bestScore: number;
  bestDeletion: MassDeletion;
  /** The position of the burst's last request among all changes, and its time on the chart. */
  lastPosition: number;
  lastTime: number;
}

/** The open bursts in one prefix or namespace, by their senders. */
type Group = Map<string, Burst>;

export class DeletionBursts {
  readonly #hasTimes: boolean;
  readonly #onFound: (deletion: MassDeletion) => void;
  /** The groups that have open bursts, by their names. The oldest group is first. */
  readonly #groups = new Map<string, Group>();

  /** @param onFound is called when a burst has ended that is a mass deletion */
  constructor(hasTimes: boolean, onFound: (deletion: MassDeletion) => void) {
    this.#hasTimes = hasTimes;
    this.#onFound = onFound;
  }

  /** Call this in the order of the changes. */
  add(position: number, change: Change): void {
    const { creates, deletes, key } = change;

    // Now and then, end the bursts of groups that get no requests any more.
    if (position % PAUSE_CHANGES_MAX === 0) {
      this.#endBurstsInAllGroups((burst) => this.#hasPausedTooLong(burst, position, change));
    }
    if (!this.#isRelevant(change)) return;

    // Events expire by design, and the deletion of a Pod creates some. So they count only if a
    // client deletes them.
    const object = kubernetesObjectOf(key);
    if (object?.resource === "events" && (deletes === 0 || change.kind === "revoke")) return;

    // The name of a namespace's group begins with a space, and that of a prefix with a slash.
    const namespace = object?.namespace;
    const groupName = namespace === undefined ? `/${topLevelPrefix(key)}` : ` ${namespace}`;
    if (creates > 0 && deletes === 0) {
      this.#penalizeGroup(groupName, creates);
    } else {
      this.#extendBurst(groupName, namespace, position, change);
    }
    if (creates > 0) this.#endBursts(groupName, ({ score }) => score < 0);
  }

  /** Ends all open bursts. */
  finish(): void {
    this.#endBurstsInAllGroups(() => true);
  }

  /** Returns whether a change can affect a burst. This cheap test skips most changes. */
  #isRelevant(change: Change): boolean {
    if (change.deletes > 0) return true;
    if (change.creates > 0) return this.#groups.size > 0;
    return isUpdateOfNamespace(change);
  }

  #penalizeGroup(groupName: string, createdKeys: number): void {
    const group = this.#groups.get(groupName);
    if (group === undefined) return;
    for (const burst of group.values()) burst.score -= CREATED_KEY_PENALTY * createdKeys;
  }

  /** Adds a deletion, or the update of a Namespace, to its sender's burst, which may be new. */
  #extendBurst(
    groupName: string,
    namespace: string | undefined,
    position: number,
    change: Change,
  ): void {
    // The deletion of a namespace begins with the update that marks it as terminating. That is the
    // last update before any key is deleted, so each update replaces a burst without deletions.
    this.#endBursts(groupName, (burst) => {
      const isSuperseded = burst.builder.deletion.keys === 0 && change.deletes === 0;
      return isSuperseded || this.#hasPausedTooLong(burst, position, change);
    });

    // The ends of leases form a burst of their own, apart from the deletions of the same user.
    const group = this.#openGroup(groupName);
    const sender = namespace === undefined ? `${change.kind === "revoke"} ${change.user}` : "";
    let burst = group.get(sender);
    if (burst === undefined) {
      const builder = new DeletionBuilder(change, namespace);
      burst = {
        builder,
        score: 0,
        bestScore: 0,
        bestDeletion: builder.deletion,
        lastPosition: position,
        lastTime: change.axisTime,
      };
      group.set(sender, burst);
    } else {
      burst.builder.add(change);
      burst.lastPosition = position;
      burst.lastTime = change.axisTime;
    }

    burst.score += change.deletes - CREATED_KEY_PENALTY * change.creates;
    if (burst.score > burst.bestScore) {
      burst.bestScore = burst.score;
      burst.bestDeletion = burst.builder.deletion;
    }
  }

  /** Returns the group with this name, and creates it if necessary. */
  #openGroup(groupName: string): Group {
    const existingGroup = this.#groups.get(groupName);
    if (existingGroup !== undefined) return existingGroup;

    if (this.#groups.size >= GROUPS_MAX) {
      const oldestName = this.#groups.keys().next().value!;
      this.#endBursts(oldestName, () => true);
    }
    const group: Group = new Map();
    this.#groups.set(groupName, group);
    return group;
  }

  #hasPausedTooLong(burst: Burst, position: number, { axisTime }: Change): boolean {
    if (this.#hasTimes) return axisTime - burst.lastTime > PAUSE_MS_MAX;
    return position - burst.lastPosition > PAUSE_CHANGES_MAX;
  }

  #endBurstsInAllGroups(shouldEnd: (burst: Burst) => boolean): void {
    for (const groupName of this.#groups.keys()) this.#endBursts(groupName, shouldEnd);
  }

  /** Ends some bursts of a group, and reports each of them that is a mass deletion. */
  #endBursts(groupName: string, shouldEnd: (burst: Burst) => boolean): void {
    const group = this.#groups.get(groupName);
    if (group === undefined) return;

    for (const [sender, burst] of group) {
      if (!shouldEnd(burst)) continue;
      group.delete(sender);
      if (burst.bestScore >= MASS_DELETION_KEYS_MIN) this.#onFound(burst.bestDeletion);
    }
    if (group.size === 0) this.#groups.delete(groupName);
  }
}

/** Returns whether a change updates a Namespace object of Kubernetes. */
function isUpdateOfNamespace({ updates, puts, openRequests, key }: Change): boolean {
  // A request whose result is open may be an update.
  const mayBeUpdate = updates + puts + openRequests === 1;
  if (!mayBeUpdate || key[0] !== SLASH) return false;
  // The first letter of `namespaces` rules out most updates, without making a string of the key.
  if (key[nextSlash(key, 0) + 1] !== LETTER_N) return false;
  return NAMESPACE_KEY.test(latin1FromBytes(key));
}

/**
 * Returns the first path segment of a key with its slash, or an empty string if it has no slash. Of
 * a key that begins with a slash it returns two segments, because there the first is often a root
 * that all keys share.
 */
function topLevelPrefix(key: Uint8Array): string {
  const firstSlash = nextSlash(key, 0);
  const secondSlash = key[0] === SLASH && firstSlash >= 0 ? nextSlash(key, firstSlash + 1) : -1;
  return latin1FromBytes(key, 0, Math.max(firstSlash, secondSlash) + 1);
}
