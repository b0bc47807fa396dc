/**
 * A `KeyFollower` keeps some keys current through a watch; it has nothing to do with a raft
 * follower. This cache shares these objects among all browser tabs that show `walnut open`, and
 * limits their number.
 */
import type { ClusterAccess } from "../access.ts";
import type { OnBug } from "../on-demand-task.ts";
import { type FollowedKeys, KeyFollower } from "./key-follower.ts";

/** Each follower has a watch on the cluster. */
const FOLLOWERS_MAX = 8;

/** Close it after use. */
export class FollowerCache<Model extends FollowedKeys> {
  readonly #access: ClusterAccess;
  readonly #onBug: OnBug;
  /** The most recently used follower is last. */
  readonly #followers = new Map<string, KeyFollower<Model>>();

  constructor(access: ClusterAccess, onBug: OnBug) {
    this.#access = access;
    this.#onBug = onBug;
  }

  /**
   * Returns the follower with this name, and keeps it running. If there is none, it starts one, and
   * stops the least recently used follower if there are too many.
   *
   * @param name must be different for models with different parameters
   */
  follow(name: string, createModel: () => Model): KeyFollower<Model> {
    // A follower that has stopped is not resumed, because its model is outdated.
    for (const [stoppedName, { task }] of this.#followers) {
      if (!task.isRunning) this.#followers.delete(stoppedName);
    }

    const follower =
      this.#followers.get(name) ?? new KeyFollower(createModel(), this.#access, this.#onBug);
    this.#followers.delete(name);
    this.#followers.set(name, follower);

    for (const [oldestName, { task }] of this.#followers) {
      if (this.#followers.size <= FOLLOWERS_MAX) break;
      task.close();
      this.#followers.delete(oldestName);
    }

    follower.task.demand();
    return follower;
  }

  close(): void {
    for (const { task } of this.#followers.values()) task.close();
  }
}
